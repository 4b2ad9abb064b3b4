/* http/tls.h: the TLS settings of a server: its certificate, and the versions that it speaks. */
#ifndef TSM_HTTP_TLS_H
#define TSM_HTTP_TLS_H

#include "http/server.h"
#include "http/transport.h"

struct tsm_tls;

/* Returns settings without a certificate. Call tsm_tls_load() before the first connection. */
struct tsm_tls *tsm_tls_new(void);
/* Reads the files that the options name, and sets *expiry to that of the certificate. Connections
 * that are open keep what they began with. After an error nothing has changed. */
int tsm_tls_load(struct tsm_tls *tls, const struct tsm_http_options *opt, atomic_ullong *expiry,
                 struct tsm_err *err);
/* Begins a session on a new connection. Returns false without memory. Any thread may call it. */
bool tsm_tls_accept(struct tsm_tls *tls, struct tsm_transport *t);
void tsm_tls_free(struct tsm_tls *tls); /* NULL is allowed; all connections have ended */

#endif
