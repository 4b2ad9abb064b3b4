/* cluster/files.c: the lists of files that a group agrees on, and the thread that keeps this
 * member's files as they say. */
#include "cluster/files_impl.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/num.h"
#include "base/time.h"
#include "base/wait.h"
#include "cluster/group.h"
#include "store/disk/data_dir.h"
#include "base/banned.h"

enum {
    LOOK_MS = 500,          /* between two looks at what is not settled */
    ASK_MS = 2000,          /* so long a shard may be in doubt before its list is asked for … */
    ASK_MOST_MS = 8000,     /* … and so long later */
    STAY_MS = 2000,         /* so long a member with damage leads when its turn comes again … */
    STAY_MOST_MS = 64000,   /* … and so long later */
    ASK_SHARDS = 1000,      /* in an entry */
    BODY_BYTES = 512 << 10, /* of an entry, about */
};

/* ---- the leader tells ------------------------------------------------------------------------ */

static bool leads(struct tsm_files *f, bool *alone)
{
    struct tsm_raft_status st;
    tsm_raft_status(f->node->raft, &st);
    *alone = st.members < 2;
    return st.leads;
}

static int propose(struct tsm_files *f, enum tsm_entry_kind kind, struct tsm_buf *body,
                   struct tsm_err *err)
{
    size_t len;
    uint8_t *bytes = tsm_entry_body(kind, tsm_buf_view(body), &len);
    tsm_buf_reset(body);
    return tsm_node_propose(f->node, bytes, len, err);
}

static void begin_body(struct tsm_buf *body, uint64_t index)
{
    tsm_buf_reset(body);
    tsm_put_be64(tsm_buf_room(body, 8), index);
    body->len = 8;
}

static void add_list(struct tsm_buf *body, const struct tsm_buf *list)
{
    body->len += tsm_put_uvarint(tsm_buf_room(body, TSM_VARINT_MAX), list->len);
    tsm_buf_add(body, list->data, list->len);
}

/* Adds the list of a shard, unless it is as agreed. */
static int tell_shard(struct tsm_files *f, struct tsm_files_item *item,
                      const struct tsm_files_cut *cut, struct tsm_buf *body, struct tsm_err *err)
{
    struct tsm_buf list = {0};
    pthread_mutex_lock(&f->mutex);
    bool wanted = item->wanted, nothing = item->settled && !wanted, damaged = item->damaged.n;
    pthread_mutex_unlock(&f->mutex);
    if (damaged)
        return tsm_err_set(err, TSM_EBUSY, "shard %" PRIu64 " has a damaged file", item->shard);
    if (nothing && tsm_files_is_unchanged(f, item))
        return TSM_OK;
    int rc = tsm_files_examine(f, item, cut->mark, err);
    pthread_mutex_lock(&f->mutex);
    item->settled = rc == TSM_OK && tsm_files_is_as_agreed(item);
    if (rc == TSM_OK && (wanted || (!item->settled && (item->own.n || item->agreed))))
        tsm_files_encode(item, &list);
    pthread_mutex_unlock(&f->mutex);
    if (list.len)
        add_list(body, &list);
    tsm_buf_release(&list);
    return rc;
}

/* The lists of all shards that have changed. False: some are still to come. */
static bool tell(struct tsm_files *f, const struct tsm_files_cut *cut)
{
    struct tsm_buf body = {0};
    struct tsm_err err = {0};
    int rc = tsm_engine_wait_flushed(f->node->engine, cut->mark, &err);
    bool all = rc == TSM_OK;
    begin_body(&body, cut->index);
    /* Only this thread changes the array, but for new items in it. */
    for (uint64_t shard = 0; rc == TSM_OK && !tsm_files_is_closing(f);) {
        pthread_mutex_lock(&f->work);
        pthread_mutex_lock(&f->mutex);
        size_t at = tsm_files_place(f, shard);
        struct tsm_files_item *item = at < f->n ? f->items[at] : NULL;
        pthread_mutex_unlock(&f->mutex);
        int e = item ? tell_shard(f, item, cut, &body, &err) : TSM_OK;
        shard = item ? item->shard + 1 : 0;
        pthread_mutex_unlock(&f->work);
        all &= e == TSM_OK || e == TSM_ENOTFOUND; /* newer points: told after the next flush */
        if (body.len > BODY_BYTES || (!item && body.len > 8)) {
            rc = propose(f, TSM_ENTRY_FILES, &body, &err);
            begin_body(&body, cut->index);
        }
        if (!item)
            break;
    }
    tsm_buf_release(&body);
    return all && rc == TSM_OK;
}

