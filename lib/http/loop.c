/*
 * http/loop.c: the event loops of a listener.
 *
 * libmicrohttpd gets neither threads nor the listening socket, for three faults of 0.9.75:
 * - After a full batch of 128 events it waits for more before serving them. MHD_run() never waits.
 * - MHD_quiesce_daemon() aborts if one of its threads removes the socket from epoll at that moment.
 * - A start that fails closes the socket in some cases only.
 */
#include "http/loop.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/time.h"
#include "http/impl.h"

#include "base/banned.h"

enum {
    ACCEPTS = 10,   /* in a row; then the open connections and the other loops have their turn */
    RETRY_MS = 100, /* after accept() has failed, as when no descriptor is left */
};

/* ---- the thread ------------------------------------------------------------------------------ */

static unsigned connections_of(const struct tsm_loop *loop)
{
    return MHD_get_daemon_info(loop->daemon, MHD_DAEMON_INFO_CURRENT_CONNECTIONS)->num_connections;
}

/* Adds to `open`: since 1.0 the library counts a new connection only when it runs next, and drops
 * those above the limit. False: accept() has failed, and would fail again at once. */
static bool accept_some(struct tsm_loop *loop, int listening, unsigned *open)
{
    struct tsm_listener *l = loop->listener;
    for (int i = 0; i < ACCEPTS && *open < loop->limit && !atomic_load(&l->retired); i++) {
        struct sockaddr_storage from;
        socklen_t size = sizeof from;
        int fd = accept4(listening, (struct sockaddr *)&from, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0)
            return errno == EAGAIN || errno == EINTR || errno == ECONNABORTED;
        /* Without memory it closes the connection, which tells the client. */
        (void)MHD_add_connection(loop->daemon, fd, (struct sockaddr *)&from, size);
        ++*open;
    }
    return true;
}

/* Looks after the connections that wait. Returns for how many milliseconds the loop may sleep. */
static int settle(struct tsm_loop *loop, int most)
{
    MHD_UNSIGNED_LONG_LONG due;
    int64_t now = tsm_monotonic();
    int64_t handshake = tsm_handshakes_suspend(&loop->handshakes, now);
    int64_t trim = tsm_idle_trim(&loop->idle, now);
    int64_t sweep = tsm_visits_sweep(&loop->listener->visits, now);
    int64_t next = handshake < trim ? handshake : trim;
    int64_t left = (sweep < next ? sweep : next) - now;
    if (left / TSM_MSEC < most)
        most = left > 0 ? (int)(left / TSM_MSEC) + 1 : 0;
    return MHD_get_timeout(loop->daemon, &due) == MHD_YES && due < (unsigned)most ? (int)due : most;
}

/* Waits until there is work, at most that many milliseconds, and does it. False: as for
 * accept_some(). */
