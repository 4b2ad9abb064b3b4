/* http/loop.h: the event loops of a listener. Each is a thread that accepts connections and
 * runs a daemon of libmicrohttpd for them. */
#ifndef TSM_NET_HTTP_LOOP_H
#define TSM_NET_HTTP_LOOP_H

#include "base/job.h"
#include "http/workarounds/handshake.h"
#include "http/workarounds/hangup.h"
#include "http/workarounds/idle.h"

struct MHD_Connection;
struct tsm_listener;

struct tsm_loop {
    struct tsm_listener *listener;
    struct MHD_Daemon *daemon;
    unsigned limit; /* on its connections */
    int wake;       /* an eventfd */
    atomic_uint resuming;
    atomic_bool ended;
    struct tsm_handshakes handshakes;
    struct tsm_idle_queue idle;
    struct tsm_job thread;
    struct tsm_hangups hangups;
};

/* Sets loop->daemon to one that uses epoll, and has neither threads nor a listening socket. */
typedef int tsm_loop_daemon(struct tsm_loop *loop, void *ctx, struct tsm_err *err);

/* Starts n loops. They take l->sockets over, also on failure. */
int tsm_loops_start(struct tsm_listener *l, unsigned n, tsm_loop_daemon *start, void *ctx,
                    struct tsm_err *err);
/* The loops close l->sockets, and end with their last connection. Does not wait. */
void tsm_loops_retire(struct tsm_listener *l);
bool tsm_loops_have_ended(struct tsm_listener *l);
/* Closes all connections, of which none may be suspended. Also after a start that failed. */
void tsm_loops_stop(struct tsm_listener *l);

/* Gives a suspended connection back to its loop. Any thread. */
void tsm_loop_resume(struct tsm_loop *loop, struct MHD_Connection *c);

#endif
