/*
 * http/loop.c: the event loops of a listener.
 *
 * A connection's socket enters the epoll set once, edge-triggered for both directions. That is
 * enough, as a connection runs until its socket would block, or else is resumed later.
 */
#include "http/loop.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/job.h"
#include "base/time.h"
#include "http/connection.h"
#include "http/impl.h"

#include "base/banned.h"

enum {
    EVENTS = 128,
    ACCEPTS = 10,   /* in a row; then the open connections and the other loops have their turn */
    RETRY_MS = 100, /* after accept() has failed, as when no descriptor is left */
};

struct tsm_loop {
    struct tsm_listener *listener;
    struct tsm_job thread;
    /* An event points to a connection, to the queue, or to the listener for any of its sockets. */
    int epoll;
    struct tsm_wakeups wakeups;
    LIST_HEAD(connection_list, tsm_connection) connections;
    unsigned open, limit; /* connections */
    bool listens;         /* the listening sockets are in the epoll set */
    int64_t listen_at;    /* they stay out until then, after a failure */
    int64_t expire_at;    /* when the deadlines of the connections are looked at next */
};

/* ---- connections ----------------------------------------------------------------------------- */

static void close_connection(struct tsm_loop *loop, struct tsm_connection *c)
{
    /* close() is not enough while a child process that is starting has the socket, too. */
    (void)epoll_ctl(loop->epoll, EPOLL_CTL_DEL, c->transport.fd, NULL);
    LIST_REMOVE(c, of_loop);
    loop->open--;
    tsm_connection_free(c);
}

static void run_connection(struct tsm_loop *loop, struct tsm_connection *c)
{
    if (!tsm_connection_run(c))
        close_connection(loop, c);
    else if (c->deadline < loop->expire_at)
        loop->expire_at = c->deadline;
}

static void watch_connection(struct tsm_loop *loop, struct tsm_connection *c)
{
    int fd = c->transport.fd;
    if (!loop->listener->local)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    LIST_INSERT_HEAD(&loop->connections, c, of_loop);
    loop->open++;
    struct epoll_event e = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, .data.ptr = c};
    if (epoll_ctl(loop->epoll, EPOLL_CTL_ADD, fd, &e) != 0) /* its first event comes at once */
        close_connection(loop, c);
}

/* A connection that is in the queue without being suspended has been adopted. */
static void run_resumed(struct tsm_loop *loop, struct tsm_wakeup *list)
{
    while (list) {
        struct tsm_connection *c = (struct tsm_connection *)list;
        list = list->next;
        if (c->suspended)
            run_connection(loop, c);
        else
            watch_connection(loop, c);
    }
}

/* Closes the connections whose time is up. This walks all of them, so at most once a second. */
static void expire(struct tsm_loop *loop, int64_t now)
{
    int64_t first = INT64_MAX;
    for (struct tsm_connection *c = LIST_FIRST(&loop->connections), *next; c; c = next) {
        next = LIST_NEXT(c, of_loop);
        if (!c->suspended && c->deadline <= now)
            close_connection(loop, c);
        else if (!c->suspended && c->deadline < first)
            first = c->deadline;
    }
    loop->expire_at = first < now + TSM_SEC ? now + TSM_SEC : first;
}

/* ---- new connections ------------------------------------------------------------------------- */

/* Without memory the socket is closed, which tells the client. */
static void add_connection(struct tsm_loop *loop, int fd, const union tsm_http_peer *peer)
{
    struct tsm_connection *c = tsm_connection_new(loop->listener, &loop->wakeups, fd, peer);
    if (c)
        watch_connection(loop, c);
}

void tsm_loops_adopt(struct tsm_listener *l, struct tsm_transport *t, struct tsm_buf *input)
{
    union tsm_http_peer peer = {0};
    (void)getpeername(t->fd, &peer.any, &(socklen_t){sizeof peer}); /* it may have left */
    struct tsm_connection *c = tsm_connection_new(l, &l->loops->wakeups, t->fd, &peer);
    tsm_transport_move(&c->transport, t);
    c->input = *input;
    *input = (struct tsm_buf){0};
    tsm_wakeups_add(&c->wakeup);
}

static void accept_some(struct tsm_loop *loop, int listening)
{
    struct tsm_listener *l = loop->listener;
    for (int i = 0; i < ACCEPTS && loop->open < loop->limit && !atomic_load(&l->retired); i++) {
        union tsm_http_peer peer = {0};
        int fd = accept4(listening, &peer.any, &(socklen_t){sizeof peer},
                         SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0 && errno != EAGAIN && errno != EINTR && errno != ECONNABORTED)
            loop->listen_at = tsm_monotonic() + RETRY_MS * TSM_MSEC;
        if (fd < 0)
            return;
        add_connection(loop, fd, &peer);
    }
}

static void set_listening(struct tsm_loop *loop, bool listens)
{
    const struct tsm_sockets *sockets = &loop->listener->sockets;
    struct epoll_event e = {.events = EPOLLIN, .data.ptr = loop->listener};
    if (listens == loop->listens)
        return;
    loop->listens = listens;
    for (unsigned i = 0; i < sockets->n; i++)
        if (epoll_ctl(loop->epoll, listens ? EPOLL_CTL_ADD : EPOLL_CTL_DEL, sockets->fd[i], &e))
            loop->listen_at = tsm_monotonic() + RETRY_MS * TSM_MSEC;
}

