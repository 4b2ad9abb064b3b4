/* net/http/workarounds/idle.h: gives the buffers of idle TCP connections back to the system. All calls are for
 * the thread of the connection's loop. Times are monotonic nanoseconds. */
#ifndef TSM_NET_HTTP_IDLE_H
#define TSM_NET_HTTP_IDLE_H

#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

struct MHD_Connection;

/* Of one connection; begins zeroed. */
struct tsm_idle {
    struct MHD_Connection *connection;
    const char *start; /* of its first request, in the buffer */
    size_t size;       /* from there on, so many bytes are known to belong to the buffer */
    uint64_t parsed;   /* bytes in the heads and bodies of its requests */
    uint64_t records;  /* of TLS, sent up to the last answer */
    int64_t answered;  /* 0: never */
    int64_t due;       /* 0: it is not in the queue */
    TAILQ_ENTRY(tsm_idle) link;
};

TAILQ_HEAD(tsm_idle_queue, tsm_idle); /* ordered by due */

/* The handler got `method` from libmicrohttpd, and has taken so many bytes of a body. */
void tsm_idle_note(struct tsm_idle *i, const char *method, size_t taken);
/* A request has been answered. */
void tsm_idle_begin(struct tsm_idle_queue *q, struct tsm_idle *i, struct MHD_Connection *c);
/* The connection has another request, or ends. It need not have been idle. */
void tsm_idle_end(struct tsm_idle_queue *q, struct tsm_idle *i);
/* Gives back what is due. Returns when to call again, or INT64_MAX. */
int64_t tsm_idle_trim(struct tsm_idle_queue *q, int64_t now);

#endif
