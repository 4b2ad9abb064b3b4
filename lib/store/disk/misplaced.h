/*
 * store/disk/misplaced.h: shards in the folder of a database or policy with a similar name.
 *
 * Where "a" and "A" share a folder (store/disk/folder_names.h), a copy to a file system that tells
 * them apart has the shards of both under one name. Their data, logs and inventories are misplaced.
 */
#ifndef TSM_STORE_MISPLACED_H
#define TSM_STORE_MISPLACED_H

#include "meta/meta_db.h"

/* Whether m gives this shard to another policy, which may have shared the folder of db and rp. */
bool tsm_misplaced_is(const struct tsm_meta *m, struct tsm_str db, struct tsm_str rp,
                      uint64_t shard);

struct tsm_misplaced {
    const char *path, *home; /* where it is, and where it belongs */
    bool taken;              /* home exists, too */
    const char *message;     /* with advice */
};
typedef int tsm_misplaced_fn(void *ctx, const struct tsm_misplaced *found, struct tsm_err *err);
/* Ends with the first error of each(). A folder that cannot be listed must not stop the other
 * databases: it is skipped, and its error goes to `unlisted`, which may be NULL. */
int tsm_misplaced_find(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m,
                       tsm_misplaced_fn *each, void *ctx, struct tsm_err *unlisted,
                       struct tsm_err *err);
/* TSM_EIO if anything is misplaced, and missing at its home. */
int tsm_misplaced_refuse(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m,
                         struct tsm_err *err);
/* Moves it home, durably; TSM_EEXISTS if that is taken. The caller holds the directory's lock. */
int tsm_misplaced_move(const struct tsm_fs *fs, const struct tsm_misplaced *found,
                       struct tsm_err *err);

#endif