/* ---- what nobody tells by himself ------------------------------------------------------------ */

/* Wants the lists of shards that have been in doubt for a while. */
static void ask(struct tsm_files *f)
{
    struct tsm_buf body = {0};
    int64_t now = tsm_monotonic();
    pthread_mutex_lock(&f->mutex);
    for (size_t i = 0; i < f->n && body.len < ASK_SHARDS * 8; i++)
        if (f->items[i]->doubt) {
            tsm_put_be64(tsm_buf_room(&body, 8), f->items[i]->shard);
            body.len += 8;
        }
    pthread_mutex_unlock(&f->mutex);
    if (!body.len) {
        f->ask_after = ASK_MS * TSM_MSEC;
        f->ask_at = now + f->ask_after;
    } else if (now >= f->ask_at) {
        propose(f, TSM_ENTRY_FLUSH, &body, NULL);
        if (f->ask_after < ASK_MOST_MS * TSM_MSEC)
            f->ask_after *= 2;
        f->ask_at = tsm_monotonic() + f->ask_after;
    }
    tsm_buf_release(&body);
}

/* ---- the thread ------------------------------------------------------------------------------ */

/* All get the leader's files. So one with a damaged file lets somebody else lead, and gets the
 * others'. So does one whose disk fails. They go round: two of them may have the same damage, when
 * one has got its data from the other. A member that needs a snapshot cannot take over: it gets
 * none while there is damage. */
static bool hand_over(struct tsm_files *f)
{
    struct tsm_raft_group_member members[TSM_RAFT_MEMBERS_MOST];
    size_t n = tsm_raft_group(f->node->raft, members, TSM_RAFT_MEMBERS_MOST), self = 0;
    n = n < TSM_RAFT_MEMBERS_MOST ? n : TSM_RAFT_MEMBERS_MOST;
    struct tsm_raft_status st;
    tsm_raft_status(f->node->raft, &st);
    while (self < n && !members[self].self)
        self++;
    for (size_t i = 1; i < n; i++) {
        const struct tsm_raft_group_member *m = &members[(self + i) % n];
        if (!m->self && !tsm_member_trouble(m) && m->report.last >= st.checkpoint &&
            tsm_raft_transfer(f->node->raft, m->id, NULL) == TSM_OK)
            return true;
    }
    return false;
}

/* When the lead comes back, all may have damage. Then each stays for a while, and tells the lists
 * of its sound shards: without those nobody might ever be repaired. */
static void give_way(struct tsm_files *f)
{
    if (atomic_load(&f->node->failing_since)) {
        (void)hand_over(f);
        return;
    }
    tsm_files_reread_damaged(f);
    if (tsm_files_has_damage(f) && tsm_monotonic() - f->led_since >= f->stay && hand_over(f) &&
        f->stay < STAY_MOST_MS * TSM_MSEC)
        f->stay = f->stay ? 2 * f->stay : STAY_MS * TSM_MSEC;
}

static void work(struct tsm_files *f)
{
    bool alone, leader = leads(f, &alone);
    if (alone || atomic_load(&f->node->complete_from))
        return;
    if (!f->led)
        f->led_since = tsm_monotonic();
    if (!tsm_files_has_damage(f))
        f->stay = 0;
    if (leader) {
        give_way(f);
        leader = leads(f, &alone);
    }
    if (f->led && !leader)
        tsm_files_compare_changed(f);
    pthread_mutex_lock(&f->work);
    tsm_files_follow_meta(f);
    pthread_mutex_unlock(&f->work);
    pthread_mutex_lock(&f->mutex);
    f->look |= leader && !f->led; /* what the last leader has told may not be here */
    f->led = leader;
    bool look = f->look && f->ncuts;
    struct tsm_files_cut cut = f->ncuts ? f->cuts[(f->ncuts - 1) % TSM_FILES_CUTS]
                                        : (struct tsm_files_cut){0};
    f->look &= !(look && leader);
    pthread_mutex_unlock(&f->mutex);
    if (!leader) {
        tsm_files_settle_all(f);
    } else if (look && !tell(f, &cut)) {
        pthread_mutex_lock(&f->mutex);
        f->look = true;
        pthread_mutex_unlock(&f->mutex);
    }
    ask(f);
}

