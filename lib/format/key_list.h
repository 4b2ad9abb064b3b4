/*
 * format/key_list.h: where the keys are in the index of a TSM file.
 *
 * The records of the index have different lengths. So a reader would have to go through all of them
 * to find one, and to check the seal. Section "KEYLIST1" spares it that:
 *
 *   for each key, its place:
 *   4 bytes   offset of its record in the index
 *   4 bytes   number of its first block
 *   for each group of 64 keys:
 *   8 bytes   XXH3-64 of their records. Its seed is the XXH3-64 of their places, whose seed is the
 *             number of the group
 *   at the end:
 *   8 bytes   first time in the file
 *   8 bytes   last time in the file
 *   4 bytes   number of keys
 *   4 bytes   number of blocks
 *   8 bytes   XXH3-64 of the 24 bytes before
 *
 * So the keys of a group are checked when one of them is needed.
 */
#ifndef TSM_FORMAT_KEY_LIST_H
#define TSM_FORMAT_KEY_LIST_H

#include "base/buf.h"
#include "base/bytes.h"

#define TSM_KEY_LIST_SECTION "KEYLIST1"
enum { TSM_KEY_LIST_END = 32, TSM_KEY_PLACE = 8, TSM_KEY_GROUP = 64, TSM_KEY_DIGEST = 8 };

struct tsm_key_list_end {
    int64_t tmin, tmax;
    uint32_t nkeys, nblocks;
};

void tsm_key_list_put(uint8_t p[TSM_KEY_LIST_END], const struct tsm_key_list_end *e);
/* False: it is damaged. */
bool tsm_key_list_get(const uint8_t p[TSM_KEY_LIST_END], struct tsm_key_list_end *e);

static inline uint64_t tsm_key_groups(uint64_t nkeys)
{
    return (nkeys + TSM_KEY_GROUP - 1) / TSM_KEY_GROUP;
}
/* Of the whole section. */
static inline uint64_t tsm_key_list_size(uint64_t nkeys)
{
    return TSM_KEY_LIST_END + nkeys * TSM_KEY_PLACE + tsm_key_groups(nkeys) * TSM_KEY_DIGEST;
}

struct tsm_key_place {
    uint32_t record; /* offset in the index */
    uint32_t block;  /* number of its first block in the file, in the order of the index */
};

static inline void tsm_key_place_add(struct tsm_buf *places, struct tsm_key_place x)
{
    uint8_t *p = tsm_buf_room(places, TSM_KEY_PLACE);
    tsm_put_be32(p, x.record);
    tsm_put_be32(p + 4, x.block);
    places->len += TSM_KEY_PLACE;
}

static inline struct tsm_key_place tsm_key_place_get(const uint8_t *places, size_t i)
{
    const uint8_t *p = places + i * TSM_KEY_PLACE;
    return (struct tsm_key_place){tsm_get_be32(p), tsm_get_be32(p + 4)};
}

/* The checksum of a group with n keys. */
uint64_t tsm_key_group_digest(uint64_t group, const uint8_t *places, size_t n,
                              const uint8_t *records, size_t size);

/* The keys of a file by number. */
struct tsm_key_texts {
    const uint8_t *index, *places;
    size_t n;
    const struct tsm_dense_index *dense; /* not NULL: they are here instead, all checked */
};

static inline struct tsm_str tsm_key_text(const struct tsm_key_texts *k, size_t i)
{
    const uint8_t *p = k->index + tsm_get_be32(k->places + i * TSM_KEY_PLACE);
    return tsm_str((const char *)p + 2, tsm_get_be16(p));
}

#endif
