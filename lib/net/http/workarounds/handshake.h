/* net/http/workarounds/handshake.h: lets TLS handshakes sleep until their sockets are ready. All calls are for
 * the thread of the loop. Times are monotonic nanoseconds. */
#ifndef TSM_NET_HTTP_HANDSHAKE_H
#define TSM_NET_HTTP_HANDSHAKE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/err.h"

struct MHD_Connection;

/* Of one connection; begins zeroed. */
struct tsm_handshake {
    struct MHD_Connection *connection; /* NULL: no handshake is under way */
    int64_t deadline;
    bool asleep;
    TAILQ_ENTRY(tsm_handshake) of_all, of_awake;
};

TAILQ_HEAD(tsm_handshake_queue, tsm_handshake);

/* Of one loop. Without TLS it is zeroed but for epoll, which is -1, and the calls do nothing. */
struct tsm_handshakes {
    int epoll; /* readable when tsm_handshakes_wake() has work */
    int64_t timeout;
    struct tsm_handshake_queue all, awake; /* all are ordered by deadline */
};

int tsm_handshakes_init(struct tsm_handshakes *s, int64_t timeout, struct tsm_err *err);
/* Resumes all connections, so that their daemon can be stopped. May be repeated. */
void tsm_handshakes_release(struct tsm_handshakes *s);

/* When a connection begins, and when it ends. */
void tsm_handshake_begin(struct tsm_handshakes *s, struct tsm_handshake *h,
                         struct MHD_Connection *c);
void tsm_handshake_end(struct tsm_handshakes *s, struct tsm_handshake *h);

/* Before MHD_run(): resumes those that can go on. */
void tsm_handshakes_wake(struct tsm_handshakes *s);
/* After MHD_run(): suspends those that wait, and ends those that are late. Returns when the loop
 * must run again, or INT64_MAX. */
int64_t tsm_handshakes_rest(struct tsm_handshakes *s, int64_t now);

#endif
