/*
 * raft/pace.h: how a leader treats a member that does not store the entries it is sent.
 *
 * libraft repeats all unacknowledged entries with each heartbeat. Here they count as on their way
 * until the member rejects a message that followed them. Only then are they repeated, and once.
 * Until the member makes progress it then gets heartbeats, and single entries at growing intervals
 * if it responds and has room. A lost entry is harmless, so none of this concerns safety.
 */
#ifndef TSM_RAFT_PACE_H
#define TSM_RAFT_PACE_H

#include <raft.h>

/* A follower reports this `capacity`, instead of 0, if its disk has no room for the next entry. */
enum { TSM_RAFT_NO_ROOM = 1 };

/* The retransmission state for one member in one term, initially zeroed. Times are milliseconds. */
struct tsm_raft_pace {
    uint64_t sent;  /* the index of the entry that was sent last */
    uint64_t match; /* the member's acknowledged index at the last retransmission */
    uint64_t repeat_at, wait;
    bool lost;  /* true if the member has rejected something since entries were last sent */
    bool ready; /* true if the member responded since the last resend, and has disk space */
    uint64_t denies_since; /* since when the member rejects entries that it acknowledged, or 0 */
};

/* Returns how many entries of `a` the leader may send now: all, or at most one if it is resending
 * to a follower that has made no progress. `match` is the follower's last acknowledged index. */
unsigned tsm_pace_allow(struct tsm_raft_pace *p, uint64_t now, uint64_t match,
                        const struct raft_append_entries *a);
/* Whether the same entries have been lost twice. */
bool tsm_pace_is_blocked(const struct tsm_raft_pace *p, uint64_t match);
/* Records that entries or a checkpoint were sent, up to this index. */
void tsm_pace_on_send(struct tsm_raft_pace *p, uint64_t index);
/* Records a response. Returns true if the member has lost entries that it had acknowledged. */
bool tsm_pace_on_response(struct tsm_raft_pace *p, uint64_t now, uint64_t match,
                          const struct raft_append_entries_result *a);

#endif
