/* format/tsm_reader_key.c: the keys of an open file, with their entries and summaries. */
#include "format/dense_summary.h"
#include "format/series_key.h"
#include "format/summary_record.h"
#include "format/tsm_reader_end.h"
#include "format/tsm_reader_impl.h"
#include "base/banned.h"

/* The same for offsets of the whole file. */
static void forget(const struct tsm_reader *r, uint64_t from, uint64_t to)
{
    uint64_t moved = r->away ? r->away->from - r->away->head : 0; /* may be below 0, and wrap */
    tsm_map_forget(&r->map, from - moved, to - moved);
}

void tsm_reader_forget(const struct tsm_reader *r, size_t from, size_t to, bool blocks)
{
    if (from >= to)
        return;
    if (blocks &&
        !r->away) { /* which are in the order of keys, mostly; anything may be forgotten */
        uint64_t first = tsm_reader_entry(r, from, 0).offset;
        uint64_t next = to < r->nkeys ? tsm_reader_entry(r, to, 0).offset : r->index_offset;
        forget(r, first, next);
    }
    if (r->dense) { /* its small index is not in the order of keys alone */
        forget(r, r->blocks_end, r->size);
        return;
    }
    uint64_t end = to < r->nkeys ? r->index_offset + record_offset(r, to) : r->size;
    forget(r, r->index_offset + record_offset(r, from), end);
    if (r->summaries) {
        uint64_t records = (uint64_t)(r->summaries - (const uint8_t *)r->map.data);
        size_t first = tsm_key_place_get(r->places, from).block,
               next = to < r->nkeys ? tsm_key_place_get(r->places, to).block : r->nsummaries;
        tsm_map_forget(&r->map, records + first * TSM_SUMMARY_RECORD,
                       records + next * TSM_SUMMARY_RECORD);
    }
}

/* Numbers of a checked index are bounded again: their page may have failed since. */
static inline uint64_t at_most(uint64_t v, uint64_t most)
{
    return v < most ? v : most;
}

/* Key i of a TSM file. Its type, its count and an entry fit behind it. */
static inline struct tsm_str stored_key(const struct tsm_reader *r, size_t i)
{
    uint64_t last = r->index_size - RECORD_MIN, at = at_most(record_offset(r, i), last);
    const uint8_t *p = at_offset(r, r->index_offset) + at;
    return tsm_str((const char *)p + 2, at_most(tsm_get_be16(p), last - at + 1));
}

struct tsm_str tsm_reader_key(const struct tsm_reader *r, size_t i)
{
    return r->dense ? tsm_dense_key(r->dense, i) : stored_key(r, i);
}

struct tsm_str tsm_reader_key_in(const struct tsm_reader *r, size_t i, struct tsm_key_room *room)
{
    return r->dense ? tsm_dense_key_in(r->dense, i, room) : tsm_reader_key(r, i);
}

int tsm_reader_compare(const struct tsm_reader *r, size_t i, struct tsm_str key)
{
    return r->dense ? tsm_dense_key_compare(r->dense, i, key)
                    : tsm_str_cmp(tsm_reader_key(r, i), key);
}

bool tsm_reader_split(const struct tsm_reader *r, size_t i, struct tsm_str *series,
                      struct tsm_str *field)
{
    *series = *field = TSM_STR("");
    if (!r->dense)
        return tsm_key_split(tsm_reader_key(r, i), series, field);
    if (tsm_dense_suffix(r->dense, i).n == 0)
        return false;
    *series = tsm_dense_series(r->dense, i);
    *field = tsm_reader_field(r, i, series->n);
    return true;
}

struct tsm_str tsm_reader_series(const struct tsm_reader *r, size_t i, size_t length)
{
    if (!r->dense) { /* the record is not read, so that the caller can prefetch it */
        uint64_t last = r->index_size - RECORD_MIN, at = at_most(record_offset(r, i), last);
        return tsm_str((const char *)at_offset(r, r->index_offset) + at + 2,
                       at_most(length, last - at + 1));
    }
    struct tsm_str text = tsm_dense_series(r->dense, i);
    return tsm_str(text.p, length < text.n ? length : text.n);
}

struct tsm_str tsm_reader_field(const struct tsm_reader *r, size_t i, size_t series_length)
{
    struct tsm_str text = r->dense ? tsm_dense_suffix(r->dense, i) : tsm_reader_key(r, i);
    size_t at = (r->dense ? 0 : series_length) + TSM_FIELD_SEPARATOR.n;
    return at <= text.n ? tsm_str(text.p + at, text.n - at) : TSM_STR("");
}

static inline uint64_t key_cell(const struct tsm_reader *r, size_t i, size_t column)
{
    return tsm_table_cell(tsm_dense_row(r->dense, TSM_KEYS, i), column);
}

