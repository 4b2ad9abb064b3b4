/* client/destination.h: one request to a destination of a subscription, by HTTP or UDP. */
#ifndef TSM_NET_DESTINATION_H
#define TSM_NET_DESTINATION_H

#include "base/time.h"
#include "client/client.h"

/* This default counts only while no byte moves. Any other timeout covers the whole request. */
#define TSM_DESTINATION_TIMEOUT (10 * TSM_SEC)

/* What became of a request. */
enum tsm_send_result {
    TSM_DELIVERY_TAKEN,
    TSM_DELIVERY_AWAY,       /* nothing was taken; it may be later */
    TSM_DELIVERY_UNANSWERED, /* all of it may have been taken */
    TSM_DELIVERY_REFUSED,    /* another destination may take it */
    TSM_DELIVERY_SPOILT,     /* refused, but a part may have been taken */
};

/* The caller sets the first three and zeroes the rest. One thread at a time. */
struct tsm_destination {
    const char *url;
    int64_t timeout;         /* nanoseconds for a request */
    const atomic_bool *stop; /* ends a request */
    struct tsm_client *client;
    bool has_socket;
    int socket;
};

/* err has the cause, unless the lines were taken. */
enum tsm_send_result tsm_destination_send(struct tsm_destination *d, struct tsm_str database,
                                          struct tsm_str rp, struct tsm_str lines,
                                          struct tsm_err *err);
void tsm_destination_release(struct tsm_destination *d);

#endif
