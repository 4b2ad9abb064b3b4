/*
 * sys/liveness.h: tells a server that works on a long request from one that has gone silent.
 *
 * TCP cannot tell them apart, because the kernel of a frozen process still acknowledges packets. So
 * while no byte of a request moves, the server gets a GET /ping on a second connection.
 */
#ifndef TSM_SYS_LIVENESS_H
#define TSM_SYS_LIVENESS_H

#include "sys/progress.h"

/* GET /ping times out after this long. client waits longer if it has only one server. */
enum { TSM_PING_SECONDS = 5 };

enum tsm_ping {
    TSM_PING_ANSWERED, /* the server responded, or closed the connection as a busy influxd does */
    TSM_PING_REFUSED,  /* no connection was made, as when the port is closed */
    TSM_PING_SILENT,   /* a timeout, also at a web proxy, or an unreachable machine */
};

/* Where a server's name has led the last time. */
struct tsm_last_address {
    char entry[80]; /* for CURLOPT_RESOLVE; empty: unknown */
    bool in_use;    /* Lookups fail or are slow, so new connections go there. */
};

/* Takes the entry from the handle's connection. False: it has had none. */
bool tsm_last_address_note(struct tsm_last_address *a, const struct tsm_curl *curl, CURL *handle);

/* This struct pings a server during a long HTTP request, to detect that it has frozen. The caller
 * sets the members up to ctx, and zeroes the rest. The struct is not thread-safe. */
struct tsm_liveness {
    const struct tsm_curl *curl;
    const char *server; /* a URL without credentials, and without a slash at its end */
    bool insecure;
    int64_t timeout;              /* the time limit of each ping, in nanoseconds */
    int64_t patience;             /* Failed pings are repeated until the silence is this long. */
    bool (*cancelled)(void *ctx); /* Returns true to abort a ping; the server counts as alive. */
    void *ctx;

    CURL *handle;
    CURLM *connections;
    struct curl_slist *address;
    struct tsm_traffic progress; /* of the pings */
    int64_t moved;               /* of the request */
    /* These monotonic times are of the server's last sign of life, next ping and deadline. */
    int64_t alive_at, ping_at, give_up_at;
};

/* Sends GET /ping to the server, and returns the outcome. The connection stays open for reuse. */
enum tsm_ping tsm_liveness_ping(struct tsm_liveness *l);

/* Returns true if the server is unresponsive, so that `request` must be aborted. Call it from the
 * progress callback, after tsm_progress_stopped(). The call may wait for a ping. */
bool tsm_liveness_lost(struct tsm_liveness *l, CURL *request, struct tsm_traffic *p);

void tsm_liveness_release(struct tsm_liveness *l);

#endif
