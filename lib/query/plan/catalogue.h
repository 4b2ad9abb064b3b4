/*
 * query/plan/catalogue.h: lists the measurements and series in some shards, for SHOW. influxd keeps
 * an index of each database for this, over all shards and policies. Here the same lists are made
 * from the sorted keys of the shards when they are needed.
 *
 * Series come in the order of influxd's index: by measurement, then tag by tag (the key, then its
 * value), all unescaped. This is nearly the order of the keys' bytes.
 */
#ifndef TSM_QUERY_CATALOGUE_H
#define TSM_QUERY_CATALOGUE_H

#include "format/series_key.h"
#include "query/context/control.h"
#include "query/plan/shard_index.h"
#include "base/names.h"
#include "store/read/choice.h"

struct tsm_str_list {
    struct tsm_str *items;
    size_t n, cap;
};

void tsm_str_list_release(struct tsm_str_list *l);
/* Sorts by bytes, ascending. */
void tsm_str_list_sort(struct tsm_str_list *l);

/* The names of all measurements in the shards: unescaped, ascending, each once. The texts are in
 * the arena or in the shards. */
int tsm_catalogue_names(struct tsm_shard_index *index, struct tsm_query_control *control,
                        struct tsm_arena *a, struct tsm_str_list *names, struct tsm_err *err);

/* Goes through the series of a measurement in one shard, in the order of their keys. A zeroed
 * struct can be started, and started again. wanted: it finds at least those series; NULL: all. */
struct tsm_series_walk {
    struct tsm_choice *choice;
    size_t at;             /* the next series */
    struct tsm_str series; /* the current one; the text is in the shard */
};
int tsm_series_walk_start(struct tsm_series_walk *w, const struct tsm_shard *shard,
                          struct tsm_str measurement, const struct tsm_wanted *wanted,
                          struct tsm_err *err);
bool tsm_series_walk_next(struct tsm_series_walk *w);
void tsm_series_walk_release(struct tsm_series_walk *w);

/* The keys of a measurement's series in all shards: in order, each once. wanted: as above. */
int tsm_catalogue_series(struct tsm_shard *const *shards, size_t n, struct tsm_str measurement,
                         const struct tsm_wanted *wanted, struct tsm_query_control *control,
                         struct tsm_str_list *series, struct tsm_err *err);

/* Finds those names that are fields of a measurement in some shard. They go to *fields. */
int tsm_catalogue_fields(struct tsm_shard *const *shards, size_t n, struct tsm_str measurement,
                         struct tsm_query_control *control, const struct tsm_name_set *names,
                         struct tsm_name_set *fields, struct tsm_err *err);

/* Compares series keys in the order of the index. The result is 0 only for equal keys. */
int tsm_series_compare(struct tsm_str x, struct tsm_str y);
void tsm_series_sort(struct tsm_str_list *series);

#endif
