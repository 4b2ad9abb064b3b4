/*
 * format/key_parts.h: a list of series keys, in which a repeated tag takes a byte or two.
 *
 * A key is cut behind each comma. Each part, or the whole rest of the key, is one step: it repeats
 * an earlier step, or brings new text. docs/format/raft-log.md ("Packed points") has the bytes.
 */
#ifndef TSM_FORMAT_KEY_PARTS_H
#define TSM_FORMAT_KEY_PARTS_H

#include "base/pack.h"

enum { TSM_KEY_PLACES = 32 };

/* Zeroed structs are ready. Both sides keep the last new part at each place of a key. */
struct tsm_key_packer {
    struct tsm_buf steps, text;
    struct tsm_key_slot *slots;
    size_t mask, capslots;
    uint32_t nsteps;
    struct tsm_str newest[TSM_KEY_PLACES];
};

struct tsm_key_unpacker {
    struct tsm_unpacker steps, text;
    char *keys; /* room for all keys */
    uint32_t size, used;
    struct tsm_key_step *done; /* for tsm_free() */
    size_t ndone, capdone;
    struct tsm_str newest[TSM_KEY_PLACES];
};

/* Whether a number takes one byte or two is hard to predict, so that is no branch. `to` has room
 * for the longest one. Returns what is behind it. */
static inline uint8_t *tsm_put_short_uvarint(uint8_t *to, uint64_t v)
{
    if (v >= 1 << 14)
        return to + tsm_put_uvarint(to, v);
    unsigned more = v >= 0x80;
    to[0] = (uint8_t)((v & 0x7f) | more << 7);
    to[1] = (uint8_t)(v >> 7);
    return to + 1 + more;
}

/* Begins a list of at most n keys. */
void tsm_key_packer_begin(struct tsm_key_packer *k, size_t n);
/* The key has at most TSM_KEY_MAX bytes, which stay in place until the list is complete. */
void tsm_key_packer_add(struct tsm_key_packer *k, struct tsm_str key);
void tsm_key_packer_release(struct tsm_key_packer *k);

/* Appends the next key to u->keys. Any bytes may be given. False: they are damaged. */
bool tsm_key_unpack(struct tsm_key_unpacker *u, struct tsm_str *key);

#endif
