/*
 * store/read/memory_index.h: indexes a memtable's series in one shard by measurement and tag.
 *
 * Readers build the index from the memtable's list of new columns, so writes pay nothing. The index
 * only grows, depends on no file, and is thread-safe. A reader sees the columns that existed when
 * it opened the shard, and must hold the memtable, into which the index points.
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
/* Indexes the n columns (series and field) that the memtable has created since the last call. */
void tsm_memory_index_add(struct tsm_memory_index *x, const struct tsm_made_column *made, size_t n);

/* A view is a reader's snapshot of a shard's memtable indexes, oldest first. */
struct tsm_memory_view {
    struct tsm_memory_part {
        uint64_t table; /* the number of the memtable */
        size_t cleared; /* the number of the shard's columns discarded from the memtable */
        struct tsm_memory_index *index;
        size_t columns;
    } * parts;
    size_t n;
};

/* Fields whose columns are side by side in a series' slice. */
struct tsm_field_group {
    const struct tsm_memory_index *index; /* of their memtable */
    uint32_t position;                    /* of the first one in the slice */
    const struct tsm_field_def *written;  /* of the only column, if its key has another field */
    size_t n;
    const struct tsm_field_def *fields[];
};

/* An arrival names fields that a series gained at once in a memtable. It may have several. */
struct tsm_arrival {
    const char *series;
    uint32_t length;
    uint32_t order; /* a sequence number, which is larger for fields that were added later */
    const struct tsm_field_group *group;
    const struct tsm_mem_series *owner; /* of the columns */
};

struct tsm_arrivals {
    struct tsm_arrival *items; /* The caller frees this array. */
    size_t n, cap;
};

static inline struct tsm_str tsm_arrival_series(const struct tsm_arrival *a)
{
    return tsm_str(a->series, a->length);
}

/* Compares two series keys in file order, as if each were followed by the field separator. */
int tsm_series_key_order(struct tsm_str x, struct tsm_str y);
/* Sorts the (series, new fields) records by series key, as in data files. The sort is stable. */
void tsm_arrivals_sort(struct tsm_arrivals *all);

/* Below, the names of measurements are escaped, as in keys. */

void tsm_memory_measurements(const struct tsm_memory_view *v, tsm_text_fn *each, void *ctx);
bool tsm_memory_has(const struct tsm_memory_view *v, struct tsm_str name);
/* Adds a measurement's field names in the memtables (with the type as `kind`) to `fields`, and its
 * tag keys to `tags`. Returns false if a series key cannot be parsed, or if the sharding `rule` may
 * assign a series to another Raft group. */
bool tsm_memory_names(const struct tsm_memory_view *v, struct tsm_str name,
                      const struct tsm_share_rule *rule, struct tsm_name_set *fields,
                      struct tsm_name_set *tags);
/* Appends the memtables' series of a measurement, or of all if name.p is NULL, once for each set of
 * fields added together. Unless NULL, `seen` has a resume position per memtable, and is
 * advanced. */
void tsm_memory_arrivals(const struct tsm_memory_view *v, struct tsm_str name, size_t *seen,
                         struct tsm_arrivals *out);
/* Appends the memtables' series of measurement `name` that may match the tag condition w, once for
 * each set of fields added together. `tags` is the measurement's sorted tag keys. */
int tsm_memory_select(const struct tsm_memory_view *v, struct tsm_str name,
                      const struct tsm_str *tags, size_t ntags, const struct tsm_wanted *w,
                      struct tsm_arrivals *out, struct tsm_err *err);
/* Calls each(), unless NULL, for the values of a tag of measurement `name` in each memtable.
 * Returns the largest number of values that any one memtable has. */
size_t tsm_memory_values(const struct tsm_memory_view *v, struct tsm_str name, struct tsm_str tag,
                         tsm_text_fn *each, void *ctx);

#endif
