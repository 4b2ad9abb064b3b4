/* raft/pace.c: backs off a leader's retransmissions to a member that makes no progress. */
#include "raft/pace.h"

#include "base/banned.h"

enum {
    WAIT_FIRST_MS = 100,
    WAIT_MOST_MS = 3200,
    DENIAL_MS = 300, /* a single rejection may just be late */
};

unsigned tsm_pace_allow(struct tsm_raft_pace *p, uint64_t now, uint64_t match,
                        const struct raft_append_entries *a)
{
    unsigned n = a->n_entries;
    if (a->prev_log_index < p->sent) {
        bool stuck = match == p->match;
        if (stuck && (!p->ready || now < p->repeat_at))
            return 0;
        if (!stuck || !p->wait)
            p->wait = WAIT_FIRST_MS;
        else if (p->wait < WAIT_MOST_MS)
            p->wait *= 2;
        p->repeat_at = now + p->wait;
        p->match = match;
        p->ready = false;
        n = stuck ? 1 : n;
    }
    return n;
}

bool tsm_pace_is_blocked(const struct tsm_raft_pace *p, uint64_t match)
{
    return match == p->match && p->wait > WAIT_FIRST_MS;
}

void tsm_pace_on_send(struct tsm_raft_pace *p, uint64_t index)
{
    p->sent = index;
    p->lost = false;
}

bool tsm_pace_on_response(struct tsm_raft_pace *p, uint64_t now, uint64_t match,
                          const struct raft_append_entries_result *a)
{
    p->ready = a->capacity != TSM_RAFT_NO_ROOM;
    p->lost |= a->rejected || !p->ready;
    if (!p->ready) {
        p->match = match;
        p->wait = 0;
    }
    if (!a->rejected || a->last_log_index >= match)
        p->denies_since = 0;
    else if (!p->denies_since)
        p->denies_since = now;
    return p->denies_since && now - p->denies_since >= DENIAL_MS;
}
