/* move/move.h: moves a measurement to another group while clients write and read it. */
#ifndef TSM_MOVE_H
#define TSM_MOVE_H

#include "meta/meta_db.h"
#include "net/client/client.h"

struct tsm_move_options {
    struct tsm_client_options client; /* for every group; without a URL */
    uint64_t to;                      /* number of the new group */
    uint64_t parts;                   /* slots of a split measurement to move; 0: all */
    bool dry_run;
    const void *ctx;
    /* Reads the newest meta.db of the first group. The caller releases it. */
    int (*get_map)(const void *ctx, struct tsm_meta *m, struct tsm_err *err);
    int (*edit_map)(const void *ctx, const struct tsm_map_edit *e, struct tsm_err *err);
    void (*say)(const void *ctx, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
};

/* db and p belong to meta. TSM_EBUSY: nothing is lost, and the move can be repeated. */
int tsm_move_run(const struct tsm_move_options *opt, const struct tsm_meta *meta,
                 const struct tsm_database *db, const struct tsm_placement *p, struct tsm_err *err);

#endif
