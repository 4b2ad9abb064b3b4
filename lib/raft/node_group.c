/*
 * raft/node_group.c: what a node knows of its group, and what an administrator changes in it.
 *
 * The watch is a thread that never touches the disk. It tells the other members how this one is,
 * and notices when the node's thread hangs, as the disk does. Then it answers those who wait. The
 * other members hear nothing of raft from such a node, and elect another leader.
 */
#include <stdio.h>

#include "base/num.h"
#include "base/time.h"
#include "base/wait.h"
#include "raft/message.h"
#include "raft/node_impl.h"
#include "raft/fitness.h"
#include "base/banned.h"

enum {
    REPORT_MS = 500,
    FRESH_MS = 2000,   /* what somebody reported so long ago still counts */
    HANGS_MS = 2000,   /* a turn of the node's thread takes so long only when the disk hangs */
    CHANGE_MS = 10000, /* for a change that an administrator wants */
};

static uint64_t ms_since(int64_t then, int64_t now)
{
    return now > then ? (uint64_t)((now - then) / TSM_MSEC) : 0;
}

/* Returns the lag in ms. It stays small for a busy member that never has the very last entry. */
static uint64_t track_lag(struct tsm_raft_lag *lag, uint64_t reached, uint64_t target, int64_t now)
{
    if (reached >= lag->target)
        *lag = (struct tsm_raft_lag){.target = target, .seen_at = now, .none_at = lag->seen_at};
    if (reached >= target)
        lag->none_at = now;
    return ms_since(lag->none_at, now);
}

/* ---- members ---- */

struct tsm_raft_known *tsm_raft_find_known(struct tsm_raft_node *n, uint64_t id)
{
    for (size_t i = 0; i < n->nknown; i++)
        if (n->known[i].member.id == id)
            return &n->known[i];
    return NULL;
}

/* A new leader goes on from the figures of the last one. So an election neither makes a member
 * look well, nor counts against it. */
static void inherit_ack(const struct tsm_raft_node *n, struct tsm_raft_known *k, int64_t now)
{
    const struct tsm_raft_ack *a = &k->member.ack;
    k->answered_at = now - (int64_t)tsm_min_u64(a->silent_ms, UINT32_MAX) * TSM_MSEC;
    k->lag = (struct tsm_raft_lag){n->committed, now,
                                   now - (int64_t)tsm_min_u64(a->behind_ms, UINT32_MAX) * TSM_MSEC};
}

/* Heartbeats are acknowledged, too, so the leader also observes the members of an idle group. */
static void observe_ack(struct tsm_raft_node *n, struct tsm_raft_known *k,
                        const struct tsm_raft_peer *p, int64_t now)
{
    struct tsm_raft_ack *a = &k->member.ack;
    bool was_silent = a->silent_ms > FRESH_MS;
    *a = (struct tsm_raft_ack){.id = p->id, .index = p->has};
    if (p->id == n->status.leader)
        return;
    if (p->answered_at)
        k->answered_at = now - (int64_t)(tsm_raft_now_ms() - p->answered_at) * TSM_MSEC;
    a->silent_ms = ms_since(k->answered_at, now);
    a->behind_ms = track_lag(&k->lag, p->has, n->committed, now);
    if (was_silent && a->silent_ms <= FRESH_MS) /* the others hear at once that it is back */
        pthread_cond_signal(&n->watch);
}

