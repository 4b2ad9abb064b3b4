/*
 * store/read/file_series.h: what one file has of a measurement, by its index of series, without
 * what its tombstones delete. Names of measurements are escaped. TSM_ECORRUPT: the index is
 * damaged, or the keys are. Any thread.
 */
#ifndef TSM_STORE_FILE_SERIES_H
#define TSM_STORE_FILE_SERIES_H

#include "store/read/period.h"
#include "store/read/postings.h"
#include "store/read/shard_keys.h"

struct tsm_file_schema {
    struct tsm_index_measurement m;
    struct tsm_index_field *fields; /* none: nothing of the measurement is left */
    struct tsm_index_tag *tags;
    size_t nfields, ntags;
};

/* Of the series with tags, or of the one without. The arrays are in the arena. */
int tsm_file_schema(const struct tsm_reader *r, struct tsm_str name, bool tagged,
                    struct tsm_arena *a, struct tsm_file_schema *out, struct tsm_err *err);
/* The values of a tag, ascending. The texts are in the file or in the arena. */
int tsm_file_tag_values(const struct tsm_reader *r, struct tsm_str name, struct tsm_str tag,
                        tsm_text_fn *each, void *ctx, struct tsm_arena *a);

/* The periods of a file's series that a query has passed over, at 4 bytes for each series of their
 * measurements. The next query need not read their keys. */
struct tsm_series_periods;

struct tsm_series_periods *tsm_series_periods_new(void);
void tsm_series_periods_free(struct tsm_series_periods *p);
size_t tsm_series_periods_bytes(const struct tsm_series_periods *p);

/* Widens a period by the blocks of a key. */
void tsm_period_add_key(struct tsm_period *p, const struct tsm_reader *r, size_t key);

struct tsm_series_search {
    struct tsm_str name;
    const struct tsm_wanted *wanted;
    struct tsm_period period;
    struct tsm_period covered; /* is narrowed to exclude all that was passed over for its times */
};

/* Appends the keys of the series that may be wanted and may have values in the period, one range
 * for each. Deleted keys are among them. `known` may be NULL. */
int tsm_file_search(const struct tsm_reader *r, struct tsm_series_periods *known,
                    struct tsm_series_search *search, struct tsm_key_ranges *to,
                    struct tsm_err *err);

#endif
