/*
 * pool/spill.h: keeps the bytes that running queries have fetched, so that none is fetched twice.
 * Private to remote.c.
 *
 * The cache cannot promise this: it may be small, and any process may remove its files. The spill
 * is a ring in a temporary file without a name, of 4 GiB or a quarter of the free disk space. Where
 * no such file can be made, it is 32 MiB of memory. A full ring drops its oldest bytes.
 *
 * A range is claimed, written and then landed. Claimed ranges never overlap, so a thread waits for
 * bytes that another thread is fetching. All functions may be called by several threads.
 */
#ifndef TSM_POOL_SPILL_H
#define TSM_POOL_SPILL_H

#include "pool/remote.h"

struct tsm_spill;

/* folder: for the file, made when it is needed; must outlive the spill. NULL: memory is used. */
struct tsm_spill *tsm_spill_new(const struct tsm_fs *fs, const char *folder);
void tsm_spill_free(struct tsm_spill *s);

/* The spill is emptied when its last holder releases it. */
void tsm_spill_hold(struct tsm_spill *s);
void tsm_spill_release(struct tsm_spill *s);

/* How much one fetch may read ahead. */
struct tsm_remote_room tsm_spill_room(struct tsm_spill *s);

struct tsm_spill_claim {
    uint64_t digest;
    struct tsm_range range;
    uint64_t at; /* in the ring; keeps rising when the ring wraps */
};

/* Claims the parts of a range that are neither there nor claimed, as far as there is room. Returns
 * their number, `most` at most. Each claim must be landed. */
size_t tsm_spill_claim(struct tsm_spill *s, const struct tsm_remote_object *o,
                       struct tsm_range range, struct tsm_spill_claim *claims, size_t most);
/* offset: in the object. After a failed write the spill accepts nothing until it is emptied. */
void tsm_spill_write(struct tsm_spill *s, const struct tsm_spill_claim *c, uint64_t offset,
                     const uint8_t *p, size_t n);
/* complete: all bytes of the claim were written. Otherwise it is given up. */
void tsm_spill_land(struct tsm_spill *s, const struct tsm_spill_claim *c, bool complete);

/* Waits for claimed parts of the range, so the caller must have no claim. False: bytes are
 * missing. */
bool tsm_spill_read(struct tsm_spill *s, const struct tsm_remote_object *o, struct tsm_range range,
                    uint8_t *to);

#endif
