/*
 * store/inventory/stamp.h: a stamp is a hash that changes with a shard or a file, for cache
 * invalidation. Take the stamp before reading the data.
 *
 * Modification times and inode numbers are included only to detect more external changes.
 */
#ifndef TSM_STORE_STAMP_H
#define TSM_STORE_STAMP_H

#include "sys/fs.h"

/* Returns a hash of the inventory's journal and the folder's listing, or 0 on failure. Reads no
 * file of the shard. While an edit is pending, its files may change under the same stamp. */
uint64_t tsm_shard_stamp(const struct tsm_fs *fs, const char *folder);
/* Returns true if the shard still has this stamp. *memo, which starts as 0, records the ctimes at
 * the last match. Where ctimes are reliable, nothing is read again until one of them changes. */
bool tsm_shard_has_stamp(const struct tsm_fs *fs, const char *folder, uint64_t stamp,
                         _Atomic uint64_t *memo);

/* Both members are 0 for a file that does not exist. */
struct tsm_file_stamp {
    uint64_t attributes; /* a hash of the size, the modification time and the inode number */
    /* a hash of the first and last page (with a tombstone file's checksum); 0 if unreadable */
    uint64_t ends;
};

/* Computes the stamp of a file. Returns 0, or the negative errno value of stat. */
int tsm_file_stamp(const struct tsm_fs *fs, const char *path, struct tsm_file_stamp *stamp);
bool tsm_file_stamp_eq(struct tsm_file_stamp a, struct tsm_file_stamp b);
/* Returns tsm_file_stamp.ends for a mapped file, without a system call. */
uint64_t tsm_map_ends(const struct tsm_map_file *m);

#endif
