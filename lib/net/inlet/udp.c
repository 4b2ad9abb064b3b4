/*
 * net/inlet/udp.c: each listener has two threads. One receives, also while the other is
 * busy. When too much waits for the writer, the receiver pauses, and the kernel drops and counts.
 */
#include "net/inlet/udp.h"

#include <errno.h>
#include <limits.h>
#include <linux/sock_diag.h>
#include <poll.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/job.h"
#include "base/metric.h"
#include "base/time.h"
#include "influxql/ast.h"
#include "net/inlet/inlet.h"
#include "sys/sockets.h"
#include "base/banned.h"

enum {
    DATAGRAM_MAX = 65536,
    BATCH_BYTES = 1 << 20,
    BATCH_MS = 1000,
    POLL_MS = 250,
    PAUSE_MS = 5,
    IN_A_ROW = 256,         /* datagrams */
    WAITING_MOST = 4 << 20, /* bytes; the writer may have as many again */
    BUFFER = 8 << 20,       /* of the system, if it allows that */
    RETRY_SECONDS = 30,
    COMPLAIN_SECONDS = 60,
};

struct datagrams {
    struct tsm_buf text;
    struct tsm_inlet_piece *pieces;
    size_t n, cap;
};

/* Losses of one kind. The log gets a line a minute at most, and the last count at the end. */
struct losses {
    const char *what;
    uint64_t n, told;
    int64_t when;       /* of the last line, monotonic; 0: never */
    struct tsm_buf why; /* of the first one that is not told */
};

struct listener {
    struct tsm_udp *udp;
    const char *bind;
    struct tsm_inlet inlet;
    struct tsm_buf create; /* its statement */
    struct tsm_sockets sockets;
    struct tsm_job receiver, writer;
    int64_t last;   /* arrival of a datagram */
    uint32_t drops; /* the kernel's count, which wraps */
    atomic_ullong received;
    pthread_mutex_t mutex; /* for the rest */
    struct datagrams waiting;
    struct losses rejected, failed, dropped;
};

struct tsm_udp {
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
    struct listener *all;
    size_t n;
};

/* ---- losses ---------------------------------------------------------------------------------- */

static void add_losses(struct listener *l, struct losses *s, uint64_t n, const char *why)
{
    pthread_mutex_lock(&l->mutex);
    if (s->why.len == 0)
        tsm_buf_puts(&s->why, why);
    s->n += n;
    pthread_mutex_unlock(&l->mutex);
}

static void lose(void *ctx, uint64_t n, bool rejected, const char *why)
{
    struct listener *l = ctx;
    add_losses(l, rejected ? &l->rejected : &l->failed, n, why);
}

static void count_drops(struct listener *l)
{
    uint32_t drops = 0;
    for (unsigned i = 0; i < l->sockets.n; i++) {
        uint32_t figures[SK_MEMINFO_VARS] = {0};
        socklen_t size = sizeof figures;
        if (getsockopt(l->sockets.fd[i], SOL_SOCKET, SO_MEMINFO, figures, &size) != 0)
            return;
        drops += figures[SK_MEMINFO_DROPS];
    }
    if (drops != l->drops)
        add_losses(l, &l->dropped, drops - l->drops,
                   "the kernel has no room for more (net.core.rmem_max)");
    l->drops = drops;
}

static void tell_losses(struct listener *l, bool at_end)
{
    struct losses *all[] = {&l->rejected, &l->failed, &l->dropped};
    int64_t now = tsm_monotonic();
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        struct losses *s = all[i];
        struct tsm_buf text = {0};
        pthread_mutex_lock(&l->mutex);
        if (s->n > s->told && (at_end || !s->when || now - s->when >= COMPLAIN_SECONDS * TSM_SEC)) {
            tsm_buf_printf(&text, "udp: %s; %s at %s so far: %llu", tsm_buf_cstr(&s->why), s->what,
                           l->bind, (unsigned long long)s->n);
            tsm_buf_reset(&s->why);
            s->told = s->n;
            s->when = now;
        }
        pthread_mutex_unlock(&l->mutex);
        if (text.len)
            l->udp->log(l->udp->log_ctx, tsm_buf_cstr(&text));
        tsm_buf_release(&text);
    }
}

/* ---- receiving ------------------------------------------------------------------------------- */

/* The kernel's stamp, as a datagram may have waited there. Two datagrams get different times even
 * from a coarse clock, unless it has been set back. */
static int64_t arrival(struct listener *l, struct msghdr *m)
{
    const struct cmsghdr *c = CMSG_FIRSTHDR(m);
    struct timespec stamp;
    int64_t t;
    if (c && c->cmsg_level == SOL_SOCKET && c->cmsg_type == SCM_TIMESTAMPNS) {
        memcpy(&stamp, CMSG_DATA(c), sizeof stamp);
        t = (int64_t)stamp.tv_sec * TSM_SEC + stamp.tv_nsec;
    } else {
        t = tsm_now();
    }
    l->last = t <= l->last && l->last - t < TSM_SEC ? l->last + 1 : t;
    return l->last;
}

