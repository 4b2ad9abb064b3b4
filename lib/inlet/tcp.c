/*
 * inlet/tcp.c: one thread reads all connections of a listener in turn, oldest first.
 *
 * The protocol has no acknowledgement, so closing a connection would lose what its sender has
 * written. Senders wait instead: nothing is read while the writer is behind, and connections beyond
 * the limit stay in the kernel's queue.
 *
 * An OpenTSDB connection whose first line is that of an HTTP request goes to put.c.
 */
#include "inlet/tcp.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/alloc.h"
#include "base/time.h"
#include "format/opentsdb.h"
#include "http/tls.h"
#include "inlet/put.h"
#include "base/banned.h"

enum {
    READ_BYTES = 65536,
    KEEPALIVE_SECONDS = 60, /* a sender that has vanished must give up its place */
    GRACE_SECONDS = 2,      /* at the end, for senders that are still writing, */
    QUIET_MS = 50,          /* unless nothing comes for so long */
};

struct connection {
    struct tsm_transport transport; /* its fd is -1 when put.c has taken it */
    struct tsm_buf line;            /* that has not ended yet */
    bool has_lines;                 /* its first line has come, and was not HTTP */
    bool has_more;                  /* TLS may hold bytes, which poll() does not show */
};

struct receiver {
    struct tsm_collector *c;
    struct connection **all;
    struct pollfd *ready; /* the connections, then the listening sockets */
    size_t n, cap, capready;
    bool crowded; /* senders wait to be accepted, and that has been counted */
};

/* ---- a connection ---------------------------------------------------------------------------- */

/* Returns NULL if TLS has no memory. The socket is closed then, which tells the sender. */
static struct connection *open_connection(const struct tsm_collector *c, int fd)
{
    struct connection *k = tsm_calloc(1, sizeof *k);
    k->transport.fd = fd;
    if (!c->tls || tsm_tls_accept(c->tls, &k->transport))
        return k;
    tsm_transport_close(&k->transport);
    tsm_free(k);
    return NULL;
}

/* The beginning decides, so that no web page can pass a body for lines by means of a long URL. */
static bool is_request(struct tsm_str text)
{
    size_t n = 0;
    while (n < text.n && text.p[n] >= 'A' && text.p[n] <= 'Z')
        n++;
    struct tsm_str rest = tsm_str(text.p + n, text.n - n);
    return n && (tsm_str_starts(rest, TSM_STR(" /")) || tsm_str_starts(rest, TSM_STR(" http")));
}

/* Senders take any answer as a sign of life. One that reads none gets no more. */
static void answer_versions(struct connection *k)
{
    static const char answer[] = "InfluxDB TSDB proxy";
    struct tsm_str rest = tsm_buf_view(&k->line), line;
    if (!memmem(rest.p, rest.n, "version", strlen("version")))
        return;
    while (tsm_next_part(&rest, '\n', &line))
        if (tsm_opentsdb_asks_version(line))
            (void)tsm_transport_write(&k->transport, answer, strlen(answer));
}

/* Of a line that is too long, just enough is kept for the decoder to reject it. */
static void take(struct tsm_collector *c, struct connection *k, const char *p, size_t n)
{
    const char *last = memrchr(p, '\n', n);
    size_t whole = last ? (size_t)(last - p) + 1 : 0;
    if (whole) {
        tsm_buf_add(&k->line, p, whole);
        if (c->put && !k->has_lines && is_request(tsm_buf_view(&k->line))) {
            tsm_buf_add(&k->line, p + whole, n - whole);
            tsm_put_adopt(c->put, &k->transport, &k->line);
            return;
        }
        k->has_lines = true;
        if (c->put)
            answer_versions(k);
        tsm_collector_add(c, tsm_buf_view(&k->line), tsm_now());
        tsm_buf_release(&k->line);
    }
    size_t room = TSM_DECODED_LINE_MAX + 1 - k->line.len;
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
    ssize_t n = tsm_transport_read(&k->transport, bytes, sizeof bytes);
    k->has_more = n > 0 && k->transport.tls;
    if (n <= 0)
        return n == TSM_TRANSPORT_WAITS ? 0 : -1;
    take(c, k, bytes, (size_t)n);
    return k->transport.fd < 0 ? -1 : n;
}

