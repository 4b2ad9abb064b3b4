/* proxy/mirror/peers.c: asks each peer once a second, and when one says so. */
#include "proxy/mirror/peers.h"

#include <jansson.h>
#include <pthread.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/job.h"
#include "base/time.h"
#include "client/target.h"
#include "base/banned.h"

enum { PATIENCE_MS = 1000 };

struct peer {
    struct tsm_target *target;
    json_t *status; /* what it said last, or NULL */
};

struct tsm_peers {
    struct peer *list;
    size_t n, cap;
    struct tsm_job thread;
    pthread_mutex_t looking; /* one thread at a time */
    pthread_mutex_t mutex;   /* for what they said */
};

/* ---- asking ---------------------------------------------------------------------------------- */

static void look_at(struct tsm_peers *p, struct peer *peer)
{
    struct tsm_buf body = {0};
    struct tsm_client_request r = {.path = "/proxy/status", .get = true};
    struct tsm_err err;
    int rc = tsm_target_call(peer->target, &r, &body, &err);
    json_t *root = rc == TSM_OK ? json_loadb((const char *)body.data, body.len, 0, NULL) : NULL;
    if (json_is_array(json_object_get(root, "behind"))) {
        pthread_mutex_lock(&p->mutex);
        json_t *before = peer->status;
        peer->status = root;
        pthread_mutex_unlock(&p->mutex);
        root = before;
    }
    json_decref(root);
    tsm_buf_release(&body);
}

void tsm_peers_look(struct tsm_peers *p)
{
    struct tsm_account *account = tsm_account_enter(NULL);
    pthread_mutex_lock(&p->looking);
    for (size_t i = 0; i < p->n; i++)
        look_at(p, &p->list[i]);
    pthread_mutex_unlock(&p->looking);
    tsm_account_enter(account);
}

bool tsm_peers_have(struct tsm_peers *p, bool lagging, struct tsm_str server)
{
    bool found = false;
    pthread_mutex_lock(&p->mutex);
    for (size_t i = 0; i < p->n; i++) {
        const json_t *names = json_object_get(p->list[i].status, lagging ? "lagging" : "behind");
        for (size_t k = 0; k < json_array_size(names) && !found; k++) {
            const char *name = json_string_value(json_array_get(names, k));
            found = name && tsm_str_eq(tsm_str_of(name), server);
        }
    }
    pthread_mutex_unlock(&p->mutex);
    return found;
}

int tsm_peers_send(struct tsm_peers *p, const struct tsm_client_request *r, struct tsm_err *err)
{
    int first = TSM_OK;
    struct tsm_client_request own = *r;
    own.named = true;
    for (size_t i = 0; i < p->n; i++) {
        struct tsm_err cause;
        int rc = tsm_target_call(p->list[i].target, &own, NULL, &cause);
        if (rc != TSM_OK && first == TSM_OK)
            first = tsm_err_set(err, TSM_EBUSY, "the peer %s", cause.msg);
    }
    return first;
}

static void *run(void *peers)
{
    struct tsm_peers *p = peers;
    while (tsm_job_wait(&p->thread, TSM_SEC))
        tsm_peers_look(p);
    return NULL;
}

int tsm_peers_open(const struct tsm_proxy_options *opt, const atomic_bool *stop,
                   struct tsm_peers **out, struct tsm_err *err)
{
    struct tsm_peers *p = tsm_calloc(1, sizeof *p);
    int rc = TSM_OK;
    struct tsm_client_options client = opt->client;
    client.stop = stop;
    client.timeout = client.connect_timeout = PATIENCE_MS * TSM_MSEC;
    pthread_mutex_init(&p->looking, NULL);
    pthread_mutex_init(&p->mutex, NULL);
    for (const char *at = opt->peers ? opt->peers : ""; *at && rc == TSM_OK; at += *at == ',') {
        size_t n = strcspn(at, ",");
        TSM_GROW(p->list, p->n + 1, p->cap);
        p->list[p->n] = (struct peer){0};
        if (n)
            rc = tsm_target_new(tsm_str(at, n), &client, opt->jwt_secret, &p->list[p->n].target,
                                err);
        p->n += n && rc == TSM_OK;
        at += n;
    }
    if (rc == TSM_OK)
        tsm_peers_look(p);
    if (rc == TSM_OK && p->n)
        rc = tsm_job_start(&p->thread, run, p, err);
    *out = rc == TSM_OK ? p : NULL;
    if (rc != TSM_OK)
        tsm_peers_close(p);
    return rc;
}

void tsm_peers_close(struct tsm_peers *p)
{
    if (!p)
        return;
    tsm_job_stop(&p->thread);
    for (size_t i = 0; i < p->n; i++) {
        tsm_target_free(p->list[i].target);
        json_decref(p->list[i].status);
    }
    tsm_free(p->list);
    pthread_mutex_destroy(&p->mutex);
    pthread_mutex_destroy(&p->looking);
    tsm_free(p);
}
