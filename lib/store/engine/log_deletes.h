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

/* A zeroed struct is empty. */
struct tsm_log_deletes {
    struct tsm_log_delete {
        struct tsm_tombstone range;
        size_t place;  /* in the log */
        int64_t reach; /* the largest tmax of its key up to here */
    } * items;
    size_t n, cap;
    size_t passed; /* by the second pass, which counts them */
    struct tsm_arena arena;
};

int tsm_log_deletes_add(void *deletes, struct tsm_str key, int64_t tmin, int64_t tmax,
                        struct tsm_err *err);
/* Ends the first pass. */
void tsm_log_deletes_sort(struct tsm_log_deletes *d);

/* Returns the values that stay: `values` itself, or a copy in `room`. */
const struct tsm_values *tsm_log_deletes_filter(const struct tsm_log_deletes *d, struct tsm_str key,
                                                const struct tsm_values *values,
                                                struct tsm_values *room);
/* The same in place. */
void tsm_log_deletes_filter_points(const struct tsm_log_deletes *d, struct tsm_points *points);
/* Ends the second pass. TSM_EIO: it has met other deletes than the first. */
int tsm_log_deletes_check(const struct tsm_log_deletes *d, const char *dir, struct tsm_err *err);
void tsm_log_deletes_release(struct tsm_log_deletes *d);

#endif
