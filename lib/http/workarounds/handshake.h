/* http/workarounds/handshake.h: lets TLS handshakes sleep until their sockets are ready.
 * All calls are for the thread of the loop. Times are monotonic nanoseconds. */
#ifndef TSM_NET_HTTP_HANDSHAKE_H
#define TSM_NET_HTTP_HANDSHAKE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/err.h"

struct MHD_Connection;

/* The TLS handshake state of one connection. It must be zeroed before use. */
struct tsm_handshake {
    struct MHD_Connection *connection; /* NULL if no handshake is under way */
    int64_t deadline;
    bool asleep;
    TAILQ_ENTRY(tsm_handshake) of_all, of_awake;
};

TAILQ_HEAD(tsm_handshake_queue, tsm_handshake);

/* The handshakes of one event loop. Without TLS, or with an untested library, epoll is -1, the
 * rest 0, and calls do nothing. */
struct tsm_handshakes {
    int epoll; /* readable when tsm_handshakes_wake() has work */
    int64_t timeout;
    /* These list all unfinished TLS handshakes, by deadline, and those that are not suspended. */
    struct tsm_handshake_queue all, awake;
};

int tsm_handshakes_init(struct tsm_handshakes *s, int64_t timeout, struct tsm_err *err);
/* Aborts all unfinished handshakes, so that libmicrohttpd can be stopped. May be repeated. */
void tsm_handshakes_release(struct tsm_handshakes *s);

/* The event loop calls these functions when a connection opens and closes, respectively. */
void tsm_handshake_begin(struct tsm_handshakes *s, struct tsm_handshake *h,
                         struct MHD_Connection *c);
void tsm_handshake_end(struct tsm_handshakes *s, struct tsm_handshake *h);

/* Resumes the connections whose sockets are ready. Call it before MHD_run(). */
void tsm_handshakes_wake(struct tsm_handshakes *s);
/* Suspends unfinished handshakes, and aborts one that has timed out. Call it after MHD_run().
 * Returns the time at which the loop must run again, or INT64_MAX. */
int64_t tsm_handshakes_suspend(struct tsm_handshakes *s, int64_t now);

#endif
