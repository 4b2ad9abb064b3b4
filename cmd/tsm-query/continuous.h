/* tsm-query/continuous.h: tsm-query --run-continuous-queries: runs the queries that are due, once,
 * in a directory without a daemon. */
#ifndef TSM_CMD_QUERY_CONTINUOUS_H
#define TSM_CMD_QUERY_CONTINUOUS_H

#include "cli/options.h"
#include "query/query.h"

/* query is for a directory, without a backend. If it has a database, only its continuous queries
 * run. With --verbose each query is reported. *rows: number of points written. Errors of single
 * queries are printed, and the first one is returned. */
int tsm_cli_continuous(const struct tsm_program *program, const struct tsm_query_options *query,
                       uint64_t *rows, struct tsm_err *err);

#endif
