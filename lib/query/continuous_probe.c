/* query/continuous_probe.c: reads one row of each measurement that a continuous query uses. */
#include "query/continuous_probe.h"

#include <inttypes.h>

#include "base/account.h"
#include "base/time.h"
#include "store/read/period.h"
#include "base/banned.h"

struct tsm_query_options tsm_continuous_query(const struct tsm_continuous_options *opt,
                                              const struct tsm_continuous_item *q, int64_t now,
                                              bool as_owner)
{
    struct tsm_query_options query = *opt->query;
    query.database = q->db->name;
    query.rp = tsm_str("", 0);
    query.now = now;
    query.read_only = false;
    /* The user may have lost a privilege since, or never had it on a database of that name. */
    query.user = q->cq->owner;
    query.authenticate = as_owner && query.user.n > 0;
    return query;
}

int tsm_continuous_execute(const struct tsm_continuous_options *opt,
                           const struct tsm_query_options *query, struct tsm_str text,
                           struct tsm_sink *sink, struct tsm_err *err)
{
    return opt->daemon ? opt->daemon->run(opt->ctx, query, text, sink, err)
                       : tsm_query_run(query, text, sink, NULL, err);
}

struct probing {
    struct tsm_sink sink; /* first */
    const struct tsm_continuous_options *opt;
    const struct tsm_continuous_item *q;
    const struct tsm_continuous_probe *probe;
    struct tsm_str measurement;
    struct tsm_err *err;
};

static int take_name(struct tsm_sink *s, const struct tsm_series_head *head, struct tsm_err *err)
{
    (void)err;
    ((struct probing *)s)->measurement = head->name;
    return TSM_OK;
}

static int take_time(struct tsm_sink *s, const struct tsm_rows *rows, struct tsm_err *err)
{
    const struct probing *p = (struct probing *)s;
    struct tsm_account *query = tsm_account_enter(NULL); /* What is found outlives the query. */
    (void)err;
    if (rows->n)
        p->probe->found(p->probe->ctx, p->measurement, rows->columns->v.i[0]);
    tsm_account_enter(query);
    return TSM_OK;
}

static int probe_source(void *probing, const struct tsm_source *source)
{
    struct probing *p = probing;
    const struct tsm_source *place = p->probe->results ? p->q->select->target : source;
    const struct tsm_source *named = place->name.n ? place : source; /* INTO :MEASUREMENT */
    const struct tsm_source from = {
        .database = place->database, .rp = place->rp, .name = named->name, .regex = named->regex};
    const struct tsm_query_options query = tsm_continuous_query(p->opt, p->q, p->probe->to, false);
    struct tsm_buf text = {0};
    tsm_buf_puts(&text, "SELECT *::field FROM ");
    tsm_source_print(&text, &from);
    tsm_buf_printf(&text, " WHERE time < %" PRId64, p->probe->to);
    if (p->probe->from > TSM_TIME_MIN)
        tsm_buf_printf(&text, " AND time >= %" PRId64, p->probe->from);
    tsm_buf_puts(&text, p->probe->results ? " ORDER BY time DESC LIMIT 1" : " LIMIT 1");
    int rc = tsm_continuous_execute(p->opt, &query, tsm_buf_view(&text), &p->sink, p->err);
    tsm_buf_release(&text);
    return rc;
}

int tsm_continuous_probe(const struct tsm_continuous_options *opt,
                         const struct tsm_continuous_item *q, const struct tsm_continuous_probe *p,
                         struct tsm_err *err)
{
    struct probing k = {{.series_begin = take_name, .rows = take_time}, opt, q, p, .err = err};
    return tsm_continuous_sources(q, probe_source, &k);
}

static void keep_extremes(void *extremes, struct tsm_str measurement, int64_t time)
{
    struct tsm_period *all = extremes;
    (void)measurement;
    *all = tsm_period_hull(*all, (struct tsm_period){time, time});
}

static int find_end(const struct tsm_continuous_options *opt, const struct tsm_continuous_item *q,
                    bool results, int64_t before, int64_t *time, struct tsm_err *err)
{
    struct tsm_period all = TSM_NEVER;
    const struct tsm_continuous_probe p = {results, 0, before, keep_extremes, &all};
    int rc = tsm_continuous_probe(opt, q, &p, err);
    if (all.min <= all.max)
        *time = results ? all.max : all.min;
    return rc;
}

int tsm_continuous_newest_result(const struct tsm_continuous_options *opt,
                                 const struct tsm_continuous_item *q, int64_t before, int64_t *time,
                                 struct tsm_err *err)
{
    return find_end(opt, q, true, before, time, err);
}

int tsm_continuous_oldest_point(const struct tsm_continuous_options *opt,
                                const struct tsm_continuous_item *q, int64_t before, int64_t *time,
                                struct tsm_err *err)
{
    return find_end(opt, q, false, before, time, err);
}
