/* query/show/show_rows.c: gives series with one or two columns of strings to a sink. */
#include "query/show/show_impl.h"

#include "base/alloc.h"
#include "base/banned.h"

struct tsm_show_rows *tsm_show_rows_new(struct tsm_sink *sink, const char *first,
                                        const char *second)
{
    struct tsm_show_rows *s = tsm_calloc(1, sizeof *s);
    s->sink = sink;
    s->columns[0].name = tsm_str_of(first);
    s->columns[1].name = tsm_str_of(second);
    s->head.columns = s->columns;
    s->head.ncolumns = second ? 2 : 1;
    return s;
}

void tsm_show_rows_series(struct tsm_show_rows *s, struct tsm_str name, const struct tsm_show *show)
{
    s->head.name = name;
    s->skip = show->offset;
    s->left = show->limit > 0 ? show->limit : -1;
    s->begun = false;
    s->n = 0;
}

static int flush(struct tsm_show_rows *s, struct tsm_err *err)
{
    struct tsm_cells cells[2] = {
        {.type = TSM_STRING, .v.s = s->cells[0]},
        {.type = TSM_STRING, .v.s = s->cells[1]},
    };
    struct tsm_rows rows = {s->n, cells};
    s->n = 0;
    return rows.n ? s->sink->rows(s->sink, &rows, err) : TSM_OK;
}

int tsm_show_rows_add(struct tsm_show_rows *s, struct tsm_str first, struct tsm_str second,
                      struct tsm_err *err)
{
    int rc = TSM_OK;
    if (s->skip > 0) {
        s->skip--;
        return TSM_OK;
    }
    if (s->left == 0)
        return TSM_OK;
    if (s->left > 0)
        s->left--;
    if (!s->begun) {
        s->begun = true;
        rc = tsm_sink_series_begin(s->sink, &s->head, err);
    }
    if (rc == TSM_OK && s->n == TSM_SHOW_BATCH)
        rc = flush(s, err);
    s->cells[0][s->n] = first;
    s->cells[1][s->n++] = second;
    return rc;
}

int tsm_show_rows_end(struct tsm_show_rows *s, struct tsm_err *err)
{
    if (!s->begun)
        return TSM_OK;
    int rc = flush(s, err);
    s->begun = false;
    return rc == TSM_OK ? tsm_sink_series_end(s->sink, err) : rc;
}
