/* client/prober.c: a thread that pings a server until the server answers. */
#include "client/prober.h"

#include "base/alloc.h"
#include "base/job.h"
#include "base/time.h"
#include "base/banned.h"

#define LATE (250 * TSM_MSEC)
#define SUSPECT (1500 * TSM_MSEC)
#define PAUSE (100 * TSM_MSEC) /* between pings to a silent server */

struct tsm_prober {
    char *server;
    bool insecure;
    struct tsm_job thread;
    atomic_llong asked_at; /* monotonic time of the first unanswered ping, or 0 */
    atomic_llong rests_until;
    atomic_bool silent;
    struct tsm_liveness pings; /* of the thread */
    pthread_mutex_t mutex;     /* guards the address */
    struct tsm_last_address address;
};

static bool is_stopping(void *prober)
{
    struct tsm_prober *p = prober;
    return atomic_load(&p->thread.stop);
}

static bool poll_ping(void *prober)
{
    struct tsm_prober *p = prober;
    if (p->pings.progress.resolving) /* the server has not been asked yet */
        atomic_store(&p->asked_at, tsm_monotonic());
    return is_stopping(p);
}

static struct tsm_last_address address_of(struct tsm_prober *p)
{
    pthread_mutex_lock(&p->mutex);
    struct tsm_last_address a = p->address;
    pthread_mutex_unlock(&p->mutex);
    return a;
}

/* Pings by name, and at the last address if the lookup fails. */
static enum tsm_ping ping(struct tsm_prober *p, struct tsm_liveness unused)
{
    struct tsm_liveness *l = &p->pings;
    struct tsm_last_address a = address_of(p);
    if (a.in_use) { /* only a new connection looks the name up */
        tsm_liveness_release(l);
        *l = unused;
        l->progress.slow_lookup = true;
    }
    enum tsm_ping result = tsm_liveness_ping(l);
    if (!a.entry[0] || !l->handle)
        return result;
    a.in_use = l->progress.slow_lookup;
    if (!l->progress.unfinished)
        tsm_last_address_note(&a, l->curl, l->handle);
    tsm_prober_set_address(p, &a);
    if (l->progress.resolving) {
        unused.address = l->curl->slist_append(NULL, a.entry);
        unused.cancelled = is_stopping;
        result = tsm_liveness_ping(&unused);
        tsm_liveness_release(&unused);
    }
    return result;
}

static void *run(void *prober)
{
    struct tsm_prober *p = prober;
    struct tsm_curl curl;
    if (tsm_curl_load(&curl, NULL) != TSM_OK) /* it is loaded already, for the client */
        return NULL;
    struct tsm_liveness l = {.curl = &curl,
                             .server = p->server,
                             .insecure = p->insecure,
                             .timeout = TSM_PING_SECONDS * TSM_SEC,
                             .cancelled = poll_ping,
                             .ctx = p};
    p->pings = l;
    while (tsm_job_wait(&p->thread, atomic_load(&p->silent) ? PAUSE : INT64_MAX)) {
        bool silent = ping(p, l) == TSM_PING_SILENT;
        atomic_store(&p->silent, silent);
        if (!silent) {
            atomic_store(&p->rests_until, tsm_monotonic() + TSM_SEC);
            atomic_store(&p->asked_at, 0);
        }
    }
    tsm_liveness_release(&p->pings);
    atomic_store(&p->silent, false);
    atomic_store(&p->asked_at, 0);
    return NULL;
}

struct tsm_prober *tsm_prober_new(const struct tsm_client *c)
{
    if (!tsm_client_server(c))
        return NULL;
    struct tsm_prober *p = tsm_calloc(1, sizeof *p);
    p->server = tsm_strdup(tsm_client_server(c));
    p->insecure = tsm_client_settings(c)->insecure;
    pthread_mutex_init(&p->mutex, NULL);
    return p;
}

void tsm_prober_reset(struct tsm_prober *p)
{
    if (p) /* the caller may hold a lock, and a name lookup cannot be interrupted */
        tsm_job_cancel(&p->thread);
}

void tsm_prober_free(struct tsm_prober *p)
{
    if (!p)
        return;
    tsm_job_stop(&p->thread);
    pthread_mutex_destroy(&p->mutex);
    tsm_free(p->server);
    tsm_free(p);
}

/* If no thread can be started, the server counts as alive, and each request watches it alone. */
void tsm_prober_check(struct tsm_prober *p)
{
    int64_t now = tsm_monotonic();
    if (!p || atomic_load(&p->asked_at) || now < atomic_load(&p->rests_until))
        return;
    if (is_stopping(p))
        tsm_job_stop(&p->thread);
    if (p->thread.runs || tsm_job_start(&p->thread, run, p, NULL) == TSM_OK) {
        atomic_store(&p->asked_at, now);
        tsm_job_wake(&p->thread);
    }
}

enum tsm_probe_state tsm_prober_state(const struct tsm_prober *p)
{
    int64_t asked_at = p ? atomic_load(&p->asked_at) : 0;
    if (!asked_at)
        return TSM_PROBE_ALIVE;
    if (atomic_load(&p->silent))
        return TSM_PROBE_SILENT;
    int64_t waited = tsm_monotonic() - asked_at;
    return waited > SUSPECT ? TSM_PROBE_SUSPECT : waited > LATE ? TSM_PROBE_LATE : TSM_PROBE_ALIVE;
}

struct tsm_last_address tsm_prober_address(struct tsm_prober *p)
{
    struct tsm_last_address a = p ? address_of(p) : (struct tsm_last_address){0};
    if (a.in_use)
        tsm_prober_check(p);
    return a;
}

void tsm_prober_set_address(struct tsm_prober *p, const struct tsm_last_address *a)
{
    if (!p)
        return;
    pthread_mutex_lock(&p->mutex);
    p->address = *a;
    pthread_mutex_unlock(&p->mutex);
}
