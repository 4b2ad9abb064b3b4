/* api/api.c: starts and stops the API. */
#include "api/api.h"

#include <jansson.h>

#include "base/alloc.h"
#include "base/time.h"
#include "api/auth.h"
#include "api/call.h"
#include "api/key_cache.h"
#include "api/log_line.h"
#include "api/password_cache.h"
#include "api/protection.h"
#include "api/request_tracker.h"
#include "api/routes.h"
#include "api/sizes.h"
#include "api/spares.h"
#include "http/listen.h"
#include "query/context/access.h"
#include "sys/machine.h"
#include "sys/space.h"

#include "base/banned.h"

enum {
    QUERIES_PER_CPU = 8, /* at a time, when max_queries is 0 */
    QUERIES_LEAST = 16,
    QUERIES_MOST = 1000,
    SLOW_READERS = 112, /* further queries that may wait for slow clients */
    OPERATORS = 2,
    PROFILES = 16,
    QUEUE = 4096,
};

/* ---- settings -------------------------------------------------------------------------------- */

static struct tsm_api_options *copy_options(const struct tsm_api_options *opt)
{
    struct tsm_api_options *o = tsm_calloc(1, sizeof *o);
    *o = *opt;
    o->jwt_secret = opt->jwt_secret ? tsm_strdup(opt->jwt_secret) : NULL;
    return o;
}

static void free_options(void *settings)
{
    struct tsm_api_options *o = settings;
    tsm_free((char *)o->jwt_secret);
    tsm_free(o);
}

static struct tsm_http_options with_settings(const struct tsm_http_options *http,
                                             const struct tsm_api_options *opt)
{
    struct tsm_http_options o = *http;
    o.settings = copy_options(opt);
    return o;
}

static void set_pools(struct tsm_workers_options pools[TSM_POOLS],
                      const struct tsm_api_options *opt)
{
    unsigned cpus = tsm_cpu_count();
    unsigned queries = cpus * QUERIES_PER_CPU < QUERIES_LEAST ? QUERIES_LEAST
                                                              : cpus * QUERIES_PER_CPU;
    unsigned each = queries / 2, background = queries / 4;
    if (opt->max_queries) /* queries above that are refused instead of waiting */
        queries = each = opt->max_queries < QUERIES_MOST ? (unsigned)opt->max_queries + 1
                                                         : QUERIES_MOST;
    pools[TSM_POOL_QUERIES] = (struct tsm_workers_options){queries + SLOW_READERS, queries, each,
                                                           QUEUE, 0};
    pools[TSM_POOL_LOCAL] = (struct tsm_workers_options){queries + SLOW_READERS, queries, queries,
                                                         QUEUE, 0};
    pools[TSM_POOL_ROUTING] = pools[TSM_POOL_QUERIES];
    pools[TSM_POOL_LOCAL_ROUTING] = pools[TSM_POOL_LOCAL];
    pools[TSM_POOL_CATALOG] = (struct tsm_workers_options){2 * cpus, 2 * cpus, 2 * cpus, QUEUE, 0};
    pools[TSM_POOL_MOVES] = pools[TSM_POOL_LOCAL];
    pools[TSM_POOL_WRITES] = (struct tsm_workers_options){cpus, cpus, cpus, QUEUE, 0};
    pools[TSM_POOL_ROUTED_WRITES] = pools[TSM_POOL_WRITES];
    pools[TSM_POOL_BACKGROUND] = (struct tsm_workers_options){background, background, background,
                                                              QUEUE, TSM_WORKERS_YIELD};
    pools[TSM_POOL_OPERATOR] = (struct tsm_workers_options){OPERATORS, OPERATORS, OPERATORS, QUEUE,
                                                            0};
    pools[TSM_POOL_PROFILES] = (struct tsm_workers_options){PROFILES, PROFILES, PROFILES, PROFILES,
                                                            0};
}

/* ---- start and stop -------------------------------------------------------------------------- */

static void release(struct tsm_api *api)
{
    tsm_password_cache_free(api->passwords);
    tsm_free(api->keys);
    tsm_spares_free(api->spares);
    tsm_request_tracker_free(api->tracker);
    tsm_sizes_free(api->sizes);
    pthread_mutex_destroy(&api->admission.mutex);
    tsm_free(api);
}

