/* raft/pending.c: proposals until their outcome is known. */
#include "raft/pending.h"

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/num.h"
#include "base/banned.h"

enum {
    MESSAGE_BYTES = 4 << 20, /* of entries in a message, unless one alone has more */
    AGAIN_MS = 1000,         /* after so long they are sent again */
    ANSWER_MS = 10000,       /* after so long they get an answer */
    BYTES_PER_MS = 64,       /* a large one gets more time to leave the buffers of a narrow link, */
    BUFFERED_MS = 4000,      /* but at most so much */
    CRAWL_MS = 60000, /* the slow messages may be others, so this long a wait ends with a resend */
};

/* ---- queues ---- */

void tsm_raft_queue_init(struct tsm_raft_queue *q)
{
    q->first = NULL;
    q->last = &q->first;
}

void tsm_raft_queue_push(struct tsm_raft_queue *q, struct tsm_raft_proposal *p)
{
    p->next = NULL;
    *q->last = p;
    q->last = &p->next;
}

struct tsm_raft_proposal *tsm_raft_queue_pop(struct tsm_raft_queue *q)
{
    struct tsm_raft_proposal *p = q->first;
    q->first = p->next;
    if (!q->first)
        q->last = &q->first;
    return p;
}

void tsm_raft_queue_return(struct tsm_raft_queue *q, struct tsm_raft_queue *from)
{
    if (!from->first)
        return;
    *from->last = q->first;
    if (!q->first)
        q->last = from->last;
    q->first = from->first;
    tsm_raft_queue_init(from);
}

void tsm_raft_queue_fail(struct tsm_raft_queue *q, int code, const char *message)
{
    while (q->first) {
        struct tsm_raft_proposal *p = tsm_raft_queue_pop(q);
        p->failed(p, code, message);
    }
}

/* ---- proposing ---- */

void tsm_raft_pending_init(struct tsm_raft_pending *p, uint64_t session)
{
    *p = (struct tsm_raft_pending){.sent = {.session = session}, .first_session = session};
    tsm_raft_queue_init(&p->queue);
}

bool tsm_raft_pending_is_open(const struct tsm_raft_pending *p, const struct tsm_replica_state *st)
{
    return st->leader && !st->hands_over && st->committed &&
           (!p->queue.first || p->term == st->term);
}

void tsm_raft_pending_lead(struct tsm_raft_pending *p, const struct tsm_replica_state *st)
{
    if (!p->nleads || p->leads[(p->nleads - 1) % TSM_RAFT_LEADS].term != st->term)
        p->leads[p->nleads++ % TSM_RAFT_LEADS] = (struct tsm_raft_lead){st->term, st->last + 1};
}

void tsm_raft_pending_wrote(struct tsm_raft_pending *p, struct tsm_raft_queue *batch,
                            const struct tsm_raft_log_entry *entries)
{
    for (; batch->first; entries++) {
        struct tsm_raft_proposal *next = tsm_raft_queue_pop(batch);
        p->term = entries->term;
        next->index = entries->index;
        tsm_raft_queue_push(&p->queue, next);
    }
}

/* Begins a new session: what the leader may have got of the old one does not matter any more. */
static void begin_session(struct tsm_raft_pending *p)
{
    p->sent.session++;
    p->sent.number = 0;
}

/* Sends n proposals in one message. */
static void send_message(struct tsm_replica *r, const struct tsm_raft_proposal *first, size_t n,
                         uint64_t term, uint64_t session)
{
    struct tsm_raft_log_entry *entries = tsm_calloc(n, sizeof *entries);
    struct tsm_buf b = {0};
    size_t bytes = 0;
    const struct tsm_raft_proposal *p = first;
    for (size_t i = 0; i < n; i++, p = p->next)
        bytes += TSM_RAFT_ORIGIN + p->len;
    tsm_buf_grow(&b, bytes);
    p = first;
    for (size_t i = 0; i < n; i++, p = p->next) {
        uint8_t *to = b.data + b.len;
        tsm_put_be64(to, session);
        tsm_put_be64(to + 8, p->number);
        b.len += TSM_RAFT_ORIGIN;
        tsm_buf_add(&b, p->bytes, p->len);
        entries[i] = (struct tsm_raft_log_entry){0, term, TSM_RAFT_FORWARDED, to,
                                                 TSM_RAFT_ORIGIN + p->len};
    }
    tsm_replica_forward(r, entries, n);
    tsm_buf_release(&b);
    tsm_free(entries);
}

