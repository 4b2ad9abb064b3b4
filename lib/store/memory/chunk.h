/*
 * store/memory/chunk.h: raw values of a column, in a list of chunks from the newest to the oldest.
 *
 * Slots are numbered from 0 over the whole list. Whoever has a list knows how many slots it has; a
 * chunk knows the number of its first one. So adding a slot changes nothing that a reader of the
 * shorter list looks at.
 *
 * Either all chunks of a list have a time for each slot, or none has. Without times a slot may be
 * a gap, and may be narrow: 1, 2 or 4 bytes of difference from the chunk's base.
 *
 * The fields of a row have the same time, so their chunks share the times. A list whose next time
 * differs from the shared one goes on in a new chunk.
 */
#ifndef TSM_STORE_CHUNK_H
#define TSM_STORE_CHUNK_H

#include <string.h>

#include "store/memory/slab.h"

/* A slot is the eight bytes of a value. No finite float, boolean or address has these. */
#define TSM_SLOT_GAP UINT64_C(0x7ff8a5a5a5a5a5a5)

enum { TSM_CHUNK_CLASSES = 5 };

struct tsm_chunk_times {
    uint32_t shares;
    uint32_t n; /* of the longest chunk that shares them */
    int64_t t[];
};

struct tsm_chunk {
    struct tsm_chunk *older;
    struct tsm_chunk_times *times; /* or NULL */
    uint32_t start;                /* modulo 2^32 */
    uint16_t cap;                  /* slots */
    uint8_t class;                 /* of the slab */
    uint8_t width;                 /* bytes of a slot */
    uint64_t data[];               /* the slots; before narrow ones, their base */
};

/* Per class: the times that were begun last, which the next chunk may share; or NULL. */
struct tsm_recent_times {
    struct tsm_chunk_times *of[TSM_CHUNK_CLASSES];
};

/* Where slot number i of the list is in the chunk that has it. */
static inline size_t tsm_chunk_place(const struct tsm_chunk *k, size_t i)
{
    return (uint32_t)((uint32_t)i - k->start);
}

/* Stores a value, not a gap. False: it is too far from the base. */
static inline bool tsm_chunk_put(struct tsm_chunk *k, size_t place, uint64_t v)
{
    if (k->width == sizeof v) {
        k->data[place] = v;
        return true;
    }
    uint8_t *to = (uint8_t *)(k->data + 1) + place * k->width;
    uint64_t most = (UINT64_C(1) << (8 * k->width - 1)) - 1; /* one less than -most is a gap */
    uint64_t d = v - k->data[0];
    if (d + most > 2 * most)
        return false;
    if (k->width == 1)
        *to = (uint8_t)d;
    else if (k->width == 2)
        memcpy(to, &(uint16_t){(uint16_t)d}, 2);
    else
        memcpy(to, &(uint32_t){(uint32_t)d}, 4);
    return true;
}

/* A list without times that has n slots gets `gaps` gaps and then v. narrow: its values are likely
 * to be close to each other. */
void tsm_chunks_add(struct tsm_slab *slab, struct tsm_chunk **list, size_t n, size_t gaps,
                    uint64_t v, bool narrow);
/* The same for a list with times. */
void tsm_chunks_add_timed(struct tsm_slab *slab, struct tsm_recent_times *recent,
                          struct tsm_chunk **list, size_t n, int64_t t, uint64_t v);
/* Replaces slot i of a list of fewer than 2^32, and tells what it was. Whoever holds the slab keeps
 * the list as it was. False: v is too far from the base, and nothing has changed. */
bool tsm_chunks_set(struct tsm_slab *slab, struct tsm_chunk **list, size_t i, uint64_t v,
                    uint64_t *was);
/* Copies all n slots, and their times if they have any. */
void tsm_chunks_read(const struct tsm_chunk *list, size_t n, uint64_t *slots, int64_t *times);
/* Copies the slots [from, to) of a list of fewer than 2^32. */
void tsm_chunks_read_part(const struct tsm_chunk *list, size_t from, size_t to, uint64_t *slots);
/* The last of its n > 0 slots. */
uint64_t tsm_chunks_last(const struct tsm_chunk *list, size_t n);
void tsm_chunks_free(struct tsm_slab *slab, struct tsm_recent_times *recent,
                     struct tsm_chunk *list);

#endif
