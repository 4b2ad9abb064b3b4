/* raft/replica_forward.c: proposals that another member than the leader has made. */
#include "base/alloc.h"
#include "base/bytes.h"
#include "raft/replica_impl.h"
#include "base/banned.h"

void tsm_replica_forward(struct tsm_replica *r, const struct tsm_raft_log_entry *entries, size_t n)
{
    struct tsm_raft_message m = {.core.type = TSM_RAFT_FORWARD, .entries = entries};
    m.core.append_entries.term = raft_current_term(&r->core);
    m.core.append_entries.n_entries = (unsigned)n;
    raft_leader(&r->core, &m.core.server_id, &m.core.server_address);
    if (m.core.server_id && m.core.server_id != r->member.id)
        tsm_replica_send(r, &m);
}

/* The last number of this session that is in the log; NULL: its member has begun a later one, and
 * nothing of this one may come behind that. They are known for one term: a proposal is sent in one
 * alone. */
static uint64_t *find_session(struct tsm_replica *r, uint64_t session)
{
    struct tsm_raft_origin *found = NULL;
    if (r->sessions_term != raft_current_term(&r->core))
        r->nsessions = 0;
    r->sessions_term = raft_current_term(&r->core);
    for (size_t i = 0; i < r->nsessions; i++) {
        if (r->sessions[i].session - session - 1 < UINT32_MAX)
            return NULL;
        if (r->sessions[i].session == session)
            found = &r->sessions[i];
    }
    if (!found) {
        TSM_GROW(r->sessions, r->nsessions + 1, r->capsessions);
        found = &r->sessions[r->nsessions++];
        *found = (struct tsm_raft_origin){session, 0};
    }
    return &found->number;
}

int tsm_replica_take_forwarded(struct tsm_replica *r, const struct tsm_raft_message *m,
                               struct tsm_err *err)
{
    struct tsm_raft_log_entry *entries = r->received.entries;
    struct tsm_replica_state st = tsm_replica_state(r);
    size_t n = 0;
    if (!st.leads || st.hands_over || st.term != m->core.append_entries.term)
        return TSM_OK;
    for (size_t i = 0; i < r->received.n && entries[i].type == TSM_RAFT_FORWARDED; i++) {
        uint64_t *last = find_session(r, tsm_get_be64(entries[i].p));
        if (!last || tsm_get_be64(entries[i].p + 8) != *last + 1)
            continue; /* one before it has been lost; or it is here already */
        ++*last;
        entries[n++] = entries[i];
    }
    tsm_replica_stamp(r, entries, n, true);
    return n ? tsm_replica_propose(r, r->now, entries, n, err) : TSM_OK;
}
