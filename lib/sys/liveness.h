/*
 * sys/liveness.h: tells a server that works on a long request from one that has gone silent.
 *
 * TCP cannot tell them apart, because the kernel of a frozen process still acknowledges packets. So
 * while no byte of a request moves, the server gets a GET /ping on a second connection.
 */
#ifndef TSM_SYS_LIVENESS_H
#define TSM_SYS_LIVENESS_H

#include "sys/curl_library.h"

enum { TSM_PING_SECONDS = 5 }; /* the timeout of /ping; net/client gives a sole server longer */

enum tsm_ping {
    TSM_PING_ANSWERED, /* the server responded, or closed the connection as a busy influxd does */
    TSM_PING_REFUSED,  /* no connection was made, as when the port is closed */
    TSM_PING_SILENT,   /* a timeout, also at a web proxy, or an unreachable machine */
};

/* The caller sets the members up to ctx, and zeroes the rest. The struct is not thread-safe. */
struct tsm_liveness {
    const struct tsm_curl *curl;
    const char *server; /* a URL without credentials, and without a slash at its end */
    bool insecure;
    int64_t timeout;              /* nanoseconds for each ping */
    bool (*cancelled)(void *ctx); /* true ends a ping, which then counts as answered */
    void *ctx;

    CURL *handle;
    CURLM *connections;
    struct curl_slist *address;
    curl_off_t bytes;
    int64_t alive_at, ping_at, give_up_at; /* times on the monotonic clock */
};

/* Sends one ping, and keeps the connection. */
enum tsm_ping tsm_liveness_ping(struct tsm_liveness *l);

/* Returns true if the server is unresponsive, so that `request` must be aborted. Call it from the
 * progress callback, with the bytes sent and received so far. The call may wait for a ping. */
bool tsm_liveness_lost(struct tsm_liveness *l, CURL *request, curl_off_t bytes);

void tsm_liveness_release(struct tsm_liveness *l);

#endif
