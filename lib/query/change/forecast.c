/* query/change/forecast.c: a shard expires when its end is older than the retention. */
#include "query/change/forecast.h"

#include <stdckdint.h>

#include "base/time.h"
#include "base/banned.h"

enum { EXPIRY = TSM_SHARDS_END + 1 };

bool tsm_forecast_applies(const struct tsm_statement *st)
{
    return st->kind == TSM_STATEMENT_DROP_DATABASE || st->kind == TSM_STATEMENT_DROP_SHARD ||
           st->kind == TSM_STATEMENT_DROP_RETENTION_POLICY ||
           (st->kind == TSM_STATEMENT_ALTER_RETENTION_POLICY && st->u.ddl.duration > 0);
}

struct tsm_str tsm_forecast_text(const struct tsm_cells *column, size_t row)
{
    return column->type == TSM_STRING ? column->v.s[row] : TSM_STR("");
}

static int64_t time_of(const struct tsm_cells *column, size_t row)
{
    int64_t t;
    return tsm_parse_time(tsm_forecast_text(column, row), &t) ? t : INT64_MAX;
}

bool tsm_forecast_shard(const struct tsm_statement *st, int64_t now,
                        const struct tsm_series_head *head, const struct tsm_cells *columns,
                        size_t row, int64_t *when)
{
    const struct tsm_ddl *d = &st->u.ddl;
    const struct tsm_cells *id = &columns[TSM_SHARDS_ID];
    *when = now;
    if (head->ncolumns <= EXPIRY || (id->type != TSM_UNSIGNED && id->type != TSM_INTEGER))
        return false;
    if (st->kind == TSM_STATEMENT_DROP_SHARD)
        return id->v.u[row] == d->shard;
    bool named = tsm_str_eq(tsm_forecast_text(&columns[TSM_SHARDS_DB], row), d->database) &&
                 (st->kind == TSM_STATEMENT_DROP_DATABASE ||
                  tsm_str_eq(tsm_forecast_text(&columns[TSM_SHARDS_RP], row), d->name));
    if (!named || st->kind != TSM_STATEMENT_ALTER_RETENTION_POLICY)
        return named;
    int64_t end = time_of(&columns[TSM_SHARDS_END], row), was = time_of(&columns[EXPIRY], row), is;
    if (d->duration <= 0 || ckd_add(&is, end, d->duration))
        return false;
    *when = is > now ? is : now;
    return is < was || was == end; /* SHOW SHARDS gives the end for an infinite retention. */
}

void tsm_forecast_add(void *ctx, const struct tsm_series_head *head,
                      const struct tsm_cells *columns, size_t row)
{
    struct tsm_forecast *f = ctx;
    int64_t when;
    if (!tsm_forecast_shard(f->st, f->now, head, columns, row, &when))
        return;
    int64_t end = time_of(&columns[TSM_SHARDS_END], row);
    if (when > f->now)
        f->next = !f->later++ || when < f->next ? when : f->next;
    else
        f->end = !f->due++ || end > f->end ? end : f->end;
}

void tsm_forecast_print(struct tsm_buf *out, const struct tsm_forecast *f)
{
    char time[TSM_TIME_TEXT_MAX];
    if (f->due || f->later)
        tsm_buf_puts(out, f->st->u.ddl.has_downsample
                              ? "raw points now expire once they are summarized: "
                              : "the retention is shorter now: ");
    if (f->due)
        tsm_buf_printf(out,
                       "%zu shard%s with the points before %.*s will expire at the next retention "
                       "check, which may run at any moment%s",
                       f->due, f->due == 1 ? "" : "s", (int)tsm_format_rfc3339(time, f->end), time,
                       f->later ? "; " : "");
    if (f->later)
        tsm_buf_printf(out, "%zu shard%s will expire from %.*s on", f->later,
                       f->later == 1 ? "" : "s", (int)tsm_format_rfc3339(time, f->next), time);
    if ((f->due || f->later) && f->held > f->now)
        tsm_buf_printf(out, "; but restored shards stay until %.*s, unless you DROP SHARD them",
                       (int)tsm_format_rfc3339_seconds(time, f->held / TSM_SEC), time);
}
