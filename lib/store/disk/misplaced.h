/*
 * store/disk/misplaced.h: shards in the folder of a database or policy with a similar name.
 *
 * Where "a" and "A" share a folder (store/disk/folder_names.h), a copy to a file system that tells
 * them apart has the shards of both under one name. Their data, logs and inventories are misplaced.
 */
#ifndef TSM_STORE_MISPLACED_H
#define TSM_STORE_MISPLACED_H

#include "meta/meta_db.h"

/* Returns true if m assigns the shard to another policy whose folder may collide with db/rp. */
bool tsm_misplaced_is(const struct tsm_meta *m, struct tsm_str db, struct tsm_str rp,
                      uint64_t shard);

struct tsm_misplaced {
    const char *path, *home; /* the current path and the correct path */
    bool taken;              /* True if the correct path already exists. */
    const char *message;     /* a description of the problem, with advice for the operator */
};
typedef int tsm_misplaced_fn(void *ctx, const struct tsm_misplaced *found, struct tsm_err *err);
/* Calls each() for every misplaced part of a shard, and stops at its first error. A folder that
 * cannot be listed is skipped, and its error is stored in `unlisted`, which may be NULL. */
int tsm_misplaced_find(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m,
                       tsm_misplaced_fn *each, void *ctx, struct tsm_err *unlisted,
                       struct tsm_err *err);
/* Returns TSM_EIO if a part of a shard is misplaced, and missing at its correct path. */
int tsm_misplaced_refuse(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m,
                         struct tsm_err *err);
/* Durably moves found->path to found->home, or returns TSM_EEXISTS if the target exists. The caller
 * holds the data directory's lock. */
int tsm_misplaced_move(const struct tsm_fs *fs, const struct tsm_misplaced *found,
                       struct tsm_err *err);

#endif
