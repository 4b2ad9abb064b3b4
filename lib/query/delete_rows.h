/*
 * query/delete_rows.h: runs a statement that deletes. For a condition on fields a SELECT finds the
 * rows first, and changes that list them follow. Their place checks them again (row_search.h).
 *
 * The condition itself cannot be logged: a replay would meet later values, and each member would
 * have to read evicted files while writes wait behind the fence.
 */
#ifndef TSM_QUERY_DELETE_ROWS_H
#define TSM_QUERY_DELETE_ROWS_H

#include "query/change/change.h"
#include "query/context/context.h"

/* c: what tsm_change_of() has made of st. Nothing is deleted before all rows are found. by_tags:
 * the names in the condition are tags; those that would match all rows by missing are refused. */
int tsm_delete_execute(struct tsm_query_ctx *q, const struct tsm_statement *st,
                       const struct tsm_change *c, bool by_tags, struct tsm_err *err);

#endif