void tsm_raft_publish_members(struct tsm_raft_node *n)
{
    struct tsm_raft_peer peers[TSM_RAFT_MEMBERS_MOST];
    struct tsm_raft_known known[TSM_RAFT_MEMBERS_MOST] = {0};
    int64_t now = tsm_monotonic();
    size_t count = tsm_replica_members(n->replica, peers, TSM_RAFT_MEMBERS_MOST);
    for (size_t i = 0; i < count && i < TSM_RAFT_MEMBERS_MOST; i++) {
        const struct tsm_raft_known *old = tsm_raft_find_known(n, peers[i].id);
        struct tsm_raft_group_member *m = &known[i].member;
        known[i] = old ? *old : (struct tsm_raft_known){.member.id = peers[i].id};
        snprintf(m->address, sizeof m->address, "%s", peers[i].address);
        m->role = peers[i].role;
        m->has = peers[i].has;
        if (old && n->leads)
            observe_ack(n, &known[i], &peers[i], now);
        else
            inherit_ack(n, &known[i], now);
    }
    n->nknown = count < TSM_RAFT_MEMBERS_MOST ? count : TSM_RAFT_MEMBERS_MOST;
    memcpy(n->known, known, n->nknown * sizeof *known);
    const struct tsm_raft_known *self = tsm_raft_find_known(n, tsm_raft_log_member(n->log).id);
    n->status.admitted = self && strcmp(self->member.address, n->address) == 0;
    if (n->watchers)
        pthread_cond_broadcast(&n->changed);
}

/* ---- reports ---- */

static bool is_fresh(const struct tsm_raft_known *k, int64_t now)
{
    return k->heard_at && now - k->heard_at < FRESH_MS * TSM_MSEC;
}

/* What this member has not applied, though somebody has it. The caller holds the mutex. */
static void measure_lag(struct tsm_raft_node *n, int64_t now, struct tsm_raft_report *r)
{
    uint64_t target = tsm_max_u64(n->committed, n->offer.checkpoint.index);
    r->behind_bytes = n->log ? tsm_raft_log_bytes(n->log, n->applied) : 0;
    for (size_t i = 0; i < n->nknown; i++) {
        const struct tsm_raft_report *other = &n->known[i].member.report;
        if (!is_fresh(&n->known[i], now))
            continue;
        target = other->committed > target ? other->committed : target;
        r->behind_bytes = other->lacks > r->behind_bytes ? other->lacks : r->behind_bytes;
    }
    r->behind_ms = track_lag(&n->lag, n->applied, target, now);
}

/* Whether this member answers queries, and what it is fetching. The caller holds the mutex. */
static void report_readiness(struct tsm_raft_node *n, struct tsm_raft_report *r)
{
    bool installs = n->offer.state != TSM_OFFER_NONE;
    enum tsm_raft_fetch kind = installs ? TSM_FETCH_SNAPSHOT : TSM_FETCH_REPAIR;
    r->refuses = installs || tsm_raft_check_paused(n, NULL) != TSM_OK ||
                 (n->machine.serves_from &&
                  n->machine.serves_from(n->machine.ctx, n->leads) > n->applied);
    r->needs_bytes = n->offer.no_room ? n->room.needs : 0;
    r->fetch_bytes = atomic_load(&n->fetch_bytes[kind]);
    r->fetched_bytes = tsm_min_u64(atomic_load(&n->fetched_bytes[kind]), r->fetch_bytes);
}

/* How this member is. The caller holds the mutex. */
static struct tsm_raft_report make_report(struct tsm_raft_node *n, int64_t now)
{
    struct tsm_raft_log_state log = {0};
    if (n->log)
        tsm_raft_log_state(n->log, &log);
    struct tsm_raft_report r = {.term = n->status.term,
                                .leader = n->status.leader,
                                .last = log.last,
                                .committed = n->committed,
                                .applied = n->applied,
                                .clock = tsm_now(),
                                .free_bytes = atomic_load(&n->free_bytes),
                                .damaged = atomic_load(&n->damaged),
                                .unavailable = atomic_load(&n->unavailable),
                                .stalled = atomic_load(&n->work_stalled),
                                .full = tsm_raft_is_full(n),
                                .memory = n->memory,
                                .sync_low_ms = log.sync_low_ms,
                                .sync_high_ms = log.sync_high_ms,
                                .yielded_for = n->yielded_for,
                                .yielded_ms = n->yielded_for ? ms_since(n->yielded_at, now) : 0,
                                .level = n->level};
    r.durable_ms = (uint64_t)((now - (log.durable_at ? log.durable_at : n->opened_at)) / TSM_MSEC);
    snprintf(r.version, sizeof r.version, "%s", TSM_VERSION_TEXT);
    if (n->undone_since)
        r.undone_ms = (uint64_t)((now - n->undone_since) / TSM_MSEC) + 1;
    if (n->failing_since)
        r.failing_ms = (uint64_t)((now - n->failing_since) / TSM_MSEC) + 1;
    r.logins = n->machine.logins ? n->machine.logins(n->machine.ctx) : 0;
    r.lease_ms = (uint64_t)((tsm_raft_lease_left(n) + TSM_MSEC - 1) / TSM_MSEC);
    measure_lag(n, now, &r);
    report_readiness(n, &r);
    for (size_t i = 0; i < n->nknown && n->leads; i++)
        r.acks[r.nacks++] = n->known[i].member.ack;
    return r;
}

