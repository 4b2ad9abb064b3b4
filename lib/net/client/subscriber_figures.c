/* net/client/subscriber_figures.c: prints a copy of the state, so that a slow reader holds no
 * lock. */
#include "net/client/subscriber_figures.h"

#include <inttypes.h>

#include "base/metric.h"
#include "query/context/process_stats.h"
#include "result/cell_text.h"
#include "base/banned.h"

enum { TAGS = 5, COLUMNS = 3 };

/* ---- Prometheus ------------------------------------------------------------------------------ */

/* destination: from 1, as two URLs may differ only in their credentials; 0: the subscription. */
static const char *labels_of(const struct tsm_subscription_state *sub, size_t destination,
                             struct tsm_arena *a)
{
    struct tsm_buf text = {0};
    tsm_metric_label(&text, "database", sub->database);
    tsm_metric_label(&text, "retention_policy", sub->rp);
    tsm_metric_label(&text, "name", sub->name);
    if (destination) {
        tsm_metric_label(&text, "destination", sub->destinations[destination - 1].url);
        tsm_buf_printf(&text, ",position=\"%zu\"", destination);
    }
    const char *labels = tsm_arena_printf(a, "%s", tsm_buf_cstr(&text));
    tsm_buf_release(&text);
    return labels;
}

static void print_subscriptions(const struct tsm_subscribers_state *st, struct tsm_arena *a,
                                struct tsm_buf *out)
{
    struct tsm_metric *cells = tsm_arena_calloc(a, (st->n + 1) * COLUMNS * sizeof *cells);
    const char **labels = tsm_arena_calloc(a, (st->n + 1) * sizeof *labels);
    for (size_t i = 0; i < st->n; i++) {
        const struct tsm_subscription_state *sub = &st->subscriptions[i];
        const struct tsm_metric row[COLUMNS] = {
            {"queue_bytes", "of writes that wait", (double)sub->queue_bytes},
            {"lost_writes_total", "that were refused or found no room", (double)sub->lost_writes},
            {"lost_points_total", "in these writes", (double)sub->lost_points},
        };
        memcpy(cells + i * COLUMNS, row, sizeof row);
        labels[i] = labels_of(sub, 0, a);
    }
    tsm_metrics_print(
        out, (struct tsm_metrics){"tsmkit_subscriber_", "", labels, cells, st->n, COLUMNS});
}

static void print_destinations(const struct tsm_subscribers_state *st, struct tsm_arena *a,
                               struct tsm_buf *out)
{
    size_t all = 1, n = 0;
    for (size_t i = 0; i < st->n; i++)
        all += st->subscriptions[i].n;
    struct tsm_metric *cells = tsm_arena_calloc(a, all * COLUMNS * sizeof *cells);
    const char **labels = tsm_arena_calloc(a, all * sizeof *labels);
    for (size_t i = 0; i < st->n; i++) {
        for (size_t k = 0; k < st->subscriptions[i].n; k++, n++) {
            const struct tsm_destination_state *d = &st->subscriptions[i].destinations[k];
            const struct tsm_metric row[COLUMNS] = {
                {"up", "0 if the last request has failed", d->up},
                {"points_total", "that the destination has taken", (double)d->points},
                {"failures_total", "requests that have failed", (double)d->failures},
            };
            memcpy(cells + n * COLUMNS, row, sizeof row);
            labels[n] = labels_of(&st->subscriptions[i], k + 1, a);
        }
    }
    tsm_metrics_print(out,
                      (struct tsm_metrics){"tsmkit_subscriber_", "", labels, cells, n, COLUMNS});
}

void tsm_subscribers_metrics(struct tsm_subscribers *s, struct tsm_buf *out)
{
    struct tsm_arena a = {0};
    struct tsm_subscribers_state st = tsm_subscribers_state(s, &a);
    print_subscriptions(&st, &a, out);
    print_destinations(&st, &a, out);
    tsm_arena_release(&a);
}

/* ---- influxd's series ------------------------------------------------------------------------ */

