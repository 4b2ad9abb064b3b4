/*
 * query/context/process_stats.h: the part of SHOW STATS and SHOW DIAGNOSTICS that any process can
 * answer, in influxd's form. For SHOW STATS this is "runtime": memory and threads, in those columns
 * of influxd that have the same meaning here. For SHOW DIAGNOSTICS it is "build", "network",
 * "runtime" and "system". A daemon adds its own (tsm_query_options.stats).
 */
#ifndef TSM_QUERY_PROCESS_STATS_H
#define TSM_QUERY_PROCESS_STATS_H

#include "query/context/sink.h"

/* module: which one; empty: all. */
int tsm_process_stats(struct tsm_str module, struct tsm_sink *sink, struct tsm_err *err);
int tsm_process_diagnostics(struct tsm_str module, struct tsm_sink *sink, struct tsm_err *err);

/* Gives a series with one row. */
int tsm_stats_row(struct tsm_sink *sink, const struct tsm_series_head *head,
                  const struct tsm_cells *cells, struct tsm_err *err);

struct tsm_statistic {
    const char *name;
    uint64_t value;
};

/* A series of SHOW STATS. TSM_STATISTICS() gives `values` and `n` of an array. */
struct tsm_statistics {
    const char *name;
    const struct tsm_statistic *values;
    size_t n;
    const struct tsm_tag *tags;
    size_t ntags;
};
#define TSM_STATISTICS(array) (array), sizeof(array) / sizeof *(array)

/* Gives the series if module is its name, or empty. */
int tsm_stats_give(const struct tsm_statistics *s, struct tsm_str module, struct tsm_sink *sink,
                   struct tsm_err *err);

#endif
