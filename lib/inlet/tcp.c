/*
 * inlet/tcp.c: one thread reads all connections of a listener in turn, oldest first.
 *
 * The protocol has no acknowledgement, so closing a connection would lose what its sender has
 * written. Senders wait instead: nothing is read while the writer is behind, and connections beyond
 * the limit stay in the kernel's queue.
 */
#include "inlet/tcp.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/banned.h"

enum {
    READ_BYTES = 65536,
    KEEPALIVE_SECONDS = 60, /* a sender that has vanished must give up its place */
    GRACE_SECONDS = 2,      /* at the end, for senders that are still writing, */
    QUIET_MS = 50,          /* unless nothing comes for so long */
};

struct connection {
    int fd;
    struct tsm_buf line; /* that has not ended yet */
};

struct receiver {
    struct tsm_collector *c;
    struct connection *all;
    struct pollfd *ready; /* the connections, then the listening sockets */
    size_t n, cap, capready;
    bool crowded; /* senders wait to be accepted, and that has been counted */
};

/* ---- a connection ---------------------------------------------------------------------------- */

/* Of a line that is too long, just enough is kept for the parser to reject it. */
static void take(struct tsm_collector *c, struct connection *k, const char *p, size_t n)
{
    const char *last = memrchr(p, '\n', n);
    size_t whole = last ? (size_t)(last - p) + 1 : 0;
    if (whole) {
        tsm_buf_add(&k->line, p, whole);
        tsm_collector_add(c, tsm_buf_view(&k->line), tsm_now());
        tsm_buf_release(&k->line);
    }
    size_t room = TSM_GRAPHITE_LINE_MAX + 1 - k->line.len;
    tsm_buf_add(&k->line, p + whole, n - whole < room ? n - whole : room);
}

/* Returns the bytes read, or -1 at the end. */
static ssize_t receive(struct tsm_collector *c, struct connection *k)
{
    char bytes[READ_BYTES];
    while (tsm_collector_bytes(c) >= TSM_COLLECTOR_BYTES) {
        tsm_sleep(TSM_COLLECTOR_PAUSE_MS * TSM_MSEC, NULL);
        tsm_collector_log_errors(c, false);
    }
    ssize_t n = recv(k->fd, bytes, sizeof bytes, MSG_DONTWAIT);
    if (n <= 0)
        return n < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : -1;
    take(c, k, bytes, (size_t)n);
    return n;
}

/* A line without its end may have been cut inside a number. */
static void hang_up(struct tsm_collector *c, struct connection *k)
{
    if (k->line.len)
        tsm_collector_count(c, TSM_TROUBLE_REJECTED, 1,
                            "the last line of a connection has no newline");
    tsm_buf_release(&k->line);
    close(k->fd);
}

/* Takes what the kernel has by now, and hangs up. */
static void drain(struct tsm_collector *c, struct connection *k)
{
    int left = 0;
    if (ioctl(k->fd, FIONREAD, &left) == 0)
        for (ssize_t n; left > 0 && (n = receive(c, k)) > 0;)
            left -= (int)n;
    hang_up(c, k);
}

/* ---- all connections ------------------------------------------------------------------------- */

static int next_sender(int listening)
{
    /* cppcheck-suppress nullPointer; nobody asks who it is */
    return accept4(listening, NULL, NULL, SOCK_CLOEXEC);
}

static bool is_full(const struct receiver *r)
{
    return r->n >= r->c->listener.max_connections;
}

static void let_wait(struct receiver *r, const struct tsm_err *why)
{
    if (!r->crowded)
        tsm_collector_count(r->c, TSM_TROUBLE_CROWDED, 1, why->msg);
    r->crowded = true;
}

