/* sys/liveness.c: pings a server while a request waits for it. */
#include "sys/liveness.h"

#include <errno.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/time.h"
#include "base/banned.h"

#define INTERVAL (2 * TSM_SEC) /* without a sign of life, before the next ping */
/* A daemon that shuts down refuses connections, but has ten seconds to finish its requests. */
#define SHUTDOWN (INTERVAL + 10 * TSM_SEC)
/* The response may have arrived during the ping, so libcurl gets time to read it. */
#define LAST_CHANCE (50 * TSM_MSEC)

/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl prescribes the type */
static size_t discard(char *p, size_t size, size_t n, void *ctx)
{
    (void)p, (void)ctx;
    return size * n;
}

static int on_progress(void *liveness, curl_off_t a, curl_off_t b, curl_off_t c, curl_off_t d)
{
    struct tsm_liveness *l = liveness;
    (void)a, (void)b, (void)c, (void)d;
    l->progress.excused = true; /* a ping gets its whole timeout */
    return l->cancelled(l->ctx) || tsm_progress_stopped(&l->progress, 0);
}

enum tsm_ping tsm_liveness_ping(struct tsm_liveness *l)
{
    const struct tsm_curl *curl = l->curl;
    char why[CURL_ERROR_SIZE];
    long status = 0, cause = 0;
    l->handle = l->handle ? l->handle : curl->easy_init();
    if (!l->handle)
        return TSM_PING_REFUSED;
    char *url = tsm_asprintf("%s/ping", l->server);
    const struct tsm_curl_request ping = {.url = url,
                                          .body = discard,
                                          .header = discard,
                                          .progress = on_progress,
                                          .ctx = l,
                                          .insecure = l->insecure,
                                          .why = why};
    tsm_curl_begin(curl, l->handle, &ping);
    int64_t left = l->patience ? l->patience - (tsm_monotonic() - l->alive_at) : l->timeout;
    int64_t timeout = left >= l->timeout ? l->timeout : left > TSM_SEC ? left : TSM_SEC;
    tsm_progress_begin(&l->progress, curl, l->handle, timeout);
    curl->easy_setopt(l->handle, CURLOPT_TIMEOUT_MS,
                      tsm_progress_with_lookup(&l->progress, timeout));
    curl->easy_setopt(l->handle, CURLOPT_MAXAGE_CONN, 3L); /* seconds; an older one may be dead */
    curl->easy_setopt(l->handle, CURLOPT_RESOLVE, l->address);
    CURLcode done = tsm_curl_run(curl, &l->connections, l->handle);
    done = tsm_progress_end(&l->progress, done, why);
    curl->easy_getinfo(l->handle, CURLINFO_RESPONSE_CODE, &status);
    if (done == CURLE_COULDNT_CONNECT)
        curl->easy_getinfo(l->handle, CURLINFO_OS_ERRNO, &cause);
    curl->easy_setopt(l->handle, CURLOPT_ERRORBUFFER, NULL);
    tsm_free(url);
    /* A silent name server says nothing about the server. */
    bool timed_out = !status && done == CURLE_OPERATION_TIMEDOUT &&
                     (!l->progress.slow_lookup || l->progress.stalled);
    if (timed_out || status == 504 || cause == EHOSTUNREACH)
        return TSM_PING_SILENT;
    return done == CURLE_COULDNT_CONNECT ? TSM_PING_REFUSED : TSM_PING_ANSWERED;
}

bool tsm_last_address_note(struct tsm_last_address *a, const struct tsm_curl *curl, CURL *handle)
{
    char *ip = NULL;
    long port = 0;
    curl->easy_getinfo(handle, CURLINFO_PRIMARY_IP, &ip);
    curl->easy_getinfo(handle, CURLINFO_PRIMARY_PORT, &port);
    return ip && *ip && snprintf(a->entry, sizeof a->entry, "*:%ld:[%s]", port, ip) > 0;
}

/* Pings must reach the machine that has the request, although its name may lead elsewhere by now.
 * Returns false while the request has no connection: its connect timeout applies then. */
static bool pin_address(struct tsm_liveness *l, CURL *request)
{
    struct tsm_last_address a;
    if (!tsm_last_address_note(&a, l->curl, request))
        return false;
    l->curl->slist_free_all(l->address);
    l->address = l->curl->slist_append(NULL, a.entry);
    return true;
}

bool tsm_liveness_lost(struct tsm_liveness *l, CURL *request, struct tsm_traffic *p)
{
    int64_t now = tsm_monotonic();
    if (!l->ping_at || p->moved != l->moved) {
        l->moved = p->moved;
        l->alive_at = now;
        l->ping_at = now + INTERVAL;
        l->give_up_at = 0;
    }
    if (l->give_up_at)
        return now >= l->give_up_at;
    if (now < l->ping_at || !pin_address(l, request))
        return false;
    enum tsm_ping result = tsm_liveness_ping(l);
    /* If the whole network was down, the connection may recover with it. */
    p->excused = result != TSM_PING_ANSWERED || tsm_monotonic() - now > INTERVAL;
    now = tsm_monotonic();
    l->ping_at = now + INTERVAL;
    if (result == TSM_PING_ANSWERED)
        l->alive_at = now;
    else if (now - l->alive_at >= l->patience - INTERVAL &&
             (result == TSM_PING_SILENT || now - l->alive_at > SHUTDOWN))
        l->give_up_at = now + LAST_CHANCE;
    return false;
}

void tsm_liveness_release(struct tsm_liveness *l)
{
    if (l->handle)
        l->curl->easy_cleanup(l->handle);
    if (l->connections)
        l->curl->multi_cleanup(l->connections);
    if (l->address)
        l->curl->slist_free_all(l->address);
    *l = (struct tsm_liveness){0};
}
