/* codec/scratch.h: working memory that is on the stack for a block of the usual size. */
#ifndef TSM_CODEC_SCRATCH_H
#define TSM_CODEC_SCRATCH_H

#include <stdint.h>

#include "base/alloc.h"

struct tsm_scratch {
    void *large;
    uint64_t small[1024];
};

/* Uninitialised memory. Once for each struct, which needs no initialisation. */
static inline void *tsm_scratch_take(struct tsm_scratch *s, size_t bytes)
{
    s->large = bytes > sizeof s->small ? tsm_alloc(bytes) : NULL;
    return s->large ? s->large : s->small;
}

static inline void tsm_scratch_release(struct tsm_scratch *s)
{
    if (s->large)
        tsm_free(s->large);
}

#endif
