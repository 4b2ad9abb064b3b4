/*
 * format/dense_index.c: opening, checking and mending the index of a dense file, and its keys.
 *
 * Invariant: a group of a table is marked as seen only when its rows, and all rows and texts that
 * they refer to, are sound. The functions for keys rely on it for their results. They still bound
 * what they read and write, as a page may fail after its check.
 */
#include "format/dense_index.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/arena.h"
#include "codec/block.h"
#include "codec/varints.h"
#include "format/dense_kept.h"
#include "format/series_key.h"
#include "format/tsm_file.h"
#include "base/banned.h"

const unsigned tsm_dense_columns[TSM_DENSE_TABLES] = {TSM_WORD_COLUMNS, TSM_SERIES_COLUMNS,
                                                      TSM_KEY_COLUMNS, TSM_BLOCK_COLUMNS};

enum { DIGEST = 8, PIECE_MIN = 4 + 1 }; /* a CRC and a byte */

enum { LENGTH = 4 }; /* stands before a kept text */

struct kept_group {
    _Atomic(const char *) texts[TSM_TABLE_GROUP];
};

struct tsm_dense_kept {
    pthread_mutex_t mutex; /* for adding */
    struct tsm_arena of_series, of_keys;
    _Atomic(struct kept_group *) *series, *keys;
};

/* ---- parity ---------------------------------------------------------------------------------- */

static uint64_t pages_of(uint64_t size)
{
    return (size + TSM_PAGE_SIZE - 1) / TSM_PAGE_SIZE;
}

static uint64_t with_digests(uint64_t size)
{
    return size + pages_of(size) * DIGEST;
}

/* At least two pages, as a sector of the disk may lie in two pages of the index. */
uint64_t tsm_dense_parity_size(uint64_t size)
{
    uint64_t n = pages_of(size) / TSM_DENSE_STRIPE, bytes = (n < 2 ? 2 : n) * TSM_PAGE_SIZE;
    return with_digests(size) < bytes ? with_digests(size) : bytes;
}

static void xor_bytes(uint8_t *to, const uint8_t *from, uint64_t n)
{
    uint64_t i = 0;
    for (uint64_t a, b; i + 8 <= n; i += 8) {
        memcpy(&a, to + i, 8);
        memcpy(&b, from + i, 8);
        a ^= b;
        memcpy(to + i, &a, 8);
    }
    for (; i < n; i++)
        to[i] ^= from[i];
}

/* Stripes count back from the parity, so no sector has a byte and also its parity. */
void tsm_dense_parity_add(uint8_t *parity, const uint8_t *pages, uint64_t size)
{
    uint64_t width = tsm_dense_parity_size(size);
    for (uint64_t end = with_digests(size), n; end > 0; end -= n) {
        n = end < width ? end : width;
        xor_bytes(parity + width - n, pages + end - n, n);
    }
}

/* The bytes in the pages of an index of this size. 0: no index has it. */
static uint64_t paged_size(uint64_t index_size)
{
    for (uint64_t from = 0, to = index_size; from < to;) {
        uint64_t size = from + (to - from) / 2,
                 all = with_digests(size) + tsm_dense_parity_size(size);
        if (all == index_size)
            return size;
        if (all < index_size)
            from = size + 1;
        else
            to = size;
    }
    return 0;
}

/* Where an index differs from its parity. */
struct faults {
    uint8_t *bytes;
    uint64_t width, first; /* first: the one that belongs to the first byte of the index */
};

/* A fault may be that of another stripe, or of the parity. So each of these is tried. */
enum guess { NO_BYTE, EACH_BYTE, ZERO_BYTES, GUESSES };

/* was: n bytes that stand at this offset of the index. */
static void correct(uint8_t *to, const uint8_t *was, size_t n, uint64_t at, const struct faults *f,
                    enum guess guess)
{
    for (size_t i = 0; i < n; i++) {
        bool wrong = guess == EACH_BYTE || (guess == ZERO_BYTES && was[i] == 0);
        to[i] = wrong ? was[i] ^ f->bytes[(f->first + at + i) % f->width] : was[i];
    }
}

