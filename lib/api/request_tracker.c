/*
 * api/request_tracker.c: /debug/requests: who sends how many writes and queries, counted for
 * some seconds. Nothing is counted while nobody asks.
 */
#include "api/request_tracker.h"

#include <inttypes.h>
#include <pthread.h>

#include "base/alloc.h"
#include "base/map.h"
#include "base/num.h"
#include "base/time.h"
#include "base/utf8.h"
#include "base/wait.h"
#include "api/call.h"
#include "api/routes.h"
#include "query/context/access.h"

#include "base/banned.h"

enum {
    SECONDS = 10,
    SECONDS_MAX = 6 * 3600,
    PROFILES_MAX = 8,    /* at a time */
    CLIENTS_MAX = 100000 /* in one profile; more are left out */
};

struct client {
    struct tsm_str name; /* "address" or "user:address" */
    uint64_t writes, queries;
};

struct profile {
    struct profile *next;
    struct tsm_arena texts;
    struct tsm_map index; /* name to client */
    struct client *clients;
    size_t n, cap;
};

struct tsm_request_tracker {
    pthread_mutex_t mutex;
    struct profile *profiles;
    atomic_uint n;
};

struct tsm_request_tracker *tsm_request_tracker_new(void)
{
    struct tsm_request_tracker *t = tsm_calloc(1, sizeof *t);
    pthread_mutex_init(&t->mutex, NULL);
    return t;
}

void tsm_request_tracker_free(struct tsm_request_tracker *t)
{
    if (!t)
        return;
    pthread_mutex_destroy(&t->mutex);
    tsm_free(t);
}

static void count(struct profile *p, struct tsm_str name, bool write)
{
    uint64_t hash = tsm_hash(name);
    uint32_t i = tsm_map_get(&p->index, name, hash);
    if (i == TSM_MAP_NONE) {
        if (p->n == CLIENTS_MAX)
            return;
        TSM_GROW(p->clients, p->n + 1, p->cap);
        i = (uint32_t)p->n++;
        p->clients[i] = (struct client){.name = tsm_arena_str(&p->texts, name)};
        tsm_map_put(&p->index, p->clients[i].name, hash, i);
    }
    p->clients[i].writes += write;
    p->clients[i].queries += !write;
}

void tsm_request_track(struct tsm_request *r, bool write)
{
    struct tsm_request_tracker *t = tsm_call(r)->api->tracker;
    if (atomic_load_explicit(&t->n, memory_order_relaxed) == 0)
        return;
    struct tsm_buf name = {0};
    if (r->user.n) {
        tsm_buf_str(&name, r->user);
        tsm_buf_byte(&name, ':');
    }
    tsm_request_host(&name, r);
    pthread_mutex_lock(&t->mutex);
    for (struct profile *p = t->profiles; p; p = p->next)
        count(p, tsm_buf_view(&name), write);
    pthread_mutex_unlock(&t->mutex);
    tsm_buf_release(&name);
}

static bool begin(struct tsm_request_tracker *t, struct profile *p)
{
    pthread_mutex_lock(&t->mutex);
    bool fits = atomic_load(&t->n) < PROFILES_MAX;
    if (fits) {
        p->next = t->profiles;
        t->profiles = p;
        atomic_fetch_add(&t->n, 1);
    }
    pthread_mutex_unlock(&t->mutex);
    return fits;
}

static void end(struct tsm_request_tracker *t, struct profile *p)
{
    pthread_mutex_lock(&t->mutex);
    struct profile **at = &t->profiles;
    while (*at != p)
        at = &(*at)->next;
    *at = p->next;
    atomic_fetch_sub(&t->n, 1);
    pthread_mutex_unlock(&t->mutex);
}

static void print(struct tsm_buf *out, const struct profile *p)
{
    tsm_buf_puts(out, "{\n");
    for (size_t i = 0; i < p->n; i++) {
        if (i)
            tsm_buf_puts(out, ",\n");
        tsm_utf8_quote(out, p->clients[i].name);
        tsm_buf_printf(out, ": {\"writes\":%" PRIu64 ",\"queries\":%" PRIu64 "}",
                       p->clients[i].writes, p->clients[i].queries);
    }
    tsm_buf_puts(out, "\n}\n");
}

/* Counts for as long as the client has asked for. Ends early when the client goes away or the
 * server stops. */
static void work(struct tsm_request *r)
{
    struct profile p = {0};
    int64_t seconds = SECONDS;
    (void)tsm_parse_int(tsm_parameter(&r->url, TSM_STR("seconds")), &seconds);
    if (begin(tsm_call(r)->api->tracker, &p)) {
        tsm_request_watch(r);
        int64_t until = tsm_monotonic() + seconds * TSM_SEC;
        while (tsm_monotonic() < until && atomic_load(&tsm_call(r)->control.end) == TSM_END_NONE)
            tsm_sleep(50 * TSM_MSEC, NULL);
        tsm_request_unwatch(r);
        end(tsm_call(r)->api->tracker, &p);
        tsm_request_status(r, TSM_HTTP_OK);
        r->type = "application/json; charset=utf-8";
        r->close = true;
        print(&r->text, &p);
    } else {
        tsm_request_busy(r, "too many requests for /debug/requests");
    }
    tsm_arena_release(&p.texts);
    tsm_map_release(&p.index);
    tsm_free(p.clients);
    tsm_request_done(r);
}

void tsm_api_requests(struct tsm_request *r)
{
    struct tsm_str given = tsm_parameter(&r->url, TSM_STR("seconds"));
    int64_t seconds = SECONDS;
    char text[TSM_TIME_TEXT_MAX];
    bool asks = tsm_call_asks_rights(r);
    if (asks && !(r->user.n && tsm_access_is_admin(tsm_call(r)->meta, r->user))) {
        tsm_request_error(r, TSM_HTTP_FORBIDDEN, "who sends requests is for admins to see");
    } else if (given.n && !tsm_parse_int(given, &seconds)) {
        struct tsm_buf name = {0};
        tsm_utf8_quote(&name, given);
        tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "strconv.ParseInt: parsing %s: invalid syntax",
                          tsm_buf_cstr(&name));
        tsm_buf_release(&name);
    } else if (seconds > SECONDS_MAX) {
        size_t n = seconds < INT64_MAX / TSM_SEC
                       ? tsm_format_duration_influxql(text, seconds * TSM_SEC)
                       : 0;
        tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "exceeded maximum interval time: %.*s > 6h",
                          (int)n, text);
    } else {
        tsm_request_hand_over(r, TSM_POOL_PROFILES, work);
        return;
    }
    tsm_request_done(r);
}
