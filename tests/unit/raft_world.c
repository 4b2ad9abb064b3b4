/* tests/unit/raft_world.c: a simulated raft group. */
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "power_fs.h"
#include "raft/message.h"
#include "raft/pending.h"
#include "raft_world.h"
#include "base/banned.h"

enum {
    MEMBERS = 5,
    MOST = 20000, /* indexes */
    SEGMENT = 16 << 10,
    FAULTS_END = 30000, /* ms */
    QUIET_MS = 15000,   /* for a group that has been left alone to agree */
    QUEUE_MS = 3000,    /* a narrow link loses what would wait longer */
    CONTENT = 900,
    BATCH = 4,
};
static const char DIR[] = "/data/raft";

struct member {
    struct power_disk *disk;
    struct tsm_raft_log *log;
    struct tsm_replica *replica;
    uint64_t id;
    uint64_t applied, digest; /* of the machine */
    struct tsm_raft_queue waiting;
    struct tsm_raft_pending pending;
    uint64_t starts;     /* of its process */
    bool removed;        /* once, by hand */
    uint64_t back_at;    /* it is down until then; 0: it is up */
    uint64_t busy_until; /* its disk is slow */
    uint64_t full_until; /* it has no room for entries of others */
    uint64_t voted_in, voted_for;
    struct slowness {
        uint64_t sync, delay, kilobyte; /* ms for an fsync, and for what it sends */
        uint64_t sends_until;           /* bulk messages queue; the others pass them */
        uint64_t forgotten_until[2];    /* its connections for other messages, and for bulk */
    } slow;
};

/* What a client wants of a member: a number is to be agreed on, or it reads. */
struct wish {
    struct tsm_raft_proposal proposal; /* without content: a barrier, for reading */
    uint64_t seen; /* by a reader: the last index acknowledged before it asked */
    uint8_t bytes[CONTENT];
};

struct letter {
    uint64_t at, order;
    unsigned to;
    char *bytes;
    size_t len;
};

struct world {
    struct world_result *result;
    uint64_t random, now, order, number;
    enum sabotage sabotage;
    unsigned n;
    struct member members[MEMBERS];
    bool cut[MEMBERS][MEMBERS]; /* from, to */
    unsigned lossy;             /* of 1000 messages so many are lost */
    struct letter *letters;     /* a heap by time */
    size_t nletters, capletters;
    uint64_t arrives[MEMBERS][MEMBERS][2]; /* the last letter after the faults; from, to, bulk */
    /* Agreed on: */
    uint64_t *chosen;         /* number, 0: an entry of raft's own; UINT64_MAX: not known */
    uint64_t *digests;        /* of all entries up to there */
    uint64_t *where;          /* index of each number */
    uint64_t *promised;       /* index at which each number was acknowledged */
    uint64_t *origins;        /* what has proposed each number: a member since one of its starts */
    uint64_t acknowledged;    /* the last index of all */
    uint64_t newest[MEMBERS]; /* the last number of each member that was agreed on */
};

