/*
 * query/last_runs.h: how far each continuous query has come. Cron keeps this list in a file, a
 * group in its log and snapshots. tsm(5) has the bytes, under continuous_runs.
 */
#ifndef TSM_QUERY_LAST_RUNS_H
#define TSM_QUERY_LAST_RUNS_H

#include "meta/meta_db.h"
#include "query/catch_up.h"

struct tsm_last_run {
    struct tsm_str database, name; /* the list owns them */
    uint64_t digest;               /* of the query's text; 0: any text is meant */
    uint64_t born;                 /* index of the entry that created the query; 0: not known */
    struct tsm_run_progress progress;
    int64_t sweep_at; /* Only for cron: when the next regular sweep is due. */
    /* Not part of the bytes: */
    bool changed; /* since it was stored */
    bool unknown; /* the progress has yet to be found */
    struct tsm_pace pace;
    /* These are monotonic. */
    int64_t retry_at;
    int64_t failing_since;  /* 0: the last run has succeeded */
    int64_t quiet_until[3]; /* for warnings, final failures, and those that pass */
};

/* A zeroed struct is empty. Only one thread at a time may use it. */
struct tsm_last_runs {
    struct tsm_last_run *runs;
    size_t n, cap;
};

void tsm_last_runs_release(struct tsm_last_runs *r);
/* NULL: none. Pointers are valid until a run is added or removed. */
struct tsm_last_run *tsm_last_runs_find(const struct tsm_last_runs *r, struct tsm_str database,
                                        struct tsm_str name);
/* Adds a copy, or replaces the run with the same names. */
struct tsm_last_run *tsm_last_runs_put(struct tsm_last_runs *r, const struct tsm_last_run *run);
uint64_t tsm_last_runs_digest(const struct tsm_continuous *cq);
/* Removes the runs of queries that m lacks, or has with another text. */
void tsm_last_runs_prune(struct tsm_last_runs *r, const struct tsm_meta *m);

void tsm_last_runs_encode(const struct tsm_last_runs *r, bool only_changed, struct tsm_buf *out);
/* Replaces all that is there. Any bytes may be given: TSM_ECORRUPT, and the list is empty. */
int tsm_last_runs_decode(struct tsm_last_runs *r, struct tsm_str bytes, struct tsm_err *err);

/* DIR/continuous_runs. A missing or damaged file gives an empty list. */
int tsm_last_runs_load(const struct tsm_fs *fs, const char *dir, struct tsm_last_runs *r,
                       struct tsm_err *err);
int tsm_last_runs_save(const struct tsm_fs *fs, const char *dir, const struct tsm_last_runs *r,
                       struct tsm_err *err);

#endif
