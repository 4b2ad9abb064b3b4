/* meta/meta_rules.h: shared by meta_db.c and meta_change.c: rules for names and durations, and
 * arrays in the arena. */
#ifndef TSM_META_RULES_H
#define TSM_META_RULES_H

#include "meta/meta_db.h"

/* True when a folder can have this name: it is not empty, "." or "..", and has no '/' and no
 * NUL. */
bool tsm_meta_name_is_path(struct tsm_str name);

/* The duration of shard groups in a policy. given: what the user wants; 0: nothing. policy: the
 * policy's duration; 0: infinite. */
int64_t tsm_meta_shard_duration(int64_t given, int64_t policy);

/* Sorts the shard groups of a policy. A file may have them in another order. */
void tsm_meta_sort_groups(struct tsm_rp *rp);

/* A copy of the first `used` bytes of p, in new memory of `size` bytes. */
void *tsm_meta_grow(struct tsm_arena *a, const void *p, size_t used, size_t size);

/* Makes room for one more element in an array in the arena. The old copy stays there until the
 * arena is released. */
#define TSM_META_ROOM(arena, array, n, cap)                                  \
    do {                                                                     \
        if ((n) == (cap)) {                                                  \
            (cap) = (cap) ? 2 * (cap) : 4;                                   \
            (array) = tsm_meta_grow((arena), (array), (n) * sizeof *(array), \
                                    (cap) * sizeof *(array));                \
        }                                                                    \
    } while (0)

#endif
