/* tsm-raftd/listener_options.h: the listeners that --udp-… and --graphite-… describe. */
#ifndef TSM_RAFTD_LISTENER_OPTIONS_H
#define TSM_RAFTD_LISTENER_OPTIONS_H

#include "inlet/listeners.h"

/* Each string holds the values of a repeatable option (TSM_OPT_SEVERAL), one per line. */
struct listener_options {
    const char *bind, *database, *rp;
    const char *precision; /* only for UDP; the members below are only for Graphite */
    const char *protocol, *separator, *tags, *templates;
    uint64_t max_connections;
};

/* Parses the UDP and Graphite options into `out`, allocating in a. Returns an error or NULL. */
const char *listener_options_read(const struct listener_options *udp,
                                  const struct listener_options *graphite, struct tsm_arena *a,
                                  struct tsm_listeners_options *out);

#endif
