/* tsm-raftd/udp_options.h: the listeners that the options --udp-… describe. */
#ifndef TSM_RAFTD_UDP_OPTIONS_H
#define TSM_RAFTD_UDP_OPTIONS_H

#include "net/inlet/udp.h"

/* Each is of the kind TSM_OPT_SEVERAL. */
struct udp_options {
    const char *bind, *database, *rp, *precision;
};

/* Sets the listeners of out. Returns what is wrong, or NULL. All that is made is in the arena. */
const char *udp_options_read(const struct udp_options *o, struct tsm_arena *a,
                             struct tsm_udp_options *out);

#endif