static size_t weight(const struct datagrams *d)
{
    return d->text.len + d->n * sizeof *d->pieces;
}

/* Takes up to `limit` datagrams that are there. False: `most` bytes wait for the writer. */
static bool receive(struct listener *l, int fd, size_t most, unsigned limit)
{
    struct datagrams *d = &l->waiting;
    for (unsigned i = 0; i < limit; i++) {
        union {
            struct cmsghdr head;
            char bytes[CMSG_SPACE(sizeof(struct timespec))];
        } control;
        char bytes[DATAGRAM_MAX];
        struct msghdr m = {.msg_iov = &(struct iovec){bytes, sizeof bytes},
                           .msg_iovlen = 1,
                           .msg_control = &control,
                           .msg_controllen = sizeof control};
        pthread_mutex_lock(&l->mutex);
        size_t before = weight(d);
        pthread_mutex_unlock(&l->mutex);
        ssize_t n = before < most ? recvmsg(fd, &m, MSG_DONTWAIT) : -1;
        if (n < 0)
            return before < most;
        pthread_mutex_lock(&l->mutex);
        tsm_buf_add(&d->text, bytes, (size_t)n);
        TSM_GROW(d->pieces, d->n + 1, d->cap);
        d->pieces[d->n++] = (struct tsm_inlet_piece){(size_t)n, arrival(l, &m)};
        bool batch = weight(d) >= BATCH_BYTES;
        pthread_mutex_unlock(&l->mutex);
        atomic_fetch_add(&l->received, 1);
        if (batch)
            tsm_job_wake(&l->writer);
    }
    return true;
}

static void *run_receiver(void *arg)
{
    struct listener *l = arg;
    struct pollfd ready[TSM_SOCKETS_MAX];
    unsigned n = l->sockets.n;
    int64_t due = 0;
    tsm_sockets_watch(&l->sockets, ready);
    while (!atomic_load(&l->receiver.stop)) {
        bool some = poll(ready, n, POLL_MS) > 0;
        for (unsigned i = 0; some && i < n; i++)
            if (ready[i].revents && !receive(l, ready[i].fd, WAITING_MOST, IN_A_ROW))
                tsm_job_wait(&l->receiver, PAUSE_MS * TSM_MSEC);
        if (tsm_monotonic() < due)
            continue;
        due = tsm_monotonic() + POLL_MS * TSM_MSEC;
        count_drops(l);
        tell_losses(l, false);
    }
    for (unsigned i = 0; i < n; i++) /* what the kernel has */
        receive(l, ready[i].fd, WAITING_MOST + (size_t)2 * BUFFER * (i + 1), UINT_MAX);
    count_drops(l);
    return NULL;
}

/* ---- writing --------------------------------------------------------------------------------- */

static void write_waiting(struct listener *l)
{
    pthread_mutex_lock(&l->mutex);
    struct datagrams d = l->waiting;
    l->waiting = (struct datagrams){0};
    pthread_mutex_unlock(&l->mutex);
    const char *text = (const char *)d.text.data;
    for (size_t from = 0, to = 0; from < d.n && text; from = to) {
        size_t bytes = 0;
        while (to < d.n && bytes < BATCH_BYTES)
            bytes += d.pieces[to++].length;
        tsm_inlet_add(&l->inlet, tsm_str(text, bytes), d.pieces + from, to - from);
        text += bytes;
    }
    tsm_buf_release(&d.text);
    tsm_free(d.pieces);
}

static bool has_batch(struct listener *l)
{
    pthread_mutex_lock(&l->mutex);
    bool has = weight(&l->waiting) >= BATCH_BYTES;
    pthread_mutex_unlock(&l->mutex);
    return has;
}

static void *run_writer(void *arg)
{
    struct listener *l = arg;
    int64_t due = 0, now;
    do {
        now = tsm_monotonic();
        if (now >= due || has_batch(l)) {
            write_waiting(l);
            due = now + BATCH_MS * TSM_MSEC;
        }
    } while (tsm_job_wait(&l->writer, tsm_inlet_work(&l->inlet, due - now)));
    write_waiting(l);
    tsm_inlet_finish(&l->inlet);
    return NULL;
}

/* ---- all listeners --------------------------------------------------------------------------- */