/* A line without its end may have been cut inside a number. */
static void hang_up(struct tsm_collector *c, struct connection *k)
{
    if (k->line.len)
        tsm_collector_count(c, TSM_TROUBLE_REJECTED, 1,
                            "the last line of a connection has no newline");
    if (tsm_transport_failed_handshake(&k->transport))
        tsm_collector_count(c, TSM_TROUBLE_REJECTED, 1, "a sender has failed the TLS handshake");
    if (k->transport.fd >= 0)
        tsm_transport_close(&k->transport);
    tsm_buf_release(&k->line);
    tsm_free(k);
}

/* Takes what the kernel and TLS have by now, and hangs up. */
static void drain(struct tsm_collector *c, struct connection *k)
{
    int left = 0;
    if (ioctl(k->transport.fd, FIONREAD, &left) == 0) {
        left += k->transport.tls ? READ_BYTES : 0;
        for (ssize_t n; left > 0 && (n = receive(c, k)) > 0;)
            left -= (int)n;
    }
    hang_up(c, k);
}

/* ---- all connections ------------------------------------------------------------------------- */

static int next_sender(int listening)
{
    /* cppcheck-suppress nullPointer; nobody asks who it is */
    return accept4(listening, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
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
                    " (--%s-max-connections)",
                    r->n, tsm_inlet_traits(r->c->listener.kind)->name);
        let_wait(r, &why);
        return;
    }
    int fd = 0;
    while (!is_full(r) && (fd = next_sender(listening)) >= 0) {
        /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
        TSM_GROW(r->all, r->n + 1, r->cap);
        r->all[r->n] = open_connection(r->c, fd);
        r->n += r->all[r->n] != NULL;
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
    bool more = false;
    for (size_t i = 0; i < n; i++) {
        r->ready[i] = (struct pollfd){.fd = r->all[i]->transport.fd, .events = POLLIN};
        more = more || r->all[i]->has_more;
    }
    tsm_sockets_watch(&c->sockets, r->ready + n);
    if (poll(r->ready, watched, more ? 0 : milliseconds) <= 0 && !more)
        return false;
    r->n = 0;
    for (size_t i = 0; i < n; i++) {
        if ((r->ready[i].revents || r->all[i]->has_more) && receive(c, r->all[i]) < 0)
            hang_up(c, r->all[i]);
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
         n && (fd = next_sender(listening)) >= 0; n--) {
        struct connection *k = open_connection(c, fd);
        if (k)
            drain(c, k);
    }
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
        drain(c, r->all[i]);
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

static int load_certificate(struct tsm_collector *c, struct tsm_err *err)
{
    const struct tsm_http_options files = {.tls_certificate = c->listener.tls_certificate,
                                           .tls_key = c->listener.tls_key,
                                           .tls_min_version = c->opt->tls_min_version};
    atomic_ullong expiry = 0;
    c->tls = tsm_tls_new();
    return tsm_tls_load(c->tls, &files, &expiry, err);
}

int tsm_tcp_start(struct tsm_collector *c, struct tsm_err *err)
{
    struct tsm_sockets *s = &c->sockets;
    int on = 1, idle = KEEPALIVE_SECONDS;
    int rc = c->listener.tls_certificate ? load_certificate(c, err) : TSM_OK;
    if (rc == TSM_OK)
        rc = tsm_sockets_listen(c->listener.bind, SOCK_STREAM, AF_INET6, s, err);
    for (unsigned i = 0; i < s->n; i++) { /* connections inherit these, and work without them */
        setsockopt(s->fd[i], SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
        setsockopt(s->fd[i], IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof idle);
    }
    return rc == TSM_OK ? tsm_job_start(&c->receiver, run_receiver, c, err) : rc;
}
