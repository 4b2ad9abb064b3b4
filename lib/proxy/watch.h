/*
 * proxy/watch.h: which groups of a cluster would take a write and a query, and how their members
 * are. Each group is asked once a second by a thread of its own. So the status, /health and
 * placement wait for no group, and a silent one does not delay the news of the others.
 */
#ifndef TSM_PROXY_WATCH_H
#define TSM_PROXY_WATCH_H

#include "client/target.h"
#include "query/query.h"

struct tsm_watch_options {             /* all but `first` outlives the watch */
    const struct tsm_backend *backend; /* has the map */
    const char *first;                 /* members of the first group, which may not be in the map */
    struct tsm_client_options client;
    const char *jwt_secret;
    bool of_proxy; /* the catalog is the first group's, even if it has no map */
};

struct tsm_group_watch;

int tsm_watch_open(const struct tsm_watch_options *opt, struct tsm_group_watch **w,
                   struct tsm_err *err);
/* Here and below w may be NULL: then all is well. */
void tsm_watch_close(struct tsm_group_watch *w);

struct tsm_watched {
    int64_t down;        /* nanoseconds for which it has taken no writes; 0: it does, or is new */
    bool stalls;         /* it is down, and who asks it has to wait for a timeout */
    uint64_t strays;     /* measurements with points that it does not own */
    int64_t majority_at; /* monotonic: when it last showed a majority; 0: never */
};
struct tsm_watched tsm_watch_group(struct tsm_group_watch *w, uint64_t number);
/* Adds the groups that are down to the message, with the causes. The code stays. */
void tsm_watch_trouble(struct tsm_group_watch *w, struct tsm_err *trouble);
/* Adds each group, and this proxy, if its time is over a minute from that of the most. */
void tsm_watch_clock_trouble(struct tsm_group_watch *w, struct tsm_err *trouble);
/* Appends the member "groups" of a status in JSON, after a comma. It has all groups but the one
 * with the id `own`, which may be 0. `mask`, if any, replaces their troubles. True: all healthy.
 * Without a mask it also appends "first_group". */
bool tsm_watch_put_groups(struct tsm_group_watch *w, uint64_t own, const char *mask,
                          struct tsm_buf *out);
/* Whether a group that stores points answers, and has a majority. False for NULL. */
bool tsm_watch_any_serves(struct tsm_group_watch *w);

#endif
