/*
 * store/read/memory_index.h: the series that a memtable has in a shard, by measurement and tag.
 *
 * Readers build it from the memtable's list of new columns, so a write pays nothing. It only grows,
 * and does not depend on any file. A reader sees it up to the column that was the last one when the
 * shard was opened. It points into the memtable, which the reader must hold. Any thread.
 */
#ifndef TSM_STORE_MEMORY_INDEX_H
#define TSM_STORE_MEMORY_INDEX_H

#include "base/names.h"
#include "store/read/postings.h"
#include "store/read/share.h"

struct tsm_made_column;
struct tsm_memory_index;

struct tsm_memory_index *tsm_memory_index_new(void);
struct tsm_memory_index *tsm_memory_index_share(struct tsm_memory_index *x);
void tsm_memory_index_free(struct tsm_memory_index *x);
size_t tsm_memory_index_bytes(const struct tsm_memory_index *x);
/* Appends the next n columns of tsm_memtable_made(). */
void tsm_memory_index_add(struct tsm_memory_index *x, const struct tsm_made_column *made, size_t n);

/* What a reader sees of the memtables of a shard, the oldest first. */
struct tsm_memory_view {
    struct tsm_memory_part {
        uint64_t table; /* number of the memtable */
        size_t cleared; /* its tsm_memtable_cleared() */
        struct tsm_memory_index *index;
        size_t columns;
    } * parts;
    size_t n;
};

struct tsm_field_group {
    size_t n;
    const struct tsm_field_def *fields[];
};

/* Columns that a series got together. It may have several such arrivals. */
struct tsm_arrival {
    const char *series;
    uint32_t length;
    uint32_t order; /* later ones have larger numbers */
    const struct tsm_field_group *group;
};

struct tsm_arrivals {
    struct tsm_arrival *items; /* the caller frees them */
    size_t n, cap;
};

static inline struct tsm_str tsm_arrival_series(const struct tsm_arrival *a)
{
    return tsm_str(a->series, a->length);
}

/* Compares two series keys as the keys of their fields compare. */
int tsm_series_key_order(struct tsm_str x, struct tsm_str y);
/* Sorts them in that order. Those of one series keep theirs. */
void tsm_arrivals_sort(struct tsm_arrivals *all);

/* Below, the names of measurements are escaped, as in keys. */

void tsm_memory_measurements(const struct tsm_memory_view *v, tsm_text_fn *each, void *ctx);
bool tsm_memory_has(const struct tsm_memory_view *v, struct tsm_str name);
/* Adds the names of a measurement's fields, with their types as kinds, and of its tags. False: a
 * key cannot be parsed, or the rule may hide a series. */
bool tsm_memory_names(const struct tsm_memory_view *v, struct tsm_str name,
                      const struct tsm_share_rule *rule, struct tsm_name_set *fields,
                      struct tsm_name_set *tags);
/* Appends the arrivals of a measurement; name.p NULL: of all. `seen` is NULL, or has for each part
 * the column to begin with, which is then moved just past the last arrival. */
void tsm_memory_arrivals(const struct tsm_memory_view *v, struct tsm_str name, size_t *seen,
                         struct tsm_arrivals *out);
/* Appends those of the series that may be wanted. tags: all of the measurement, ascending. */
int tsm_memory_select(const struct tsm_memory_view *v, struct tsm_str name,
                      const struct tsm_str *tags, size_t ntags, const struct tsm_wanted *w,
                      struct tsm_arrivals *out, struct tsm_err *err);
/* As tsm_postings_values(), for each part. Returns the largest count. */
size_t tsm_memory_values(const struct tsm_memory_view *v, struct tsm_str name, struct tsm_str tag,
                         tsm_text_fn *each, void *ctx);

#endif
