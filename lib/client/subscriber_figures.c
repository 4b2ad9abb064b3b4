/* client/subscriber_figures.c: prints a copy of the state, so that a slow reader holds no
 * lock. */
#include "client/subscriber_figures.h"

#include "base/metric.h"
#include "query/context/process_stats.h"
#include "base/banned.h"

enum { TAGS = 5, COLUMNS = 3, QUEUE_COLUMNS = 4 };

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
                                struct tsm_metric_sink *out)
{
    struct tsm_metric *cells = tsm_arena_calloc(a, (st->n + 1) * QUEUE_COLUMNS * sizeof *cells);
    const char **labels = tsm_arena_calloc(a, (st->n + 1) * sizeof *labels);
    for (size_t i = 0; i < st->n; i++) {
        const struct tsm_subscription_state *sub = &st->subscriptions[i];
        const struct tsm_metric row[QUEUE_COLUMNS] = {
            {"queue_bytes", "of writes that wait", (double)sub->queue_bytes},
            {"lost_writes_total", "that were refused, found no room or fell into a gap",
             (double)sub->lost_writes},
            {"lost_points_total", "in these writes", (double)sub->lost_points},
            {"unlogged_queues", "whose last deliveries a kill would repeat", (double)sub->unlogged},
        };
        memcpy(cells + i * QUEUE_COLUMNS, row, sizeof row);
        labels[i] = labels_of(sub, 0, a);
    }
    tsm_metrics_print(
        out, (struct tsm_metrics){"tsmkit_subscriber_", "", labels, cells, st->n, QUEUE_COLUMNS});
}

static void print_destinations(const struct tsm_subscribers_state *st, struct tsm_arena *a,
                               struct tsm_metric_sink *out)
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

void tsm_subscribers_metrics(struct tsm_subscribers *s, struct tsm_metric_sink *out)
{
    struct tsm_arena a = {0};
    struct tsm_subscribers_state st = tsm_subscribers_state(s, &a);
    print_subscriptions(&st, &a, out);
    print_destinations(&st, &a, out);
    tsm_arena_release(&a);
}

/* ---- influxd's series ------------------------------------------------------------------------ */

static int give_destination(const struct tsm_subscription_state *sub,
                            const struct tsm_destination_state *d, struct tsm_sink *sink,
                            struct tsm_err *err)
{
    const struct tsm_tag tags[TAGS] = {{TSM_STR("database"), sub->database},
                                       {TSM_STR("destination"), d->url},
                                       {TSM_STR("mode"), sub->mode},
                                       {TSM_STR("name"), sub->name},
                                       {TSM_STR("retention_policy"), sub->rp}};
    const struct tsm_statistic values[] = {{"pointsWritten", d->points},
                                           {"writeFailures", d->failures}};
    const struct tsm_statistics series = {"subscriber", TSM_STATISTICS(values), tags, TAGS};
    return tsm_stats_give(&series, TSM_STR(""), sink, err);
}

int tsm_subscribers_stats(struct tsm_subscribers *s, struct tsm_sink *sink, struct tsm_err *err)
{
    struct tsm_arena a = {0};
    struct tsm_subscribers_state st = tsm_subscribers_state(s, &a);
    const struct tsm_statistic values[] = {{"createFailures", st.start_failures},
                                           {"pointsWritten", st.points},
                                           {"writeFailures", st.lost_writes}};
    const struct tsm_statistics totals = {"subscriber", TSM_STATISTICS(values), NULL, 0};
    int rc = tsm_stats_give(&totals, TSM_STR(""), sink, err);
    for (size_t i = 0; i < st.n; i++) {
        const struct tsm_subscription_state *sub = &st.subscriptions[i];
        for (size_t k = 0; k < sub->n && rc == TSM_OK; k++)
            rc = give_destination(sub, &sub->destinations[k], sink, err);
    }
    tsm_arena_release(&a);
    return rc;
}
