/*
 * store/compact/compaction_fences.h: fences are the ordered files that are not part of a
 * compaction. No block of the output may reach across a block of a fence. So blocks before and
 * after such a block are not joined.
 */
#ifndef TSM_STORE_COMPACTION_FENCES_H
#define TSM_STORE_COMPACTION_FENCES_H

#include "format/tsm_reader.h"

struct tsm_fences {
    struct tsm_reader **files;
    size_t n, cap;
};

void tsm_fences_release(struct tsm_fences *f); /* closes the files */

/* A position in the fences, for one thread that asks for ascending keys. */
struct tsm_fence_walk {
    const struct tsm_fences *fences;
    size_t *at;         /* for each file: the first key that may be asked for next */
    struct tsm_buf key; /* the key that `with` is for; empty: none */
    struct tsm_fence {
        const struct tsm_reader *file;
        size_t key; /* its number there */
    } * with;       /* the files that have the key */
    size_t nwith;
};

void tsm_fence_walk_begin(struct tsm_fence_walk *w, const struct tsm_fences *f);
void tsm_fence_walk_release(struct tsm_fence_walk *w); /* accepts a zeroed walk */

/* Finds a block of key that has times in [tmin, tmax]. Returns its file, or NULL when there is
 * none; *e is the block. */
const struct tsm_reader *tsm_fence_find(struct tsm_fence_walk *w, struct tsm_str key, int64_t tmin,
                                        int64_t tmax, struct tsm_entry *e);

/* The first time after t at which a fence has a block of key that begins there. Values before and
 * after that time must not be in one block. False when there is none. A fence may also begin before
 * t and reach over it: it then overlapped an input, which files of InfluxDB may do. */
bool tsm_fence_next(struct tsm_fence_walk *w, struct tsm_str key, int64_t t, int64_t *begin);

#endif
