/*
 * sys/progress.h: tells whether the bytes of an HTTP request move.
 *
 * libcurl counts a byte as sent once the kernel has it, and the kernel takes megabytes at a time.
 * So the socket is asked what the other machine has acknowledged.
 */
#ifndef TSM_SYS_PROGRESS_H
#define TSM_SYS_PROGRESS_H

#include <stdint.h>

#include "sys/curl_library.h"

/* It belongs to one handle, begins zeroed, and stays in place until the connections are closed. */
struct tsm_traffic {
    int64_t moved;    /* monotonic time of the last progress; the caller may advance it */
    bool excused;     /* Set by the caller: the packets that were lost so far do not count. */
    bool opened;      /* The request has opened a connection. */
    bool resolving;   /* A name lookup has begun, and has given no address. */
    bool slow_lookup; /* The last lookup failed or took a second, also for an earlier request. */
    bool stalled;     /* Nothing has moved for `limit`. */
    bool lost;        /* The connection's bytes or keepalives go unacknowledged. */
    unsigned resent;  /* packets in a row without an acknowledgement */

    int64_t limit, lookup_began;
    curl_off_t bytes;
    uint64_t socket_bytes;
    unsigned resent_excused, nsockets;
    int sockets[16]; /* libcurl keeps at most five */
    bool unfinished;
};

/* Call it before each run of the handle. limit: nanoseconds without progress; 0: any time. */
void tsm_progress_begin(struct tsm_traffic *p, const struct tsm_curl *curl, CURL *handle,
                        int64_t limit);
/* For the progress callback, with libcurl's count of bytes. True: abort the request. */
bool tsm_progress_stopped(struct tsm_traffic *p, curl_off_t bytes);
/* Returns the result of the run. After such an abort it is a timeout, and `why` is its message. */
CURLcode tsm_progress_end(struct tsm_traffic *p, CURLcode done, char why[CURL_ERROR_SIZE]);

/* libcurl's time limits include the name lookup. Returns a limit in milliseconds, with room for a
 * slow lookup if the last one was slow. */
long tsm_progress_with_lookup(const struct tsm_traffic *p, int64_t nanoseconds);

#endif
