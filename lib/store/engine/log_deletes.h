/*
 * store/engine/log_deletes.h: the deletes of a write-ahead log, which is replayed in two passes.
 *
 * The first pass collects them for the files. The second one leaves out each value that a later
 * delete removes. So a deleted value never gives its field a type, also when a replay is repeated.
 */
#ifndef TSM_STORE_LOG_DELETES_H
#define TSM_STORE_LOG_DELETES_H

#include "format/line.h"
#include "format/tombstone.h"

/* This struct collects the deletes of a write-ahead log for its replay. It is empty if zeroed. */
struct tsm_log_deletes {
    struct tsm_log_delete {
        struct tsm_tombstone range;
        size_t place;  /* the position among the log's deletes, from 0 */
        int64_t reach; /* the largest tmax among this item and earlier items of its key */
    } * items;
    size_t n, cap;
    size_t passed; /* the number of deletes that the WAL replay has passed; the caller counts */
    struct tsm_arena arena;
};

int tsm_log_deletes_add(void *deletes, struct tsm_str key, int64_t tmin, int64_t tmax,
                        struct tsm_err *err);
/* Sorts a WAL's deletes by key and time. Call it after collecting them, before the replay. */
void tsm_log_deletes_sort(struct tsm_log_deletes *d);

/* Returns the values that no later delete removes: `values` itself, or a copy in `room`. */
const struct tsm_values *tsm_log_deletes_filter(const struct tsm_log_deletes *d, struct tsm_str key,
                                                const struct tsm_values *values,
                                                struct tsm_values *room);
/* Removes from `points` the values that a later delete in the log covers. */
void tsm_log_deletes_filter_points(const struct tsm_log_deletes *d, struct tsm_points *points);
/* Returns TSM_EIO if the WAL's replay met more or fewer deletes than the earlier scan put in d. */
int tsm_log_deletes_check(const struct tsm_log_deletes *d, const char *dir, struct tsm_err *err);
void tsm_log_deletes_release(struct tsm_log_deletes *d);

#endif
