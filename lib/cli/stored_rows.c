/* cli/stored_rows.c: turns a request for rows into a SELECT, and its result into points. */
#include "cli/stored_rows.h"

#include <inttypes.h>

#include "base/alloc.h"
#include "influxql/ast.h"
#include "table/table.h"
#include "base/banned.h"

static void take_row(void *ctx, const struct tsm_series_head *head, const struct tsm_cells *columns,
                     size_t row)
{
    struct tsm_points *out = ctx;
    if (!head->ncolumns || columns[0].type != TSM_TIME)
        return;
    struct tsm_point p = {.time = columns[0].v.i[row], .first_field = (uint32_t)out->nfields};
    TSM_GROW(out->fields, out->nfields + head->ncolumns, out->capfields);
    for (size_t i = 1; i < head->ncolumns; i++) {
        const struct tsm_cells *c = &columns[i];
        struct tsm_field f = {.type = c->type};
        if (c->nulls && c->nulls[row])
            continue;
        if (tsm_type_is_number(c->type))
            memcpy(&f.value, &c->v.u[row], sizeof f.value.u);
        else if (c->type == TSM_STRING && c->v.s[row].n)
            f.value.s = tsm_arena_str(&out->arena, c->v.s[row]);
        else
            continue;
        f.name = tsm_arena_str(&out->arena, head->columns[i].name);
        out->fields[out->nfields++] = f;
        p.nfields++;
    }
    TSM_GROW(out->points, out->n + 1, out->cap);
    out->points[out->n++] = p;
}

int tsm_stored_rows(struct tsm_asker *a, const struct tsm_csv_request *request,
                    struct tsm_points *rows, struct tsm_err *err)
{
    struct tsm_buf q = {0};
    tsm_buf_puts(&q, "SELECT * FROM ");
    tsm_quote_ident(&q, request->measurement);
    if (request->times.any)
        tsm_buf_printf(&q, " WHERE time >= %" PRId64 " AND time <= %" PRId64, request->times.first,
                       request->times.last);
    tsm_buf_printf(&q, " ORDER BY time %s LIMIT %zu", request->backward ? "DESC" : "ASC",
                   request->limit);
    int rc = tsm_ask_rows(a, tsm_buf_view(&q), take_row, rows, err);
    tsm_buf_release(&q);
    return rc == TSM_EQUERY && tsm_ask_is_missing(a, a->options.rp) ? TSM_ENOTFOUND : rc;
}

void tsm_stored_location(const struct tsm_asker *a, const struct tsm_common *common,
                         struct tsm_buf *out)
{
    tsm_buf_reset(out);
    if (tsm_str_starts(tsm_str_of(common->host), TSM_STR("unix:")))
        tsm_csv_add_option(out, "host", tsm_str_of(common->host));
    else if (common->host)
        tsm_csv_add_option(out, "host", tsm_str_of(tsm_client_name(a->client)));
    else
        tsm_csv_add_option(out, "data", tsm_str_of(common->data));
    if (common->user)
        tsm_csv_add_option(out, "user", tsm_str_of(common->user));
    if (common->ca_file)
        tsm_csv_add_option(out, "ca-file", tsm_str_of(common->ca_file));
    tsm_csv_add_option(out, "database", a->options.database);
    if (a->options.rp.n)
        tsm_csv_add_option(out, "rp", a->options.rp);
}
