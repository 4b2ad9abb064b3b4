/* net/client/subscribers.c: a queue and a thread for each destination. */
#include "net/client/subscribers.h"

#include <errno.h>
#include <netdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/job.h"
#include "base/time.h"
#include "base/wait.h"
#include "net/client/client.h"
#include "base/banned.h"

enum { DATAGRAM_MAX = 60000, LAST_SECONDS = 2, COMPLAIN_SECONDS = 60 };

struct item {
    struct item *next;
    char *database, *rp;
    struct tsm_buf lines;
};

struct destination {
    struct destination *next;
    struct tsm_subscribers *all;
    char *url;
    struct tsm_job thread;
    pthread_cond_t changed; /* under the mutex of all */
    struct item *first, **end;
    size_t bytes;
    uint64_t lost;
    int64_t complained; /* monotonic; 0: never */
};

struct tsm_subscribers {
    size_t memory;
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
    pthread_mutex_t mutex;
    struct destination *destinations;
    uint64_t turn; /* for ANY */
    bool closing;
    atomic_bool stop; /* ends requests */
};

static void free_item(struct item *i)
{
    tsm_free(i->database);
    tsm_free(i->rp);
    tsm_buf_release(&i->lines);
    tsm_free(i);
}

/* The caller holds the mutex. A broken destination is told of once a minute. */
static void lose(struct destination *d, const char *why)
{
    int64_t now = tsm_monotonic();
    d->lost++;
    if (d->complained && now - d->complained < COMPLAIN_SECONDS * TSM_SEC)
        return;
    d->complained = now;
    struct tsm_buf text = {0};
    tsm_buf_printf(&text, "subscription to %s: %s; %llu write%s lost so far", d->url, why,
                   (unsigned long long)d->lost, d->lost == 1 ? "" : "s");
    d->all->log(d->all->log_ctx, tsm_buf_cstr(&text));
    tsm_buf_release(&text);
}

/* ---- sending --------------------------------------------------------------------------------- */

static int send_http(struct tsm_client *c, const struct item *i, struct tsm_err *err)
{
    struct tsm_client_parameter parameters[] = {
        {"db", tsm_str_of(i->database)}, {"rp", tsm_str_of(i->rp)}, {"precision", TSM_STR("ns")}};
    struct tsm_client_request r = {.path = "/write",
                                   .parameters = parameters,
                                   .nparameters = 3,
                                   .body = tsm_buf_view(&i->lines)};
    struct tsm_buf text = {0};
    long status;
    int rc = tsm_client_do(c, &r, &status, &text, err);
    if (rc == TSM_OK && status / 100 != 2)
        rc = tsm_err_set(err, status == 503 ? TSM_EBUSY : TSM_EQUERY, "%s", tsm_buf_cstr(&text));
    tsm_buf_release(&text);
    return rc;
}

/* Whole lines in each datagram. */
static int send_udp(int fd, struct tsm_str lines, struct tsm_err *err)
{
    while (lines.n) {
        size_t n = lines.n;
        if (n > DATAGRAM_MAX) {
            const char *newline = memrchr(lines.p, '\n', DATAGRAM_MAX);
            newline = newline ? newline : memchr(lines.p, '\n', lines.n);
            n = newline ? (size_t)(newline + 1 - lines.p) : lines.n;
        }
        if (send(fd, lines.p, n, MSG_NOSIGNAL) < 0)
            return tsm_err_sys(err, errno, "send");
        lines = tsm_str(lines.p + n, lines.n - n);
    }
    return TSM_OK;
}

static int open_udp(const char *address, int *fd, struct tsm_err *err)
{
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM}, *found;
    const char *colon = strrchr(address, ':');
    struct tsm_buf host = {0};
    if (!colon)
        return tsm_err_set(err, TSM_EUSAGE, "has no port");
    bool brackets = address[0] == '[' && colon[-1] == ']';
    tsm_buf_add(&host, address + brackets, (size_t)(colon - address) - 2 * brackets);
    int rc = getaddrinfo(tsm_buf_cstr(&host), colon + 1, &hints, &found);
    tsm_buf_release(&host);
    if (rc != 0)
        return tsm_err_set(err, TSM_EIO, "%s", gai_strerror(rc));
    *fd = socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    rc = *fd < 0 || connect(*fd, found->ai_addr, found->ai_addrlen) != 0
             ? tsm_err_sys(err, errno, "connect")
             : TSM_OK;
    freeaddrinfo(found);
    return rc;
}

static int send_item(struct destination *d, struct tsm_client **client, int *fd,
                     const struct item *i, struct tsm_err *err)
{
    if (strncmp(d->url, "udp://", 6) == 0) {
        int rc = *fd < 0 ? open_udp(d->url + 6, fd, err) : TSM_OK;
        return rc == TSM_OK ? send_udp(*fd, tsm_buf_view(&i->lines), err) : rc;
    }
    struct tsm_client_options opt = {.url = d->url, .stop = &d->all->stop};
    int rc = *client ? TSM_OK : tsm_client_new(&opt, client, err);
    return rc == TSM_OK ? send_http(*client, i, err) : rc;
}

