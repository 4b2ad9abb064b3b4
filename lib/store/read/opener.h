/* store/read/opener.h: opens a shard's files without a lock, for the tools and the daemon. */
#ifndef TSM_STORE_OPENER_H
#define TSM_STORE_OPENER_H

#include "store/disk/damage.h"
#include "store/inventory/listing.h"

struct tsm_opener {
    const struct tsm_damage *damage; /* If NULL, no damage of the folder is skipped. */
    bool unchecked;                  /* True to skip comparing the folder with its inventory. */
    /* begin() closes the files of an earlier attempt, and makes room for n files. */
    void (*begin)(void *ctx, size_t n);
    /* open() opens file number `at` of the listing, or returns TSM_ENOTFOUND if it is gone. */
    int (*open)(void *ctx, const struct tsm_data_file *f, size_t at, struct tsm_err *err);
    void *ctx;
    struct tsm_inventory_verdict verdict; /* The caller frees its text, also after an error. */
};

/* Lists, checks and opens the files in dir, and sets o->verdict. Returns TSM_ENOTFOUND only if the
 * folder is missing. err must not be NULL. */
int tsm_opener_run(struct tsm_opener *o, const struct tsm_fs *fs, const char *dir,
                   struct tsm_err *err);

#endif
