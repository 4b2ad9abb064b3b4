/*
 * cluster/continuous.c: continuous queries, on a thread of their own.
 *
 * The leader runs them. In a cluster of several groups that is the leader of the first one. It
 * reads and writes the points of all groups as a proxy does.
 */
#include "base/alloc.h"
#include "cluster/data_node_impl.h"
#include "cluster/follower.h"
#include "cluster/group.h"
#include "proxy/proxy.h"
#include "query/continuous.h"
#include "base/time.h"
#include "base/banned.h"

enum { PENDING_MB = 16 };

struct runner {
    struct tsm_data_node *node;
    struct tsm_proxy *proxy;
    char *dir;             /* of the proxy */
    char *user, *password; /* for all groups; or NULL */
};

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

/* Whether other groups have points. */
static bool has_others(struct tsm_data_node *n)
{
    const struct tsm_meta *m;
    if (!n->follower || tsm_engine_meta(n->engine, &m, NULL) != TSM_OK)
        return false;
    bool others = m->map.ngroups > !n->map_only;
    tsm_meta_unref(m);
    return others;
}

/* The credentials in the first URL of --map: the map has the URLs of other groups without any. */
static void find_credentials(struct runner *r)
{
    const char *map = tsm_follower_first(r->node->follower), *from = strstr(map, "://"),
               *end = map + strcspn(map, ",");
    const char *at = from && from < end ? memchr(from, '@', (size_t)(end - from)) : NULL;
    const char *colon = at ? memchr(from + 3, ':', (size_t)(at - from - 3)) : NULL;
    if (!colon || r->user)
        return;
    r->user = tsm_strndup(from + 3, (size_t)(colon - from - 3));
    r->password = tsm_strndup(colon + 1, (size_t)(at - colon - 1));
}

static bool open_proxy(struct runner *r)
{
    struct tsm_data_node *n = r->node;
    struct tsm_err err = {0};
    find_credentials(r);
    struct tsm_proxy_options o = {
        .fs = n->fs,
        .dir = r->dir,
        .cluster = tsm_follower_first(n->follower),
        .client = {.user = r->user, .password = r->password},
        .spool_size = (uint64_t)PENDING_MB << 20,
        .pending = (uint64_t)PENDING_MB << 20,
        .requests = n->service.requests,
        .log = n->log,
        .log_ctx = n->log_ctx,
    };
    if (r->proxy)
        return true;
    int rc = tsm_fs_make_dirs(n->fs, r->dir, &err);
    if (rc == TSM_OK)
        rc = tsm_proxy_open(&o, &r->proxy, &err);
    if (rc != TSM_OK)
        tsm_node_say(n, "continuous queries: %s", err.msg);
    return rc == TSM_OK;
}

static void run(struct runner *r, struct tsm_continuous_runs *runs)
{
    struct tsm_data_node *n = r->node;
    struct tsm_query_options query = {
        .fs = n->fs,
        .backend = &n->backend,
        .jobs = n->jobs,
        .memory = n->query_memory,
        .requests = n->service.requests,
        .control = &n->continuous,
    };
    struct tsm_continuous_options opt = {
        .query = &query, .report = report, .ctx = n, .stop = is_leaving};
    struct tsm_service *service = NULL;
    struct tsm_query_scope *scope = NULL;
    if (has_others(n)) {
        if (!open_proxy(r))
            return;
        service = tsm_proxy_service(r->proxy);
        scope = service->begin_query(service->ctx, TSM_STR(""), &n->continuous);
        if (!scope) /* the proxy has not heard of the groups yet */
            return;
        query.backend = service->backend;
        query.source = scope->source;
    }
    tsm_continuous_run(&opt, tsm_now(), runs, NULL); /* errors have been reported */
    if (scope)
        service->end_query(service->ctx, scope);
}

void *tsm_node_continuous_main(void *arg)
{
    struct tsm_data_node *n = arg;
    struct tsm_buf dir = {0};
    tsm_buf_printf(&dir, "%s/raft/continuous", n->dir);
    struct runner r = {.node = n, .dir = tsm_buf_cstr(&dir)};
    struct tsm_continuous_runs *runs = tsm_continuous_runs_new();
    while (tsm_job_wait(&n->continuous_thread, n->continuous_interval))
        if (tsm_node_leads(n) && tsm_node_clock_agrees(n, false) &&
            !tsm_follower_is_elsewhere(n->follower))
            run(&r, runs);
    tsm_continuous_runs_free(runs);
    tsm_proxy_close(r.proxy);
    tsm_free(r.user);
    tsm_free(r.password);
    tsm_buf_release(&dir);
    return NULL;
}