/* The part of a key's record behind the key: type, count, entries. Counting back from the next
 * record spares a wait for the key's length, but the next group of keys may not be checked. */
static inline const uint8_t *record_of(const struct tsm_reader *r, size_t i)
{
    if (i + 1 < r->nkeys && (i + 1) % TSM_KEY_GROUP) {
        struct tsm_key_place next = tsm_key_place_get(r->places, i + 1);
        uint64_t entries = next.block - tsm_key_place_get(r->places, i).block;
        return at_offset(r, r->index_offset) + at_most(next.record - entries * TSM_ENTRY_SIZE - 3,
                                                       r->index_size - TSM_ENTRY_SIZE - 3);
    }
    struct tsm_str key = stored_key(r, i);
    return (const uint8_t *)key.p + key.n;
}

enum tsm_type tsm_reader_type(const struct tsm_reader *r, size_t i)
{
    return (enum tsm_type)at_most(r->dense ? key_cell(r, i, TSM_KEY_TYPE) : record_of(r, i)[0],
                                  TSM_TYPES - 1);
}

size_t tsm_reader_entries(const struct tsm_reader *r, size_t i)
{
    size_t n = r->dense ? key_cell(r, i, TSM_KEY_BLOCKS) : tsm_get_be16(record_of(r, i) + 1);
    return n - 1 < TSM_MAX_ENTRIES ? n : 1;
}

__attribute__((always_inline)) static inline struct tsm_entry
stored_entry(const struct tsm_reader *r, size_t i, size_t entry)
{
    if (!r->dense) {
        const uint8_t *first = record_of(r, i) + 3,
                      *last = at_offset(r, r->index_offset + r->index_size - TSM_ENTRY_SIZE);
        return get_entry(first + at_most(entry * TSM_ENTRY_SIZE, (uint64_t)(last - first)));
    }
    struct tsm_table_row key = tsm_dense_row(r->dense, TSM_KEYS, i);
    uint64_t block = tsm_table_cell(key, TSM_KEY_FIRST) + entry;
    struct tsm_table_row row = tsm_dense_row(r->dense, TSM_BLOCKS, block);
    uint64_t tmin = tsm_table_cell(row, TSM_BLOCK_TMIN);
    return (struct tsm_entry){
        .tmin = (int64_t)tmin,
        .tmax = (int64_t)(tmin + tsm_table_cell(row, TSM_BLOCK_SPAN)),
        .offset = tsm_table_cell(row, TSM_BLOCK_AT),
        .size = (uint32_t)tsm_table_cell(row, TSM_BLOCK_SIZE),
        .block = (uint32_t)block,
        .type = (enum tsm_type)at_most(tsm_table_cell(key, TSM_KEY_TYPE), TSM_TYPES - 1),
    };
}

struct tsm_entry tsm_reader_entry(const struct tsm_reader *r, size_t i, size_t entry)
{
    struct tsm_entry e = stored_entry(r, i, entry);
    if (e.size <= CRC_SIZE || e.offset > r->size || e.size > r->size - e.offset || e.tmin > e.tmax)
        return (struct tsm_entry){.size = BLOCK_MIN}; /* the header, which fails as a block */
    /* With `return e`, GCC copies through the stack, and the processor stalls on that copy. */
    return (struct tsm_entry){.tmin = e.tmin,
                              .tmax = e.tmax,
                              .offset = e.offset,
                              .size = e.size,
                              .block = e.block,
                              .type = e.type};
}

size_t tsm_reader_entry_at(const struct tsm_reader *r, size_t i, size_t from, int64_t t)
{
    size_t to = tsm_reader_entries(r, i);
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        if (tsm_reader_entry(r, i, middle).tmax < t)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

size_t tsm_reader_seek(const struct tsm_reader *r, struct tsm_str key, bool *found)
{
    size_t from = 0, to = r->nkeys;
    *found = false;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        int c = tsm_reader_compare(r, middle, key);
        if (c < 0) {
            from = middle + 1;
        } else {
            *found |= c == 0;
            to = middle;
        }
    }
    return from;
}

bool tsm_reader_is_deleted(const struct tsm_reader *r, size_t i, const struct tsm_tombstone *t,
                           size_t n)
{
    size_t entries = tsm_reader_entries(r, i), k = 0;
    for (size_t entry = 0; entry < entries; entry++) {
        struct tsm_entry e = tsm_reader_entry(r, i, entry);
        while (k < n && t[k].tmax < e.tmin)
            k++;
        if (k == n || t[k].tmin > e.tmin || t[k].tmax < e.tmax)
            return false;
    }
    return true;
}