/* False: no guess makes the page agree with its checksum, and both stay as they are. */
static bool mend_page(uint8_t *p, uint64_t size, uint64_t page, const struct faults *f)
{
    uint64_t at = page * TSM_PAGE_SIZE, digest_at = size + page * DIGEST;
    size_t n = size - at < TSM_PAGE_SIZE ? size - at : TSM_PAGE_SIZE;
    uint8_t was[TSM_PAGE_SIZE], digests[GUESSES][DIGEST];
    memcpy(was, p + at, n);
    for (enum guess g = NO_BYTE; g < GUESSES; g++)
        correct(digests[g], p + digest_at, DIGEST, digest_at, f, g);
    for (enum guess g = NO_BYTE; g < GUESSES; g++) {
        correct(p + at, was, n, at, f, g);
        tsm_page_renew(p, size, page);
        for (size_t i = 0; i < GUESSES; i++)
            if (memcmp(p + digest_at, digests[i], DIGEST) == 0)
                return true;
    }
    memcpy(p + at, was, n);
    memcpy(p + digest_at, digests[NO_BYTE], DIGEST);
    return false;
}

size_t tsm_dense_index_mend(uint8_t *p, uint64_t index_size)
{
    uint64_t size = paged_size(index_size), width = tsm_dense_parity_size(size);
    if (width == 0)
        return 1;
    struct faults f = {tsm_alloc(width), width, width - with_digests(size) % width};
    memcpy(f.bytes, p + index_size - width, width);
    tsm_dense_parity_add(f.bytes, p, size);
    size_t left = 0;
    for (uint64_t page = 0; page < pages_of(size); page++)
        left += !mend_page(p, size, page, &f);
    tsm_free(f.bytes);
    return left;
}

/* The end of the pages is recognized by a table whose directory stops right before it. */
uint64_t tsm_dense_index_measure(const uint8_t *p, uint64_t n)
{
    for (uint64_t end = 8; end + TSM_DENSE_INDEX_END <= n && end <= INT32_MAX; end++) {
        bool before = true, adjacent = false;
        for (size_t i = 0; i < TSM_DENSE_TABLES && before; i++) {
            uint64_t rows = tsm_get_be32(p + end + 8 * i + 4),
                     head = TSM_TABLE_HEAD + (uint64_t)tsm_dense_columns[i] * TSM_TABLE_COLUMN,
                     stop = tsm_get_be32(p + end + 8 * i) +
                            (rows + TSM_TABLE_GROUP - 1) / TSM_TABLE_GROUP * head;
            before = rows > 0 && stop <= end;
            adjacent |= stop == end;
        }
        uint64_t size = end + TSM_DENSE_INDEX_END;
        if (before && adjacent)
            return with_digests(size) + tsm_dense_parity_size(size);
    }
    return 0;
}

/* ---- opening --------------------------------------------------------------------------------- */

static size_t groups_of(const struct tsm_dense_index *x, enum tsm_dense_table table)
{
    return (x->tables[table].rows + TSM_TABLE_GROUP - 1) / TSM_TABLE_GROUP;
}

static bool read_end(struct tsm_dense_index *x)
{
    const uint8_t *p = tsm_pages_view(&x->pages, x->pages.size - TSM_DENSE_INDEX_END,
                                      TSM_DENSE_INDEX_END);
    for (size_t i = 0; p && i < TSM_DENSE_TABLES; i++, p += 8)
        if (tsm_get_be32(p + 4) == 0 || !tsm_table_open(&x->tables[i], &x->pages, tsm_get_be32(p),
                                                        tsm_get_be32(p + 4), tsm_dense_columns[i]))
            return false;
    if (!p)
        return false;
    x->tmin = (int64_t)tsm_get_be64(p);
    x->tmax = (int64_t)tsm_get_be64(p + 8);
    x->blocks_end = tsm_get_be64(p + 16);
    x->text = tsm_get_be64(p + 24);
    return x->text <= x->tables[TSM_SERIES].rows * TSM_KEY_MAX;
}

struct tsm_dense_index *tsm_dense_index_open(const uint8_t *p, uint64_t index_size)
{
    uint64_t size = paged_size(index_size);
    if (size < 8 + TSM_DENSE_INDEX_END)
        return NULL;
    struct tsm_dense_index *x = tsm_calloc(1, sizeof *x);
    tsm_pages_open(&x->pages, p, with_digests(size));
    if (!read_end(x)) {
        tsm_dense_index_close(x);
        return NULL;
    }
    x->kept = tsm_calloc(1, sizeof *x->kept);
    pthread_mutex_init(&x->kept->mutex, NULL);
    x->kept->series = tsm_calloc(groups_of(x, TSM_SERIES), sizeof *x->kept->series);
    x->kept->keys = tsm_calloc(groups_of(x, TSM_KEYS), sizeof *x->kept->keys);
    return x;
}