/* Only the series without tags has the first column. */
struct series {
    struct tsm_tag tags[TAGS];
    size_t ntags;
    uint64_t values[COLUMNS];
};
static const char *const COLUMN_NAMES[COLUMNS] = {"createFailures", "pointsWritten",
                                                  "writeFailures"};

static int each_series(struct tsm_subscribers *s,
                       int (*give)(void *ctx, const struct series *series, struct tsm_err *err),
                       void *ctx, struct tsm_err *err)
{
    struct tsm_arena a = {0};
    struct tsm_subscribers_state st = tsm_subscribers_state(s, &a);
    const struct series totals = {.values = {st.start_failures, st.points, st.lost_writes}};
    int rc = give(ctx, &totals, err);
    for (size_t i = 0; i < st.n; i++) {
        const struct tsm_subscription_state *sub = &st.subscriptions[i];
        for (size_t k = 0; k < sub->n && rc == TSM_OK; k++) {
            const struct tsm_destination_state *d = &sub->destinations[k];
            const struct series one = {.tags = {{TSM_STR("database"), sub->database},
                                                {TSM_STR("destination"), d->url},
                                                {TSM_STR("mode"), sub->mode},
                                                {TSM_STR("name"), sub->name},
                                                {TSM_STR("retention_policy"), sub->rp}},
                                       .ntags = TAGS,
                                       .values = {0, d->points, d->failures}};
            rc = give(ctx, &one, err);
        }
    }
    tsm_arena_release(&a);
    return rc;
}

static int give_row(void *sink, const struct series *series, struct tsm_err *err)
{
    struct tsm_column_head columns[COLUMNS];
    struct tsm_cells cells[COLUMNS];
    int64_t values[COLUMNS];
    size_t n = 0;
    for (size_t i = series->ntags != 0; i < COLUMNS; i++, n++) {
        values[n] = (int64_t)series->values[i];
        columns[n] = (struct tsm_column_head){tsm_str_of(COLUMN_NAMES[i]), TSM_ROLE_OTHER};
        cells[n] = (struct tsm_cells){.type = TSM_INTEGER, .v.i = &values[n]};
    }
    struct tsm_series_head head = {.name = TSM_STR("subscriber"),
                                   .tags = series->tags,
                                   .ntags = series->ntags,
                                   .columns = columns,
                                   .ncolumns = n};
    return tsm_stats_row(sink, &head, cells, err);
}

int tsm_subscribers_stats(struct tsm_subscribers *s, struct tsm_sink *sink, struct tsm_err *err)
{
    return each_series(s, give_row, sink, err);
}

static int give_member(void *out, const struct series *series, struct tsm_err *err)
{
    static const size_t KEY_TAGS[] = {0, 4, 3, 1}; /* database, policy, name, destination */
    struct tsm_buf key = {0};
    (void)err;
    tsm_buf_puts(&key, "subscriber");
    for (size_t i = 0; series->ntags && i < sizeof KEY_TAGS / sizeof *KEY_TAGS; i++) {
        tsm_buf_byte(&key, ':');
        tsm_buf_str(&key, series->tags[KEY_TAGS[i]].value);
    }
    tsm_buf_puts(out, series->ntags ? "," : "");
    tsm_json_string(out, tsm_buf_view(&key));
    tsm_buf_puts(out, ":{\"name\":\"subscriber\",\"tags\":");
    for (size_t i = 0; i < series->ntags; i++) {
        tsm_buf_byte(out, i ? ',' : '{');
        tsm_json_string(out, series->tags[i].key);
        tsm_buf_byte(out, ':');
        tsm_json_string(out, series->tags[i].value);
    }
    tsm_buf_puts(out, series->ntags ? "},\"values\":" : "null,\"values\":");
    for (size_t first = series->ntags != 0, i = first; i < COLUMNS; i++)
        tsm_buf_printf(out, "%c\"%s\":%" PRIu64, i == first ? '{' : ',', COLUMN_NAMES[i],
                       series->values[i]);
    tsm_buf_puts(out, "}}");
    tsm_buf_release(&key);
    return TSM_OK;
}

void tsm_subscribers_vars(struct tsm_subscribers *s, struct tsm_buf *out)
{
    (void)each_series(s, give_member, out, NULL);
}