void tsm_raft_note_lease(struct tsm_raft_node *n, int64_t duration)
{
    pthread_mutex_lock(&n->mutex); /* so that it never goes back */
    atomic_store(&n->leased_until, tsm_monotonic() + duration);
    pthread_mutex_unlock(&n->mutex);
}

int64_t tsm_raft_lease_left(struct tsm_raft_node *n)
{
    int64_t left = atomic_load(&n->leased_until) - tsm_monotonic();
    return left > 0 ? left : 0;
}

void tsm_raft_report_applied(struct tsm_raft_node *n)
{
    n->reports_applied = true;
}

void tsm_raft_set_damaged(struct tsm_raft_node *n, uint64_t files)
{
    atomic_store(&n->damaged, files);
}

void tsm_raft_set_unavailable(struct tsm_raft_node *n, uint64_t files)
{
    atomic_store(&n->unavailable, files);
}

void tsm_raft_expect_bytes(struct tsm_raft_node *n, enum tsm_raft_fetch kind, uint64_t bytes)
{
    if (!n)
        return;
    atomic_store(&n->fetch_bytes[kind], bytes);
    atomic_store(&n->fetched_bytes[kind], 0);
}

void tsm_raft_count_bytes(struct tsm_raft_node *n, enum tsm_raft_fetch kind, uint64_t bytes)
{
    if (n)
        atomic_fetch_add(&n->fetched_bytes[kind], bytes);
}

void tsm_raft_set_stalled(struct tsm_raft_node *n, bool stalled)
{
    atomic_store(&n->work_stalled, stalled);
}

void tsm_raft_set_full(struct tsm_raft_node *n, bool full)
{
    atomic_store(&n->disk_full, full);
}

void tsm_raft_set_undone(struct tsm_raft_node *n, int64_t undone, int64_t failing)
{
    pthread_mutex_lock(&n->mutex);
    n->undone_since = undone;
    n->failing_since = failing;
    pthread_mutex_unlock(&n->mutex);
}

static void send_report(struct tsm_raft_node *n, const struct tsm_raft_report *r, uint64_t to,
                        const char *address)
{
    struct tsm_raft_member self = tsm_raft_log_member(n->log);
    struct tsm_buf body = {0}, bytes = {0};
    tsm_raft_report_encode(r, &body);
    struct tsm_raft_message m = {.cluster = self.cluster,
                                 .from = self.id,
                                 .to = to,
                                 .address = tsm_str_of(n->address),
                                 .core.type = TSM_RAFT_REPORT,
                                 .body = tsm_buf_view(&body)};
    tsm_raft_message_encode(&m, &bytes);
    tsm_raft_send(n, to, address, tsm_buf_view(&bytes));
    tsm_buf_release(&body);
    tsm_buf_release(&bytes);
}

