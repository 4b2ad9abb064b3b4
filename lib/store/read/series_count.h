/* store/read/series_count.h: counts the series of a measurement in several shards, each once. */
#ifndef TSM_STORE_SERIES_COUNT_H
#define TSM_STORE_SERIES_COUNT_H

#include "store/read/shard.h"

/* name: unescaped. TSM_ENOTFOUND: a file does not know its series, so they have to be listed. */
int tsm_count_series(struct tsm_shard *const *shards, size_t n, struct tsm_str name, unsigned jobs,
                     uint64_t *count, struct tsm_err *err);

/* A daemon keeps the counts with the last of the shards. While their files and memtables stay, a
 * later call only looks at the series that have arrived since. */
struct tsm_series_counts *tsm_series_counts_new(void);
void tsm_series_counts_free(struct tsm_series_counts *all);

#endif
