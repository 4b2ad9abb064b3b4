/*
 * cluster/subscriptions_lead.c: when this member sends to subscribers, and logs its progress.
 * It is apart from subscriptions.c, which tools link to replay a log, as it needs raft's network.
 */
#include "cluster/subscriptions.h"

#include "cluster/data_node_impl.h"
#include "base/banned.h"

/* The former leader needs a look of its keeper to stop sending, and to log its last position. */
constexpr int64_t HANDOVER = TSM_SEC;

/* If the entry is lost, the next call proposes it again. Until then a kill only repeats writes. */
static void log_positions(struct tsm_data_node *n, bool waits)
{
    struct tsm_buf body = {0};
    size_t len;
    tsm_subscribers_positions(n->subscribers, &body);
    if (body.len) {
        uint8_t *bytes = tsm_entry_body(TSM_ENTRY_SENT, tsm_buf_view(&body), &len);
        (void)(waits ? tsm_node_propose : tsm_node_post)(n, bytes, len, &(struct tsm_err){0});
    }
    tsm_buf_release(&body);
}

void tsm_node_subscriptions_keep(struct tsm_data_node *n, struct tsm_taking_over *t, int64_t now)
{
    struct tsm_raft_status st;
    tsm_raft_status(n->raft, &st);
    if (st.leads && st.term != t->term)
        *t = (struct tsm_taking_over){st.term, st.last, now + HANDOVER};
    if (n->grouped)
        tsm_subscribers_lead(n->subscribers, st.leads && st.applied >= t->index && now >= t->time);
    log_positions(n, false);
}

void tsm_node_subscriptions_stop(struct tsm_data_node *n)
{
    tsm_subscribers_drain(n->subscribers);
    tsm_subscribers_lead(n->subscribers, false);
    log_positions(n, !n->grouped); /* a member may have no majority to wait for */
}
