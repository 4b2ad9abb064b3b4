/*
 * http/visit.h: the open connections of a listener, and which of them is closed when there are
 * too many. A visit is one connection, from its begin to its end.
 */
#ifndef TSM_NET_HTTP_VISIT_H
#define TSM_NET_HTTP_VISIT_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

struct tsm_visit;

struct tsm_visits {
    pthread_mutex_t mutex;
    struct tsm_visit *oldest, *newest; /* by the end of their last request */
    unsigned n, most;
    atomic_llong sweep_at; /* monotonic; INT64_MAX while no visit is watched */
};

enum tsm_visit_state {
    TSM_VISIT_IDLE,   /* no request has begun */
    TSM_VISIT_SENDS,  /* the client is sending a request */
    TSM_VISIT_SERVED, /* the request is complete and has no answer yet, or not all of it */
    TSM_VISIT_CLOSED, /* by us, to make room for another one */
};

struct tsm_visit {
    struct tsm_visits *all;
    struct tsm_visit *older, *newer;
    int fd;
    bool watched;
    enum tsm_visit_state state;
};

/* How many connections a listener may have if this many are wanted: the limit on open files is
 * shared with the data files, and between TCP and the Unix socket (local). */
unsigned tsm_visits_most(bool local, uint64_t wanted);

void tsm_visits_init(struct tsm_visits *all, unsigned most);
void tsm_visits_release(struct tsm_visits *all); /* all visits have ended */

/* With too many visits, shuts the socket of another one down: the one that has been idle for
 * longest. */
struct tsm_visit *tsm_visit_begin(struct tsm_visits *all, int fd);
void tsm_visit_is(struct tsm_visit *v, enum tsm_visit_state state);
bool tsm_visit_was_closed(struct tsm_visit *v); /* to make room */
void tsm_visit_end(struct tsm_visit *v);
/* The client gets an error in place of the end of the connection: now, or whenever the socket is
 * closed, also by a crash. Only for TCP. */
void tsm_visit_reset(const struct tsm_visit *v);
void tsm_visit_resets_on_close(const struct tsm_visit *v, bool resets);

/* The client can ask another member. So tsm_visits_sweep() resets the connection if its responses
 * get lost. The client cannot notice that while small packets pass, as with a wrong MTU. */
void tsm_visit_watch(struct tsm_visit *v);
/* Returns when to call it again, or INT64_MAX. Times are monotonic. */
int64_t tsm_visits_sweep(struct tsm_visits *all, int64_t now);

#endif
