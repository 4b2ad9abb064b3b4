/*
 * query/change/row_search.h: reads the rows that the condition of a DELETE matches.
 *
 * A list of rows (row_list.h) is outdated as soon as another client writes to one of them. So the
 * place that carries the list out checks it again, in a way that no write can slip between that
 * check and the delete.
 */
#ifndef TSM_QUERY_ROW_SEARCH_H
#define TSM_QUERY_ROW_SEARCH_H

#include "query/change/change.h"
#include "query/context/context.h"

/* Returns a field of the condition that each matching row has, or NULL. To find the rows, it is
 * enough to read this one. */
struct tsm_expr *tsm_rows_witness(struct tsm_expr *condition);
/* Gives the sink the matching rows, with a series for each set of tags. They have the witness, or
 * all fields if that is NULL. */
int tsm_rows_search(struct tsm_query_ctx *q, struct tsm_source *source, struct tsm_expr *condition,
                    struct tsm_expr *witness, struct tsm_sink *sink, struct tsm_err *err);

struct tsm_recheck {
    const struct tsm_fs *fs;
    const struct tsm_backend *backend;
    unsigned jobs;
    size_t memory;       /* as for a query */
    int64_t tmin, tmax;  /* inclusive: only listed rows of these times are checked */
    struct tsm_buf kept; /* gets a list of those that still match; the caller releases it */
    size_t spared;       /* gets the number of the others, which includes rows that are gone */
};

/* c has a list of rows. Damaged and missing files are errors. */
int tsm_rows_recheck(struct tsm_recheck *r, const struct tsm_change *c, struct tsm_err *err);

#endif
