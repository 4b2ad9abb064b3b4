/*
 * raft/pace.h: how a leader treats a member that does not store the entries it is sent.
 *
 * libraft repeats all unacknowledged entries with each heartbeat. Here they are repeated once.
 * Until the member makes progress it then gets heartbeats, and single entries at growing intervals
 * if it responds and has room. A lost entry is harmless, so none of this concerns safety.
 */
#ifndef TSM_RAFT_PACE_H
#define TSM_RAFT_PACE_H

#include <raft.h>

/* The `capacity` in the responses of a member that has no room for the next entry; else 0. */
enum { TSM_RAFT_NO_ROOM = 1 };

/* Of one member in one term; begins as zeros. Times are in milliseconds. */
struct tsm_raft_pace {
    uint64_t sent;  /* the last entry of the last message with entries */
    uint64_t match; /* what the member had acknowledged at the last repetition */
    uint64_t repeat_at, wait;
    bool ready;            /* it has responded since the last repetition, and has room */
    uint64_t denies_since; /* it rejects entries that it has acknowledged; 0: it does not */
};

/* How many of the entries of this message to send. match: the last one that is acknowledged. */
unsigned tsm_pace_allow(struct tsm_raft_pace *p, uint64_t now, uint64_t match,
                        const struct raft_append_entries *a);
/* Notes a response. True: the member has lost entries that it had acknowledged. */
bool tsm_pace_hear(struct tsm_raft_pace *p, uint64_t now, uint64_t match,
                   const struct raft_append_entries_result *a);

#endif