static void *files_main(void *arg)
{
    struct tsm_files *f = arg;
    while (!tsm_files_is_closing(f)) {
        work(f);
        pthread_mutex_lock(&f->mutex);
        if (!f->closing)
            tsm_cond_wait_for(&f->changed, &f->mutex, LOOK_MS * TSM_MSEC);
        pthread_mutex_unlock(&f->mutex);
    }
    return NULL;
}

struct tsm_files *tsm_files_new(struct tsm_data_node *n)
{
    struct tsm_files *f = tsm_calloc(1, sizeof *f);
    f->node = n;
    f->ask_after = ASK_MS * TSM_MSEC;
    f->ask_at = tsm_monotonic() + f->ask_after;
    pthread_mutex_init(&f->work, NULL);
    pthread_mutex_init(&f->mutex, NULL);
    pthread_cond_init(&f->changed, NULL);
    return f;
}

void tsm_files_remember(struct tsm_files *f, struct tsm_str snapshot)
{
    if (!f)
        return;
    tsm_buf_str(&f->before_bytes, snapshot);
    tsm_snapshot_decode(f->before_bytes.data, f->before_bytes.len, &f->before, NULL);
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
    tsm_job_stop(&f->thread);
}

static void forget_all(struct tsm_files *f)
{
    for (size_t i = 0; i < f->n; i++)
        tsm_files_free_item(f->items[i]);
    f->n = f->ncuts = 0;
    tsm_meta_unref(f->meta);
    f->meta = NULL;
    tsm_snapshot_release(&f->before);
    tsm_buf_release(&f->before_bytes);
}

void tsm_files_free(struct tsm_files *f)
{
    if (!f)
        return;
    forget_all(f);
    tsm_free(f->items);
    pthread_mutex_destroy(&f->work);
    pthread_mutex_destroy(&f->mutex);
    pthread_cond_destroy(&f->changed);
    tsm_free(f);
}

/* ---- who applies entries --------------------------------------------------------------------- */

void tsm_files_flushed(struct tsm_files *f, uint64_t index, uint64_t mark, struct tsm_str body)
{
    if (!f)
        return;
    pthread_mutex_lock(&f->mutex);
    f->cuts[f->ncuts++ % TSM_FILES_CUTS] = (struct tsm_files_cut){index, mark};
    for (size_t at = 0; at + 8 <= body.n; at += 8) {
        struct tsm_files_item *item = tsm_files_find(f, tsm_get_be64((const uint8_t *)body.p + at));
        if (item)
            item->wanted = true;
    }
    f->look = true;
    pthread_cond_signal(&f->changed);
    pthread_mutex_unlock(&f->mutex);
}

static int agree_on(struct tsm_files *f, uint64_t index, const uint8_t *p, size_t n,
                    struct tsm_err *err)
{
    struct tsm_snapshot list;
    int rc = tsm_snapshot_decode(p, n, &list, err);
    if (rc == TSM_OK && list.n == 1) {
        const struct tsm_snapshot_shard *s = list.shards;
        struct tsm_files_item *item = tsm_files_take(f, s->db, s->rp, s->shard);
        tsm_free(item->agreed);
        item->agreed = tsm_alloc(n);
        memcpy(item->agreed, p, n);
        item->nagreed = n;
        item->cut = index;
        item->wanted = item->doubt = false;
        item->settled = tsm_files_is_as_agreed(item) && tsm_files_is_unchanged(f, item);
        if (!item->settled)
            f->look = true; /* if it leads: the list may be that of the last leader */
    }
    tsm_snapshot_release(&list);
    return rc;
}

