/*
 * net/api/freshness.h: whether a copy of the cluster's users may decide a login.
 *
 * It may for three seconds after the first group has confirmed it. It also may while the first
 * group is silent, unless that group's last word was a refusal. One thread at a time asks the first
 * group; any thread may look.
 */
#ifndef TSM_NET_API_FRESHNESS_H
#define TSM_NET_API_FRESHNESS_H

#include <stdatomic.h>
#include <stdbool.h>

#include "base/time.h"

/* For the request that asks: struct tsm_client_request.hurry. */
#define TSM_FRESHNESS_HURRY (1500 * TSM_MSEC)

enum tsm_reply {
    TSM_REPLY_NEWS,    /* the first group has other users */
    TSM_REPLY_SAME,    /* the copy has its users, by now */
    TSM_REPLY_NOTHING, /* it cannot be reached, or has no majority */
    TSM_REPLY_REFUSAL, /* it does not accept this node or proxy */
};

/* Zeroed, it is that of a copy which was read from disk. */
struct tsm_freshness {
    atomic_bool original; /* this node is of the first group */
    atomic_bool cut_off;  /* but its log lacks a change of users that other members have */
    atomic_bool unusable; /* until it is confirmed: there is no copy yet, or a refusal came */
    atomic_bool silent, asking;
    atomic_llong asked, confirmed; /* monotonic: when the last question began; the last good one */
};

void tsm_freshness_ask(struct tsm_freshness *f);
/* May be called again for the same question, once the news have been applied. */
void tsm_freshness_hear(struct tsm_freshness *f, enum tsm_reply what);

bool tsm_freshness_holds(const struct tsm_freshness *f);
/* The same, after a short wait for an answer that is on its way. */
bool tsm_freshness_wait(const struct tsm_freshness *f);

#endif
