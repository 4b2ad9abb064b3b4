/*
 * store/inventory/stamp.h: numbers that change with a shard or a file, for those who keep something that
 * they have read. Take the stamp first, and then read.
 *
 * Times and inode numbers are mixed in, but only to show more changes by other programs.
 */
#ifndef TSM_STORE_STAMP_H
#define TSM_STORE_STAMP_H

#include "sys/fs.h"

/* Of the inventory's journal and the names in the folder. It reads no file of the shard. While an
 * edit is announced, its files may change under the same stamp. 0: it cannot be told. */
uint64_t tsm_shard_stamp(const struct tsm_fs *fs, const char *folder);

/* Both are 0 for a file that is not there. */
struct tsm_file_stamp {
    uint64_t attributes; /* size, time and inode number */
    /* The first and the last page; 0: unreadable. A tombstone file ends with a checksum. */
    uint64_t ends;
};

/* Returns 0 or a negative errno value, as stat does. */
int tsm_file_stamp(const struct tsm_fs *fs, const char *path, struct tsm_file_stamp *stamp);
bool tsm_file_stamp_eq(struct tsm_file_stamp a, struct tsm_file_stamp b);
/* The member `ends` for a mapped file, without a system call. */
uint64_t tsm_map_ends(const struct tsm_map_file *m);

#endif
