/*
 * store/read/choice.h: the series of a measurement that a query reads, and their keys, numbered.
 *
 * A shard that was opened for a query has not gone through its keys. Its files find the series that
 * are wanted, and only their keys get numbers. So a query costs what it reads, and not what there
 * is. For queries of many series a daemon keeps lists (store/read/series_list.h).
 */
#ifndef TSM_STORE_CHOICE_H
#define TSM_STORE_CHOICE_H

#include "store/read/measurement.h"
#include "store/read/period.h"
#include "store/read/tag_lookup.h"

struct tsm_choice {
    struct tsm_shard shard; /* the same shard, but its keys are those that were chosen */
    const struct tsm_shard_series *series; /* ascending by key */
    size_t nseries;
    struct tsm_shard_series *own; /* series, when they are only for this choice */
    bool viewed;                  /* so are the views of memory */
    struct tsm_series_list *list; /* that numbers the keys, or NULL */
    bool partial;                 /* wanted series or keys may have been left out for their times */
};

/* The series of m that are wanted and may be seen, and perhaps more; those may lack keys.
 * m: of tsm_measurement_find() for s. s must outlive the choice, which the caller frees. */
int tsm_choose_series(const struct tsm_shard *s, const struct tsm_measurement *m,
                      const struct tsm_wanted *wanted, struct tsm_choice **c, struct tsm_err *err);
/* The same for a reader of one period. Any values outside of it may be missing. */
int tsm_choose_series_in(const struct tsm_shard *s, const struct tsm_measurement *m,
                         const struct tsm_wanted *wanted, struct tsm_period period,
                         struct tsm_choice **c, struct tsm_err *err);
void tsm_choice_free(struct tsm_choice *c); /* NULL is allowed */

static inline struct tsm_str tsm_choice_key(const struct tsm_choice *c, size_t i)
{
    return tsm_shard_key_series(&c->shard, c->series[i].first, c->series[i].key_len);
}

#endif
