/* inlet/collector.h: buffers and stores the input of a listener, which has two threads. The
 * receiver (udp.c or tcp.c) adds text, also while the writer is busy. The writer stores the text
 * each second, or at 1 MiB. Senders get no response, so errors are counted and logged. */
#ifndef TSM_NET_COLLECTOR_H
#define TSM_NET_COLLECTOR_H

#include "base/job.h"
#include "inlet/inlet.h"
#include "inlet/listeners.h"
#include "sys/sockets.h"

enum {
    TSM_COLLECTOR_BYTES = 4 << 20, /* the queue's limit; the writer may hold as much again */
    TSM_COLLECTOR_POLL_MS = 250,   /* how long a receiver waits for input */
    TSM_COLLECTOR_PAUSE_MS = 5,    /* how long a receiver sleeps when the queue is full */
};

enum tsm_trouble_kind {
    TSM_TROUBLE_REJECTED, /* invalid lines and points */
    TSM_TROUBLE_FAILED,   /* points lost in failed writes */
    TSM_TROUBLE_DROPPED,  /* datagrams that the kernel dropped */
    TSM_TROUBLE_CROWDED,  /* times that connections could not be accepted */
    TSM_TROUBLE_KINDS
};

struct tsm_trouble {
    uint64_t n, told;
    int64_t when;       /* the monotonic time of the last log line, or 0 */
    struct tsm_buf why; /* the cause of the first error that is not logged yet */
};

struct tsm_collected {
    struct tsm_buf text;
    struct tsm_inlet_piece *pieces;
    size_t n, cap;
};

struct tsm_collector {
    struct tsm_inlet_listener listener;
    const struct tsm_listeners_options *opt;
    struct tsm_sockets sockets;
    struct tsm_tls *tls; /* NULL without TLS */
    struct tsm_put *put; /* put.h; NULL unless it is for OpenTSDB */
    struct tsm_job receiver, writer;
    atomic_bool closing; /* the receiver is to end, and failed writes are not tried again */
    atomic_ullong datagrams, connections, nans;
    struct tsm_inlet inlet;
    struct tsm_arena statements; /* owns the statements that create the database and policy */
    int64_t now, ahead;          /* the server's time at the last write, and our clock less that */
    int64_t last;                /* the last arrival time given to points; the next must differ */
    pthread_mutex_t mutex;       /* guards the members below */
    struct tsm_collected waiting;
    struct tsm_trouble troubles[TSM_TROUBLE_KINDS];
};

/* Starts the thread that stores received points. c must be zeroed except for `listener` and `opt`.
 * Release c after a failure, too. */
int tsm_collector_start(struct tsm_collector *c, struct tsm_err *err);
void tsm_collector_release(struct tsm_collector *c); /* both threads must have ended */
/* Returns another inlet to the listener's database. It tries each write once, and lacks `lost`. */
struct tsm_inlet tsm_collector_inlet(const struct tsm_collector *c);

/* Queues a copy of a datagram or of whole lines for the writer. `time` is that of the arrival. */
void tsm_collector_add(struct tsm_collector *c, struct tsm_str text, int64_t time);
size_t tsm_collector_bytes(struct tsm_collector *c); /* returns the size of the writer's queue */

void tsm_collector_count(struct tsm_collector *c, enum tsm_trouble_kind kind, uint64_t n,
                         const char *why);
/* Logs new errors, at most one line a minute for each kind. at_end lifts that rate limit. */
void tsm_collector_log_errors(struct tsm_collector *c, bool at_end);

#endif