static void *run(void *arg)
{
    struct destination *d = arg;
    struct tsm_subscribers *s = d->all;
    struct tsm_client *client = NULL;
    int fd = -1;
    pthread_mutex_lock(&s->mutex);
    while (d->first || !s->closing) {
        struct item *i = d->first;
        struct tsm_err err;
        if (!i) {
            pthread_cond_wait(&d->changed, &s->mutex);
            continue;
        }
        pthread_mutex_unlock(&s->mutex);
        int rc = atomic_load(&s->stop) ? tsm_err_set(&err, TSM_ECLOSING, "shutting down")
                                       : send_item(d, &client, &fd, i, &err);
        pthread_mutex_lock(&s->mutex);
        if (rc == TSM_EBUSY && !s->closing) { /* nobody is there: maybe soon */
            tsm_cond_wait_for(&d->changed, &s->mutex, TSM_SEC);
            continue;
        }
        if (rc != TSM_OK)
            lose(d, err.msg);
        d->first = i->next;
        if (!d->first)
            d->end = &d->first;
        d->bytes -= i->lines.len;
        free_item(i);
    }
    pthread_mutex_unlock(&s->mutex);
    tsm_client_free(client);
    if (fd >= 0)
        close(fd);
    return NULL;
}

/* ---- taking in ------------------------------------------------------------------------------- */

/* The caller holds the mutex. NULL: there is no thread for it. */
static struct destination *find_destination(struct tsm_subscribers *s, struct tsm_str url)
{
    for (struct destination *d = s->destinations; d; d = d->next)
        if (tsm_str_eq(tsm_str_of(d->url), url))
            return d;
    struct tsm_buf text = {0};
    tsm_buf_str(&text, url);
    struct destination *d = tsm_calloc(1, sizeof *d);
    d->all = s;
    d->url = tsm_buf_cstr(&text);
    d->end = &d->first;
    pthread_cond_init(&d->changed, NULL);
    if (tsm_job_start(&d->thread, run, d, NULL) != TSM_OK) {
        lose(d, "no thread");
        tsm_free(d->url);
        tsm_free(d);
        return NULL;
    }
    d->next = s->destinations;
    s->destinations = d;
    return d;
}

static void add(struct tsm_subscribers *s, struct tsm_str url, struct tsm_str database,
                struct tsm_str rp, struct tsm_str lines)
{
    struct destination *d = find_destination(s, url);
    if (!d)
        return;
    if (d->bytes && d->bytes + lines.n > s->memory) {
        lose(d, "does not keep up, its queue is full");
        return;
    }
    struct tsm_buf db = {0}, policy = {0};
    struct item *i = tsm_calloc(1, sizeof *i);
    tsm_buf_str(&db, database);
    tsm_buf_str(&policy, rp);
    tsm_buf_str(&i->lines, lines);
    i->database = tsm_buf_cstr(&db);
    i->rp = tsm_buf_cstr(&policy);
    *d->end = i;
    d->end = &i->next;
    d->bytes += lines.n;
    pthread_cond_signal(&d->changed);
}

void tsm_subscribers_send(void *subscribers, struct tsm_str database, const struct tsm_rp *rp,
                          struct tsm_str lines)
{
    struct tsm_subscribers *s = subscribers;
    /* The memory outlives the request that is counted on this thread. */
    struct tsm_account *account = tsm_account_enter(NULL);
    pthread_mutex_lock(&s->mutex);
    for (size_t i = 0; i < rp->nsubscriptions && !s->closing; i++) {
        const struct tsm_subscription *sub = &rp->subscriptions[i];
        bool any = tsm_str_eq(sub->mode, TSM_STR("ANY"));
        size_t turn = any && sub->ndestinations ? s->turn++ % sub->ndestinations : 0;
        for (size_t k = 0; k < sub->ndestinations; k++)
            if (!any || k == turn)
                add(s, sub->destinations[k], database, rp->name, lines);
    }
    pthread_mutex_unlock(&s->mutex);
    tsm_account_enter(account);
}

struct tsm_subscribers *
tsm_subscribers_new(size_t memory, void (*log)(void *ctx, const char *message), void *log_ctx)
{
    struct tsm_subscribers *s = tsm_calloc(1, sizeof *s);
    *s = (struct tsm_subscribers){.memory = memory, .log = log, .log_ctx = log_ctx};
    pthread_mutex_init(&s->mutex, NULL);
    return s;
}

void tsm_subscribers_free(struct tsm_subscribers *s)
{
    if (!s)
        return;
    int64_t end = tsm_monotonic() + LAST_SECONDS * TSM_SEC;
    pthread_mutex_lock(&s->mutex);
    s->closing = true;
    for (struct destination *d = s->destinations; d; d = d->next) {
        while (d->first && tsm_monotonic() < end)
            tsm_cond_wait_for(&d->changed, &s->mutex, TSM_SEC / 20);
        pthread_cond_signal(&d->changed);
    }
    pthread_mutex_unlock(&s->mutex);
    atomic_store(&s->stop, true);
    for (struct destination *d = s->destinations, *next; d; d = next) {
        next = d->next;
        tsm_job_stop(&d->thread);
        pthread_cond_destroy(&d->changed);
        tsm_free(d->url);
        tsm_free(d);
    }
    pthread_mutex_destroy(&s->mutex);
    tsm_free(s);
}