void tsm_dense_index_close(struct tsm_dense_index *x)
{
    if (!x)
        return;
    if (x->kept) {
        struct tsm_account *before = tsm_account_enter(NULL);
        tsm_arena_release(&x->kept->of_series);
        tsm_arena_release(&x->kept->of_keys);
        tsm_account_enter(before);
        pthread_mutex_destroy(&x->kept->mutex);
        tsm_free((void *)x->kept->series);
        tsm_free((void *)x->kept->keys);
        tsm_free(x->kept);
    }
    for (size_t i = 0; i < TSM_DENSE_TABLES; i++)
        tsm_table_release(&x->tables[i]);
    tsm_pages_release(&x->pages);
    tsm_free(x);
}

/* ---- the text of keys ------------------------------------------------------------------------ */

static inline struct tsm_str text_at(const struct tsm_dense_index *x, uint64_t at, uint64_t n)
{
    return at <= x->pages.size && n <= x->pages.size - at
               ? tsm_str((const char *)x->pages.data + at, n)
               : TSM_STR("");
}

static inline struct tsm_str word_at(const struct tsm_dense_index *x, size_t word)
{
    struct tsm_table_row row = tsm_dense_row(x, TSM_WORDS, word);
    return text_at(x, tsm_table_cell(row, TSM_WORD_AT), tsm_table_cell(row, TSM_WORD_SIZE));
}

/* A token is a varint: twice the count of bytes that follow, or twice a word's number plus 1. */
static struct tsm_bytes tokens_of(const struct tsm_dense_index *x, struct tsm_table_row series)
{
    struct tsm_str s = text_at(x, tsm_table_cell(series, TSM_SERIES_AT),
                               tsm_table_cell(series, TSM_SERIES_SIZE));
    return (struct tsm_bytes){(const uint8_t *)s.p, (const uint8_t *)s.p + s.n, false};
}

static inline struct tsm_str next_token(const struct tsm_dense_index *x, struct tsm_bytes *in)
{
    uint64_t token = tsm_bytes_uvarint(in);
    if (token % 2 && !in->bad)
        return word_at(x, token / 2);
    size_t left = (size_t)(in->end - in->p), n = token / 2 < left && !in->bad ? token / 2 : left;
    in->p += n;
    return tsm_str((const char *)in->p - n, n);
}

static size_t length_of(struct tsm_table_row series)
{
    uint64_t n = tsm_table_cell(series, TSM_SERIES_LENGTH);
    return n <= TSM_KEY_MAX ? n : 0;
}

/* Writes exactly n bytes. */
static void write_series(const struct tsm_dense_index *x, struct tsm_table_row series, char *to,
                         size_t n)
{
    for (struct tsm_bytes in = tokens_of(x, series); in.p < in.end;) {
        struct tsm_str s = next_token(x, &in);
        if (s.n > n)
            break;
        memcpy(to, s.p, s.n);
        to += s.n;
        n -= s.n;
    }
    if (n)
        memset(to, 0, n);
}

static uint64_t series_of(const struct tsm_dense_index *x, size_t key)
{
    uint64_t series = tsm_table_cell(tsm_dense_row(x, TSM_KEYS, key), TSM_KEY_SERIES);
    return series < x->tables[TSM_SERIES].rows ? series : 0;
}

struct tsm_str tsm_dense_suffix(const struct tsm_dense_index *x, size_t key)
{
    return word_at(x, tsm_table_cell(tsm_dense_row(x, TSM_KEYS, key), TSM_KEY_FIELD));
}

struct tsm_str tsm_dense_key_in(const struct tsm_dense_index *x, size_t key,
                                struct tsm_key_room *room)
{
    uint64_t series = series_of(x, key);
    if (room->index != x || room->series != series) {
        struct tsm_table_row row = tsm_dense_row(x, TSM_SERIES, series);
        room->index = x;
        room->series = series;
        room->length = length_of(row);
        tsm_buf_reset(&room->text);
        write_series(x, row, (char *)tsm_buf_room(&room->text, room->length + 1), room->length);
    }
    room->text.len = room->length;
    tsm_buf_str(&room->text, tsm_dense_suffix(x, key));
    return tsm_buf_view(&room->text);
}

