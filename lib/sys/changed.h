/*
 * sys/changed.h: notices that files were changed, for who has to read them again. It looks when it
 * is asked to, so it also sees files behind links that now lead elsewhere.
 */
#ifndef TSM_SYS_CHANGED_H
#define TSM_SYS_CHANGED_H

#include "sys/fs.h"

struct tsm_changed {
    uint64_t known, seen; /* contents and times of all files, as a digest */
};

/* Call this before the files are read. Paths that are NULL do not count. */
void tsm_changed_begin(struct tsm_changed *c, const struct tsm_fs *fs, const char *const *paths,
                       size_t n);
/* Whether one of them has changed since this was true last. True only when two calls in a row find
 * the same: somebody may be writing still. */
bool tsm_changed_look(struct tsm_changed *c, const struct tsm_fs *fs, const char *const *paths,
                      size_t n);

/* Returns a hash of the ctime, size and inode of a file or folder, or a constant if it is missing.
 * Returns 0 on failure, and if the ctime is so recent that the next change could get it again. */
uint64_t tsm_ctime_hash(const char *path);
/* Returns true if path is missing, or on a local file system where each change sets the ctime. */
bool tsm_ctime_is_reliable(const struct tsm_fs *fs, const char *path);

#endif
