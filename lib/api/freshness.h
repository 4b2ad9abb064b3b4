/*
 * api/freshness.h: keeps a node's or proxy's copy of the catalog current.
 *
 * Each question to the metadata group is a lease: that group acknowledges no change of the catalog
 * before the leases on the old catalog have ended. So a request may use a copy that was asked for
 * within the last TSM_LEASE, and otherwise waits for a new question. While the metadata group cannot
 * be reached, the copy serves.
 *
 * It decides a login for three seconds after its users were confirmed. It also does while the
 * metadata group is silent, unless that group's last word was a refusal.
 */
#ifndef TSM_NET_API_FRESHNESS_H
#define TSM_NET_API_FRESHNESS_H

#include "base/job.h"
#include "base/time.h"
#include "api/protection.h"

#define TSM_LEASE (100 * TSM_MSEC)
/* For the request that asks: struct tsm_client_request.hurry. */
#define TSM_FRESHNESS_HURRY (1500 * TSM_MSEC)

enum tsm_reply {
    TSM_REPLY_NEWS,    /* the first group has other users */
    TSM_REPLY_SAME,    /* the copy has its users, by now */
    TSM_REPLY_NOTHING, /* it cannot be reached, or has no majority */
    TSM_REPLY_REFUSAL, /* it does not accept this node or proxy */
};

struct tsm_freshness_owner {
    void *ctx;
    /* One round: asks, calls tsm_freshness_hear(), and updates the copy. Rounds do not overlap.
     * insists: somebody needs the result, however long it takes. */
    int (*ask)(void *ctx, bool insists, struct tsm_err *err);
    /* The owner's chores after each periodic round. Returns the pause until the next one. */
    int64_t (*tend)(void *ctx, int rc, struct tsm_err *err);
};

struct tsm_freshness {
    atomic_bool original; /* this node is of the first group */
    atomic_bool cut_off;  /* but its log lacks a change of users that other members have */
    atomic_bool unusable; /* until it is confirmed: there is no copy yet, or a refusal came */
    atomic_bool silent;
    _Atomic enum tsm_logins logins; /* by the last response; the owner sets it */
    struct tsm_job poller;          /* its `stop` is for the owner's requests */
    pthread_mutex_t round;          /* held during one */

    /* private; times are monotonic, and those at which a round began: */
    struct tsm_freshness_owner owner;
    struct tsm_job renewer; /* asks when requests need it */
    atomic_bool asking, wanted;
    atomic_bool stalls;                   /* the last round took long, and failed */
    atomic_llong asked, ended, confirmed; /* the last one; that ended; that confirmed the users */
    int64_t usable;                       /* under `round`, with its result; 0: none */
    struct tsm_err result;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
};

/* Of a zeroed struct. The copy counts as read from disk. */
void tsm_freshness_init(struct tsm_freshness *f, struct tsm_freshness_owner owner);
int tsm_freshness_start(struct tsm_freshness *f, struct tsm_err *err);
void tsm_freshness_release(struct tsm_freshness *f);
/* May be called again in the same round, once the news have been applied. */
void tsm_freshness_hear(struct tsm_freshness *f, enum tsm_reply what);

/* In these three f may be NULL: the catalog is no copy. */
/* Whether a request may use the copy at once. Has the lease renewed in time. Never blocks. */
bool tsm_freshness_is_leased(struct tsm_freshness *f);
/* Waits until the copy has all that was committed before this monotonic time, unless the metadata
 * group cannot be reached. That takes at most two seconds. */
void tsm_freshness_await(struct tsm_freshness *f, int64_t since);
/* The same as of now, or an error: before a name is rejected, or when the map must be exact. */
int tsm_freshness_refresh(struct tsm_freshness *f, struct tsm_err *err);

/* Adds what the servers with the original have said about logins. has_login: this server has one
 * for them, which it must not lend to clients while they are silent. */
void tsm_freshness_listen(const struct tsm_freshness *f, bool has_login, struct tsm_hearsay *h);
/* Whether the copy may decide a login. */
bool tsm_freshness_holds(const struct tsm_freshness *f);

#endif
