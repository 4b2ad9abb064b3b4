/* query/continuous_probe.h: statements on behalf of a continuous query, and searches for where its
 * points and results begin and end. */
#ifndef TSM_QUERY_CONTINUOUS_PROBE_H
#define TSM_QUERY_CONTINUOUS_PROBE_H

#include "query/continuous.h"
#include "query/continuous_list.h"

/* The options for a statement of q. as_owner: it has only the rights of q's creator. */
struct tsm_query_options tsm_continuous_query(const struct tsm_continuous_options *opt,
                                              const struct tsm_continuous_item *q, int64_t now,
                                              bool as_owner);
/* As tsm_query_run(). In a daemon the statement reads the whole cluster. */
int tsm_continuous_execute(const struct tsm_continuous_options *opt,
                           const struct tsm_query_options *query, struct tsm_str text,
                           struct tsm_sink *sink, struct tsm_err *err);

/* A search for the first or last point of each measurement. */
struct tsm_continuous_probe {
    bool results;     /* It looks for the last result in the target, not for the first raw point. */
    int64_t from, to; /* the times [from, to) */
    void (*found)(void *ctx, struct tsm_str measurement, int64_t time);
    void *ctx;
};
int tsm_continuous_probe(const struct tsm_continuous_options *opt,
                         const struct tsm_continuous_item *q, const struct tsm_continuous_probe *p,
                         struct tsm_err *err);

/* These set *time if there is such a point from 1970 until `before`. */
int tsm_continuous_newest_result(const struct tsm_continuous_options *opt,
                                 const struct tsm_continuous_item *q, int64_t before, int64_t *time,
                                 struct tsm_err *err);
int tsm_continuous_oldest_point(const struct tsm_continuous_options *opt,
                                const struct tsm_continuous_item *q, int64_t before, int64_t *time,
                                struct tsm_err *err);

#endif