int tsm_dense_key_compare(const struct tsm_dense_index *x, size_t key, struct tsm_str other)
{
    struct tsm_bytes in = tokens_of(x, tsm_dense_row(x, TSM_SERIES, series_of(x, key)));
    while (in.p < in.end) {
        struct tsm_str s = next_token(x, &in);
        int c = tsm_str_cmp(s, tsm_str(other.p, s.n < other.n ? s.n : other.n));
        if (c)
            return c;
        other = s.n ? tsm_str(other.p + s.n, other.n - s.n) : other;
    }
    return tsm_str_cmp(tsm_dense_suffix(x, key), other);
}

/* Text number i of these groups: a series and a suffix. It outlives the request that asks first. */
static struct tsm_str keep(const struct tsm_dense_index *x, _Atomic(struct kept_group *) *groups,
                           size_t i, uint64_t series, struct tsm_str suffix)
{
    size_t at = i % TSM_TABLE_GROUP;
    _Atomic(struct kept_group *) *place = &groups[i / TSM_TABLE_GROUP];
    struct kept_group *g = atomic_load_explicit(place, memory_order_acquire);
    const char *text = g ? atomic_load_explicit(&g->texts[at], memory_order_acquire) : NULL;
    if (text)
        return tsm_str(text + LENGTH, tsm_get_be32((const uint8_t *)text));
    struct tsm_account *before = tsm_account_enter(NULL);
    struct tsm_arena *arena = groups == x->kept->keys ? &x->kept->of_keys : &x->kept->of_series;
    pthread_mutex_lock(&x->kept->mutex);
    g = atomic_load_explicit(place, memory_order_relaxed);
    if (!g) {
        g = tsm_arena_calloc(arena, sizeof *g);
        atomic_store_explicit(place, g, memory_order_release);
    }
    text = atomic_load_explicit(&g->texts[at], memory_order_relaxed);
    if (!text) {
        struct tsm_table_row row = tsm_dense_row(x, TSM_SERIES, series);
        size_t n = length_of(row);
        char *to = tsm_arena_bytes(arena, LENGTH + n + suffix.n + 1);
        tsm_put_be32((uint8_t *)to, (uint32_t)(n + suffix.n));
        write_series(x, row, to + LENGTH, n);
        memcpy(to + LENGTH + n, suffix.p, suffix.n);
        text = to;
        atomic_store_explicit(&g->texts[at], text, memory_order_release);
    }
    pthread_mutex_unlock(&x->kept->mutex);
    tsm_account_enter(before);
    return tsm_str(text + LENGTH, tsm_get_be32((const uint8_t *)text));
}

struct tsm_str tsm_dense_series(const struct tsm_dense_index *x, size_t key)
{
    uint64_t series = series_of(x, key);
    return keep(x, x->kept->series, series, series, TSM_STR(""));
}

struct tsm_str tsm_dense_key(const struct tsm_dense_index *x, size_t key)
{
    return keep(x, x->kept->keys, key, series_of(x, key), tsm_dense_suffix(x, key));
}

size_t tsm_dense_kept_bytes(const struct tsm_dense_index *x)
{
    pthread_mutex_lock(&x->kept->mutex);
    size_t bytes = x->kept->of_series.bytes + x->kept->of_keys.bytes;
    pthread_mutex_unlock(&x->kept->mutex);
    return bytes + (groups_of(x, TSM_SERIES) + groups_of(x, TSM_KEYS)) * sizeof *x->kept->keys;
}

void tsm_dense_forget_series(struct tsm_dense_index *x)
{
    for (size_t i = 0; x->kept->of_series.bytes && i < groups_of(x, TSM_SERIES); i++)
        atomic_store_explicit(&x->kept->series[i], NULL, memory_order_relaxed);
    struct tsm_account *before = tsm_account_enter(NULL);
    tsm_arena_release(&x->kept->of_series);
    tsm_account_enter(before);
}

/* ---- checking -------------------------------------------------------------------------------- */

static bool check_group(const struct tsm_dense_index *x, enum tsm_dense_table table, size_t group);

/* Whether the table has this row, and it is sound. */
static inline bool has_row(const struct tsm_dense_index *x, enum tsm_dense_table table,
                           uint64_t row)
{
    const struct tsm_table *t = &x->tables[table];
    return row < t->rows &&
           (atomic_load_explicit(&t->seen[row / TSM_TABLE_GROUP], memory_order_relaxed) ||
            check_group(x, table, row / TSM_TABLE_GROUP));
}

static bool check_word(const struct tsm_dense_index *x, struct tsm_table_row row)
{
    return tsm_pages_view(&x->pages, tsm_table_cell(row, TSM_WORD_AT),
                          tsm_table_cell(row, TSM_WORD_SIZE));
}

