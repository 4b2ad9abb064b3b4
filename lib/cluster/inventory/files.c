/* cluster/inventory/files.c: runs the thread that checks, repairs and reconciles a node's files. */
#include "cluster/inventory/files_impl.h"

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/time.h"
#include "base/wait.h"
#include "cluster/group.h"
#include "base/banned.h"

enum {
    POLL_MS = 500,     /* between two looks at what is not settled */
    CHECK_MS = 50000,  /* between two checks of a folder */
    RETRY_MS = 5000,   /* at most, between two tries to restore a shard */
    ASK_MS = 2000,     /* so long a shard may be in doubt before its list is asked for */
    ASK_SHARDS = 1000, /* in an entry */
    STAY_MS = 5000,    /* so long a member with damage leads a group that has no inventory */
};

/* ---- with and without peers ------------------------------------------------------------------ */

/* From here on a file that the inventory lacks is a stranger, so the inventory must be durable. */
static bool prepare_shard(struct tsm_files *f, struct tsm_files_item *item)
{
    struct tsm_inventory v;
    struct tsm_err err;
    (void)tsm_files_check(f, item, &v);
    int rc = tsm_inventory_confirm(&v, &err);
    if (rc == TSM_OK)
        rc = tsm_inventory_sync(&v, true, &err);
    tsm_inventory_release(&v);
    return tsm_files_note_result(f, item, rc, &err);
}

static void forget_group(struct tsm_files *f)
{
    pthread_mutex_lock(&f->mutex);
    f->epoch++;
    for (size_t i = 0; i < f->n; i++) {
        struct tsm_files_item *item = f->items[i];
        if (item->journal == TSM_JOURNAL_LOST)
            tsm_node_say(
                f->node,
                "warning: %s may lack files: its inventory was lost, and no other member is left",
                item->folder);
        item->id = item->version = 0;
        item->journal = TSM_JOURNAL_TRUSTED;
        tsm_files_make_due(item);
    }
    pthread_mutex_unlock(&f->mutex);
}

static void follow_membership(struct tsm_files *f, const struct tsm_raft_status *st, bool renew)
{
    struct tsm_data_node *n = f->node;
    struct tsm_files_item *item;
    bool was = atomic_load(&f->replicated),
         alone = st->members == 1 && st->leads && atomic_load(&n->caught_up);
    bool is = n->grouped && (was ? !alone : st->members > 1 && tsm_files_have_begun(f));
    for (uint64_t shard = 0; is && !was && (item = tsm_files_next(f, &shard));)
        (void)prepare_shard(f, item);
    if ((is == was && !renew) || tsm_files_is_closing(f) ||
        tsm_inventory_set_replicated(n->fs, n->dir, is, NULL) != TSM_OK)
        return;
    atomic_store(&f->replicated, is);
    if (was && !is)
        forget_group(f);
    if (is != was)
        tsm_files_check_soon(f);
}

/* ---- checking -------------------------------------------------------------------------------- */

static void check_if_due(struct tsm_files *f, struct tsm_files_item *item)
{
    pthread_mutex_lock(&f->mutex);
    int64_t pause = (item->tried_at - item->damaged_since) / 8;
    pause = !item->cause ? 0 : pause < RETRY_MS * TSM_MSEC ? pause : RETRY_MS * TSM_MSEC;
    bool due = item->probe == TSM_FILES_PROBE_DUE || item->probe == TSM_FILES_PROBE_SUSPECT_DUE ||
               ((item->cause || item->journal == TSM_JOURNAL_LOST) &&
                tsm_monotonic() - item->tried_at > pause + POLL_MS / 2 * TSM_MSEC);
    tsm_files_set_probe(item, tsm_files_is_suspect(item) ? TSM_FILES_PROBE_SUSPECT
                                                         : TSM_FILES_PROBE_IDLE);
    pthread_mutex_unlock(&f->mutex);
    if (due)
        tsm_files_heal(f, item);
}

static bool is_time_to_check(struct tsm_files *f)
{
    int64_t now = tsm_monotonic(), scrub = f->node->scrub_interval;
    if (now < f->check_at)
        return false;
    f->check_at = now + (scrub > 0 && scrub < CHECK_MS * TSM_MSEC ? scrub : CHECK_MS * TSM_MSEC);
    return true;
}

