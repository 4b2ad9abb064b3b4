/*
 * client/prober.h: pings one server in the background, so that requests can avoid the server
 * while it is silent. It sends nothing, and has no thread, until the first tsm_prober_check().
 *
 * One thread at a time may call these functions.
 */
#ifndef TSM_NET_CLIENT_PROBER_H
#define TSM_NET_CLIENT_PROBER_H

#include "client/client.h"
#include "sys/liveness.h"

enum tsm_probe_state {
    TSM_PROBE_ALIVE,   /* the server responds or refuses connections; neither delays a request */
    TSM_PROBE_LATE,    /* a ping has been unanswered for a quarter of a second */
    TSM_PROBE_SUSPECT, /* a ping has been unanswered for 1.5 seconds */
    TSM_PROBE_SILENT,  /* the last ping has timed out */
};

struct tsm_prober;

/* Creates a prober with a copy of the client's server URL and TLS setting. Returns NULL if
 * tsm_client_server() gives no URL to ping. */
struct tsm_prober *tsm_prober_new(const struct tsm_client *c);
void tsm_prober_free(struct tsm_prober *p); /* this and the functions below accept NULL */

/* Starts pings, which go on until one is answered. It does nothing for a second after an answer. */
void tsm_prober_check(struct tsm_prober *p);
/* Tells the pinging thread to end, without waiting. The thread then clears its result. */
void tsm_prober_reset(struct tsm_prober *p);
enum tsm_probe_state tsm_prober_state(const struct tsm_prober *p);

/* The prober keeps the server's last address for all requests. While that is in use, asking for it
 * starts lookups in the background, which renew it or end its use. */
struct tsm_last_address tsm_prober_address(struct tsm_prober *p);
void tsm_prober_set_address(struct tsm_prober *p, const struct tsm_last_address *a);

#endif
