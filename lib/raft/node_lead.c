/* raft/node_lead.c: logs each new leader, and lets an unfit one hand over (raft/fitness.h). */
#include <inttypes.h>
#include <stdio.h>

#include "base/time.h"
#include "raft/fitness.h"
#include "raft/node_impl.h"
#include "base/banned.h"

/* Clocks that are set together differ until the next reports arrive. */
#define CONFIRM (TSM_RAFT_SILENT_MS * TSM_MSEC)
#define RETRY (10 * TSM_SEC) /* writes wait during each try */

static void tell_leader(struct tsm_raft_node *n, const struct tsm_replica_state *st)
{
    char text[TSM_RAFT_ADDRESS_SIZE + 64];
    pthread_mutex_lock(&n->mutex);
    const struct tsm_raft_known *k = tsm_raft_find_known(n, st->leader);
    /* After a vote libraft still names the old leader, with the new term. */
    bool sure = k && (st->leads ||
                      (k->member.report.term == st->term && k->member.report.leader == st->leader));
    if (sure)
        snprintf(text, sizeof text, "%s%s is the leader in term %" PRIu64, k->member.address,
                 st->leads ? " (this node)" : "", st->term);
    pthread_mutex_unlock(&n->mutex);
    if (!sure)
        return;
    n->lead.term = st->term;
    tsm_raft_say(n, "%s", text);
}

static int yield_if_unfit(struct tsm_raft_node *n, uint64_t committed, struct tsm_err *err)
{
    struct tsm_raft_group_member members[TSM_RAFT_MEMBERS_MOST];
    size_t count = tsm_raft_group(n, members, TSM_RAFT_MEMBERS_MOST);
    enum tsm_raft_flaw flaw = TSM_FLAW_NONE;
    int64_t now = tsm_monotonic();
    for (size_t i = 0; i < count; i++)
        if (members[i].self)
            flaw = tsm_raft_flaw(&members[i], members, count);
    if (!flaw || !n->lead.try_at)
        n->lead.try_at = flaw ? now + CONFIRM : 0;
    if (now < n->lead.try_at)
        return TSM_OK;
    const struct tsm_raft_group_member *to = flaw ? tsm_raft_successor(members, count, committed)
                                                  : NULL;
    n->lead.tried_for = to ? flaw : TSM_FLAW_NONE;
    if (!to)
        return TSM_OK;
    n->lead.try_at = now + RETRY;
    tsm_raft_say(n, "this node hands over the lead: %s", tsm_raft_flaw_text(flaw));
    return tsm_replica_hand_over(n->replica, tsm_raft_now_ms(), to->id, err);
}

int tsm_raft_review_lead(struct tsm_raft_node *n, bool look, struct tsm_err *err)
{
    struct tsm_replica_state st = tsm_replica_state(n->replica);
    if (st.leader && st.term != n->lead.term)
        tell_leader(n, &st);
    if (st.leads)
        return look && st.members_agreed && !st.hands_over ? yield_if_unfit(n, st.committed, err)
                                                           : TSM_OK;
    if (n->lead.tried_for) {
        pthread_mutex_lock(&n->mutex);
        n->yielded_for = n->lead.tried_for;
        n->yielded_at = tsm_monotonic();
        pthread_mutex_unlock(&n->mutex);
    }
    n->lead.tried_for = TSM_FLAW_NONE;
    n->lead.try_at = 0;
    return TSM_OK;
}
