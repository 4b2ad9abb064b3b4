/* move/move.h: moves measurements to another group while clients write and read them. */
#ifndef TSM_MOVE_H
#define TSM_MOVE_H

#include "meta/meta_db.h"
#include "client/client.h"

struct tsm_move_progress {
    uint64_t copied, equal; /* field values that were sent, and that were there already */
    uint64_t bytes;
    struct tsm_str rp; /* that is being read */
    uint64_t shards;   /* that it has after the current one */
};

struct tsm_move_options {
    struct tsm_client_options client; /* for every group; without a URL */
    uint64_t to;                      /* number of the new group */
    uint64_t parts;                   /* slots of a split measurement to move; 0: all */
    uint64_t only;                    /* a bit for each slot that may move; 0: any */
    uint64_t io_limit;                /* bytes of blocks in a second; 0: none */
    int64_t patience;                 /* with a group that does not answer */
    bool dry_run;
    const void *ctx;
    /* Reads the newest meta.db of the first group. The caller releases it. */
    int (*get_map)(const void *ctx, struct tsm_meta *m, struct tsm_err *err);
    int (*edit_map)(const void *ctx, const struct tsm_map_edit *e, struct tsm_err *err);
    void (*say)(const void *ctx, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
    void (*progress)(const void *ctx, const struct tsm_move_progress *p);
};

/* db and p belong to meta. No error loses anything. TSM_EBUSY: the same call goes on later.
 * TSM_ENOTFOUND: the database was dropped. */
int tsm_move_run(const struct tsm_move_options *opt, const struct tsm_meta *meta,
                 const struct tsm_database *db, const struct tsm_placement *p, struct tsm_err *err);
/* Moves everything out of a group, which gets nothing new from now on. opt->to is not used. */
int tsm_move_drain(const struct tsm_move_options *opt, uint64_t group, struct tsm_err *err);

#endif
