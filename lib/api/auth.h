/* api/auth.h: who asks: credentials in the URL, Basic, Token and JSON web tokens. */
#ifndef TSM_NET_API_AUTH_H
#define TSM_NET_API_AUTH_H

struct tsm_request;

/* For struct tsm_application.log_in: slow if a password has to be hashed, or other nodes asked. */
bool tsm_api_log_in(struct tsm_request *r, bool *slow);
/* Lets a request wait for a new lease on the catalog, if it needs one (api/freshness.h). */
bool tsm_api_defer(struct tsm_request *r);

#endif