static void blame(struct world *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void blame(struct world *w, const char *fmt, ...)
{
    va_list ap;
    if (w->result->fault[0])
        return;
    int n = snprintf(w->result->fault, sizeof w->result->fault, "at %" PRIu64 " ms: ", w->now);
    va_start(ap, fmt);
    vsnprintf(w->result->fault + n, sizeof w->result->fault - (size_t)n, fmt, ap);
    va_end(ap);
}

static uint64_t below(struct world *w, uint64_t n)
{
    return power_below(&w->random, n);
}

static uint64_t later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* ---- the network ---- */

static bool earlier(const struct letter *a, const struct letter *b)
{
    return a->at != b->at ? a->at < b->at : a->order < b->order;
}

static void post(struct world *w, struct letter l)
{
    TSM_GROW(w->letters, w->nletters + 1, w->capletters);
    size_t i = w->nletters++;
    for (; i && earlier(&l, &w->letters[(i - 1) / 2]); i = (i - 1) / 2)
        w->letters[i] = w->letters[(i - 1) / 2];
    w->letters[i] = l;
}

static struct letter next_letter(struct world *w)
{
    struct letter first = w->letters[0], last = w->letters[--w->nletters];
    size_t i = 0;
    for (size_t child; (child = 2 * i + 1) < w->nletters; i = child) {
        child += child + 1 < w->nletters && earlier(&w->letters[child + 1], &w->letters[child]);
        if (!earlier(&w->letters[child], &last))
            break;
        w->letters[i] = w->letters[child];
    }
    if (w->nletters)
        w->letters[i] = last;
    return first;
}

struct sender {
    struct world *world;
    unsigned from;
};

static void check_vote(struct world *w, struct member *m, struct tsm_str message)
{
    struct tsm_raft_message sent;
    const struct raft_request_vote_result *v = &sent.core.request_vote_result;
    if (tsm_raft_message_kind(message) != RAFT_REQUEST_VOTE_RESULT ||
        !tsm_raft_message_peek(message, &sent) || !v->vote_granted || v->pre_vote)
        return;
    if (m->voted_in == v->term && m->voted_for != sent.to)
        blame(w, "member %" PRIu64 " votes twice in term %" PRIu64, m->id, m->voted_in);
    m->voted_in = v->term;
    m->voted_for = sent.to;
}

static size_t on_fit(void *ctx, const struct tsm_raft_log_entry *entries, size_t n)
{
    struct sender *s = ctx;
    (void)entries;
    return s->world->members[s->from].full_until ? below(s->world, n) / 2 : n;
}

static int64_t on_call(void *ctx)
{
    return (int64_t)((struct sender *)ctx)->world->now * 1000000;
}

static void on_called(void *ctx, bool was_sync)
{
    struct sender *s = ctx;
    struct member *m = &s->world->members[s->from];
    if (was_sync && m->slow.sync)
        m->busy_until = later(m->busy_until, s->world->now) + m->slow.sync;
}

static void on_send(void *ctx, uint64_t to, const char *address, struct tsm_str message)
{
    struct sender *s = ctx;
    struct world *w = s->world;
    unsigned receiver = (unsigned)strtoul(address, NULL, 10) - 1;
    if (receiver >= w->n || (to && to != receiver + 1)) {
        blame(w, "member %u sends to %" PRIu64 " at %s", s->from + 1, to, address);
        return;
    }
    check_vote(w, &w->members[s->from], message);
    bool faults = w->now < FAULTS_END;
    unsigned copies = faults && below(w, 100) == 0 ? 2 : 1;
    if (w->cut[s->from][receiver] || below(w, 1000) < (faults ? w->lossy : 0))
        return;
    struct slowness *slow = &w->members[s->from].slow;
    struct tsm_raft_message sent;
    bool bulk = tsm_raft_message_peek(message, &sent) && tsm_raft_is_bulk(&sent.core);
    uint64_t left = w->now;
    if (slow->forgotten_until[bulk] > w->now || (bulk && slow->sends_until > w->now + QUEUE_MS))
        return;
    if (bulk)
        left = slow->sends_until = later(slow->sends_until, left) +
                                   message.n * slow->kilobyte / 1000;
    for (unsigned i = 0; i < copies; i++) {
        uint64_t delay = 1 + below(w, 5) + (faults && below(w, 50) == 0 ? below(w, 1500) : 0);
        uint64_t at = left + slow->delay + delay, *last = &w->arrives[s->from][receiver][bulk];
        if (!faults) /* a connection keeps the order */
            at = *last = at > *last ? at : *last;
        post(w, (struct letter){at, w->order++, receiver, tsm_strndup(message.p, message.n),
                                message.n});
    }
}

/* ---- the machine ---- */

static uint64_t mix(uint64_t digest, uint64_t number)
{
    uint64_t state = digest * 31 + number;
    return power_random(&state);
}

/* What one process has proposed comes out in the same order, also what had no answer. */
static void check_order(struct world *w, uint64_t number)
{
    uint64_t *newest = &w->newest[w->origins[number] % MEMBERS];
    if (*newest > number && w->origins[*newest] == w->origins[number])
        blame(w, "number %" PRIu64 " comes after %" PRIu64 " of the same member", number, *newest);
    *newest = number;
}

static void agree(struct world *w, const struct member *m, uint64_t index, uint64_t number)
{
    if (index >= MOST) {
        blame(w, "too many entries");
        return;
    }
    if (w->chosen[index] == UINT64_MAX) {
        w->chosen[index] = number;
        w->digests[index] = m->digest;
        if (number && w->where[number])
            blame(w, "number %" PRIu64 " at %" PRIu64 " and at %" PRIu64, number, w->where[number],
                  index);
        w->where[number] = number ? index : 0;
        if (number)
            check_order(w, number);
    }
    if (w->chosen[index] != number || w->digests[index] != m->digest)
        blame(w, "member %" PRIu64 " applies %" PRIu64 " at %" PRIu64 ", others %" PRIu64, m->id,
              number, index, w->chosen[index]);
}

static void forget(struct world *w, struct tsm_raft_queue *q)
{
    while (q->first) {
        w->result->unknown++;
        tsm_free(tsm_raft_queue_pop(q));
    }
}

static void answer_reader(struct world *w, const struct member *m, const struct wish *reader)
{
    if (m->applied < reader->seen)
        blame(w, "member %" PRIu64 " reads at %" PRIu64 " what was acknowledged at %" PRIu64, m->id,
              m->applied, reader->seen);
    w->result->reads++;
}

/* What a member has proposed comes out on it: this is the answer. */
static void acknowledge(struct world *w, struct member *m, const struct tsm_raft_log_entry *e,
                        uint64_t number)
{
    tsm_raft_pending_settle(&m->pending, e->term, &m->waiting);
    struct tsm_raft_proposal *own = tsm_raft_pending_find(&m->pending, e);
    if (!own)
        return;
    if ((own->len ? tsm_get_be64(own->bytes) : 0) != number)
        blame(w, "member %" PRIu64 " gets %" PRIu64 " back as its own", m->id, number);
    if (own->len) {
        w->promised[number] = e->index;
        w->result->acknowledged++;
        w->acknowledged = e->index > w->acknowledged ? e->index : w->acknowledged;
    } else {
        answer_reader(w, m, (struct wish *)own);
    }
    tsm_free(own);
}

static void apply(struct world *w, struct member *m)
{
    struct tsm_raft_run run = {0};
    uint64_t committed = tsm_replica_state(m->replica).committed;
    while (m->applied < committed && !w->result->fault[0]) {
        if (tsm_raft_log_read(m->log, m->applied + 1, 4096, &run, NULL) != TSM_OK)
            break; /* the disk fails now */
        for (size_t i = 0; i < run.n && m->applied < committed; i++) {
            struct tsm_raft_log_entry e = run.entries[i], command = e;
            uint64_t number = tsm_raft_to_command(&command) ? tsm_get_be64(command.p) : 0;
            m->applied++;
            m->digest = mix(m->digest, number);
            agree(w, m, e.index, number);
            acknowledge(w, m, &e, number);
        }
    }
    tsm_raft_run_release(&run);
}

/* ---- members ---- */

/* It has no power, or was killed: nobody is there who could get an answer. */
static void stop(struct world *w, struct member *m)
{
    forget(w, &m->waiting);
    forget(w, &m->pending.queue);
    tsm_replica_close(m->replica);
    tsm_raft_log_close(m->log);
    m->replica = NULL;
    m->log = NULL;
}

static void restore(struct world *w, struct member *m, const struct tsm_raft_checkpoint *c)
{
    m->applied = c->index;
    m->digest = c->bytes.n == 8 ? tsm_get_be64((const uint8_t *)c->bytes.p) : 0;
    if (c->index > 2 && w->digests[c->index] != m->digest)
        blame(w, "member %" PRIu64 " has another checkpoint of %" PRIu64 " than others", m->id,
              c->index);
}

static struct sender senders[MEMBERS];

/* A disk that fails is tried again. */
static void start(struct world *w, struct member *m)
{
    struct tsm_err err = {0};
    struct tsm_buf bytes = {0};
    struct tsm_raft_checkpoint c;
    struct tsm_raft_log_options opt = {
        .fs = power_disk_fs(m->disk), .dir = DIR, .segment_bytes = SEGMENT};
    int rc = TSM_OK;
    if (!m->log) {
        rc = tsm_raft_log_open(&opt, &m->log, &err);
        if (rc == TSM_OK)
            rc = tsm_raft_log_load_checkpoint(m->log, &bytes, &c, &err);
        if (rc == TSM_OK)
            restore(w, m, &c);
        tsm_buf_release(&bytes);
        tsm_raft_queue_init(&m->waiting);
        tsm_raft_pending_init(&m->pending, power_random(&w->random));
        m->starts++;
    }
    if (rc == TSM_OK)
        rc = tsm_raft_log_resume(m->log, &err);
    unsigned i = (unsigned)m->id - 1;
    char address[8];
    snprintf(address, sizeof address, "%u", i + 1);
    struct tsm_replica_options options = {.address = address,
                                          .log = m->log,
                                          .seed = (unsigned)power_random(&w->random),
                                          .send = on_send,
                                          .fit = on_fit,
                                          .ctx = &senders[i]};
    if (rc == TSM_OK)
        rc = tsm_replica_open(&options, w->now, &m->replica, &err);
    if (rc == TSM_ECORRUPT)
        blame(w, "member %" PRIu64 ": %s", m->id, err.msg);
    if (rc != TSM_OK) {
        stop(w, m);
        m->back_at = w->now + 500;
    }
}

/* The last call failed: of the disk, or because there is no more power. */
static void fell(struct world *w, struct member *m, int rc)
{
    if (rc == TSM_OK || rc == TSM_ENOLEADER || rc == TSM_EBUSY)
        return;
    w->result->failures++;
    if (power_disk_is_off(m->disk)) {
        stop(w, m);
        m->back_at = w->now + 100 + below(w, 5000);
        return;
    }
    tsm_raft_pending_drop(&m->pending, m->applied, &m->waiting);
    forget(w, &m->waiting);
    tsm_replica_close(m->replica);
    m->replica = NULL;
    m->back_at = w->now + 100 + below(w, 1000);
}

static void come_back(struct world *w, struct member *m)
{
    m->back_at = 0;
    if (power_disk_is_off(m->disk)) {
        if (below(w, 4) == 0) {
            power_disk_kill(m->disk);
            w->result->kills++;
        } else {
            power_disk_cut(m->disk, power_random(&w->random));
            w->result->cuts++;
        }
    }
    power_disk_plan_failure(m->disk, 0, 0, false);
    start(w, m);
}

/* As if it had been killed before its vote was durable. */
static void forget_vote(struct world *w, struct member *m)
{
    struct tsm_raft_member self = tsm_raft_log_member(m->log);
    if (self.vote == 0 || self.vote == m->id)
        return;
    self.vote = 0;
    tsm_raft_log_set_member(m->log, &self, NULL);
    tsm_replica_close(m->replica);
    start(w, m);
}

/* What clients have proposed goes to the log or to the leader. */
static void pass_on(struct world *w, struct member *m)
{
    struct tsm_replica_state st = tsm_replica_state(m->replica);
    struct tsm_raft_log_entry entries[BATCH];
    struct tsm_raft_queue batch;
    size_t n = 0;
    if (!m->waiting.first || !tsm_raft_pending_is_open(&m->pending, &st))
        return;
    if (!st.leads) {
        tsm_raft_pending_forward(&m->pending, m->replica, &m->waiting);
        return;
    }
    tsm_raft_queue_init(&batch);
    for (; m->waiting.first && n < BATCH; n++) {
        struct tsm_raft_proposal *p = tsm_raft_queue_pop(&m->waiting);
        entries[n] = (struct tsm_raft_log_entry){
            .type = TSM_RAFT_COMMAND, .p = p->bytes, .len = p->len};
        tsm_raft_queue_push(&batch, p);
    }
    int rc = tsm_replica_propose(m->replica, w->now, entries, n, NULL);
    if (rc == TSM_OK)
        tsm_raft_pending_wrote(&m->pending, &batch, entries);
    forget(w, &batch);
    fell(w, m, rc);
}

/* Whatever follows from the last event. */
static void look_after(struct world *w, struct member *m)
{
    struct tsm_raft_queue unknown;
    tsm_raft_queue_init(&unknown);
    if (!m->replica)
        return;
    const struct tsm_raft_checkpoint *offer = tsm_replica_offer(m->replica, NULL);
    if (offer && below(w, 3) == 0) {
        struct member changed = *m;
        restore(w, &changed, offer);
        int rc = tsm_replica_accept(m->replica, w->now, NULL);
        if (rc == TSM_OK) {
            m->applied = changed.applied;
            m->digest = changed.digest;
            tsm_raft_pending_drop(&m->pending, 0, &unknown);
            forget(w, &unknown);
            w->result->offers++;
        }
        fell(w, m, rc);
    }
    if (m->replica)
        pass_on(w, m);
    if (m->replica)
        apply(w, m);
    if (m->replica && w->sabotage == FORGETS_VOTES)
        forget_vote(w, m);
}

static void take_checkpoint(struct world *w, struct member *m)
{
    struct tsm_raft_log_state st;
    uint8_t bytes[8];
    tsm_raft_log_state(m->log, &st);
    if (m->applied <= st.checkpoint || tsm_replica_offer(m->replica, NULL))
        return;
    tsm_put_be64(bytes, m->digest);
    int rc = tsm_raft_log_checkpoint(m->log, m->applied, tsm_str((const char *)bytes, 8), NULL);
    if (rc == TSM_OK)
        rc = tsm_replica_forget(m->replica, w->now, below(w, 3) * SEGMENT, NULL);
    fell(w, m, rc);
}

/* ---- the client ---- */

static struct member *find_leader(struct world *w)
{
    unsigned from = (unsigned)below(w, w->n);
    for (unsigned i = 0; i < w->n; i++) {
        struct member *m = &w->members[(from + i) % w->n];
        if (m->replica && m->busy_until <= w->now && tsm_replica_state(m->replica).leads)
            return m;
    }
    return NULL;
}

static void read_state(struct world *w, struct member *m)
{
    struct wish *reader = tsm_calloc(1, sizeof *reader);
    reader->seen = w->acknowledged;
    if (w->sabotage == READS_AT_ONCE)
        answer_reader(w, m, reader);
    tsm_raft_queue_push(&m->waiting, &reader->proposal);
}

/* Clients ask any member. */
static void propose(struct world *w)
{
    struct member *m = &w->members[below(w, w->n)];
    if (!m->replica || m->busy_until > w->now)
        return;
    if (below(w, 4) == 0)
        read_state(w, m);
    for (size_t n = below(w, BATCH + 1); n; n--) {
        struct wish *writer = tsm_calloc(1, sizeof *writer);
        struct tsm_raft_proposal *p = &writer->proposal;
        p->bytes = writer->bytes;
        p->len = 8 + below(w, CONTENT - 8);
        tsm_put_be64(p->bytes, ++w->number);
        w->origins[w->number] = m->starts * MEMBERS + (m->id - 1);
        tsm_raft_queue_push(&m->waiting, p);
    }
    look_after(w, m);
}

/* As a node does it several times a second. */
static void look_for_answers(struct world *w, struct member *m)
{
    struct tsm_raft_queue unknown;
    if (!m->replica || m->busy_until > w->now)
        return;
    tsm_raft_queue_init(&unknown);
    tsm_raft_pending_look(&m->pending, m->replica, w->now, m->applied, &unknown);
    if (w->sabotage == IMPATIENT && w->now >= m->pending.again - 500)
        tsm_raft_pending_drop(&m->pending, m->applied, &m->waiting);
    forget(w, &unknown);
}

static const struct tsm_raft_peer *find_peer(const struct tsm_raft_peer *peers, size_t n,
                                             uint64_t id)
{
    for (size_t i = 0; i < n; i++)
        if (peers[i].id == id)
            return &peers[i];
    return NULL;
}

/* Members ask whomever to be let in. */
static void join(struct world *w, struct member *m)
{
    char via[8];
    snprintf(via, sizeof via, "%u", 1 + (unsigned)below(w, w->n));
    if (!m->replica)
        return;
    int rc = tsm_replica_join(m->replica, w->now, via, NULL);
    if (rc == TSM_OK)
        rc = tsm_replica_grow(m->replica, w->now, NULL);
    fell(w, m, rc);
}

/* An administrator asks any member for a change. */
static void ask(struct world *w, uint64_t id, enum tsm_raft_role role)
{
    struct member *m = &w->members[below(w, w->n)];
    char address[8];
    if (!m->replica || m->busy_until > w->now)
        return;
    snprintf(address, sizeof address, "%" PRIu64, id);
    w->result->changes++;
    fell(w, m, tsm_replica_ask(m->replica, w->now, id, address, role, NULL));
    look_after(w, m);
}

/* A leader whose log begins after a member's admission cannot tell whether that was agreed on. */
static bool seems_removed(const struct member *leader, const struct member *m)
{
    struct tsm_raft_log_state st;
    struct tsm_buf members = {0};
    uint64_t index = m->log ? tsm_raft_log_members(m->log, UINT64_MAX, &members) : 0;
    tsm_buf_release(&members);
    tsm_raft_log_state(leader->log, &st);
    return index && index < st.first;
}

/* While there is trouble some are to lead, lose their vote or are removed. Who was removed does not
 * know it, and is let in again by hand. */
static void change_members(struct world *w)
{
    static const enum tsm_raft_role ROLES[] = {TSM_RAFT_LEARNER, TSM_RAFT_GONE, TSM_RAFT_LEADER};
    struct member *leader = find_leader(w), *m = &w->members[below(w, w->n)];
    struct tsm_raft_peer peers[MEMBERS];
    if (!leader)
        return;
    size_t n = tsm_replica_members(leader->replica, peers, MEMBERS);
    bool belongs = find_peer(peers, n, m->id) != NULL;
    enum tsm_raft_role role = ROLES[below(w, 3)];
    if (!belongs && (m->removed || (w->now >= FAULTS_END && seems_removed(leader, m)))) {
        ask(w, m->id, TSM_RAFT_LEARNER);
    } else if (belongs && w->now < FAULTS_END && below(w, 3) == 0) {
        m->removed |= role == TSM_RAFT_GONE;
        ask(w, m->id, role);
    }
}

/* ---- faults ---- */

static void heal(struct world *w)
{
    memset(w->cut, 0, sizeof w->cut);
    w->lossy = 0;
    for (unsigned i = 0; i < w->n; i++)
        w->members[i].slow = (struct slowness){0};
}

static void make_trouble(struct world *w)
{
    struct member *m = &w->members[below(w, w->n)];
    switch (below(w, 11)) {
    case 0:
    case 1:
        power_disk_plan_cut(m->disk, 1 + (long)below(w, 40));
        break;
    case 2:
        power_disk_plan_failure(m->disk, 1 + (long)below(w, 60), below(w, 2) ? EIO : ENOSPC,
                                below(w, 2));
        break;
    case 3:
        m->busy_until = w->now + below(w, 4000);
        break;
    case 4: /* alone */
        for (unsigned i = 0; i < w->n; i++)
            w->cut[i][m->id - 1] = w->cut[m->id - 1][i] = true;
        w->result->partitions++;
        break;
    case 5: /* it hears nobody, or nobody hears it, or some links are cut one way */
        for (unsigned i = 0; i < w->n; i++)
            w->cut[below(w, w->n)][below(w, w->n)] = true;
        w->result->partitions++;
        break;
    case 6:
        w->lossy = (unsigned)below(w, 300);
        break;
    case 7:
        m->full_until = w->now + below(w, 4000);
        break;
    case 8:
        m->slow.sync = below(w, 2) * below(w, 100);
        m->slow.delay = below(w, 2) * below(w, 300);
        m->slow.kilobyte = below(w, 2) * below(w, 50);
        break;
    case 9:
        m->slow.forgotten_until[below(w, 2)] = w->now + 5000;
        break;
    default:
        heal(w);
    }
}

static void end_trouble(struct world *w)
{
    heal(w);
    for (unsigned i = 0; i < w->n; i++) {
        struct member *m = &w->members[i];
        power_disk_plan_failure(m->disk, 0, 0, false);
        if (!power_disk_is_off(m->disk))
            power_disk_plan_cut(m->disk, 0);
        else if (m->replica) /* it may not write for long */
            fell(w, m, TSM_EIO);
        m->busy_until = m->full_until = w->now;
    }
}

/* ---- time ---- */

static void tick(struct world *w, struct member *m)
{
    if (m->back_at && m->back_at <= w->now)
        come_back(w, m);
    if (!m->replica || m->busy_until > w->now)
        return;
    if (m->full_until && m->full_until <= w->now) {
        m->full_until = 0;
        tsm_replica_resume(m->replica);
    }
    if (tsm_replica_deadline(m->replica) <= w->now) {
        fell(w, m, tsm_replica_tick(m->replica, w->now, NULL));
        look_after(w, m);
    }
}

/* The member also finds the letters that are due right behind this one. */
static void deliver(struct world *w, struct letter *l)
{
    enum { AT_ONCE = 16 };
    struct member *m = &w->members[l->to];
    struct tsm_raft_letter due[AT_ONCE] = {0};
    if (m->busy_until > w->now) {
        l->at = m->busy_until + 1;
        post(w, *l);
        return;
    }
    for (size_t i = 0;; i++, *l = next_letter(w)) {
        tsm_buf_add(&due[i].message, l->bytes, l->len);
        tsm_free(l->bytes);
        if (i + 1 == AT_ONCE || !w->nletters || w->letters[0].at > w->now ||
            w->letters[0].to != l->to)
            break;
        due[i].next = &due[i + 1];
    }
    for (struct tsm_raft_letter *d = due; d; d = d->next) {
        if (m->replica) {
            fell(w, m,
                 tsm_replica_receive(m->replica, w->now, tsm_buf_view(&d->message), d->next, NULL));
            look_after(w, m);
        }
        tsm_buf_release(&d->message);
    }
}

static void pass(struct world *w, uint64_t until)
{
    for (; w->now < until && !w->result->fault[0]; w->now++) {
        while (w->nletters && w->letters[0].at <= w->now) {
            struct letter l = next_letter(w);
            deliver(w, &l);
        }
        for (unsigned i = 0; i < w->n; i++)
            tick(w, &w->members[i]);
        if (below(w, 20) == 0)
            propose(w);
        if (w->now % 300 == 0)
            for (unsigned i = 0; i < w->n; i++)
                look_for_answers(w, &w->members[i]);
        if (below(w, 200) == 0)
            join(w, &w->members[below(w, w->n)]);
        if (w->now < FAULTS_END ? below(w, 300) == 0 : w->now % 100 == 0)
            change_members(w);
        struct member *m = &w->members[below(w, w->n)];
        if (m->replica && below(w, 700) == 0)
            take_checkpoint(w, m);
        if (w->now < FAULTS_END && below(w, 900) == 0)
            make_trouble(w);
    }
}

/* ---- a run ---- */

static void begin(struct world *w)
{
    static const struct power_watch watch = {on_call, on_called};
    for (unsigned i = 0; i < w->n; i++) {
        struct member *m = &w->members[i];
        struct tsm_raft_member self = {.cluster = i ? 0 : 77, .id = i + 1, .term = i ? 0 : 1};
        struct tsm_raft_checkpoint first = tsm_replica_first(1, "1");
        *m = (struct member){.disk = power_disk_new(), .id = i + 1};
        senders[i] = (struct sender){w, i};
        power_disk_watch(m->disk, &watch, &senders[i]);
        tsm_fs_make_dirs(power_disk_fs(m->disk), "/data", NULL);
        if (tsm_raft_log_create(power_disk_fs(m->disk), DIR, &self, i ? NULL : &first, NULL) !=
            TSM_OK)
            blame(w, "no log could be made");
        tsm_free((char *)first.members.p);
        if (w->sabotage == NO_FSYNC)
            power_disk_lie(m->disk);
        start(w, m);
    }
}

/* Everybody has everything, and goes on. Of the numbers from `from` to before `to` none is lost. */
static void check_end(struct world *w, uint64_t from, uint64_t to)
{
    uint64_t most = 0;
    for (unsigned i = 0; i < w->n; i++)
        most = w->members[i].applied > most ? w->members[i].applied : most;
    for (unsigned i = 0; i < w->n; i++)
        if (w->members[i].applied + 50 < most)
            blame(w, "member %u has %" PRIu64 " of %" PRIu64 " entries, long after the last fault",
                  i + 1, w->members[i].applied, most);
    for (uint64_t number = from; number < to; number++)
        if (!w->where[number])
            blame(w, "number %" PRIu64 " was proposed long after the last fault, and is lost",
                  number);
    for (uint64_t number = 1; number <= w->number; number++)
        if (w->promised[number] && w->where[number] != w->promised[number])
            blame(w, "number %" PRIu64 " was acknowledged and is lost", number);
}

/* A follower gets a disk with its state of a moment ago. */
static void roll_back(struct world *w)
{
    struct member *m = &w->members[find_leader(w) == w->members];
    struct tsm_raft_member self = tsm_raft_log_member(m->log);
    struct power_disk *earlier = power_disk_new();
    struct tsm_raft_checkpoint c;
    struct tsm_buf bytes = {0};
    take_checkpoint(w, m);
    if (tsm_raft_log_load_checkpoint(m->log, &bytes, &c, NULL) != TSM_OK ||
        tsm_fs_make_dirs(power_disk_fs(earlier), "/data", NULL) != TSM_OK ||
        tsm_raft_log_create(power_disk_fs(earlier), DIR, &self, &c, NULL) != TSM_OK)
        blame(w, "no copy of a member could be made");
    tsm_buf_release(&bytes);
    pass(w, w->now + below(w, 1000));
    stop(w, m);
    power_disk_free(m->disk);
    m->disk = earlier;
    start(w, m);
    pass(w, w->now + 2000);
}

static void end(struct world *w)
{
    for (unsigned i = 0; i < w->n; i++) {
        stop(w, &w->members[i]);
        power_disk_free(w->members[i].disk);
    }
    while (w->nletters)
        tsm_free(w->letters[--w->nletters].bytes);
    tsm_free(w->letters);
    tsm_free(w->chosen);
    tsm_free(w->digests);
    tsm_free(w->where);
    tsm_free(w->promised);
    tsm_free(w->origins);
}

void world_run(uint64_t seed, unsigned members, enum sabotage sabotage, struct world_result *r)
{
    struct world w = {.result = r, .random = seed, .now = 1, .sabotage = sabotage, .n = members};
    *r = (struct world_result){0};
    w.chosen = tsm_alloc(MOST * sizeof *w.chosen);
    memset(w.chosen, 0xff, MOST * sizeof *w.chosen);
    w.digests = tsm_calloc(MOST, sizeof *w.digests);
    w.where = tsm_calloc(MOST, sizeof *w.where);
    w.promised = tsm_calloc(MOST, sizeof *w.promised);
    w.origins = tsm_calloc(MOST, sizeof *w.origins);
    begin(&w);
    pass(&w, FAULTS_END);
    end_trouble(&w);
    pass(&w, FAULTS_END + QUIET_MS / 2);
    uint64_t before = r->acknowledged, from = w.number + 1;
    pass(&w, FAULTS_END + QUIET_MS - 2000);
    uint64_t to = w.number + 1;
    pass(&w, FAULTS_END + QUIET_MS);
    if (r->acknowledged == before)
        blame(&w, "nothing is agreed on any more, long after the last fault");
    check_end(&w, from, to);
    if (!r->fault[0])
        roll_back(&w);
    check_end(&w, from, to);
    end(&w);
}
