/*
 * format/key_parts.c: series keys as steps.
 *
 * The packer remembers one part for each hash, and compares the bytes before it refers to it. So a
 * collision only costs room.
 */
#include "format/key_parts.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "format/scan_bytes.h"
#include "format/series_key.h"
#include "base/banned.h"

enum {
    ENDS_KEY = 1, /* the lowest bit of a step */
    SLOTS_LEAST = 16,
    SLOTS_MOST = 1 << 13,
    SLOTS_PER_KEY = 8,
    LONG_REST = 48, /* bytes; a shorter one is seldom worth comparing */
    WORD = 8,
};

/* The last step that began with a part. */
struct tsm_key_slot {
    const char *p;
    uint16_t size, rest; /* bytes to the end of the part, and of its key */
    uint32_t step;
};

static_assert(TSM_KEY_MAX <= UINT16_MAX, "a slot holds the size of a key");

/* ---- packing ---- */

void tsm_key_packer_begin(struct tsm_key_packer *k, size_t n)
{
    size_t slots = SLOTS_LEAST;
    while (slots < SLOTS_MOST && slots < SLOTS_PER_KEY * n)
        slots *= 2;
    TSM_GROW(k->slots, slots, k->capslots);
    memset(k->slots, 0, slots * sizeof *k->slots);
    memset(k->newest, 0, sizeof k->newest);
    k->mask = slots - 1;
    k->nsteps = 0;
    tsm_buf_reset(&k->steps);
    tsm_buf_reset(&k->text);
}

void tsm_key_packer_release(struct tsm_key_packer *k)
{
    tsm_buf_release(&k->steps);
    tsm_buf_release(&k->text);
    tsm_free(k->slots);
    *k = (struct tsm_key_packer){0};
}

static inline uint64_t word_at(const char *p)
{
    uint64_t word;
    memcpy(&word, p, sizeof word);
    return word;
}

static inline size_t hash_part(const char *p, size_t n)
{
    const uint64_t odd = UINT64_C(0x9e3779b97f4a7c15);
    uint64_t h = n;
    for (size_t i = 0; n < WORD && i < n; i++)
        h = h << 8 | (uint8_t)p[i];
    for (size_t i = 0; i + WORD < n; i += WORD) {
        h = (h ^ word_at(p + i)) * odd;
        h ^= h >> 32;
    }
    h ^= n < WORD ? 0 : word_at(p + n - WORD);
    return (size_t)((h ^ h >> 29) * odd >> 40);
}

static inline bool is_same(const char *a, const char *b, size_t n)
{
    if (n < WORD)
        return memcmp(a, b, n) == 0;
    uint64_t differs = word_at(a + n - WORD) ^ word_at(b + n - WORD);
    for (size_t i = 0; i + WORD < n; i += WORD)
        differs |= word_at(a + i) ^ word_at(b + i);
    return !differs;
}

static void add_new_part(struct tsm_key_packer *k, struct tsm_str part, unsigned place, bool last)
{
    struct tsm_str *before = &k->newest[place % TSM_KEY_PLACES];
    size_t shared = 0, most = part.n < before->n ? part.n : before->n;
    while (shared + WORD <= most && word_at(part.p + shared) == word_at(before->p + shared))
        shared += WORD;
    while (shared < most && part.p[shared] == before->p[shared])
        shared++;
    tsm_pack_number(&k->steps, last);
    tsm_pack_number(&k->steps, shared);
    tsm_pack_number(&k->steps, part.n - shared);
    tsm_buf_add(&k->text, part.p + shared, part.n - shared);
    *before = part;
}

/* Adds the step for the `size` bytes at p. Returns whether it ends the key. */
static inline bool add_step(struct tsm_key_packer *k, const char *p, size_t size, size_t rest,
                            unsigned place)
{
    struct tsm_key_slot *slot = &k->slots[hash_part(p, size) & k->mask], old = *slot;
    bool last = size == rest;
    *slot = (struct tsm_key_slot){p, (uint16_t)size, (uint16_t)rest, k->nsteps++};
    if (old.size != size || (last && old.rest != rest) || !is_same(old.p, p, size)) {
        add_new_part(k, tsm_str(p, size), place, last);
        return last;
    }
    last |= rest >= LONG_REST && old.rest == rest &&
            memcmp(old.p + size, p + size, rest - size) == 0;
    uint64_t step = (uint64_t)(k->nsteps - 1 - old.step) << 1 | last;
    uint8_t *to = tsm_buf_room(&k->steps, TSM_VARINT_MAX);
    k->steps.len += (size_t)(tsm_put_short_uvarint(to, step) - to);
    return last;
}

void tsm_key_packer_add(struct tsm_key_packer *k, struct tsm_str key)
{
    const char *p = key.p, *end = key.p + key.n;
    TSM_ASSERT(key.n > 0 && key.n <= TSM_KEY_MAX);
    for (unsigned place = 0;; place++) {
        const char *comma = tsm_find_any(p, end, ',', ',', ',', ',', ',');
        size_t size = (size_t)(comma - p) + (comma < end);
        if (add_step(k, p, size, (size_t)(end - p), place))
            return;
        p += size;
    }
}

/* ---- unpacking ---- */

struct tsm_key_step {
    uint32_t at, size; /* of its first part, among the keys */
    uint32_t end;      /* of its key; 0 while that is unfinished */
};

static bool append(struct tsm_key_unpacker *u, const void *p, size_t n)
{
    if (n > u->size - u->used)
        return false;
    if (n)
        memcpy(u->keys + u->used, p, n);
    u->used += (uint32_t)n;
    return true;
}

static bool unpack_new_part(struct tsm_key_unpacker *u, struct tsm_str *before)
{
    uint64_t shared, more;
    const uint8_t *text;
    const char *part = u->keys + u->used;
    if (!tsm_unpack_number(&u->steps, before->n, &shared) ||
        !tsm_unpack_number(&u->steps, TSM_KEY_MAX, &more) ||
        !tsm_unpack_bytes(&u->text, more, &text) || !append(u, before->p, shared) ||
        !append(u, text, more))
        return false;
    *before = tsm_str(part, shared + more);
    return before->n > 0;
}

bool tsm_key_unpack(struct tsm_key_unpacker *u, struct tsm_str *key)
{
    size_t first = u->ndone;
    uint64_t step = 0;
    while (!(step & ENDS_KEY)) {
        struct tsm_key_step made = {.at = u->used};
        if (!tsm_unpack_number(&u->steps, 2 * (uint64_t)u->ndone + ENDS_KEY, &step))
            return false;
        if (step >> 1) {
            const struct tsm_key_step *old = &u->done[u->ndone - (step >> 1)];
            made.size = old->size;
            if ((step & ENDS_KEY && !old->end) ||
                !append(u, u->keys + old->at, step & ENDS_KEY ? old->end - old->at : old->size))
                return false;
        } else if (unpack_new_part(u, &u->newest[(u->ndone - first) % TSM_KEY_PLACES])) {
            made.size = u->used - made.at;
        } else {
            return false;
        }
        TSM_GROW(u->done, u->ndone + 1, u->capdone);
        u->done[u->ndone++] = made;
    }
    for (size_t i = first; i < u->ndone; i++)
        u->done[i].end = u->used;
    *key = tsm_str(u->keys + u->done[first].at, u->used - u->done[first].at);
    return key->n <= TSM_KEY_MAX;
}