/* ---- in a group ------------------------------------------------------------------------------ */

/* Wants the lists of shards that have been in doubt for a while. Each time costs a flush, so it is
 * done less often when it does not help. */
static void request_lists(struct tsm_files *f)
{
    struct tsm_buf body = {0};
    size_t len;
    pthread_mutex_lock(&f->mutex);
    for (size_t i = 0; i < f->n && body.len < (size_t)ASK_SHARDS * 8; i++)
        if (f->items[i]->match == TSM_MATCH_DOUBTED) {
            tsm_put_be64(tsm_buf_room(&body, 8), f->items[i]->shard);
            body.len += 8;
        }
    bool urgent = f->urgent && body.len;
    f->urgent &= !urgent;
    pthread_mutex_unlock(&f->mutex);
    f->asked = urgent || !body.len ? 0 : f->asked;
    bool due = body.len && (urgent || tsm_monotonic() >= f->ask_at);
    if (due) {
        uint8_t *bytes = tsm_entry_body(TSM_ENTRY_FLUSH, tsm_buf_view(&body), &len);
        f->asked += tsm_node_propose(f->node, bytes, len, NULL) == TSM_OK;
    }
    if (due || !body.len)
        f->ask_at = tsm_monotonic() + ASK_MS * TSM_MSEC *
                                          (f->asked < 4    ? 1
                                           : f->asked < 20 ? 3
                                                           : 15);
    tsm_buf_release(&body);
}

/* They go round. A member that needs a snapshot cannot take over. */
static void hand_over(struct tsm_files *f, const struct tsm_raft_status *st)
{
    struct tsm_raft_group_member members[TSM_RAFT_MEMBERS_MOST];
    size_t n = tsm_raft_group(f->node->raft, members, TSM_RAFT_MEMBERS_MOST), self = 0;
    n = n < TSM_RAFT_MEMBERS_MOST ? n : TSM_RAFT_MEMBERS_MOST;
    while (self < n && !members[self].self)
        self++;
    for (size_t i = 1; i < n; i++) {
        const struct tsm_raft_group_member *m = &members[(self + i) % n];
        if (!m->self && m->role == TSM_RAFT_VOTER &&
            tsm_member_verdict(m, members, n).fitness == TSM_FIT_LEADS &&
            m->report.last >= st->checkpoint &&
            tsm_raft_transfer(f->node->raft, m->id, NULL) == TSM_OK)
            return;
    }
}

/* A leader that cannot restore a shard fails continuous queries, and gives no snapshots. */
static bool should_step_down(struct tsm_files *f)
{
    return atomic_load(&f->node->failing_since) ||
           (tsm_monotonic() - f->led_since > STAY_MS * TSM_MSEC &&
            tsm_files_stats(f, NULL).unavailable);
}

static void lead(struct tsm_files *f)
{
    struct tsm_files_cut cut;
    pthread_mutex_lock(&f->mutex);
    bool look = f->look;
    f->look = false;
    pthread_mutex_unlock(&f->mutex);
    if (!look || (tsm_files_find_cut(f, 0, &cut) && tsm_files_propose_lists(f, &cut)))
        return;
    pthread_mutex_lock(&f->mutex);
    f->look = true;
    pthread_mutex_unlock(&f->mutex);
}

static void work(struct tsm_files *f)
{
    struct tsm_data_node *n = f->node;
    struct tsm_files_item *item;
    struct tsm_raft_status st;
    tsm_raft_status(n->raft, &st);
    bool all = is_time_to_check(f), peers = n->grouped && st.members > 1;
    follow_membership(f, &st, all);
    if (all || (f->led && !st.leads)) /* a tool may have changed files while this member led */
        tsm_files_check_soon(f);
    if (st.leads && !f->led) {
        f->led_since = tsm_monotonic();
        tsm_files_look(f);
    }
    f->led = st.leads;
    if (peers && st.leads && should_step_down(f))
        hand_over(f, &st);
    for (uint64_t shard = 0; (item = tsm_files_next(f, &shard));) {
        check_if_due(f, item);
        if (peers && tsm_files_are_current(f))
            tsm_files_reconcile(f, item, tsm_node_leads(n));
    }
    tsm_files_report(f);
    if (peers && st.leads && tsm_files_are_current(f))
        lead(f);
    if (peers && st.leader && atomic_load(&n->caught_up))
        request_lists(f);
}