/* The last loop that leaves the listening sockets closes them. */
static void leave_sockets(struct tsm_listener *l)
{
    if (atomic_fetch_sub(&l->accepting, 1) == 1)
        tsm_sockets_close(&l->sockets);
}

/* ---- the thread ------------------------------------------------------------------------------ */

/* Does what is due by the clock. Returns for how many milliseconds the loop may sleep, or -1. */
static int keep_time(struct tsm_loop *loop, bool accepts)
{
    int64_t now = tsm_monotonic();
    if (now >= loop->expire_at)
        expire(loop, now);
    set_listening(loop, accepts && loop->open < loop->limit && now >= loop->listen_at);
    int64_t next = tsm_visits_sweep(&loop->listener->visits, now);
    next = loop->expire_at < next ? loop->expire_at : next;
    next = now < loop->listen_at && loop->listen_at < next ? loop->listen_at : next;
    return next == INT64_MAX ? -1 : (int)((next - now) / TSM_MSEC) + 1;
}

static void take_turn(struct tsm_loop *loop, bool accepts)
{
    struct epoll_event events[EVENTS];
    const struct tsm_sockets *sockets = &loop->listener->sockets;
    bool has_callers = false;
    int most = keep_time(loop, accepts);
    int n = epoll_wait(loop->epoll, events, EVENTS,
                       tsm_wakeups_may_sleep(&loop->wakeups) ? most : 0);
    struct tsm_wakeup *resumed = tsm_wakeups_take(&loop->wakeups);
    for (int i = 0; i < n; i++) {
        if (events[i].data.ptr == loop->listener) {
            has_callers = true;
        } else if (events[i].data.ptr != &loop->wakeups) {
            struct tsm_connection *c = events[i].data.ptr;
            if (events[i].events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR))
                tsm_connection_hang_up(c);
            if (!c->suspended)
                run_connection(loop, c);
        }
    }
    run_resumed(loop, resumed);
    for (unsigned i = 0; has_callers && i < sockets->n; i++)
        accept_some(loop, sockets->fd[i]);
}

static void *run_thread(void *arg)
{
    struct tsm_loop *loop = arg;
    struct tsm_listener *l = loop->listener;
    sigset_t broken_pipe; /* sendfile() has no flag against this signal */
    sigemptyset(&broken_pipe);
    sigaddset(&broken_pipe, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &broken_pipe, NULL);
    (void)tsm_job_wait(&loop->thread, INT64_MAX); /* until all loops have their threads */
    while (!atomic_load(&loop->thread.stop) && !atomic_load(&l->retired))
        take_turn(loop, true);
    set_listening(loop, false);
    leave_sockets(l);
    while (!atomic_load(&loop->thread.stop))
        take_turn(loop, false);
    run_resumed(loop, tsm_wakeups_take(&loop->wakeups)); /* the last answers get their chance */
    while (!LIST_EMPTY(&loop->connections))
        close_connection(loop, LIST_FIRST(&loop->connections));
    return NULL;
}

/* ---- start and stop -------------------------------------------------------------------------- */

static int start_loop(struct tsm_loop *loop, struct tsm_err *err)
{
    struct epoll_event e = {.events = EPOLLIN | EPOLLET, .data.ptr = &loop->wakeups};
    loop->expire_at = INT64_MAX;
    loop->epoll = tsm_wakeups_init(&loop->wakeups) ? epoll_create1(EPOLL_CLOEXEC) : -1;
    if (loop->epoll < 0 || epoll_ctl(loop->epoll, EPOLL_CTL_ADD, loop->wakeups.bell, &e) != 0)
        return tsm_err_sys(err, errno, "start the HTTP server");
    return tsm_job_start(&loop->thread, run_thread, loop, err);
}

int tsm_loops_start(struct tsm_listener *l, unsigned n, struct tsm_err *err)
{
    /* Together a little above the listener's limit: tsm_visit_begin() closes connections above
     * that, which takes a moment. */
    unsigned limit = (l->visits.most + l->visits.most / 16) / n + 1;
    int rc = TSM_OK;
    l->loops = tsm_calloc(n, sizeof *l->loops);
    atomic_store(&l->accepting, 1); /* this thread's */
    while (l->nloops < n && rc == TSM_OK) {
        struct tsm_loop *loop = &l->loops[l->nloops++];
        loop->listener = l;
        loop->limit = limit;
        rc = start_loop(loop, err);
        atomic_fetch_add(&l->accepting, rc == TSM_OK);
    }
    leave_sockets(l);
    for (unsigned i = 0; i < n && rc == TSM_OK; i++)
        tsm_job_wake(&l->loops[i].thread);
    return rc;
}

void tsm_loops_retire(struct tsm_listener *l)
{
    atomic_store(&l->retired, true);
    for (unsigned i = 0; i < l->nloops; i++)
        tsm_wakeups_ring(&l->loops[i].wakeups);
}

void tsm_loops_stop(struct tsm_listener *l)
{
    for (unsigned i = 0; i < l->nloops; i++) {
        struct tsm_loop *loop = &l->loops[i];
        tsm_job_cancel(&loop->thread);
        tsm_wakeups_ring(&loop->wakeups);
        tsm_job_stop(&loop->thread);
        tsm_wakeups_release(&loop->wakeups);
        if (loop->epoll >= 0)
            close(loop->epoll);
    }
    tsm_free(l->loops);
}