/* The caller holds the mutex. */
static void send_reports(struct tsm_raft_node *n)
{
    if (!n->log)
        return;
    struct tsm_raft_member self = tsm_raft_log_member(n->log);
    struct tsm_raft_report r = make_report(n, tsm_monotonic());
    for (size_t i = 0; i < n->nknown; i++) {
        const struct tsm_raft_group_member *to = &n->known[i].member;
        if (to->id == self.id)
            continue;
        r.lacks = n->known[i].heard_at ? tsm_raft_log_bytes(n->log, to->report.applied) : 0;
        send_report(n, &r, to->id, to->address);
    }
}

/* The caller holds the mutex. */
static void keep_report(struct tsm_raft_node *n, struct tsm_raft_known *from,
                        const struct tsm_raft_report *r)
{
    int64_t now = tsm_monotonic();
    if (r->leader || !is_fresh(from, now))
        from->led_at = now;
    from->member.report = *r;
    from->heard_at = now;
    from->clock = r->clock - now;
    if (from->member.id != n->status.leader)
        return;
    for (struct tsm_raft_known *k = n->known; k < n->known + n->nknown; k++) {
        k->member.ack = (struct tsm_raft_ack){0};
        for (size_t i = 0; i < r->nacks; i++)
            if (r->acks[i].id == k->member.id)
                k->member.ack = r->acks[i];
    }
}

void tsm_raft_take_report(struct tsm_raft_node *n, struct tsm_str message)
{
    struct tsm_raft_run none = {0};
    struct tsm_raft_message m;
    struct tsm_raft_report report;
    if (tsm_raft_message_decode((const uint8_t *)message.p, message.n, &none, &m, NULL) != TSM_OK ||
        !tsm_raft_report_decode(m.body, &report))
        return;
    pthread_mutex_lock(&n->mutex);
    struct tsm_raft_known *from = tsm_raft_find_known(n, m.from);
    bool ours = n->log && tsm_raft_log_member(n->log).cluster == m.cluster;
    if (ours && from) {
        keep_report(n, from, &report);
    } else if (ours && !report.refuses) {
        /* A joining node learns the members only with its snapshot. Until then it answers their
         * reports, at the address where it has just heard them. */
        report = make_report(n, tsm_monotonic());
        if (report.refuses)
            send_report(n, &report, m.from, "");
    }
    pthread_mutex_unlock(&n->mutex);
}

/* ---- the view of the group; static functions need the mutex ---- */

/* Raft lets a learner keep a leader that it no longer hears, so the leader's reports count, too.
 * The silence that the leader reports is capped at this node's uptime. */
static uint64_t own_cut_off_ms(struct tsm_raft_node *n, const struct tsm_raft_ack *ack, int64_t now)
{
    const struct tsm_raft_known *leader = tsm_raft_find_known(n, n->status.leader);
    if (!n->status.leader)
        return ms_since(n->status.led_at, now);
    if (n->leads || !leader || !leader->heard_at)
        return 0;
    return tsm_max_u64(ms_since(leader->heard_at, now),
                       tsm_min_u64(ack->silent_ms, ms_since(n->opened_at, now)));
}

static void describe(struct tsm_raft_node *n, const struct tsm_raft_known *k, uint64_t self,
                     struct tsm_raft_group_member *m)
{
    int64_t now = tsm_monotonic();
    *m = k->member;
    m->self = m->id == self;
    m->leads = m->id == n->status.leader;
    m->heard_ms = k->heard_at ? (now - k->heard_at) / TSM_MSEC : -1;
    m->skew_ms = k->heard_at ? (k->clock - (tsm_now() - now)) / TSM_MSEC : 0;
    m->cut_off_ms = tsm_max_u64(m->ack.silent_ms, ms_since(k->led_at, k->heard_at));
    if (m->self) {
        m->report = make_report(n, now);
        m->heard_ms = 0;
        m->cut_off_ms = own_cut_off_ms(n, &m->ack, now);
    }
    m->has = tsm_max_u64(m->has, m->report.last);
    m->reached = m->report.applied;
    m->lag_bytes = m->report.behind_bytes;
    m->lag_ms = m->report.behind_ms;
    if (!m->self && m->ack.behind_ms) {
        m->reached = m->ack.index ? tsm_min_u64(m->reached, m->ack.index) : m->reached;
        m->lag_bytes = tsm_max_u64(m->lag_bytes, tsm_raft_log_bytes(n->log, m->reached));
        m->lag_ms = tsm_max_u64(m->lag_ms, m->ack.behind_ms);
    }
}

