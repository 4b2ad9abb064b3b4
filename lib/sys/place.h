/* sys/place.h: resolves paths, and compares the files and mounts that they lead to. */
#ifndef TSM_SYS_PLACE_H
#define TSM_SYS_PLACE_H

#include <stdint.h>

#include "base/arena.h"

/* Works like realpath(), but the last components of the path need not exist. */
const char *tsm_place_resolve(const char *path, struct tsm_arena *a);
const char *tsm_place_parent(const char *path, struct tsm_arena *a); /* works like dirname() */
/* The next two functions need absolute paths without symlinks. A folder is within itself. */
bool tsm_place_is_within(const char *path, const char *folder);
const char *tsm_place_relative(const char *from, const char *to, struct tsm_arena *a);

/* The next three functions also accept paths that do not exist yet. */
bool tsm_place_is_same(const char *one, const char *other);
bool tsm_place_same_mount(const char *one, const char *other);
bool tsm_place_is_writable(const char *folder);

/* Returns the file's creation time in nanoseconds, which no copy preserves, or 0 if unknown. */
uint64_t tsm_place_birth(const char *path);

#endif
