/*
 * raft/node_group.c: what a node knows of its group, and what an administrator changes in it.
 *
 * The watch is a thread that never touches the disk. It tells the other members how this one is,
 * and notices when the node's thread hangs, as the disk does. Then it answers those who wait. The
 * other members hear nothing of raft from such a node, and elect another leader.
 */
#include <stdio.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/wait.h"
#include "raft/message.h"
#include "raft/node_impl.h"
#include "base/banned.h"

enum {
    REPORT_MS = 500,
    FRESH_MS = 2000,   /* what somebody reported so long ago still counts */
    HANGS_MS = 2000,   /* a turn of the node's thread takes so long only when the disk hangs */
    CHANGE_MS = 10000, /* for a change that an administrator wants */
};

/* ---- members ---- */

struct tsm_raft_known *tsm_raft_find_known(struct tsm_raft_node *n, uint64_t id)
{
    for (size_t i = 0; i < n->nknown; i++)
        if (n->known[i].member.id == id)
            return &n->known[i];
    return NULL;
}

void tsm_raft_publish_members(struct tsm_raft_node *n)
{
    struct tsm_raft_peer peers[TSM_RAFT_MEMBERS_MOST];
    struct tsm_raft_known known[TSM_RAFT_MEMBERS_MOST] = {0};
    size_t count = tsm_replica_members(n->replica, peers, TSM_RAFT_MEMBERS_MOST);
    for (size_t i = 0; i < count && i < TSM_RAFT_MEMBERS_MOST; i++) {
        const struct tsm_raft_known *old = tsm_raft_find_known(n, peers[i].id);
        struct tsm_raft_group_member *m = &known[i].member;
        known[i] = old ? *old : (struct tsm_raft_known){.member.id = peers[i].id};
        snprintf(m->address, sizeof m->address, "%s", peers[i].address);
        m->role = peers[i].role;
        m->has = peers[i].has;
    }
    n->nknown = count < TSM_RAFT_MEMBERS_MOST ? count : TSM_RAFT_MEMBERS_MOST;
    memcpy(n->known, known, n->nknown * sizeof *known);
    const struct tsm_raft_known *self = tsm_raft_find_known(n, tsm_raft_log_member(n->log).id);
    n->status.admitted = self && strcmp(self->member.address, n->address) == 0;
    if (n->watchers)
        pthread_cond_broadcast(&n->changed);
}

/* ---- reports ---- */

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
    if (from && n->log && tsm_raft_log_member(n->log).cluster == m.cluster) {
        from->member.report = report;
        from->heard_at = tsm_monotonic();
        from->clock = report.clock - from->heard_at;
    }
    pthread_mutex_unlock(&n->mutex);
}

static bool is_fresh(const struct tsm_raft_known *k, int64_t now)
{
    return k->heard_at && now - k->heard_at < FRESH_MS * TSM_MSEC;
}

/* What this member has not applied, though somebody has it. The caller holds the mutex. */
static void measure_lag(struct tsm_raft_node *n, int64_t now, struct tsm_raft_report *r)
{
    uint64_t target = n->committed;
    r->behind_bytes = n->log ? tsm_raft_log_bytes(n->log, n->applied) : 0;
    for (size_t i = 0; i < n->nknown; i++) {
        const struct tsm_raft_report *other = &n->known[i].member.report;
        if (!is_fresh(&n->known[i], now))
            continue;
        target = other->committed > target ? other->committed : target;
        r->behind_bytes = other->lacks > r->behind_bytes ? other->lacks : r->behind_bytes;
    }
    if (n->applied >= n->lag.target) {
        n->lag.none_at = n->lag.seen_at;
        n->lag.target = target;
        n->lag.seen_at = now;
    }
    if (n->applied >= target)
        n->lag.none_at = now;
    r->behind_ms = (uint64_t)((now - n->lag.none_at) / TSM_MSEC);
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
                                .stalled = atomic_load(&n->work_stalled),
                                .full = tsm_raft_is_full(n),
                                .memory = n->memory,
                                .level = n->level};
    r.durable_ms = (uint64_t)((now - (log.durable_at ? log.durable_at : n->opened_at)) / TSM_MSEC);
    snprintf(r.version, sizeof r.version, "%s", TSM_VERSION_TEXT);
    if (n->undone_since)
        r.undone_ms = (uint64_t)((now - n->undone_since) / TSM_MSEC) + 1;
    if (n->failing_since)
        r.failing_ms = (uint64_t)((now - n->failing_since) / TSM_MSEC) + 1;
    r.lease_ms = (uint64_t)((tsm_raft_lease_left(n) + TSM_MSEC - 1) / TSM_MSEC);
    measure_lag(n, now, &r);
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

/* The caller holds the mutex. */
static void send_reports(struct tsm_raft_node *n)
{
    if (!n->log)
        return;
    struct tsm_raft_member self = tsm_raft_log_member(n->log);
    struct tsm_raft_report r = make_report(n, tsm_monotonic());
    struct tsm_buf body = {0}, bytes = {0};
    for (size_t i = 0; i < n->nknown; i++) {
        const struct tsm_raft_group_member *to = &n->known[i].member;
        if (to->id == self.id)
            continue;
        r.lacks = n->known[i].heard_at ? tsm_raft_log_bytes(n->log, to->report.applied) : 0;
        tsm_buf_reset(&body);
        tsm_buf_reset(&bytes);
        tsm_raft_report_encode(&r, &body);
        struct tsm_raft_message m = {.cluster = self.cluster,
                                     .from = self.id,
                                     .to = to->id,
                                     .address = tsm_str_of(n->address),
                                     .core.type = TSM_RAFT_REPORT,
                                     .body = tsm_buf_view(&body)};
        tsm_raft_message_encode(&m, &bytes);
        tsm_raft_send(n, to->id, to->address, tsm_buf_view(&bytes));
    }
    tsm_buf_release(&body);
    tsm_buf_release(&bytes);
}

size_t tsm_raft_group(struct tsm_raft_node *n, struct tsm_raft_group_member *out, size_t most)
{
    int64_t now = tsm_monotonic(), clock = tsm_now() - now;
    pthread_mutex_lock(&n->mutex);
    uint64_t self = n->log ? tsm_raft_log_member(n->log).id : 0;
    size_t count = n->nknown;
    for (size_t i = 0; i < count && i < most; i++) {
        const struct tsm_raft_known *k = &n->known[i];
        out[i] = k->member;
        out[i].self = k->member.id == self;
        out[i].leads = k->member.id == n->status.leader;
        out[i].heard_ms = k->heard_at ? (now - k->heard_at) / TSM_MSEC : -1;
        out[i].skew_ms = k->heard_at ? (k->clock - clock) / TSM_MSEC : 0;
        if (out[i].self) {
            out[i].report = make_report(n, now);
            out[i].heard_ms = 0;
        }
        if (out[i].report.last > out[i].has)
            out[i].has = out[i].report.last;
    }
    pthread_mutex_unlock(&n->mutex);
    return count;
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
