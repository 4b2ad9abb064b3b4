/* api/routed.c: reads the parameters that say so. */
#include "api/routed.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/num.h"
#include "base/time.h"
#include "api/freshness.h"
#include "base/banned.h"

static bool is_node_of_cluster(const struct tsm_request *r)
{
    return tsm_call(r)->api->service->in_cluster;
}

bool tsm_call_was_routed(const struct tsm_request *r)
{
    return is_node_of_cluster(r) &&
           (tsm_parameter(&r->url, TSM_STR("map")).n || tsm_parameter(&r->url, TSM_STR("group")).n);
}

bool tsm_call_wants_local(const struct tsm_request *r)
{
    return tsm_str_eq(tsm_request_value(r, TSM_STR("local")), TSM_STR("true"));
}

/* Also with local=true: what SELECT INTO writes is routed. */
enum tsm_api_pool tsm_call_pool(const struct tsm_request *r)
{
    if (is_node_of_cluster(r) && !tsm_call_was_routed(r))
        return r->local ? TSM_POOL_LOCAL_ROUTING : TSM_POOL_ROUTING;
    return r->local ? TSM_POOL_LOCAL : TSM_POOL_QUERIES;
}

static bool is_for_cluster(const struct tsm_request *r)
{
    return !tsm_call_was_routed(r) && !tsm_call_wants_local(r);
}

/* Takes the next number off the text, and returns it or `own`, whichever is tighter. 0: none. */
static uint64_t tighter(struct tsm_str *text, uint64_t own)
{
    const char *space = text->n ? memchr(text->p, ' ', text->n) : NULL;
    size_t n = space ? (size_t)(space - text->p) : text->n;
    uint64_t other;
    bool counts = tsm_parse_uint(tsm_str(text->p, n), &other) && other && (!own || other < own);
    *text = space ? tsm_str(space + 1, text->n - n - 1) : TSM_STR("");
    return counts ? other : own;
}

/* Those of tsm_call_add_limits() hold for this query, too. */
static void take_limits(struct tsm_request *r, struct tsm_str limits)
{
    struct tsm_api_call *call = tsm_call(r);
    call->row_limit = tighter(&limits, call->row_limit);
    call->control.max_buckets = tighter(&limits, call->control.max_buckets);
    uint64_t own = (uint64_t)call->opt->query_timeout, timeout = tighter(&limits, own);
    if (timeout != own && timeout < INT64_MAX / 2)
        call->control.deadline = tsm_monotonic() + (int64_t)timeout;
}

struct tsm_query_scope *tsm_call_scope(struct tsm_request *r, struct tsm_str database)
{
    struct tsm_api_call *call = tsm_call(r);
    const struct tsm_service *s = call->api->service;
    if (!s->begin_query || call->control.operation || (is_node_of_cluster(r) && !is_for_cluster(r)))
        return NULL;
    struct tsm_query_scope *scope = s->begin_query(s->ctx, database, &call->control);
    if (scope)
        take_limits(r, tsm_str_of(scope->limits));
    return scope;
}

static bool may_be_stale(const struct tsm_request *r)
{
    struct tsm_str asked = tsm_request_value(r, TSM_STR("consistency"));
    return tsm_str_eq(asked, TSM_STR("stale")) ||
           (tsm_call(r)->opt->stale_reads && !tsm_str_eq(asked, TSM_STR("strong")));
}

static bool goes_to_groups(struct tsm_request *r)
{
    const struct tsm_service *s = tsm_call(r)->api->service;
    struct tsm_query_scope *scope = tsm_call_scope(r, TSM_STR(""));
    if (scope)
        s->end_query(s->ctx, scope);
    return scope != NULL;
}

bool tsm_call_await_writes(struct tsm_request *r)
{
    struct tsm_api_call *call = tsm_call(r);
    const struct tsm_service *s = call->api->service;
    struct tsm_err err = {0};
    if (!s->leads || call->current || may_be_stale(r))
        return true;
    bool routes = goes_to_groups(r);
    if (routes && call->only_points) /* Each group is asked for its newest points. */
        return true;
    tsm_control_yield(&call->control, true);
    if (!routes && is_for_cluster(r)) /* The lease does not cover a new group's measurements. */
        tsm_freshness_await(s->freshness, r->started);
    int rc = s->enter(s->ctx, TSM_STR(""), true, &err);
    tsm_control_yield(&call->control, false);
    if (rc != TSM_OK)
        tsm_request_failed(r, rc, err.msg);
    return rc == TSM_OK;
}

const struct tsm_backend *tsm_call_backend(const struct tsm_request *r,
                                           const struct tsm_query_scope *scope)
{
    return scope && scope->backend ? scope->backend : tsm_call(r)->api->service->backend;
}

static bool names_group(struct tsm_str index, uint64_t id)
{
    char text[TSM_INDEX_TEXT];
    size_t n = (size_t)snprintf(text, sizeof text, ":%016" PRIx64 ":", id);
    return memmem(index.p, index.n, text, n) != NULL;
}

struct tsm_str tsm_call_seen(const struct tsm_request *r)
{
    const struct tsm_service *s = tsm_call(r)->api->service;
    struct tsm_str seen = tsm_request_field(r, "X-Tsm-Index");
    const struct tsm_meta *m;
    char own[TSM_INDEX_TEXT];
    if (!seen.n || !s->index || !is_node_of_cluster(r) || !is_for_cluster(r) ||
        tsm_str_starts(r->path, TSM_STR("/cluster/")) ||
        s->backend->meta(s->backend->ctx, &m, NULL) != TSM_OK)
        return seen;
    s->index(s->ctx, own);
    for (size_t i = 0; i <= m->map.ngroups; i++) {
        uint64_t id = i < m->map.ngroups ? m->map.groups[i].id : m->map.keeper;
        if (names_group(seen, id) && !names_group(tsm_str_of(own), id))
            seen.n = 0;
    }
    tsm_meta_unref(m);
    return seen;
}

bool tsm_call_gives_way(const struct tsm_request *r, int code)
{
    const struct tsm_service *s = tsm_call(r)->api->service;
    /* Only those who know the other members send this header. */
    bool away = code == TSM_EAWAY && tsm_request_field(r, "X-Tsm-For").n;
    /* A client on the Unix socket has no other member, and wants to learn of damage. */
    return (code == TSM_EBUSY || code == TSM_ECORRUPT || code == TSM_EIO || away) && !r->stream &&
           !r->local && s->has_peers && s->has_peers(s->ctx);
}