size_t tsm_raft_group(struct tsm_raft_node *n, struct tsm_raft_group_member *out, size_t most)
{
    pthread_mutex_lock(&n->mutex);
    uint64_t self = n->log ? tsm_raft_log_member(n->log).id : 0;
    size_t count = n->nknown;
    for (size_t i = 0; i < count && i < most; i++)
        describe(n, &n->known[i], self, &out[i]);
    pthread_mutex_unlock(&n->mutex);
    return count;
}

void tsm_raft_self(struct tsm_raft_node *n, struct tsm_raft_group_member *out)
{
    pthread_mutex_lock(&n->mutex);
    uint64_t self = n->log ? tsm_raft_log_member(n->log).id : 0;
    const struct tsm_raft_known unlisted = {.member.id = self}, *k = tsm_raft_find_known(n, self);
    describe(n, k ? k : &unlisted, self, out);
    pthread_mutex_unlock(&n->mutex);
}

/* The last report of a silent voter still tells its time. */
struct tsm_raft_time tsm_raft_time_locked(struct tsm_raft_node *n)
{
    int64_t passed = tsm_monotonic(), own = tsm_now(), clocks[TSM_RAFT_MEMBERS_MOST];
    uint64_t self = n->log ? tsm_raft_log_member(n->log).id : 0;
    size_t voters = 0, others = 0, heard = 0;
    for (const struct tsm_raft_known *k = n->known; k < n->known + n->nknown; k++) {
        if (k->member.role != TSM_RAFT_VOTER)
            continue;
        voters++;
        others += k->member.id != self;
        if (k->member.id == self || k->heard_at)
            clocks[heard++] = k->member.id == self ? own : k->clock + passed;
    }
    struct tsm_clock_reading c = tsm_raft_agree(own, clocks, heard, voters);
    return (struct tsm_raft_time){c, others == 0};
}

struct tsm_raft_time tsm_raft_time(struct tsm_raft_node *n)
{
    pthread_mutex_lock(&n->mutex);
    struct tsm_raft_time t = tsm_raft_time_locked(n);
    pthread_mutex_unlock(&n->mutex);
    return t;
}

/* ---- the watch ---- */

/* Nobody waits for a disk that hangs. What is being written now has been copied. The caller holds
 * the mutex, and gets those who are to be told. */
static void give_up(struct tsm_raft_node *n, struct tsm_raft_queue *refused,
                    struct tsm_raft_queue *unknown)
{
    n->hangs = true;
    tsm_raft_queue_return(refused, &n->waiting);
    tsm_raft_pending_drop(&n->pending, n->committed, unknown);
    tsm_raft_queue_return(unknown, &n->writing);
    pthread_cond_broadcast(&n->changed);
}

void *tsm_raft_watch_main(void *arg)
{
    static const char HANGS[] = "the disk of the log hangs";
    struct tsm_raft_node *n = arg;
    pthread_mutex_lock(&n->mutex);
    while (!n->closing) {
        struct tsm_raft_queue refused, unknown;
        tsm_raft_queue_init(&refused);
        tsm_raft_queue_init(&unknown);
        bool hangs = n->turn_at && tsm_monotonic() - n->turn_at > HANGS_MS * TSM_MSEC;
        bool first = hangs && !n->hangs;
        if (hangs)
            give_up(n, &refused, &unknown);
        send_reports(n);
        n->report_due = false;
        pthread_mutex_unlock(&n->mutex);
        if (first)
            tsm_raft_say(n, "%s: writes are refused until it works again", HANGS);
        tsm_raft_queue_fail(&refused, TSM_EBUSY, HANGS);
        tsm_raft_queue_fail(&unknown, TSM_EUNKNOWN, HANGS);
        pthread_mutex_lock(&n->mutex);
        if (!n->closing && !n->report_due)
            tsm_cond_wait_for(&n->watch, &n->mutex, REPORT_MS * TSM_MSEC);
    }
    pthread_mutex_unlock(&n->mutex);
    return NULL;
}

