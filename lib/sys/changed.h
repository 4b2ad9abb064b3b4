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

#endif