int tsm_files_agree(struct tsm_files *f, struct tsm_str body, struct tsm_err *err)
{
    const uint8_t *p = (const uint8_t *)body.p, *end = p + body.n;
    if (!f)
        return TSM_OK;
    if (body.n < 8)
        return tsm_err_set(err, TSM_ECORRUPT, "entry of the log: a bad list of files");
    uint64_t index = tsm_get_be64(p), n = 0;
    int rc = TSM_OK;
    p += 8;
    pthread_mutex_lock(&f->mutex);
    while (p < end && rc == TSM_OK) {
        size_t head = tsm_get_uvarint(p, (size_t)(end - p), &n);
        if (!head || n > (size_t)(end - p) - head)
            rc = tsm_err_set(err, TSM_ECORRUPT, "entry of the log: a bad list of files");
        else
            rc = agree_on(f, index, p + head, n, err);
        p += rc == TSM_OK ? head + n : 0;
    }
    pthread_cond_signal(&f->changed);
    pthread_mutex_unlock(&f->mutex);
    return rc;
}

void tsm_files_pause(struct tsm_files *f)
{
    if (f)
        pthread_mutex_lock(&f->work);
}

void tsm_files_resume(struct tsm_files *f)
{
    if (!f)
        return;
    pthread_mutex_lock(&f->mutex);
    forget_all(f);
    pthread_mutex_unlock(&f->mutex);
    pthread_mutex_unlock(&f->work);
}

/* ---- any thread ------------------------------------------------------------------------------ */

void tsm_files_doubt(struct tsm_files *f)
{
    pthread_mutex_lock(&f->mutex);
    for (size_t i = 0; i < f->n; i++) {
        f->items[i]->settled = false;
        f->items[i]->doubt = true;
    }
    pthread_mutex_unlock(&f->mutex);
}

void tsm_files_compare_changed(struct tsm_files *f)
{
    if (!f)
        return;
    pthread_mutex_lock(&f->mutex);
    for (size_t i = 0; i < f->n; i++)
        f->items[i]->settled = f->items[i]->settled && tsm_files_is_unchanged(f, f->items[i]);
    pthread_mutex_unlock(&f->mutex);
}

/* The path of a file with this content, or NULL; *shard is what it belongs to. */
static char *find_file(struct tsm_files *f, uint64_t digest, uint64_t size, uint64_t *shard)
{
    struct tsm_buf path = {0};
    pthread_mutex_lock(&f->mutex);
    for (size_t i = 0; i < f->n && !path.len; i++) {
        const struct tsm_snapshot_shard *s = f->items[i]->own.n ? f->items[i]->own.shards : NULL;
        for (size_t j = 0; s && j < s->n && !path.len; j++)
            if (s->files[j].digest == digest && s->files[j].size == size) {
                char *dir = tsm_path_shard(f->node->dir, s->db, s->rp, s->shard);
                tsm_buf_printf(&path, "%s/%.*s", dir, (int)s->files[j].name.n, s->files[j].name.p);
                tsm_free(dir);
                *shard = s->shard;
            }
    }
    pthread_mutex_unlock(&f->mutex);
    return path.len ? tsm_buf_detach(&path, NULL) : NULL;
}

/* Who asks has made another file. It may be this one that is wrong, if it was damaged before its
 * digest was taken: then nobody is to get it. */
bool tsm_files_answer(struct tsm_files *f, struct tsm_str question, struct tsm_raft_answer *answer)
{
    uint64_t n[2], shard = 0;
    if (!f || !tsm_question_parse(question, "bytes", n, 2))
        return false;
    char *path = find_file(f, n[0], n[1], &shard);
    bool damaged = path && tsm_node_is_damaged(f->node, path);
    if (damaged)
        tsm_files_damaged(f, shard, tsm_str_of(strrchr(path, '/') + 1));
    bool sent = path && !damaged && tsm_answer_file(f->node->fs, path, 0, answer);
    tsm_free(path);
    return sent;
}
