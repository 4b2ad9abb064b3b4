/*
 * store/read/file_series.h: reads a measurement's schema and series from one file's series index,
 * taking tombstones into account. Measurement names are escaped. The functions are thread-safe, and
 * return TSM_ECORRUPT if the index or the keys are damaged.
 */
#ifndef TSM_STORE_FILE_SERIES_H
#define TSM_STORE_FILE_SERIES_H

#include "store/read/period.h"
#include "store/read/postings.h"
#include "store/read/shard_keys.h"

struct tsm_file_schema {
    struct tsm_index_measurement m;
    struct tsm_index_field *fields; /* empty if the file has no undeleted key of the measurement */
    struct tsm_index_tag *tags;
    size_t nfields, ntags;
};

/* Reads the fields and tags of a measurement's tagged series, or of its one series without tags if
 * `tagged` is false. The arrays are allocated in the arena. */
int tsm_file_schema(const struct tsm_reader *r, struct tsm_str name, bool tagged,
                    struct tsm_arena *a, struct tsm_file_schema *out, struct tsm_err *err);
/* Calls each() for a tag's values in ascending order. They point into the file or the arena. */
int tsm_file_tag_values(const struct tsm_reader *r, struct tsm_str name, struct tsm_str tag,
                        tsm_text_fn *each, void *ctx, struct tsm_arena *a);

/* This cache holds the time ranges of a file's series that a query has skipped, so that later
 * queries need not read their keys. It takes 4 bytes for each series of a cached measurement. */
struct tsm_series_periods;

struct tsm_series_periods *tsm_series_periods_new(void);
void tsm_series_periods_free(struct tsm_series_periods *p);
size_t tsm_series_periods_bytes(const struct tsm_series_periods *p);

/* Extends *p to include the time range of the key's blocks. */
void tsm_period_add_key(struct tsm_period *p, const struct tsm_reader *r, size_t key);

struct tsm_series_search {
    struct tsm_str name;
    const struct tsm_wanted *wanted;
    struct tsm_period period;
    /* The search narrows this range until no series that it skipped by time has values in it. */
    struct tsm_period covered;
};

/* Appends one range of keys for each series that may match search->wanted and have values in
 * search->period. The ranges include deleted keys. The cache `known` may be NULL. */
int tsm_file_search(const struct tsm_reader *r, struct tsm_series_periods *known,
                    struct tsm_series_search *search, struct tsm_key_ranges *to,
                    struct tsm_err *err);

#endif