static void admit(struct receiver *r, int listening)
{
    struct tsm_err why;
    if (is_full(r)) {
        tsm_err_set(&why, TSM_ELIMIT,
                    "senders wait, as the limit of %zu connections is reached"
                    " (--graphite-max-connections)",
                    r->n);
        let_wait(r, &why);
        return;
    }
    int fd = 0;
    while (!is_full(r) && (fd = next_sender(listening)) >= 0) {
        TSM_GROW(r->all, r->n + 1, r->cap);
        r->all[r->n++] = (struct connection){.fd = fd};
        r->crowded = false;
    }
    if (fd < 0 && errno != EAGAIN && errno != ECONNABORTED) {
        tsm_err_sys(&why, errno, "accept a connection");
        let_wait(r, &why);
        tsm_sleep(TSM_COLLECTOR_PAUSE_MS * TSM_MSEC, NULL);
    }
}

/* One round. False: nothing has come within that time. */
static bool serve(struct receiver *r, int milliseconds)
{
    struct tsm_collector *c = r->c;
    size_t n = r->n, watched = n + (r->crowded && is_full(r) ? 0 : c->sockets.n);
    TSM_GROW(r->ready, n + TSM_SOCKETS_MAX, r->capready);
    for (size_t i = 0; i < n; i++)
        r->ready[i] = (struct pollfd){.fd = r->all[i].fd, .events = POLLIN};
    tsm_sockets_watch(&c->sockets, r->ready + n);
    if (poll(r->ready, watched, milliseconds) <= 0)
        return false;
    r->n = 0;
    for (size_t i = 0; i < n; i++) {
        if (r->ready[i].revents && receive(c, &r->all[i]) < 0)
            hang_up(c, &r->all[i]);
        else
            r->all[r->n++] = r->all[i];
    }
    for (size_t i = n; i < watched; i++)
        if (r->ready[i].revents)
            admit(r, r->ready[i].fd);
    atomic_store(&c->connections, r->n);
    return true;
}

/* The connections that wait by now. For a listening socket, tcpi_unacked is their number. */
static void drain_queue(struct tsm_collector *c, int listening)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    bool known = getsockopt(listening, IPPROTO_TCP, TCP_INFO, &info, &size) == 0;
    int fd;
    for (uint32_t n = known ? info.tcpi_unacked : SOMAXCONN;
         n && (fd = next_sender(listening)) >= 0; n--)
        drain(c, &(struct connection){.fd = fd});
}

static void finish(struct receiver *r)
{
    struct tsm_collector *c = r->c;
    int64_t end = tsm_monotonic() + GRACE_SECONDS * TSM_SEC;
    while (tsm_monotonic() < end && serve(r, QUIET_MS))
        continue;
    /* The port is shut before the connections, or their senders would come again. */
    for (unsigned i = 0; i < c->sockets.n; i++)
        drain_queue(c, c->sockets.fd[i]);
    tsm_sockets_shut(&c->sockets);
    for (size_t i = 0; i < r->n; i++)
        drain(c, &r->all[i]);
    atomic_store(&c->connections, 0);
}

static void *run_receiver(void *arg)
{
    struct receiver r = {.c = arg};
    while (!atomic_load(&r.c->closing)) {
        serve(&r, TSM_COLLECTOR_POLL_MS);
        tsm_collector_log_errors(r.c, false);
    }
    finish(&r);
    tsm_free(r.all);
    tsm_free(r.ready);
    return NULL;
}

int tsm_tcp_start(struct tsm_collector *c, struct tsm_err *err)
{
    struct tsm_sockets *s = &c->sockets;
    int on = 1, idle = KEEPALIVE_SECONDS;
    int rc = tsm_sockets_listen(c->listener.bind, SOCK_STREAM, AF_INET6, s, err);
    for (unsigned i = 0; i < s->n; i++) { /* connections inherit these, and work without them */
        setsockopt(s->fd[i], SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
        setsockopt(s->fd[i], IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof idle);
    }
    return rc == TSM_OK ? tsm_job_start(&c->receiver, run_receiver, c, err) : rc;
}
