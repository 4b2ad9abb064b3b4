/* query/change/delete_count.h: the dry run of a delete, as queries that count its values. It serves
 * tsm-query --dry-run, and the question of the web page. */
#ifndef TSM_QUERY_DELETE_COUNT_H
#define TSM_QUERY_DELETE_COUNT_H

#include "query/change/delete_plan.h"

/* Appends the queries for st, which is any statement that deletes. apart: out has a buffer for each
 * policy of the schema, which gets the queries of just that one. schema->policies is not NULL.
 * TSM_EQUERY: the statement would be refused. */
int tsm_delete_count(const struct tsm_statement *st, const struct tsm_delete_schema *schema,
                     bool apart, struct tsm_buf *out, struct tsm_err *err);

#endif