/* Sends this one and all behind it. */
static void send_from(const struct tsm_raft_pending *pending, struct tsm_replica *r,
                      const struct tsm_raft_proposal *p)
{
    while (p) {
        const struct tsm_raft_proposal *first = p;
        size_t n = 0, bytes = 0;
        for (; p && (n == 0 || bytes + p->len <= MESSAGE_BYTES); p = p->next, n++)
            bytes += p->len;
        send_message(r, first, n, pending->term, pending->sent.session);
    }
}

void tsm_raft_pending_forward(struct tsm_raft_pending *p, struct tsm_replica *r,
                              struct tsm_raft_queue *batch)
{
    uint64_t term = tsm_replica_state(r).term;
    const struct tsm_raft_proposal *first = batch->first;
    if (p->term != term)
        begin_session(p);
    p->term = term;
    while (batch->first) {
        struct tsm_raft_proposal *next = tsm_raft_queue_pop(batch);
        next->index = 0;
        next->number = ++p->sent.number;
        tsm_raft_queue_push(&p->queue, next);
    }
    send_from(p, r, first);
}

/* ---- outcomes ---- */

void tsm_raft_pending_settle(struct tsm_raft_pending *p, uint64_t term,
                             struct tsm_raft_queue *waiting)
{
    if (term > p->term)
        tsm_raft_queue_return(waiting, &p->queue);
}

struct tsm_raft_proposal *tsm_raft_pending_find(struct tsm_raft_pending *p,
                                                const struct tsm_raft_log_entry *e)
{
    const struct tsm_raft_proposal *first = p->queue.first;
    if (!first || e->term != p->term)
        return NULL;
    bool own = first->index == e->index;
    if (first->index == 0 && e->type == TSM_RAFT_FORWARDED)
        own = tsm_get_be64(e->p) == p->sent.session && tsm_get_be64(e->p + 8) == first->number;
    p->moved |= own;
    return own ? tsm_raft_queue_pop(&p->queue) : NULL;
}

/* An entry without an origin is from the leader of its term. */
bool tsm_raft_pending_is_ours(const struct tsm_raft_pending *p, const struct tsm_raft_log_entry *e)
{
    if (e->type == TSM_RAFT_FORWARDED)
        return e->len >= TSM_RAFT_ORIGIN &&
               tsm_get_be64(e->p) - p->first_session <= p->sent.session - p->first_session;
    for (size_t i = 0; i < p->nleads && i < TSM_RAFT_LEADS; i++)
        if (p->leads[i].term == e->term)
            return e->index >= p->leads[i].from;
    return false;
}

void tsm_raft_pending_drop(struct tsm_raft_pending *p, uint64_t committed,
                           struct tsm_raft_queue *unknown)
{
    struct tsm_raft_queue kept;
    tsm_raft_queue_init(&kept);
    while (p->queue.first) {
        struct tsm_raft_proposal *next = tsm_raft_queue_pop(&p->queue);
        bool committed_here = next->index && next->index <= committed;
        tsm_raft_queue_push(committed_here ? &kept : unknown, next);
    }
    tsm_raft_queue_return(&p->queue, &kept);
    begin_session(p);
}

static uint64_t resend_time(const struct tsm_raft_pending *p)
{
    uint64_t calm = tsm_min_u64(p->crawled_at + AGAIN_MS, p->again + CRAWL_MS);
    return tsm_max_u64(p->again, calm) +
           tsm_min_u64(p->queue.first->len / BYTES_PER_MS, BUFFERED_MS);
}

void tsm_raft_pending_look(struct tsm_raft_pending *p, struct tsm_replica *r, uint64_t now,
                           uint64_t given, struct tsm_raft_queue *unknown)
{
    struct tsm_replica_state st = tsm_replica_state(r);
    const struct tsm_raft_proposal *first = p->queue.first;
    if (atomic_exchange(&p->crawls, false) && st.leader)
        p->since = p->crawled_at = now;
    if (!first || p->moved)
        p->committed = st.committed;
    if (!first || p->moved || given < p->committed) {
        p->since = now;
        p->again = now + AGAIN_MS;
    } else if (now - p->since >= ANSWER_MS) {
        tsm_raft_pending_drop(p, st.committed, unknown);
    } else if (now >= resend_time(p) && first->index == 0 && p->term == st.term) {
        send_from(p, r, first);
        p->again = now + AGAIN_MS;
    }
    p->moved = false;
}
