/* http/workarounds/idle.h: gives the buffers of idle TCP connections back to the system.
 * All calls are for the thread of the connection's loop. Times are monotonic nanoseconds. */
#ifndef TSM_NET_HTTP_IDLE_H
#define TSM_NET_HTTP_IDLE_H

#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

struct MHD_Connection;

/* This struct tracks libmicrohttpd's buffer of one connection. It must be zeroed before use. */
struct tsm_idle {
    struct MHD_Connection *connection;
    const char *start; /* the address of the connection's first request in the buffer */
    size_t size;       /* the number of bytes from `start` known to belong to the buffer */
    uint64_t parsed;   /* the bytes in the headers and bodies of all requests so far */
    /* a hash of the TLS send counter at the last response; a change may mean a freed buffer */
    uint64_t records;
    int64_t answered; /* the time of the last response, or 0 */
    int64_t due;      /* when to release the buffer's pages; 0 if not queued */
    TAILQ_ENTRY(tsm_idle) link;
};

TAILQ_HEAD(tsm_idle_queue, tsm_idle); /* idle connections, ordered by `due` */

/* Adds `taken` body bytes to the connection's count of parsed bytes. The first call also locates
 * libmicrohttpd's buffer by `method`, the request's method string, which points into it. */
void tsm_idle_note(struct tsm_idle *i, const char *method, size_t taken);
/* Marks the connection as idle after a response, and schedules the release of its pages. */
void tsm_idle_begin(struct tsm_idle_queue *q, struct tsm_idle *i, struct MHD_Connection *c);
/* Removes the connection from the idle queue, if queued. Call it on a new request or a close. */
void tsm_idle_end(struct tsm_idle_queue *q, struct tsm_idle *i);
/* Gives the kernel back the unused buffer pages of connections that have been idle long enough.
 * Returns the time at which to call it again, or INT64_MAX. */
int64_t tsm_idle_trim(struct tsm_idle_queue *q, int64_t now);

#endif
