/*
 * table/key_cache.h: remembers the series key that some cells have given. Most rows belong to a
 * series that was met shortly before, and finding its key takes less time than making it.
 */
#ifndef TSM_TABLE_KEY_CACHE_H
#define TSM_TABLE_KEY_CACHE_H

#include <endian.h>

#include "table/series/repeats.h"

enum {
    TSM_CSV_KEY_WORDS = 8,
    TSM_CSV_KEY_BITS = 10,
    TSM_CSV_KEY_PAYS = 8 << 10, /* bytes of text, below which no cache is made */
};

/* The cells of a row as words. Begin with `n` and `hash` 0, and add each cell. */
struct tsm_csv_key_cells {
    size_t n; /* above TSM_CSV_KEY_WORDS: they are too long */
    uint64_t hash;
    uint64_t words[TSM_CSV_KEY_WORDS];
};

/* An array of 1 << TSM_CSV_KEY_BITS of these is the cache. Zeroed it is empty. */
struct tsm_csv_cached_key {
    struct tsm_str key;
    uint64_t hash;
    size_t n;
    uint64_t words[TSM_CSV_KEY_WORDS];
};

static inline void tsm_csv_key_word(struct tsm_csv_key_cells *c, uint64_t word)
{
    c->hash = tsm_csv_mix(c->hash, word);
    if (c->n++ < TSM_CSV_KEY_WORDS)
        c->words[c->n - 1] = word;
}

/* The first word has the first four bytes, the last three, and the length. Loads may overlap, so
 * that none goes beyond the cell. */
static inline void tsm_csv_key_cell(struct tsm_csv_key_cells *c, struct tsm_str cell)
{
    const uint8_t *p = (const uint8_t *)cell.p;
    uint32_t first = 0, last = 0;
    uint64_t word;
    if (cell.n >= 4) {
        memcpy(&first, p, 4);
        memcpy(&last, p + cell.n - 4, 4);
    } else if (cell.n) {
        first = p[0] | p[cell.n / 2] << 8 | p[cell.n - 1] << 16;
    }
    tsm_csv_key_word(c,
                     (uint64_t)first << 32 | (le32toh(last) & ~UINT32_C(0xff)) | (uint8_t)cell.n);
    for (size_t at = 4; at + 3 < cell.n && c->n <= TSM_CSV_KEY_WORDS; at += 8) {
        memcpy(&word, p + (at + 8 <= cell.n ? at : cell.n - 8), 8);
        tsm_csv_key_word(c, word);
    }
}

/* Returns the entry for the cells, whose key.p is NULL if the caller has to fill it in. Returns
 * NULL if the cells are too long. */
static inline struct tsm_csv_cached_key *tsm_csv_find_key(struct tsm_csv_cached_key *cache,
                                                          const struct tsm_csv_key_cells *c)
{
    if (c->n > TSM_CSV_KEY_WORDS)
        return NULL;
    struct tsm_csv_cached_key *entry =
        &cache[c->hash * UINT64_C(0xd6e8feb86659fd93) >> (64 - TSM_CSV_KEY_BITS)];
    uint64_t differs = entry->n ^ c->n;
    for (size_t i = 0; i < c->n; i++)
        differs |= entry->words[i] ^ c->words[i];
    if (differs) {
        entry->key.p = NULL;
        entry->n = c->n;
        memcpy(entry->words, c->words, c->n * sizeof *c->words);
    }
    return entry;
}

#endif