static int listen_udp(const char *address, struct tsm_sockets *s, struct tsm_err *err)
{
    int size = BUFFER, on = 1;
    int rc = tsm_sockets_listen(address, SOCK_DGRAM, AF_INET, s, err);
    for (unsigned i = 0; i < s->n; i++) { /* it works without these, too */
        setsockopt(s->fd[i], SOL_SOCKET, SO_RCVBUF, &size, sizeof size);
        setsockopt(s->fd[i], SOL_SOCKET, SO_TIMESTAMPNS, &on, sizeof on);
    }
    return rc;
}

static int start_listener(struct listener *l, const struct tsm_udp_listener *o,
                          const struct tsm_service *service, struct tsm_err *err)
{
    pthread_mutex_init(&l->mutex, NULL);
    l->bind = o->bind;
    l->rejected.what = "points rejected";
    l->failed.what = "points lost";
    l->dropped.what = "datagrams dropped";
    tsm_buf_puts(&l->create, "CREATE DATABASE ");
    tsm_quote_ident(&l->create, tsm_str_of(o->database));
    l->inlet = (struct tsm_inlet){.service = service,
                                  .database = o->database,
                                  .rp = o->rp,
                                  .create = tsm_buf_cstr(&l->create),
                                  .unit = o->unit,
                                  .patience = RETRY_SECONDS * TSM_SEC,
                                  .stop = &l->writer.stop,
                                  .sender = tsm_write_id_sender(),
                                  .lost = lose,
                                  .ctx = l};
    int rc = listen_udp(o->bind, &l->sockets, err);
    if (rc == TSM_OK)
        rc = tsm_job_start(&l->writer, run_writer, l, err);
    return rc == TSM_OK ? tsm_job_start(&l->receiver, run_receiver, l, err) : rc;
}

int tsm_udp_start(const struct tsm_udp_options *opt, struct tsm_udp **out, struct tsm_err *err)
{
    struct tsm_udp *u = tsm_calloc(1, sizeof *u);
    *u = (struct tsm_udp){opt->log, opt->log_ctx, tsm_calloc(opt->n + 1, sizeof *u->all), 0};
    int rc = TSM_OK;
    for (; u->n < opt->n && rc == TSM_OK; u->n++) {
        u->all[u->n] = (struct listener){.udp = u};
        rc = start_listener(&u->all[u->n], &opt->listeners[u->n], opt->service, err);
    }
    if (rc != TSM_OK)
        tsm_udp_free(u);
    *out = rc == TSM_OK ? u : NULL;
    return rc;
}

void tsm_udp_metrics(void *udp, struct tsm_buf *out)
{
    enum { COLUMNS = 5 };
    const struct tsm_udp *u = udp;
    struct tsm_metric *cells = tsm_calloc(u->n + 1, COLUMNS * sizeof *cells);
    const char **binds = tsm_calloc(u->n + 1, sizeof *binds);
    for (size_t i = 0; i < u->n; i++) {
        struct listener *l = &u->all[i];
        pthread_mutex_lock(&l->mutex);
        const struct tsm_metric row[COLUMNS] = {
            {"datagrams_total", "Datagrams that were received.", (double)atomic_load(&l->received)},
            {"datagrams_dropped_total", "Datagrams that the kernel dropped.", (double)l->dropped.n},
            {"points_written_total", "Points that were stored.",
             (double)atomic_load(&l->inlet.stored)},
            {"points_rejected_total", "Lines and points that were wrong.", (double)l->rejected.n},
            {"points_failed_total", "Points of writes that failed.", (double)l->failed.n},
        };
        pthread_mutex_unlock(&l->mutex);
        memcpy(cells + i * COLUMNS, row, sizeof row);
        binds[i] = l->bind;
    }
    tsm_metrics_print(out,
                      (struct tsm_metrics){"tsmkit_udp_", "bind", binds, cells, u->n, COLUMNS});
    tsm_free(cells);
    tsm_free(binds);
}

void tsm_udp_stop(struct tsm_udp *u)
{
    size_t n = u ? u->n : 0;
    for (size_t i = 0; i < n; i++)
        tsm_job_cancel(&u->all[i].receiver);
    for (size_t i = 0; i < n; i++) {
        tsm_job_stop(&u->all[i].receiver);
        tsm_job_cancel(&u->all[i].writer);
    }
    for (size_t i = 0; i < n; i++) {
        tsm_job_stop(&u->all[i].writer);
        tell_losses(&u->all[i], true);
    }
}

void tsm_udp_free(struct tsm_udp *u)
{
    if (!u)
        return;
    tsm_udp_stop(u);
    for (struct listener *l = u->all; l < u->all + u->n; l++) {
        tsm_sockets_close(&l->sockets);
        tsm_buf_release(&l->create);
        tsm_buf_release(&l->rejected.why);
        tsm_buf_release(&l->failed.why);
        tsm_buf_release(&l->dropped.why);
        pthread_mutex_destroy(&l->mutex);
    }
    tsm_free(u->all);
    tsm_free(u);
}
