/* net/http/workarounds/hangup.h: lets libmicrohttpd read all that a client sent before its connection broke.
 * All calls but tsm_hangup_happened() belong to the thread of one event loop. */
#ifndef TSM_NET_HTTP_HANGUP_H
#define TSM_NET_HTTP_HANGUP_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

struct MHD_Connection;

/* Of an event loop. */
struct tsm_hangups {
    int epoll;       /* readable when tsm_hangups_run() has work */
    unsigned spare;  /* connections that may still get a stand-in, which takes two descriptors */
    unsigned rounds; /* batches of events in one run, at most */
};

/* Of a connection. */
struct tsm_hangup {
    struct tsm_hangups *all;
    struct MHD_Connection *connection;
    int fd;           /* libmicrohttpd's descriptor */
    int broken, feed; /* the client's socket, and our end of its stand-in; -1: there is none */
    size_t discarded; /* bytes of the current answer */
    bool delivered;   /* the stand-in has got all bytes of the client */
    bool answering;
    atomic_bool happened;
};

/* For a loop with at most that many connections. False: see errno. Release it in either case. */
bool tsm_hangups_init(struct tsm_hangups *all, unsigned connections);
void tsm_hangups_release(struct tsm_hangups *all);
/* To be called right before each MHD_run(). */
void tsm_hangups_run(struct tsm_hangups *all);

void tsm_hangup_begin(struct tsm_hangup *h, struct tsm_hangups *all, struct MHD_Connection *c,
                      int fd);
/* An answer begins, or has ended. */
void tsm_hangup_answering(struct tsm_hangup *h, bool answering);
/* Whether the connection is known to be broken. Its descriptor may not show that. */
bool tsm_hangup_happened(const struct tsm_hangup *h);
/* Before libmicrohttpd closes its descriptor. */
void tsm_hangup_end(struct tsm_hangup *h);

#endif
