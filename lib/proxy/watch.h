/*
 * proxy/watch.h: which groups of a cluster would take a write and a query. A thread asks each group
 * once a second, so that the status, /health and placement need not wait for one that is down.
 */
#ifndef TSM_PROXY_WATCH_H
#define TSM_PROXY_WATCH_H

#include "net/client/target.h"
#include "query/query.h"

struct tsm_watch_options {             /* all but `first` outlives the watch */
    const struct tsm_backend *backend; /* has the map */
    const char *first;                 /* members of the first group, which may not be in the map */
    struct tsm_client_options client;
    const char *jwt_secret;
};

struct tsm_group_watch;

int tsm_watch_open(const struct tsm_watch_options *opt, struct tsm_group_watch **w,
                   struct tsm_err *err);
/* Here and below w may be NULL: then all is well. */
void tsm_watch_close(struct tsm_group_watch *w);

struct tsm_watched {
    int64_t down;    /* nanoseconds for which it has taken no writes; 0: it does, or is new */
    bool stalls;     /* it is down, and who asks it has to wait for a timeout */
    uint64_t strays; /* measurements with points that it does not own */
};
struct tsm_watched tsm_watch_group(struct tsm_group_watch *w, uint64_t number);
/* Adds the groups that are down to the message, with the causes. The code stays. */
void tsm_watch_trouble(struct tsm_group_watch *w, struct tsm_err *trouble);

#endif
