/* store/read/opener.h: opens a shard's files without a lock, for the tools and the daemon. */
#ifndef TSM_STORE_OPENER_H
#define TSM_STORE_OPENER_H

#include "store/disk/damage.h"
#include "store/inventory/listing.h"

struct tsm_opener {
    const struct tsm_damage *damage; /* the policy for skipping a corrupt folder; NULL: fail */
    bool unchecked;                  /* True to skip comparing the folder with its inventory. */
    /* begin() closes the files of an earlier attempt, and makes room for n files. */
    void (*begin)(void *ctx, size_t n);
    /* open() opens file number `at` of the listing, or returns TSM_ENOTFOUND if it is gone. */
    int (*open)(void *ctx, const struct tsm_data_file *f, size_t at, struct tsm_err *err);
    void *ctx;
    /* This output says whether the shard lacks data. The caller frees .lack, even on error. */
    struct tsm_inventory_verdict verdict;
};

/* Calls o->open() for each data file in dir, newest first, and sets o->verdict to say whether data
 * are missing. Returns TSM_ENOTFOUND only if the folder is missing. err must not be NULL. */
int tsm_opener_run(struct tsm_opener *o, const struct tsm_fs *fs, const char *dir,
                   struct tsm_err *err);

#endif