/* ---- changes ---- */

/* The caller holds the mutex. */
static bool is_done(struct tsm_raft_node *n, const struct tsm_raft_wish *w)
{
    const struct tsm_raft_known *k = tsm_raft_find_known(n, w->id);
    if (w->role == TSM_RAFT_LEADER)
        return n->status.leader == w->id;
    if (!n->status.members_agreed || !k)
        return n->status.members_agreed && w->role == TSM_RAFT_GONE;
    return k->member.role == w->role && (!w->address[0] || !strcmp(k->member.address, w->address));
}

static int not_done(struct tsm_raft_node *n, struct tsm_err *err)
{
    const struct tsm_raft_known *leader = tsm_raft_find_known(n, n->status.leader);
    return leader ? tsm_err_set(err, TSM_EBUSY, "%s, which leads, has not done it in time",
                                leader->member.address)
                  : tsm_err_set(err, TSM_ENOLEADER, "no member leads the group");
}

static int wish(struct tsm_raft_node *n, const struct tsm_raft_wish *w, struct tsm_err *err)
{
    int64_t until = tsm_monotonic() + CHANGE_MS * TSM_MSEC;
    int rc = n->peers ? TSM_OK : tsm_err_set(err, TSM_EUSAGE, "this node has no group");
    pthread_mutex_lock(&n->mutex);
    if (rc == TSM_OK && n->wish.id)
        rc = tsm_err_set(err, TSM_EBUSY, "another change is under way");
    if (rc == TSM_OK && w->role == TSM_RAFT_GONE && n->log &&
        tsm_raft_log_member(n->log).id == w->id)
        rc = tsm_err_set(err, TSM_EUSAGE, "ask another member to remove this one");
    if (rc == TSM_OK && w->role == TSM_RAFT_LEADER &&
        (!tsm_raft_find_known(n, w->id) ||
         tsm_raft_find_known(n, w->id)->member.role != TSM_RAFT_VOTER))
        rc = tsm_err_set(err, TSM_EUSAGE, "only a member with a vote can lead");
    bool wished = rc == TSM_OK;
    if (wished) {
        n->wish = *w;
        n->look_now = true;
        pthread_cond_signal(&n->work);
    }
    n->watchers++;
    while (rc == TSM_OK && !is_done(n, w)) {
        rc = tsm_raft_not_writable(n, err);
        if (rc == TSM_OK && tsm_monotonic() >= until)
            rc = not_done(n, err);
        if (rc == TSM_OK)
            tsm_cond_wait_for(&n->changed, &n->mutex, REPORT_MS * TSM_MSEC);
    }
    n->watchers--;
    if (wished)
        n->wish.id = 0;
    pthread_mutex_unlock(&n->mutex);
    return rc;
}

int tsm_raft_change_member(struct tsm_raft_node *n, uint64_t id, const char *address,
                           enum tsm_raft_role role, struct tsm_err *err)
{
    struct tsm_raft_wish w = {.id = id, .role = role};
    snprintf(w.address, sizeof w.address, "%s", address ? address : "");
    return wish(n, &w, err);
}

int tsm_raft_transfer(struct tsm_raft_node *n, uint64_t id, struct tsm_err *err)
{
    return wish(n, &(struct tsm_raft_wish){.id = id, .role = TSM_RAFT_LEADER}, err);
}