static bool check_series(const struct tsm_dense_index *x, struct tsm_table_row row)
{
    if (!tsm_pages_view(&x->pages, tsm_table_cell(row, TSM_SERIES_AT),
                        tsm_table_cell(row, TSM_SERIES_SIZE)))
        return false;
    uint64_t length = 0;
    for (struct tsm_bytes in = tokens_of(x, row); in.p < in.end;) {
        uint64_t token = tsm_bytes_uvarint(&in);
        if (in.bad ||
            (token % 2 ? !has_row(x, TSM_WORDS, token / 2) : !tsm_bytes_take(&in, token / 2)))
            return false;
        uint64_t n = token % 2 ? word_at(x, token / 2).n : token / 2;
        length += n;
        if (n == 0 || length > TSM_KEY_MAX)
            return false;
    }
    return length == tsm_table_cell(row, TSM_SERIES_LENGTH);
}

static bool check_block(const struct tsm_dense_index *x, struct tsm_table_row row)
{
    uint64_t at = tsm_table_cell(row, TSM_BLOCK_AT), size = tsm_table_cell(row, TSM_BLOCK_SIZE),
             back = tsm_table_cell(row, TSM_BLOCK_TIMES_BACK),
             times = tsm_table_cell(row, TSM_BLOCK_TIMES_SIZE);
    return at >= TSM_HEADER_SIZE && at <= x->blocks_end && size <= x->blocks_end - at &&
           size >= PIECE_MIN && size <= INT32_MAX && back <= at - TSM_HEADER_SIZE &&
           times <= back && (!back || times >= PIECE_MIN) && times <= INT32_MAX &&
           tsm_table_cell(row, TSM_BLOCK_COUNT) - 1 < TSM_BLOCK_MAX_POINTS &&
           tsm_table_cell(row, TSM_BLOCK_SPAN) <=
               (uint64_t)INT64_MAX - tsm_table_cell(row, TSM_BLOCK_TMIN);
}

static bool check_key(const struct tsm_dense_index *x, struct tsm_table_row row)
{
    uint64_t series = tsm_table_cell(row, TSM_KEY_SERIES),
             field = tsm_table_cell(row, TSM_KEY_FIELD), first = tsm_table_cell(row, TSM_KEY_FIRST),
             n = tsm_table_cell(row, TSM_KEY_BLOCKS);
    if (!has_row(x, TSM_SERIES, series) || !has_row(x, TSM_WORDS, field) ||
        tsm_table_cell(row, TSM_KEY_TYPE) >= TSM_TYPES || n - 1 >= TSM_MAX_ENTRIES ||
        !has_row(x, TSM_BLOCKS, first))
        return false;
    struct tsm_str suffix = word_at(x, field);
    uint64_t length = tsm_table_cell(tsm_dense_row(x, TSM_SERIES, series), TSM_SERIES_LENGTH);
    if (length + suffix.n - 1 >= TSM_KEY_MAX || (suffix.n && suffix.n < TSM_FIELD_SEPARATOR.n))
        return false;
    for (uint64_t i = first + 1; i < first + n; i++) {
        if (!has_row(x, TSM_BLOCKS, i))
            return false;
        struct tsm_table_row a = tsm_dense_row(x, TSM_BLOCKS, i - 1);
        if ((int64_t)tsm_table_cell(tsm_dense_row(x, TSM_BLOCKS, i), TSM_BLOCK_TMIN) <=
            (int64_t)(tsm_table_cell(a, TSM_BLOCK_TMIN) + tsm_table_cell(a, TSM_BLOCK_SPAN)))
            return false;
    }
    return true;
}

/* Series do not share tokens, nor keys blocks. Else the work for a check would be quadratic. */
static bool follow_each_other(const struct tsm_dense_index *x, enum tsm_dense_table table,
                              size_t group)
{
    if (table != TSM_SERIES && table != TSM_KEYS)
        return true;
    const struct tsm_table *t = &x->tables[table];
    size_t i = group * TSM_TABLE_GROUP, start = table == TSM_KEYS ? TSM_KEY_FIRST : TSM_SERIES_AT,
           size = table == TSM_KEYS ? TSM_KEY_BLOCKS : TSM_SERIES_SIZE;
    if (group > 0 && tsm_table_check(t, &x->pages, group - 1))
        i--;
    for (uint64_t end = 0; i < t->rows && i / TSM_TABLE_GROUP <= group; i++) {
        struct tsm_table_row row = tsm_table_row(t, i);
        if (tsm_table_cell(row, start) < end)
            return false;
        end = tsm_table_cell(row, start) + tsm_table_cell(row, size);
    }
    return true;
}

