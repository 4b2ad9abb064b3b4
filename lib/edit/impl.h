/* edit/impl.h: what the two halves of an edit share. */
#ifndef TSM_EDIT_IMPL_H
#define TSM_EDIT_IMPL_H

#include "base/time.h"
#include "edit/reader.h"
#include "edit/saved.h"

struct tsm_editor {
    const struct tsm_edit_store *store;
    const struct tsm_edit_options *opt;
    struct tsm_edit_result *result;
    struct tsm_edit_command command;
    struct tsm_edit_reader reader;
    struct tsm_edit_saved saved;
    const char *folder; /* of a new saved file */
    int64_t start;      /* of the first run: now() of the command, and the id of its claim */
    bool alone;         /* nobody else can have changed the database since it was read */
    bool rejected;      /* the database has refused a change for good */
    bool guarded;       /* this convert changes nothing without its seal (query/change/seal.h) */
};

/* Older points might expire before they are written. */
static inline int64_t tsm_edit_oldest(const struct tsm_editor *e, const struct tsm_edit_policy *p,
                                      int64_t margin)
{
    return p->duration ? e->opt->now() - p->duration + margin : INT64_MIN;
}

/* The same for points that have a counterpart `by` later, which must not expire either. */
static inline int64_t tsm_edit_oldest_pair(int64_t oldest, int64_t by)
{
    if (by >= 0 || oldest == INT64_MIN)
        return oldest;
    return oldest > INT64_MAX + by ? INT64_MAX : oldest - by;
}

/* An edit has a claim only while its file is unfinished, so the next run ends one that a kill has
 * left. convert bars deletes, as they would miss the values that it has yet to write back. */
static inline int tsm_edit_watch_seal(const struct tsm_editor *e, enum tsm_seal_step seal,
                                      struct tsm_err *err)
{
    size_t n = tsm_edit_changes_measurement(&e->command) ? 2 : 1;
    struct tsm_edit_claim claim = {(uint64_t)e->start, TSM_BARS_NOTHING, seal};
    if (e->saved.phase == TSM_EDIT_EDITING || e->saved.phase == TSM_EDIT_UNDOING)
        claim.bars = e->command.verb == TSM_EDIT_CONVERT ? TSM_BARS_EDITS_AND_DELETES
                                                         : TSM_BARS_EDITS;
    return e->opt->dry_run ? TSM_OK
                           : e->store->watch(e->store->ctx, e->command.measurement, n, claim, err);
}

static inline int tsm_edit_watch(const struct tsm_editor *e, struct tsm_err *err)
{
    return tsm_edit_watch_seal(e, TSM_SEAL_NONE, err);
}

/* Ends the watch and the claim, and removes the seal. */
static inline int tsm_edit_end_watch(const struct tsm_editor *e, struct tsm_err *err)
{
    const struct tsm_edit_claim none = {(uint64_t)e->start, TSM_BARS_NOTHING,
                                        e->command.verb == TSM_EDIT_CONVERT ? TSM_SEAL_REMOVE
                                                                            : TSM_SEAL_NONE};
    return e->store->watch(e->store->ctx, NULL, 0, none, err);
}

/* gather.c: reads and checks everything. Adds it to the saved file, unless this is a dry run. */
int tsm_edit_gather(struct tsm_editor *e, struct tsm_err *err);
/* Gives the plan to the store, and passes its warning on. */
int tsm_edit_prepare(const struct tsm_editor *e, struct tsm_edit_plan plan, struct tsm_err *err);
/* Sets result->left. */
int tsm_edit_count_left(struct tsm_editor *e, struct tsm_err *err);

/* apply.c: brings all chunks of the verified file to one side. */
int tsm_edit_apply(struct tsm_editor *e, enum tsm_edit_side to, struct tsm_err *err);
/* 1 if the database has some value of this side of the edit; else 0 or an error. */
int tsm_edit_find(struct tsm_editor *e, enum tsm_edit_side side, struct tsm_err *err);
/* The values that these chunks change. */
uint64_t tsm_edit_count(const struct tsm_editor *e, size_t begin, size_t end);
/* TSM_ECONFLICT: newer values keep a field from getting its old type back. */
int tsm_edit_check_undo(struct tsm_editor *e, struct tsm_err *err);

/* An undo may miss values of the edit, such as those that have moved since. */
static inline bool tsm_edit_leaves_values(const struct tsm_edit_saved *s)
{
    return s->phase != TSM_EDIT_UNDONE || s->overwritten;
}

/* An earlier edit of the database. Its points are read only if they matter. */
struct tsm_edit_earlier {
    struct tsm_edit_earlier *next;
    const char *path;
    struct tsm_str measurement, field; /* that it took values from; an empty field means all */
    bool overlaps;          /* it leaves values in the field and the time range of the new edit */
    struct tsm_editor edit; /* has only `store`, `opt` and `start` until it is opened */
};
/* edit.c: opens and verifies the saved file, unless it is open. */
int tsm_edit_open_earlier(struct tsm_edit_earlier *x, struct tsm_err *err);

/* Whether x may have taken values that were put into this field at the time `since`. */
static inline bool tsm_edit_may_move(const struct tsm_edit_earlier *x, int64_t since,
                                     struct tsm_str measurement, struct tsm_str field)
{
    return x->edit.start > since && tsm_str_eq(x->measurement, measurement) &&
           (!x->field.n || tsm_str_eq(x->field, field));
}

struct tsm_edit_search {
    struct tsm_edit_reader *reader;           /* only its policies are searched */
    const struct tsm_edit_command *selection; /* a bound set-field; NULL selects everything */
    struct tsm_edit_earlier *moves;           /* the edits that have moved or converted values */
};
/* results.c: 1 if a selected value is a result of the set-field e; else 0 or an error. */
int tsm_edit_find_results(const struct tsm_edit_search *q, struct tsm_editor *e,
                          struct tsm_err *err);

/* continuous.c: tells of the continuous queries that use what the command changes. */
int tsm_edit_tell_continuous(struct tsm_editor *e, struct tsm_err *err);

#endif
