/* http/workarounds/hangup.h: lets libmicrohttpd read all that a client sent before a reset.
 * All calls but tsm_hangup_happened() belong to the thread of one event loop. */
#ifndef TSM_NET_HTTP_HANGUP_H
#define TSM_NET_HTTP_HANGUP_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

struct MHD_Connection;

/* The state with which one event loop detects broken connections. */
struct tsm_hangups {
    int epoll;       /* readable when tsm_hangups_run() has work */
    unsigned spare;  /* how many more reset connections may be drained through a socket pair */
    unsigned rounds; /* the maximum number of epoll batches in one tsm_hangups_run() */
};

/* This struct tracks one connection. If the client resets it, a socket pair takes over its
 * descriptor, feeds libmicrohttpd the unread requests, and discards the responses. */
struct tsm_hangup {
    struct tsm_hangups *all;
    struct MHD_Connection *connection;
    int fd;           /* libmicrohttpd's descriptor */
    int broken, feed; /* the client's broken socket and our end of the socket pair, or -1 */
    size_t discarded; /* the bytes of the current response that were discarded */
    bool delivered;   /* true once libmicrohttpd was sent all unread bytes of a reset socket */
    bool answering;
    atomic_bool happened;
};

/* Sets up the detection of resets for up to `connections` connections. Returns false and sets errno
 * on failure. Release `all` in both cases. */
bool tsm_hangups_init(struct tsm_hangups *all, unsigned connections);
void tsm_hangups_release(struct tsm_hangups *all);
/* Handles pending socket events before libmicrohttpd does. Call it right before each MHD_run(). */
void tsm_hangups_run(struct tsm_hangups *all);

void tsm_hangup_begin(struct tsm_hangup *h, struct tsm_hangups *all, struct MHD_Connection *c,
                      int fd);
/* Records that a response begins (true) or has ended (false). */
void tsm_hangup_answering(struct tsm_hangup *h, bool answering);
/* Returns true if the connection is known to be broken, even if its descriptor looks healthy. */
bool tsm_hangup_happened(const struct tsm_hangup *h);
/* Stops watching the connection. Call it before libmicrohttpd closes the descriptor. */
void tsm_hangup_end(struct tsm_hangup *h);

#endif
