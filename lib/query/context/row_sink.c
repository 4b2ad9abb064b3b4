/* query/context/row_sink.c: implements a result sink that splits batches into single rows. */
#include "query/context/row_sink.h"

#include "base/banned.h"

static int begin_statement(struct tsm_sink *s, unsigned id, struct tsm_err *err)
{
    (void)err;
    ((struct tsm_row_sink *)s)->statements = id + 1;
    return TSM_OK;
}

static int begin_series(struct tsm_sink *s, const struct tsm_series_head *head, struct tsm_err *err)
{
    (void)err;
    ((struct tsm_row_sink *)s)->head = head;
    return TSM_OK;
}

static int take_rows(struct tsm_sink *s, const struct tsm_rows *rows, struct tsm_err *err)
{
    const struct tsm_row_sink *r = (struct tsm_row_sink *)s;
    (void)err;
    for (size_t i = 0; i < rows->n; i++)
        r->take(r->ctx, r->head, rows->columns, i);
    return TSM_OK;
}

struct tsm_row_sink tsm_row_sink(tsm_row_fn *take, void *ctx)
{
    return (struct tsm_row_sink){.sink = {.statement_begin = begin_statement,
                                          .series_begin = begin_series,
                                          .rows = take_rows},
                                 .take = take,
                                 .ctx = ctx};
}