bool tsm_api_has_auth(const struct tsm_api *api)
{
    return atomic_load(&api->auth) ||
           tsm_protection_logins(api->service->protection) != TSM_LOGINS_NONE;
}

/* For a port beyond loopback. */
static void warn_if_open(const struct tsm_api *api, const struct tsm_http_options *http,
                         const struct tsm_api_options *opt)
{
    const struct tsm_service *s = api->service;
    const struct tsm_meta *m = NULL;
    bool auth = api->auth || tsm_protection_logins(s->protection) == TSM_LOGINS_DEMANDED;
    const char *can = auth ? NULL : "read and change all data; use --auth";
    if (!can && opt->remote_first_admin && s->flush &&
        s->backend->meta(s->backend->ctx, &m, NULL) == TSM_OK && !tsm_access_has_admin(m))
        can = "create the first administrator, unless there is one by then";
    tsm_meta_unref(m);
    if (!can)
        return;
    char *text = tsm_asprintf("warning: the HTTP port %s asks for no login: whoever reaches it "
                              "can %s",
                              http->bind, can);
    http->log(http->log_ctx, text);
    tsm_free(text);
}

int tsm_api_start(const struct tsm_http_options *http, const struct tsm_api_options *opt,
                  struct tsm_service *service, const struct tsm_routes *more, struct tsm_api **out,
                  struct tsm_err *err)
{
    struct tsm_api *api = tsm_calloc(1, sizeof *api);
    json_set_alloc_funcs(tsm_alloc_fitting, tsm_free); /* parsed JSON takes many times its text */
    api->service = service;
    pthread_mutex_init(&api->admission.mutex, NULL);
    uint64_t room, total = 0;
    if (opt->folder && tsm_fs_free_space(&tsm_fs_posix, opt->folder, &room, &total) != 0)
        total = 0;
    api->overflow = (struct tsm_overflow_disk){.fs = &tsm_fs_posix,
                                               .folder = opt->folder,
                                               .reserve = tsm_reserve_bytes(opt->reserve, total)};
    api->routes = tsm_api_routes();
    api->routes.next = more;
    api->passwords = tsm_password_cache_new();
    api->keys = tsm_calloc(1, sizeof *api->keys);
    api->spares = tsm_spares_new(service->pending);
    api->tracker = tsm_request_tracker_new();
    api->sizes = service->flush ? tsm_sizes_new(service->backend, http->log, http->log_ctx) : NULL;
    api->started = tsm_now();
    set_pools(api->pools, opt);
    api->app = (struct tsm_application){
        .ctx = api,
        .routes = &api->routes,
        .pools = api->pools,
        .npools = service->in_cluster  ? TSM_POOLS
                  : service->freshness ? TSM_POOL_ROUTING
                                       : TSM_POOL_CATALOG,
        .memory = service->requests,
        .begin = tsm_call_begin,
        .log_in = tsm_api_log_in,
        .defer = tsm_api_defer,
        .error = tsm_call_error,
        .end = tsm_call_end,
        .check = tsm_call_check,
        .completed = tsm_api_log_request,
        .release = tsm_call_release,
        .free_settings = free_options,
    };
    struct tsm_http_options o = with_settings(http, opt);
    bool open = !tsm_listening_on_loopback(&http->tcp);
    atomic_store(&api->auth, opt->auth_enabled);
    int rc = tsm_http_start(&o, &api->app, &api->http, err);
    if (rc == TSM_OK && open && http->log)
        warn_if_open(api, http, opt);
    if (rc == TSM_OK)
        *out = api;
    else
        release(api);
    return rc;
}

unsigned tsm_api_port(const struct tsm_api *api)
{
    return tsm_http_port(api->http);
}

void tsm_api_stop(struct tsm_api *api, int64_t grace)
{
    tsm_http_stop(api->http, grace);
    release(api);
}

int tsm_api_reload(struct tsm_api *api, const struct tsm_http_options *http,
                   const struct tsm_api_options *opt, struct tsm_err *err)
{
    struct tsm_http_options o = with_settings(http, opt);
    int rc = tsm_http_reload(api->http, &o, err);
    if (rc == TSM_OK)
        atomic_store(&api->auth, opt->auth_enabled);
    if (rc == TSM_OK && api->service->protection)
        api->service->protection->own = opt->auth_enabled;
    return rc;
}