void tsm_reader_find_tombstones(const struct tsm_reader *r, size_t i, size_t *from, size_t *to)
{
    struct tsm_key_room room = {0};
    *from = *to = 0;
    if (r->tombstones.n)
        tsm_tombstones_find(&r->tombstones, tsm_reader_key_in(r, i, &room), from, to);
    tsm_key_room_release(&room);
}

bool tsm_reader_key_is_deleted(const struct tsm_reader *r, size_t i)
{
    size_t from, to;
    if (r->tombstones.n == 0)
        return false;
    tsm_reader_find_tombstones(r, i, &from, &to);
    return tsm_reader_is_deleted(r, i, r->tombstones.items + from, to - from);
}

static bool dense_summary(const struct tsm_reader *r, size_t i, size_t entry, struct tsm_summary *s)
{
    const struct tsm_pages *pages = &r->summary_pages;
    struct tsm_table_row key = tsm_dense_row(r->dense, TSM_KEYS, i),
                         row = tsm_dense_row(r->dense, TSM_BLOCKS,
                                             tsm_table_cell(key, TSM_KEY_FIRST) + entry);
    uint64_t at = tsm_table_cell(row, TSM_BLOCK_SUMMARY), left = pages->size - at;
    size_t n = left < TSM_DENSE_SUMMARY_MOST ? left : TSM_DENSE_SUMMARY_MOST;
    const uint8_t *p = tsm_pages_view(pages, at, n);
    return p && tsm_dense_summary_get(
                    p, n, (enum tsm_type)at_most(tsm_table_cell(key, TSM_KEY_TYPE), TSM_TYPES - 1),
                    (int64_t)tsm_table_cell(row, TSM_BLOCK_TMIN),
                    tsm_table_cell(row, TSM_BLOCK_COUNT), s);
}

bool tsm_reader_summary(const struct tsm_reader *r, size_t i, size_t entry, struct tsm_summary *s)
{
    if (!r->summaries)
        return false;
    if (r->dense)
        return dense_summary(r, i, entry, s);
    size_t block = tsm_key_place_get(r->places, i).block + entry;
    if (block >= r->nsummaries)
        return false;
    const uint8_t *record = r->summaries + block * TSM_SUMMARY_RECORD;
    return tsm_summary_get(record, tsm_reader_entry(r, i, entry).offset, s) && s->n > 0;
}

/* Flattened, so that the calls share their search for the key's record. */
__attribute__((flatten)) enum tsm_type tsm_reader_end(const struct tsm_reader *r, size_t i,
                                                      bool last, int64_t *t, uint64_t *value)
{
    struct tsm_summary s;
    size_t entry = last ? tsm_reader_entries(r, i) - 1 : 0;
    struct tsm_entry found = tsm_reader_entry(r, i, entry);
    enum tsm_type type = tsm_reader_type(r, i);
    bool known = type != TSM_STRING && tsm_reader_summary(r, i, entry, &s);
    *t = last ? found.tmax : found.tmin;
    *value = !known ? 0 : last ? s.last : s.first;
    return known ? type : TSM_NONE;
}

__attribute__((flatten)) void tsm_reader_outline(const struct tsm_reader *r, size_t i, size_t entry,
                                                 struct tsm_outline *o)
{
    struct tsm_entry e = tsm_reader_entry(r, i, entry);
    o->tmin = e.tmin;
    o->tmax = e.tmax;
    o->is_last = entry + 1 >= tsm_reader_entries(r, i);
    o->summarized = tsm_reader_summary(r, i, entry, &o->summary);
}

size_t tsm_reader_skim(const struct tsm_reader *r, size_t i, size_t entry, struct tsm_summary *s)
{
    if (r->dense) {
        size_t n = tsm_dense_index_check(r->dense, i, i + 1) ? 0 : tsm_reader_entries(r, i);
        return entry < n && dense_summary(r, i, entry, s) ? n - entry : 0;
    }
    bool last = i + 1 == r->nkeys;
    struct tsm_key_place here = tsm_key_place_get(r->places, i), next = {0};
    if (!last)
        next = tsm_key_place_get(r->places, i + 1);
    uint64_t end = last ? r->index_size : next.record;
    size_t block = here.block + entry, blocks_end = last ? r->nsummaries : next.block;
    if (block >= blocks_end || blocks_end > r->nsummaries || end > r->index_size ||
        (blocks_end - block) * TSM_ENTRY_SIZE > end)
        return 0;
    const uint8_t *e = at_offset(r, r->index_offset) + end - (blocks_end - block) * TSM_ENTRY_SIZE;
    return tsm_summary_get(r->summaries + block * TSM_SUMMARY_RECORD, get_entry(e).offset, s) &&
                   s->n > 0
               ? blocks_end - block
               : 0;
}
