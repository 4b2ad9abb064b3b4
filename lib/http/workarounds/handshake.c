/*
 * http/workarounds/handshake.c: with epoll, libmicrohttpd takes a socket for ready from the
 * first byte of a TLS handshake to the last, and tries it without a pause. So a connection is
 * suspended between the steps of its handshake, and watched here.
 *
 * The library's manual allows suspending only in its callbacks, of which a handshake has none. In
 * the tested versions the call only moves the connection between lists. That is safe between two
 * calls of MHD_run(), as the daemon has no threads of its own.
 */
#include "http/workarounds/handshake.h"

#include <errno.h>
#include <gnutls/gnutls.h>
#include <microhttpd.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/time.h"
#include "http/workarounds/versions.h"

#include "base/banned.h"

enum { STEPS = 64 }; /* in one turn of the loop */

static int socket_of(const struct tsm_handshake *h)
{
    return MHD_get_connection_info(h->connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

static gnutls_session_t session_of(const struct tsm_handshake *h)
{
    return MHD_get_connection_info(h->connection, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session;
}

/* GnuTLS describes a session only after its handshake. */
static bool is_complete(const struct tsm_handshake *h)
{
    char *description = gnutls_session_get_desc(session_of(h));
    if (!description)
        return false;
    gnutls_free(description);
    return true;
}

static bool suspend(struct tsm_handshakes *s, struct tsm_handshake *h)
{
    bool writes = gnutls_record_get_direction(session_of(h));
    struct epoll_event e = {.events = (writes ? EPOLLOUT : EPOLLIN) | EPOLLONESHOT, .data.ptr = h};
    if (epoll_ctl(s->epoll, EPOLL_CTL_ADD, socket_of(h), &e) != 0)
        return false;
    MHD_suspend_connection(h->connection);
    TAILQ_REMOVE(&s->awake, h, of_awake);
    h->asleep = true;
    return true;
}

static void resume(struct tsm_handshakes *s, struct tsm_handshake *h)
{
    (void)epoll_ctl(s->epoll, EPOLL_CTL_DEL, socket_of(h), NULL);
    MHD_resume_connection(h->connection);
    TAILQ_INSERT_TAIL(&s->awake, h, of_awake);
    h->asleep = false;
}

/* The library closes the connection when it runs next. */
static void give_up(struct tsm_handshakes *s, struct tsm_handshake *h)
{
    (void)shutdown(socket_of(h), SHUT_RDWR);
    tsm_handshake_end(s, h);
}

int tsm_handshakes_init(struct tsm_handshakes *s, int64_t timeout, struct tsm_err *err)
{
    if (!tsm_mhd_is_tested())
        return TSM_OK;
    TAILQ_INIT(&s->all);
    TAILQ_INIT(&s->awake);
    s->timeout = timeout;
    s->epoll = epoll_create1(EPOLL_CLOEXEC);
    return s->epoll < 0 ? tsm_err_sys(err, errno, "start the HTTP server") : TSM_OK;
}

void tsm_handshakes_release(struct tsm_handshakes *s)
{
    while (!TAILQ_EMPTY(&s->all))
        give_up(s, TAILQ_FIRST(&s->all));
    if (s->epoll >= 0)
        close(s->epoll);
    s->epoll = -1;
}

void tsm_handshake_begin(struct tsm_handshakes *s, struct tsm_handshake *h,
                         struct MHD_Connection *c)
{
    if (s->epoll < 0)
        return;
    h->connection = c;
    h->deadline = tsm_monotonic() + s->timeout;
    TAILQ_INSERT_TAIL(&s->all, h, of_all);
    TAILQ_INSERT_TAIL(&s->awake, h, of_awake);
}

void tsm_handshake_end(struct tsm_handshakes *s, struct tsm_handshake *h)
{
    if (!h->connection)
        return;
    if (h->asleep)
        resume(s, h);
    TAILQ_REMOVE(&s->awake, h, of_awake);
    TAILQ_REMOVE(&s->all, h, of_all);
    h->connection = NULL;
}

void tsm_handshakes_wake(struct tsm_handshakes *s)
{
    struct epoll_event ready[STEPS];
    int n = epoll_wait(s->epoll, ready, STEPS, 0);
    for (int i = 0; i < n; i++) {
        struct tsm_handshake *h = ready[i].data.ptr;
        if (h->asleep) /* a socket that has lost its descriptor cannot be taken out of the set */
            resume(s, h);
    }
}

int64_t tsm_handshakes_suspend(struct tsm_handshakes *s, int64_t now)
{
    struct tsm_handshake *h;
    while ((h = TAILQ_FIRST(&s->awake))) {
        if (is_complete(h))
            tsm_handshake_end(s, h);
        else if (!suspend(s, h))
            give_up(s, h);
    }
    h = TAILQ_FIRST(&s->all);
    if (h && h->deadline <= now) /* one in each turn: its deadline asks for the next at once */
        give_up(s, h);
    return h ? h->deadline : INT64_MAX;
}
