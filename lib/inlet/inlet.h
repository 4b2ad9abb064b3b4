/*
 * inlet/inlet.h: points that come by another way than the HTTP API, written as line protocol.
 *
 *   listeners.c   influxd's [[udp]], [[graphite]], [[collectd]] and [[opentsdb]]
 *   monitor.c     the daemon's own figures, for the database _internal
 *
 * A write is refused as a whole when one of its groups is down. So the points are divided by group,
 * and each group's are written, and tried again, by themselves. Those of a series keep their order.
 */
#ifndef TSM_NET_INLET_H
#define TSM_NET_INLET_H

#include "api/service.h"

/* Told of n points that are lost, and why. rejected: the fault is theirs. Any thread may call. */
typedef void tsm_lost_fn(void *ctx, uint64_t n, bool rejected, const char *why);

/* The patience for senders that can wait: a group that is stuck costs no points. */
#define TSM_INLET_FOREVER INT64_MAX

/* For one thread at a time. */
struct tsm_inlet {
    const struct tsm_service *service;
    const char *database, *rp; /* rp empty: the default policy */
    const char *create;        /* the statement that makes the database when it is missing */
    const char *create_policy; /* the same for the policy; NULL: it must exist */
    int64_t unit;              /* of the times, in nanoseconds */
    const char *unit_option;   /* that would name the unit; NULL: it is named */
    int64_t patience;          /* how long a passing failure is tried again; 0: not at all */
    const atomic_bool *stop;   /* ends these tries; may be NULL */
    uint64_t sender;           /* not 0: a write that is repeated has its effect once */
    tsm_lost_fn *lost;
    void *ctx;
    atomic_ullong stored; /* points; any thread may read */
    int failure;          /* the code of the last write whose points were lost, or TSM_OK */

    /* Private, and zeroed at first. */
    struct tsm_inlet_part **parts; /* what is neither stored nor lost, oldest first */
    size_t nparts, capparts;
    uint64_t epoch, version; /* of the map by which they are divided */
    bool divided;            /* that map has several groups */
    uint64_t number;         /* of the last write */
};

/* A part of a text that is parsed by itself. */
struct tsm_inlet_piece {
    size_t length;
    int64_t time; /* for lines without one */
};

/* Takes the points of text, which consists of the pieces. Waits while too much is held for a group,
 * unless that group is stuck, there are others, and the patience has a limit: then its new points
 * are lost. */
void tsm_inlet_add(struct tsm_inlet *in, struct tsm_str text, const struct tsm_inlet_piece *pieces,
                   size_t n);
/* Begins and ends writes. Returns the time until it is to be called again: `most` or less. */
int64_t tsm_inlet_work(struct tsm_inlet *in, int64_t most);
/* Waits until all points are stored or lost, and frees what the inlet holds. */
void tsm_inlet_finish(struct tsm_inlet *in);

#endif