static void *files_main(void *arg)
{
    struct tsm_files *f = arg;
    pthread_mutex_lock(&f->mutex);
    if (!f->node->grouped &&
        !f->closing) /* the first queries go first, and check their own shards */
        tsm_cond_wait_for(&f->changed, &f->mutex, POLL_MS * TSM_MSEC);
    pthread_mutex_unlock(&f->mutex);
    while (!tsm_files_is_closing(f)) {
        work(f);
        pthread_mutex_lock(&f->mutex);
        if (!f->closing && !f->woken)
            tsm_cond_wait_for(&f->changed, &f->mutex, POLL_MS * TSM_MSEC);
        f->woken = false;
        pthread_mutex_unlock(&f->mutex);
    }
    return NULL;
}

/* ---- beginning and ending -------------------------------------------------------------------- */

struct tsm_files *tsm_files_new(struct tsm_data_node *n)
{
    struct tsm_files *f = tsm_calloc(1, sizeof *f);
    f->node = n;
    n->begin_files = tsm_files_begin;
    n->doubt_files = tsm_files_doubt;
    f->ask_at = tsm_monotonic() + ASK_MS * TSM_MSEC;
    atomic_init(&f->replicated, n->grouped && tsm_inventory_is_replicated(n->fs, n->dir));
    pthread_mutex_init(&f->work, NULL);
    pthread_mutex_init(&f->mutex, NULL);
    pthread_cond_init(&f->changed, NULL);
    tsm_engine_set_guard(n->engine,
                         (struct tsm_engine_guard){f, tsm_files_admit, tsm_files_suspect});
    return f;
}

int tsm_files_start(struct tsm_files *f, struct tsm_err *err)
{
    return tsm_job_start(&f->thread, files_main, f, err);
}

void tsm_files_stop(struct tsm_files *f)
{
    if (!f)
        return;
    pthread_mutex_lock(&f->mutex);
    f->closing = true;
    pthread_cond_signal(&f->changed);
    pthread_mutex_unlock(&f->mutex);
    tsm_job_stop(&f->scrub.thread);
    tsm_job_stop(&f->thread);
}

void tsm_files_free(struct tsm_files *f)
{
    if (!f)
        return;
    tsm_engine_set_guard(f->node->engine, (struct tsm_engine_guard){0});
    tsm_files_forget_all(f);
    tsm_free(f->items);
    tsm_buf_release(&f->scrub.result);
    pthread_mutex_destroy(&f->work);
    pthread_mutex_destroy(&f->mutex);
    pthread_cond_destroy(&f->changed);
    tsm_free(f);
}

int tsm_files_pause(struct tsm_files *f, struct tsm_err *err)
{
    int rc = TSM_OK;
    pthread_mutex_lock(&f->work);
    for (size_t i = 0; rc != TSM_ENOSPC; i++) {
        pthread_mutex_lock(&f->mutex);
        struct tsm_files_item *item = i < f->n ? f->items[i] : NULL;
        if (!item)
            tsm_files_forget_all(f);
        pthread_mutex_unlock(&f->mutex);
        if (!item)
            return TSM_OK;
        /* A shard that cannot be read must not keep its replacement out. */
        rc = tsm_files_keep_unlisted(f, item, NULL, err);
        tsm_files_note_result(f, item, rc, err);
    }
    return rc;
}

void tsm_files_resume(struct tsm_files *f)
{
    pthread_mutex_unlock(&f->work);
}

bool tsm_files_answer(struct tsm_files *f, struct tsm_str question, struct tsm_raft_answer *answer)
{
    return tsm_files_answer_content(f, question, answer) ||
           tsm_files_answer_offer(f, question, answer) ||
           tsm_files_answer_tails(f, question, answer) || tsm_scrub_answer(f, question, answer);
}
