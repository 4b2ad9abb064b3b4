/*
 * store/memory/slab.h: the memory of a memtable. Pieces have 64 bytes, 128, 256 and so on. They can
 * be given back one by one for reuse, and are all freed together.
 *
 * Every piece is aligned to 64 bytes, a cache line. A zeroed struct is a valid empty slab. Not
 * thread-safe.
 *
 * Somebody who holds the slab may still read pieces that others give back. Such a piece stays as it
 * is until everybody who held the slab at that time has let go. For this there are two epochs. New
 * holders and pieces that are given back belong to the current epoch. When nobody holds the other
 * epoch any more, its pieces become free, and it becomes the current one.
 */
#ifndef TSM_STORE_SLAB_H
#define TSM_STORE_SLAB_H

#include <stddef.h>
#include <stdint.h>

enum {
    TSM_SLAB_MIN = 64,
    TSM_SLAB_CLASSES = 40,
};

struct tsm_slab_page;
struct tsm_slab_piece;

/* Pieces that were given back while the slab was held. */
struct tsm_slab_kept {
    struct tsm_slab_kept_piece *items;
    size_t n, cap;
    size_t holders;
};

struct tsm_slab {
    struct tsm_slab_page *pages;
    uint8_t *next, *end; /* the unused rest of the newest page */
    struct tsm_slab_piece *free[TSM_SLAB_CLASSES];
    struct tsm_slab_kept kept[2]; /* by epoch */
    unsigned epoch;               /* the present one: 0 or 1 */
    size_t bytes;                 /* all memory held, for budgets */
};

/* The smallest class whose pieces (64 << class bytes) hold size bytes. */
unsigned tsm_slab_class(size_t size);
void *tsm_slab_alloc(struct tsm_slab *s, unsigned class); /* uninitialised */
void tsm_slab_free(struct tsm_slab *s, void *p, unsigned class);
/* The same for a multiple of 64 bytes. Up to 4 KiB nothing is wasted. */
void *tsm_slab_alloc_size(struct tsm_slab *s, size_t size);
void tsm_slab_free_size(struct tsm_slab *s, void *p, size_t size);
/* From now on nothing is reused that is in use now, until tsm_slab_unhold() is called with the
 * result. */
unsigned tsm_slab_hold(struct tsm_slab *s);
void tsm_slab_unhold(struct tsm_slab *s, unsigned epoch);
static inline bool tsm_slab_is_held(const struct tsm_slab *s)
{
    return s->kept[0].holders + s->kept[1].holders > 0;
}
void tsm_slab_release(struct tsm_slab *s);

#endif