static bool check_group(const struct tsm_dense_index *x, enum tsm_dense_table table, size_t group)
{
    const struct tsm_table *t = &x->tables[table];
    if (!tsm_table_check(t, &x->pages, group) || !follow_each_other(x, table, group))
        return false;
    for (size_t i = group * TSM_TABLE_GROUP; i < t->rows && i / TSM_TABLE_GROUP == group; i++) {
        struct tsm_table_row row = tsm_table_row(t, i);
        if (!(table == TSM_WORDS    ? check_word(x, row)
              : table == TSM_SERIES ? check_series(x, row)
              : table == TSM_KEYS   ? check_key(x, row)
                                    : check_block(x, row)))
            return false;
    }
    atomic_store_explicit(&t->seen[group], 1, memory_order_relaxed);
    return true;
}

const char *tsm_dense_index_check(const struct tsm_dense_index *x, size_t from, size_t to)
{
    for (size_t i = from - from % TSM_TABLE_GROUP; from < to && i < to; i += TSM_TABLE_GROUP)
        if (!has_row(x, TSM_KEYS, i))
            return "the index is damaged";
    return NULL;
}

/* A key is split where tsm_key_split() would, and comes after the one before. */
static const char *check_order(const struct tsm_dense_index *x)
{
    struct tsm_key_room room = {0};
    const char *cause = NULL;
    for (size_t i = 0; i < x->tables[TSM_KEYS].rows && !cause; i++) {
        struct tsm_str suffix = tsm_dense_suffix(x, i), series, field;
        bool same = i > 0 && series_of(x, i) == series_of(x, i - 1);
        if (i > 0 && (same ? tsm_str_cmp(suffix, tsm_dense_suffix(x, i - 1))
                           : tsm_dense_key_compare(x, i, tsm_dense_key_in(x, i - 1, &room))) <= 0)
            cause = "keys of the index are out of order";
        else if (same && tsm_dense_suffix(x, i - 1).n ? !tsm_str_starts(suffix, TSM_FIELD_SEPARATOR)
                 : tsm_key_split(tsm_dense_key_in(x, i, &room), &series, &field)
                     ? series.n != room.length
                     : suffix.n > 0)
            cause = "a key of the index is not split at its separator";
    }
    tsm_key_room_release(&room);
    return cause;
}

/* The keys have all blocks, in their order. */
static const char *check_extent(const struct tsm_dense_index *x)
{
    int64_t tmin = INT64_MAX, tmax = INT64_MIN;
    uint64_t next = 0, end = 0;
    for (size_t i = 0; i < x->tables[TSM_KEYS].rows; i++) {
        struct tsm_table_row key = tsm_dense_row(x, TSM_KEYS, i);
        if (tsm_table_cell(key, TSM_KEY_FIRST) != next)
            return "the blocks of the index are out of order";
        struct tsm_table_row first = tsm_dense_row(x, TSM_BLOCKS, next);
        next += tsm_table_cell(key, TSM_KEY_BLOCKS);
        struct tsm_table_row last = tsm_dense_row(x, TSM_BLOCKS, next - 1);
        int64_t from = (int64_t)tsm_table_cell(first, TSM_BLOCK_TMIN),
                to = (int64_t)(tsm_table_cell(last, TSM_BLOCK_TMIN) +
                               tsm_table_cell(last, TSM_BLOCK_SPAN));
        tmin = from < tmin ? from : tmin;
        tmax = to > tmax ? to : tmax;
        end = tsm_table_cell(last, TSM_BLOCK_AT) + tsm_table_cell(last, TSM_BLOCK_SIZE);
    }
    return next == x->tables[TSM_BLOCKS].rows && tmin == x->tmin && tmax == x->tmax &&
                   end == x->blocks_end
               ? NULL
               : "the end of the index does not fit its keys";
}

const char *tsm_dense_index_check_all(const struct tsm_dense_index *x)
{
    if (!tsm_index_is_dense(x->pages.data, x->pages.size))
        return "the index does not begin with its magic";
    const char *cause = tsm_dense_index_check(x, 0, x->tables[TSM_KEYS].rows);
    if (!cause)
        cause = check_order(x);
    return cause ? cause : check_extent(x);
}
