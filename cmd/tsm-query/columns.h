/* tsm-query/columns.h: finds out how a query uses the columns of text files. */
#ifndef TSM_CMD_QUERY_COLUMNS_H
#define TSM_CMD_QUERY_COLUMNS_H

#include "influxql/ast.h"
#include "table/needs.h"

/* Adds to `needs`, which then borrows names from the statements. The caller frees its columns. */
void tsm_columns_of(const struct tsm_statement *statements, size_t n, struct tsm_csv_needs *needs);
/* Whether it is a SELECT whose aggregates all have accumulators (query/exec/frames/frames.h). */
bool tsm_statement_folds(const struct tsm_statement *st);
/* Whether a SELECT or one of its subqueries has such an expression. */
bool tsm_select_contains(const struct tsm_select *s, bool (*is)(const struct tsm_expr *e));

#endif
