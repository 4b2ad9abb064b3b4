/*
 * http/workarounds/hangup.c: reads the requests of a client whose connection has broken.
 *
 * A client that closes without reading its answers resets the connection. The kernel still has the
 * bytes that came before, but libmicrohttpd drops them in two cases:
 * - epoll reports the reset. So events are seen here first, and the connection is suspended and
 *   resumed: libmicrohttpd then reads until nothing is left, before it asks epoll again.
 * - An answer cannot be sent. So a socket pair stands in for the broken socket, under the same
 *   descriptor. It delivers the remaining bytes and discards the answers. TLS does not notice.
 */
#include "http/workarounds/hangup.h"

#include <errno.h>
#include <fcntl.h>
#include <microhttpd.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "http/workarounds/versions.h"
#include "base/banned.h"

enum {
    EVENTS = 128,
    PIECE = 16 << 10,
    STAND_IN_SHARE = 16,   /* one of that many connections may have a stand-in */
    DISCARD_MAX = 1 << 20, /* bytes of an answer that are produced for nobody */
};

/* ---- the stand-in ---------------------------------------------------------------------------- */

static bool subscribe(struct tsm_hangup *h, int fd, uint32_t events)
{
    struct epoll_event e = {.events = events | EPOLLET, .data.ptr = h};
    return epoll_ctl(h->all->epoll, EPOLL_CTL_ADD, fd, &e) == 0;
}

/* close() is not enough while the socket has another descriptor. */
static void unsubscribe(const struct tsm_hangup *h, int fd)
{
    (void)epoll_ctl(h->all->epoll, EPOLL_CTL_DEL, fd, NULL);
}

static void close_stand_in(struct tsm_hangup *h)
{
    unsubscribe(h, h->feed);
    close(h->feed);
    if (h->broken >= 0)
        close(h->broken);
    h->feed = h->broken = -1;
    h->all->spare++;
}

/* The connection is suspended, so its descriptor is not in libmicrohttpd's epoll set. Without a
 * stand-in the connection ends at its next answer. */
static void open_stand_in(struct tsm_hangup *h)
{
    int pair[2];
    if (!h->all->spare ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0)
        return;
    h->all->spare--;
    h->feed = pair[0];
    h->broken = fcntl(h->fd, F_DUPFD_CLOEXEC, 0);
    unsubscribe(h, h->fd);
    if (h->broken < 0 || !subscribe(h, h->feed, EPOLLIN | EPOLLOUT) ||
        dup3(pair[1], h->fd, O_CLOEXEC) < 0)
        close_stand_in(h);
    close(pair[1]);
}

static void deliver_requests(struct tsm_hangup *h)
{
    char piece[PIECE];
    while (!h->delivered) {
        ssize_t n = recv(h->broken, piece, sizeof piece, MSG_PEEK);
        if (n > 0 && (n = send(h->feed, piece, (size_t)n, MSG_NOSIGNAL)) < 0 && errno == EAGAIN)
            return;
        h->delivered = n <= 0 || recv(h->broken, piece, (size_t)n, 0) != n;
        if (h->delivered)
            (void)shutdown(h->feed, SHUT_WR);
    }
}

static void discard_answers(struct tsm_hangup *h)
{
    char piece[PIECE];
    for (ssize_t n; (n = recv(h->feed, piece, sizeof piece, 0)) > 0;)
        h->discarded += (size_t)n;
    if (h->discarded > DISCARD_MAX)
        close_stand_in(h);
}

/* ---- events ---------------------------------------------------------------------------------- */

static void take_event(struct tsm_hangup *h, uint32_t events)
{
    struct MHD_Connection *c = h->connection;
    /* Resuming restarts the timeout, which a client that reads no answer must not escape. */
    if (h->answering && events == EPOLLIN)
        return;
    bool active = !MHD_get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_SUSPENDED)->suspended;
    if (active)
        MHD_suspend_connection(c);
    if ((events & (EPOLLERR | EPOLLHUP)) && !atomic_exchange(&h->happened, true))
        open_stand_in(h);
    if (active)
        MHD_resume_connection(c);
}

/* Goes on until there are no events, as libmicrohttpd would get those that came meanwhile. The
 * rounds are limited, or busy clients would keep it from running. */
void tsm_hangups_run(struct tsm_hangups *all)
{
    struct epoll_event events[EVENTS];
    int n = 1;
    for (unsigned round = 0; round < all->rounds && n > 0; round++) {
        n = epoll_wait(all->epoll, events, EVENTS, 0);
        for (int i = 0; i < n; i++) {
            struct tsm_hangup *h = events[i].data.ptr;
            take_event(h, events[i].events);
            if (h->feed >= 0) {
                deliver_requests(h);
                discard_answers(h);
            }
        }
    }
}

/* ---- life ------------------------------------------------------------------------------------ */

bool tsm_hangups_init(struct tsm_hangups *all, unsigned connections)
{
    *all = (struct tsm_hangups){.epoll = -1};
    if (!tsm_mhd_is_tested())
        return true; /* without an epoll set, no connection is watched */
    all->spare = connections / STAND_IN_SHARE + 1;
    all->rounds = connections / EVENTS + 4;
    all->epoll = epoll_create1(EPOLL_CLOEXEC);
    return all->epoll >= 0;
}

void tsm_hangups_release(struct tsm_hangups *all)
{
    if (all->epoll >= 0)
        close(all->epoll);
}

void tsm_hangup_begin(struct tsm_hangup *h, struct tsm_hangups *all, struct MHD_Connection *c,
                      int fd)
{
    *h = (struct tsm_hangup){.all = all, .connection = c, .fd = fd, .broken = -1, .feed = -1};
    (void)subscribe(h, fd, EPOLLIN | EPOLLRDHUP); /* else it is served as long as it is intact */
}

void tsm_hangup_answering(struct tsm_hangup *h, bool answering)
{
    h->answering = answering;
    h->discarded = 0;
}

bool tsm_hangup_happened(const struct tsm_hangup *h)
{
    return atomic_load(&h->happened);
}

void tsm_hangup_end(struct tsm_hangup *h)
{
    if (h->feed >= 0)
        close_stand_in(h);
    else
        unsubscribe(h, h->fd);
}
