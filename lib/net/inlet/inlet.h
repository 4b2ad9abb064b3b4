/*
 * net/inlet/inlet.h: points that come by another way than HTTP, written as line protocol.
 *
 *   udp.c       influxd's [[udp]]
 *   monitor.c   the daemon's own figures, for the database _internal
 */
#ifndef TSM_NET_INLET_H
#define TSM_NET_INLET_H

#include "net/api/service.h"

/* Told of n points that are lost, and why. rejected: the fault is theirs. Any thread may call. */
typedef void tsm_lost_fn(void *ctx, uint64_t n, bool rejected, const char *why);

struct tsm_inlet {
    const struct tsm_service *service;
    const char *database, *rp; /* rp empty: the default policy */
    const char *create;        /* the statement that makes the database when it is missing */
    int64_t unit;              /* of the times, in nanoseconds */
    int64_t patience;          /* how long a passing failure is tried again; 0: not at all */
    const atomic_bool *stop;   /* ends these tries; may be NULL */
    struct tsm_write_id id;    /* with a sender, a write that is repeated has its effect once */
    tsm_lost_fn *lost;
    void *ctx;
};

/* A part of a text that is parsed by itself. */
struct tsm_inlet_piece {
    size_t length;
    int64_t time; /* for lines without one */
};

/* Writes the points of text, which consists of the pieces, and waits until they are stored or lost.
 * Returns how many are stored. One thread at a time. */
uint64_t tsm_inlet_write(struct tsm_inlet *in, struct tsm_str text,
                         const struct tsm_inlet_piece *pieces, size_t n);

#endif
