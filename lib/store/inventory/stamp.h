/*
 * store/inventory/stamp.h: a stamp is a hash that changes with a shard or a file, for cache
 * invalidation. Take the stamp before reading the data.
 *
 * Modification times and inode numbers are included only to detect more external changes.
 */
#ifndef TSM_STORE_STAMP_H
#define TSM_STORE_STAMP_H

#include "sys/fs.h"

/* Returns a hash of a shard's file names and inventory, for cache invalidation, or 0 on failure.
 * Reads no file of the shard, so those of an unfinished change may vary under the same hash. */
uint64_t tsm_shard_stamp(const struct tsm_fs *fs, const char *folder);
/* Returns true if the hash of the shard's file names and inventory still equals `stamp`. *memo, 0
 * at first, caches their ctimes: where these are reliable, nothing is read until one changes. */
bool tsm_shard_has_stamp(const struct tsm_fs *fs, const char *folder, uint64_t stamp,
                         _Atomic uint64_t *memo);

/* This fingerprint detects changes of a file. Both members are 0 if the file does not exist. */
struct tsm_file_stamp {
    uint64_t attributes; /* a hash of the size, the modification time and the inode number */
    /* a hash of the first and last page (with a tombstone file's checksum); 0 if unreadable */
    uint64_t ends;
};

/* Fingerprints a file by its attributes and first and last page. Returns 0, or stat's -errno. */
int tsm_file_stamp(const struct tsm_fs *fs, const char *path, struct tsm_file_stamp *stamp);
bool tsm_file_stamp_eq(struct tsm_file_stamp a, struct tsm_file_stamp b);
/* Returns the hash of a mapped file's first and last page, or 0 if empty. Makes no system call. */
uint64_t tsm_map_ends(const struct tsm_map_file *m);

#endif
