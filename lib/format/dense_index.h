/*
 * format/dense_index.h: the index of a dense file (docs/format/dense.md).
 *
 * It has four tables (format/table.h): words, series, keys and blocks. A series is a list of words
 * and of bytes. A key is a series and a word, its field. Everything is in pages with checksums, and
 * a group of keys is checked when it is first needed. Parity pages follow, which only a repair
 * reads. Any thread may use an open index.
 */
#ifndef TSM_FORMAT_DENSE_INDEX_H
#define TSM_FORMAT_DENSE_INDEX_H

#include "codec/values.h"
#include "format/table.h"

/* The index of a TSM file cannot begin like this: its keys are not empty. */
#define TSM_DENSE_INDEX_MAGIC "\0\0DENSE1"

enum tsm_dense_table { TSM_WORDS, TSM_SERIES, TSM_KEYS, TSM_BLOCKS, TSM_DENSE_TABLES };
enum { TSM_WORD_AT, TSM_WORD_SIZE, TSM_WORD_COLUMNS };
enum { TSM_SERIES_AT, TSM_SERIES_SIZE, TSM_SERIES_LENGTH, TSM_SERIES_COLUMNS };
enum {
    TSM_KEY_SERIES,
    TSM_KEY_FIELD,
    TSM_KEY_TYPE,
    TSM_KEY_FIRST,
    TSM_KEY_BLOCKS,
    TSM_KEY_COLUMNS
};
enum {
    TSM_BLOCK_AT,
    TSM_BLOCK_SIZE,
    TSM_BLOCK_COUNT,
    TSM_BLOCK_TMIN,
    TSM_BLOCK_SPAN,
    TSM_BLOCK_TIMES_BACK, /* from the values; 0: the times are regular */
    TSM_BLOCK_TIMES_SIZE,
    TSM_BLOCK_SUMMARY,
    TSM_BLOCK_COLUMNS
};
enum { TSM_DENSE_INDEX_END = TSM_DENSE_TABLES * 8 + 4 * 8 }; /* the last bytes of the pages */

extern const unsigned tsm_dense_columns[TSM_DENSE_TABLES];

struct tsm_dense_index {
    struct tsm_pages pages;
    struct tsm_table tables[TSM_DENSE_TABLES];
    int64_t tmin, tmax;
    uint64_t blocks_end;
    uint64_t text;               /* bytes of all series keys, written out */
    struct tsm_dense_kept *kept; /* texts that have to last */
};

static inline bool tsm_index_is_dense(const uint8_t *index, size_t size)
{
    return size >= 8 && memcmp(index, TSM_DENSE_INDEX_MAGIC, 8) == 0;
}

/* Any bytes may be given; they must outlive the index. NULL: its end is damaged. */
struct tsm_dense_index *tsm_dense_index_open(const uint8_t *p, uint64_t size);
void tsm_dense_index_close(struct tsm_dense_index *x); /* NULL is allowed */
/* What is wrong with the keys [from, to) or their groups; NULL: they may be read. */
const char *tsm_dense_index_check(const struct tsm_dense_index *x, size_t from, size_t to);
/* The same for all keys. Also checks their order, and what the end of the index says. */
const char *tsm_dense_index_check_all(const struct tsm_dense_index *x);

enum { TSM_DENSE_STRIPE = 32 }; /* pages of a large index for each page of parity */

/* The bytes of parity for pages with so many bytes. */
uint64_t tsm_dense_parity_size(uint64_t size);
/* XORs the pages and the checksums behind them into parity, of tsm_dense_parity_size() bytes. */
void tsm_dense_parity_add(uint8_t *parity, const uint8_t *pages, uint64_t size);
/* The size that the index at p was written with, which may be more or less than the n bytes that
 * are there. 0: the end of its pages is not among them. */
uint64_t tsm_dense_index_measure(const uint8_t *p, uint64_t n);
/* Restores damaged pages of an index, as far as its parity allows. Returns how many are left. */
size_t tsm_dense_index_mend(uint8_t *p, uint64_t size);

static inline struct tsm_table_row tsm_dense_row(const struct tsm_dense_index *x,
                                                 enum tsm_dense_table table, size_t row)
{
    return tsm_table_row(&x->tables[table], row);
}

/* ---- the text of keys ---- */

/* Where a key of a dense file is put together. A zeroed struct is empty. It remembers the series,
 * so it must not be used again after a file that it was used with has been closed. */
struct tsm_key_room {
    struct tsm_buf text;
    const struct tsm_dense_index *index;
    uint64_t series;
    size_t length; /* of the series */
};

static inline void tsm_key_room_release(struct tsm_key_room *room)
{
    if (room->text.data)
        tsm_buf_release(&room->text);
    room->index = NULL;
}

/* Valid until the room is used again. */
struct tsm_str tsm_dense_key_in(const struct tsm_dense_index *x, size_t key,
                                struct tsm_key_room *room);
/* As tsm_str_cmp() of the key and `other`. */
int tsm_dense_key_compare(const struct tsm_dense_index *x, size_t key, struct tsm_str other);
/* What follows the series in a key: separator and field. It points into the index. */
struct tsm_str tsm_dense_suffix(const struct tsm_dense_index *x, size_t key);
/* These two are kept in memory from the first call until the index is closed. */
struct tsm_str tsm_dense_series(const struct tsm_dense_index *x, size_t key);
struct tsm_str tsm_dense_key(const struct tsm_dense_index *x, size_t key);

#endif
