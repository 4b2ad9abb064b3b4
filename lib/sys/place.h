/* sys/place.h: where a path really leads. */
#ifndef TSM_SYS_PLACE_H
#define TSM_SYS_PLACE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"

/* As realpath(), but the end of the path need not exist. */
const char *tsm_place_resolve(const char *path, struct tsm_arena *a);
const char *tsm_place_parent(const char *path, struct tsm_arena *a); /* as dirname() */
/* These two take resolved paths. A folder is within itself. */
bool tsm_place_is_within(const char *path, const char *folder);
const char *tsm_place_relative(const char *from, const char *to, struct tsm_arena *a);

/* These three also tell of paths that are yet to be made. */
bool tsm_place_is_same(const char *one, const char *other);
bool tsm_place_same_mount(const char *one, const char *other);
bool tsm_place_is_writable(const char *folder);

/* When the file was made, in nanoseconds. No copy keeps that. 0: not known. */
uint64_t tsm_place_birth(const char *path);

#endif