static bool take_turn(struct tsm_loop *loop, bool accepts, int most)
{
    enum { WAKE, HANDSHAKES, HANGUPS, DAEMON, LISTENING };
    const struct tsm_sockets *sockets = &loop->listener->sockets;
    unsigned n = LISTENING + (accepts ? sockets->n : 0);
    bool accepted = true;
    eventfd_t wakes;
    struct pollfd ready[LISTENING + TSM_SOCKETS_MAX] = {
        [WAKE] = {.fd = loop->wake, .events = POLLIN},
        [HANDSHAKES] = {.fd = loop->handshakes.epoll, .events = POLLIN},
        [HANGUPS] = {.fd = loop->hangups.epoll, .events = POLLIN},
        [DAEMON] = {.fd = MHD_get_daemon_info(loop->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd,
                    .events = POLLIN},
    };
    tsm_sockets_watch(sockets, ready + LISTENING);
    (void)poll(ready, n, settle(loop, most)); /* after a failure nothing is ready */
    if (ready[WAKE].revents)
        (void)eventfd_read(loop->wake, &wakes);
    if (ready[HANDSHAKES].revents)
        tsm_handshakes_wake(&loop->handshakes);
    unsigned open = connections_of(loop);
    for (unsigned i = LISTENING; i < n && accepted; i++)
        accepted = !ready[i].revents || accept_some(loop, ready[i].fd, &open);
    tsm_hangups_run(&loop->hangups);
    (void)MHD_run(loop->daemon);
    return accepted;
}

/* The last loop that leaves the listening sockets closes them. */
static void leave_socket(struct tsm_listener *l)
{
    if (atomic_fetch_sub(&l->accepting, 1) == 1)
        tsm_sockets_close(&l->sockets);
}

static void *run_thread(void *arg)
{
    struct tsm_loop *loop = arg;
    struct tsm_listener *l = loop->listener;
    const atomic_bool *stop = &loop->thread.stop;
    int64_t retry = 0;
    (void)tsm_job_wait(&loop->thread, INT64_MAX); /* until all loops have their threads */
    while (!atomic_load(stop) && !atomic_load(&l->retired)) {
        bool paused = retry && tsm_monotonic() < retry;
        bool takes = !paused && connections_of(loop) < loop->limit;
        if (!take_turn(loop, takes, paused ? RETRY_MS : INT_MAX))
            retry = tsm_monotonic() + RETRY_MS * TSM_MSEC;
    }
    leave_socket(l);
    while (!atomic_load(stop) && connections_of(loop))
        (void)take_turn(loop, false, INT_MAX);
    tsm_handshakes_release(&loop->handshakes);
    atomic_store(&loop->ended, true);
    return NULL;
}

static void wake(struct tsm_loop *loop)
{
    (void)eventfd_write(loop->wake, 1); /* fails only if it is set already */
}

void tsm_loop_resume(struct tsm_loop *loop, struct MHD_Connection *c)
{
    atomic_fetch_add(&loop->resuming, 1); /* c may end before the loop is woken */
    MHD_resume_connection(c);
    wake(loop);
    atomic_fetch_sub(&loop->resuming, 1);
}

/* ---- start and stop -------------------------------------------------------------------------- */

static int start_loop(struct tsm_loop *loop, tsm_loop_daemon *start, void *ctx, struct tsm_err *err)
{
    loop->handshakes.epoll = -1;
    TAILQ_INIT(&loop->idle);
    loop->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (loop->wake < 0 || !tsm_hangups_init(&loop->hangups, loop->limit))
        return tsm_err_sys(err, errno, "start the HTTP server");
    int rc = start(loop, ctx, err);
    return rc == TSM_OK ? tsm_job_start(&loop->thread, run_thread, loop, err) : rc;
}

int tsm_loops_start(struct tsm_listener *l, unsigned n, tsm_loop_daemon *start, void *ctx,
                    struct tsm_err *err)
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
        rc = start_loop(loop, start, ctx, err);
        atomic_fetch_add(&l->accepting, rc == TSM_OK);
    }
    leave_socket(l);
    for (unsigned i = 0; i < n && rc == TSM_OK; i++)
        tsm_job_wake(&l->loops[i].thread);
    return rc;
}

void tsm_loops_retire(struct tsm_listener *l)
{
    atomic_store(&l->retired, true);
    for (unsigned i = 0; i < l->nloops; i++)
        wake(&l->loops[i]);
}

bool tsm_loops_have_ended(struct tsm_listener *l)
{
    for (unsigned i = 0; i < l->nloops; i++)
        if (!atomic_load(&l->loops[i].ended) || atomic_load(&l->loops[i].resuming))
            return false;
    return true;
}

void tsm_loops_stop(struct tsm_listener *l)
{
    for (unsigned i = 0; i < l->nloops; i++) {
        struct tsm_loop *loop = &l->loops[i];
        tsm_job_cancel(&loop->thread);
        if (loop->wake < 0)
            continue;
        wake(loop);
        tsm_job_stop(&loop->thread);
        tsm_handshakes_release(&loop->handshakes); /* if the thread has not started */
        if (loop->daemon)
            MHD_stop_daemon(loop->daemon);
        tsm_hangups_release(&loop->hangups);
        close(loop->wake);
    }
    tsm_free(l->loops);
}
