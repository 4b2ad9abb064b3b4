/* query/restoring.h: keeps statements off a database that a restore has not finished. */
#ifndef TSM_QUERY_RESTORING_H
#define TSM_QUERY_RESTORING_H

#include "influxql/ast.h"
#include "meta/restoring.h"

struct tsm_query_ctx;

/* TSM_EQUERY with TSM_REASON_RESTORING: the database of one of the sources has the mark. `database`
 * is for sources that name none, and is itself checked if n is 0. */
[[nodiscard]] int tsm_restoring_check(const struct tsm_meta *m, const struct tsm_source *sources,
                                      size_t n, struct tsm_str database, struct tsm_err *err);
/* The same for a statement that reads or deletes points. A client's statement first waits for the
 * restore to end, and q forgets its catalog and shards meanwhile. */
[[nodiscard]] int tsm_restoring_await(struct tsm_query_ctx *q, const struct tsm_statement *st,
                                      struct tsm_err *err);

#endif
