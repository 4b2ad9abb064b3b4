/*
 * net/inlet/udp.h: line protocol in UDP datagrams, as influxd's [[udp]] takes it.
 *
 * Each datagram is parsed by itself, and lines without a time get that of its arrival. Datagrams
 * are collected for a moment and written together. Nobody gets an answer: what is wrong, or cannot
 * be stored, is counted and logged.
 */
#ifndef TSM_NET_UDP_H
#define TSM_NET_UDP_H

#include "net/api/service.h"

struct tsm_udp_listener {
    const char *bind;     /* HOST:PORT or :PORT */
    const char *database; /* made when the first points come */
    const char *rp;       /* empty: the default policy */
    int64_t unit;         /* of the times, in nanoseconds */
};

/* The texts and the service outlive the listeners. */
struct tsm_udp_options {
    const struct tsm_udp_listener *listeners;
    size_t n;
    const struct tsm_service *service;
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
};

struct tsm_udp;

/* Starts all listeners, or none. */
int tsm_udp_start(const struct tsm_udp_options *opt, struct tsm_udp **u, struct tsm_err *err);
/* Appends the figures for /metrics; udp is a struct tsm_udp. Any thread may call. */
void tsm_udp_metrics(void *udp, struct tsm_buf *out);
/* Writes what has come, and ends the threads. Both accept NULL. */
void tsm_udp_stop(struct tsm_udp *u);
void tsm_udp_free(struct tsm_udp *u); /* stops first */

#endif
