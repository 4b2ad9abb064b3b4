/*
 * raft/pending.h: what a member has proposed, until its outcome is known.
 *
 * A leader writes its proposals to its log. Another member forwards them to the leader, which
 * writes them with their origin (raft/replica.h): so the sender knows them when they come out, and
 * the leader takes each only once, however often it is sent.
 *
 * All pending proposals belong to one term. When an entry of a later term is committed, what has
 * not come out by then never will: it can be proposed again. So nothing is doubled, nothing is
 * lost, and the order stays.
 */
#ifndef TSM_RAFT_PENDING_H
#define TSM_RAFT_PENDING_H

#include "raft/node.h"
#include "raft/replica.h"

struct tsm_raft_queue {
    struct tsm_raft_proposal *first, **last;
};
void tsm_raft_queue_init(struct tsm_raft_queue *q);
void tsm_raft_queue_push(struct tsm_raft_queue *q, struct tsm_raft_proposal *p);
struct tsm_raft_proposal *tsm_raft_queue_pop(struct tsm_raft_queue *q);
/* Puts all of `from` in front of q. */
void tsm_raft_queue_return(struct tsm_raft_queue *q, struct tsm_raft_queue *from);
/* Without a mutex of the caller: who proposed them may propose again. */
void tsm_raft_queue_fail(struct tsm_raft_queue *q, int code, const char *message);

enum { TSM_RAFT_LEADS = 16 };

struct tsm_raft_pending {
    struct tsm_raft_queue queue; /* in the order in which they come out */
    uint64_t term;
    struct tsm_raft_origin sent; /* of the last one that was forwarded */
    uint64_t first_session;
    /* The terms in which this process has written proposals, each with the first index. */
    struct tsm_raft_lead {
        uint64_t term, from;
    } leads[TSM_RAFT_LEADS];
    size_t nleads; /* all there were; the array has the last ones */
    /* Since when nothing has come out, what was committed then, and when to send again (ms): */
    uint64_t since, committed, again;
    bool moved;         /* something has come out since the last look */
    atomic_bool crawls; /* a slow message has made progress since then; any thread sets it */
    uint64_t crawled_at;
};
/* session: random, another one at each start. */
void tsm_raft_pending_init(struct tsm_raft_pending *p, uint64_t session);

/* Whether something can be proposed now. Else the leader is not known or hands over, the outcome of
 * an earlier term is open, or this member gets a checkpoint and would not see the outcome. */
bool tsm_raft_pending_is_open(const struct tsm_raft_pending *p, const struct tsm_replica_state *st);
/* A leader is about to write proposals. They may be committed even if its own write fails. */
void tsm_raft_pending_lead(struct tsm_raft_pending *p, const struct tsm_replica_state *st);
/* A leader has written the batch as these entries. The batch is empty then. */
void tsm_raft_pending_wrote(struct tsm_raft_pending *p, struct tsm_raft_queue *batch,
                            const struct tsm_raft_log_entry *entries);
/* Another member forwards the batch. The batch is empty then. */
void tsm_raft_pending_forward(struct tsm_raft_pending *p, struct tsm_replica *r,
                              struct tsm_raft_queue *batch);

/* To be called for each committed entry, in order, before the next function. The entry has this
 * term: what was lost with an earlier one goes back to the front of `waiting`. */
void tsm_raft_pending_settle(struct tsm_raft_pending *p, uint64_t term,
                             struct tsm_raft_queue *waiting);
/* The proposal that became this entry, which comes out now, or NULL. */
struct tsm_raft_proposal *tsm_raft_pending_find(struct tsm_raft_pending *p,
                                                const struct tsm_raft_log_entry *e);

/* Whether this process has proposed the entry, also if the proposal was dropped since. */
bool tsm_raft_pending_is_ours(const struct tsm_raft_pending *p, const struct tsm_raft_log_entry *e);

/* Nobody will tell what becomes of those that are not committed by now. */
void tsm_raft_pending_drop(struct tsm_raft_pending *p, uint64_t committed,
                           struct tsm_raft_queue *unknown);
/* To be called several times a second. Sends again what the leader seems not to have got. What has
 * no outcome for 10 seconds is dropped. Both wait while a slow message makes progress.
 * given: index of the last entry that has come out. */
void tsm_raft_pending_look(struct tsm_raft_pending *p, struct tsm_replica *r, uint64_t now,
                           uint64_t given, struct tsm_raft_queue *unknown);

#endif
