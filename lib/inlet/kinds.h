/* inlet/kinds.h: the inputs that a listener can have, and how they differ. */
#ifndef TSM_NET_KINDS_H
#define TSM_NET_KINDS_H

#include "format/decoded.h"

enum tsm_inlet_kind {
    TSM_INLET_UDP,
    TSM_INLET_GRAPHITE,
    TSM_INLET_COLLECTD,
    TSM_INLET_OPENTSDB,
    TSM_INLET_KINDS
};

struct tsm_inlet_listener;

struct tsm_inlet_traits {
    const char *name;  /* in options, metrics and the log */
    const char *title; /* in sentences */
    bool udp, tcp;     /* what it can listen on */
    bool makes_policy; /* a missing retention policy is created */
    bool by_lines;     /* decode() takes one line; otherwise one datagram */
    /* `now` is the time of arrival. NULL: the input is line protocol. */
    void (*decode)(const struct tsm_inlet_listener *l, struct tsm_str input, int64_t now,
                   struct tsm_decoded *out);
};

const struct tsm_inlet_traits *tsm_inlet_traits(enum tsm_inlet_kind kind);

#endif
