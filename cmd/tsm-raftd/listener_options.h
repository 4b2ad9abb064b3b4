/* tsm-raftd/listener_options.h: the listeners that --udp-… and --graphite-… describe. */
#ifndef TSM_RAFTD_LISTENER_OPTIONS_H
#define TSM_RAFTD_LISTENER_OPTIONS_H

#include "net/inlet/listeners.h"

/* The texts are of the kind TSM_OPT_SEVERAL. */
struct listener_options {
    const char *bind, *database, *rp;
    const char *precision; /* for UDP; the rest is for Graphite */
    const char *protocol, *separator, *tags, *templates;
    uint64_t max_connections;
};

/* Sets the listeners of out. Returns what is wrong, or NULL. All that is made is in the arena. */
const char *listener_options_read(const struct listener_options *udp,
                                  const struct listener_options *graphite, struct tsm_arena *a,
                                  struct tsm_listeners_options *out);

#endif
