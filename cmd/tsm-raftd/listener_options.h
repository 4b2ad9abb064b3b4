/* tsm-raftd/listener_options.h: the listeners that --udp-…, --graphite-… and the like describe. */
#ifndef TSM_RAFTD_LISTENER_OPTIONS_H
#define TSM_RAFTD_LISTENER_OPTIONS_H

#include "inlet/listeners.h"

/* Each string holds the values of a repeatable option (TSM_OPT_SEVERAL), one per line. */
struct listener_options {
    const char *bind, *database, *rp;
    const char *precision;                                         /* UDP */
    const char *protocol, *separator, *tags, *templates;           /* Graphite */
    const char *typesdb, *security_level, *auth_file, *multivalue; /* collectd */
    const char *tls_certificate, *tls_key;                         /* OpenTSDB */
    uint64_t max_connections;                                      /* Graphite and OpenTSDB */
};

/* Parses the options of each kind into `out`, allocating in a. Returns an error or NULL. */
const char *listener_options_read(const struct listener_options all[TSM_INLET_KINDS],
                                  struct tsm_arena *a, struct tsm_listeners_options *out);

#endif
