/*
 * net/inlet/collector.h: what all listeners share. Each has two threads. The receiver (udp.c or
 * tcp.c) adds text, also while the writer is busy. The writer stores it once a second, or when
 * there is much. Senders get no answer: what is wrong, or cannot be stored, is counted and logged.
 */
#ifndef TSM_NET_COLLECTOR_H
#define TSM_NET_COLLECTOR_H

#include "base/job.h"
#include "net/inlet/inlet.h"
#include "net/inlet/listeners.h"
#include "sys/sockets.h"

enum {
    TSM_COLLECTOR_BYTES = 4 << 20, /* that may wait; the writer may have as many again */
    TSM_COLLECTOR_POLL_MS = 250,   /* how long a receiver waits for input */
    TSM_COLLECTOR_PAUSE_MS = 5,    /* and for room */
};

enum tsm_trouble_kind {
    TSM_TROUBLE_REJECTED, /* lines and points */
    TSM_TROUBLE_FAILED,   /* points */
    TSM_TROUBLE_DROPPED,  /* datagrams */
    TSM_TROUBLE_CROWDED,  /* times that connections could not be accepted */
    TSM_TROUBLE_KINDS
};

struct tsm_trouble {
    uint64_t n, told;
    int64_t when;       /* of the last line in the log, monotonic; 0: never */
    struct tsm_buf why; /* of the first one that is not told */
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
    struct tsm_job receiver, writer;
    atomic_bool closing; /* the receiver is to end, and failed writes are not tried again */
    atomic_ullong datagrams, connections, nans;
    struct tsm_inlet inlet;
    struct tsm_arena statements; /* of the inlet */
    int64_t last;                /* the writer's last time of arrival */
    pthread_mutex_t mutex;       /* for the rest */
    struct tsm_collected waiting;
    struct tsm_trouble troubles[TSM_TROUBLE_KINDS];
};

/* Starts the writer. c is zeroed but for listener and opt. Release it after a failure, too. */
int tsm_collector_start(struct tsm_collector *c, struct tsm_err *err);
void tsm_collector_release(struct tsm_collector *c); /* both threads have ended */

/* Copies whole lines that have arrived at this time. */
void tsm_collector_add(struct tsm_collector *c, struct tsm_str text, int64_t time);
size_t tsm_collector_bytes(struct tsm_collector *c); /* that wait for the writer */

void tsm_collector_count(struct tsm_collector *c, enum tsm_trouble_kind kind, uint64_t n,
                         const char *why);
/* Logs a line a minute at most for each kind of trouble, and the last count at the end. */
void tsm_collector_tell(struct tsm_collector *c, bool at_end);

#endif
