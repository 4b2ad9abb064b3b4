/* query/context/row_sink.h: reads a small result, such as that of a SHOW, row by row. */
#ifndef TSM_QUERY_ROW_SINK_H
#define TSM_QUERY_ROW_SINK_H

#include "query/context/sink.h"

typedef void tsm_row_fn(void *ctx, const struct tsm_series_head *head,
                        const struct tsm_cells *columns, size_t row);

struct tsm_row_sink {
    struct tsm_sink sink; /* must be the first member */
    unsigned statements;  /* the number of statements that have begun */
    const struct tsm_series_head *head;
    tsm_row_fn *take;
    void *ctx;
};

/* Returns a sink that calls take() for each row. The sink ignores failed statements, which the
 * function that runs the query reports. */
struct tsm_row_sink tsm_row_sink(tsm_row_fn *take, void *ctx);

#endif
