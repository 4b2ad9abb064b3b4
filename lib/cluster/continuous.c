/*
 * cluster/continuous.c: continuous queries, on a thread of their own.
 *
 * The leader runs them. In a cluster of several groups that is the leader of the first one. It
 * reads and writes the points of all groups as a proxy does.
 */
#include "cluster/data_node_impl.h"
#include "cluster/follower.h"
#include "cluster/group.h"
#include "query/continuous.h"
#include "base/time.h"
#include "base/banned.h"

static void report(void *ctx, const struct tsm_continuous_report *r)
{
    if (r->error)
        tsm_node_say(ctx, "continuous query %.*s of database %.*s: %s", (int)r->name.n, r->name.p,
                     (int)r->database.n, r->database.p, r->error);
}

static bool is_leaving(void *ctx)
{
    return atomic_load(&((struct tsm_data_node *)ctx)->continuous.end) != TSM_END_NONE;
}

static void run(struct tsm_data_node *n, struct tsm_continuous_runs *runs)
{
    const struct tsm_service *service = &n->service;
    struct tsm_query_scope *scope = service->begin_query
                                        ? service->begin_query(n, TSM_STR(""), &n->continuous)
                                        : NULL;
    struct tsm_query_options query = {
        .fs = n->fs,
        .backend = service->backend,
        .source = scope ? scope->source : NULL,
        .jobs = n->jobs,
        .memory = n->query_memory,
        .requests = n->service.requests,
        .control = &n->continuous,
    };
    struct tsm_continuous_options opt = {
        .query = &query, .report = report, .ctx = n, .stop = is_leaving};
    tsm_continuous_run(&opt, tsm_now(), runs, NULL); /* errors have been reported */
    if (scope)
        service->end_query(service->ctx, scope);
}

void *tsm_node_continuous_main(void *arg)
{
    struct tsm_data_node *n = arg;
    struct tsm_continuous_runs *runs = tsm_continuous_runs_new();
    while (tsm_job_wait(&n->continuous_thread, n->continuous_interval))
        if (tsm_node_leads(n) && tsm_node_clock_agrees(n, false) &&
            !tsm_follower_is_elsewhere(n->follower))
            run(n, runs);
    tsm_continuous_runs_free(runs);
    return NULL;
}
