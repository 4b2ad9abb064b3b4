/*
 * store/disk/misplaced.h: shards in the folder of a database or policy with a similar name.
 *
 * Where "a" and "A" share a folder (store/disk/folder_names.h), a copy to a file system that tells
 * them apart has the shards of both under one name. Their data, logs and inventories are misplaced.
 */
#ifndef TSM_STORE_MISPLACED_H
#define TSM_STORE_MISPLACED_H

#include "meta/meta_db.h"

/* Returns true if the catalog m assigns the shard to another retention policy than db/rp, with a
 * name that some file systems do not tell apart from it, such as "A" from "a". */
bool tsm_misplaced_is(const struct tsm_meta *m, struct tsm_str db, struct tsm_str rp,
                      uint64_t shard);

struct tsm_misplaced {
    const char *path, *home; /* the current path and the correct path */
    bool taken;              /* True if the correct path already exists. */
    const char *message;     /* a description of the problem, with advice for the operator */
};
typedef int tsm_misplaced_fn(void *ctx, const struct tsm_misplaced *found, struct tsm_err *err);
/* Calls each() for all shard data, WALs and inventories in the folder of a similarly named database
 * or policy, and stops at its first error. A folder that cannot be listed is skipped, and its error
 * is stored in `unlisted`, which may be NULL. */
int tsm_misplaced_find(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m,
                       tsm_misplaced_fn *each, void *ctx, struct tsm_err *unlisted,
                       struct tsm_err *err);
/* Returns TSM_EIO if a shard's data, WAL or inventory is in the folder of a similarly named
 * database or policy, and is missing at its correct path. */
int tsm_misplaced_refuse(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m,
                         struct tsm_err *err);
/* Durably moves a shard's misplaced file or folder to its correct path, or returns TSM_EEXISTS if
 * that path exists. The caller holds the data directory's lock. */
int tsm_misplaced_move(const struct tsm_fs *fs, const struct tsm_misplaced *found,
                       struct tsm_err *err);

#endif
