/* tests/unit/power_compact.h: what another process does to a directory beside its writer:
 * compactions and deletes. */
#ifndef TESTS_POWER_COMPACT_H
#define TESTS_POWER_COMPACT_H

#include "power_fs.h"
#include "store/engine/engine.h"

struct power_compact {
    const struct tsm_fs *fs;
    const char *dir;
    int64_t now;
    uint64_t *random; /* choices come from it */
    /* Added to: compactions that were run, and those of them that made several files of one,
     * dense files of TSM files, and TSM files of dense ones. */
    struct power_compactions {
        unsigned long n, several, to_dense, to_tsm;
    } * done;
    /* Called now and then while one writes; returns false. May be NULL. */
    bool (*meanwhile)(void *ctx);
    void *ctx;
};

/* Plans and runs in every shard, as tsm-compact does. TSM_ELOCKED when another one, or a delete,
 * works on a shard. */
int power_compact(const struct power_compact *c, struct tsm_err *err);

/* Sets *found if a dense file has its final name. */
int power_find_dense(const struct tsm_fs *fs, const char *dir, bool *found, struct tsm_err *err);

/* Deletes these times of a series ("m,host=…" with this number; -1: all) in every shard, one after
 * the other; by the engine that has the directory open, or (NULL) beside it. */
int power_delete(const struct tsm_fs *fs, const char *dir, struct tsm_engine *e, int series,
                 int64_t tmin, int64_t tmax, struct tsm_err *err);

#endif
