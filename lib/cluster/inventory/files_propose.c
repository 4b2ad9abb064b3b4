/*
 * cluster/inventory/files_propose.c: the leader proposes a new file list for each changed shard.
 *
 * The leader proposes its own files only if they are intact and derive from the last list.
 * Otherwise it chooses among the voters' lists. A list is always the whole set of one member.
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/pack.h"
#include "base/time.h"
#include "cluster/inventory/files_impl.h"
#include "cluster/group.h"
#include "format/tail.h"
#include "pool/pool.h"
#include "store/disk/data_dir.h"
#include "base/banned.h"

enum { BODY_BYTES = 512 << 10 /* of an entry, about */, HANGS_MS = 3000 };
#define PATIENCE (10 * TSM_SEC) /* with a member that may have a better result later */
#define MAJORITY_WAIT (5 * TSM_SEC)

/* ---- choosing -------------------------------------------------------------------------------- */

struct poll {
    struct tsm_files_offer offers[TSM_RAFT_MEMBERS_MOST + 1]; /* the leader's is the first */
    size_t n, voters;
    size_t behind; /* voters that wait for a snapshot, and so have no result */
};

static bool can_be_asked(const struct tsm_raft_group_member *m)
{
    return m->role == TSM_RAFT_VOTER && !m->self && !tsm_member_is_silent(m) &&
           m->report.durable_ms < HANGS_MS;
}

static void release_poll(struct poll *p)
{
    for (size_t i = 0; i < p->n; i++)
        tsm_snapshot_release(&p->offers[i].list);
    *p = (struct poll){0};
}

static void ask_voters(struct tsm_files *f, uint64_t shard, uint64_t cut, bool count,
                       struct poll *p)
{
    struct tsm_raft_group_member members[TSM_RAFT_MEMBERS_MOST];
    size_t n = tsm_raft_group(f->node->raft, members, TSM_RAFT_MEMBERS_MOST);
    for (size_t i = 0; i < n && i < TSM_RAFT_MEMBERS_MOST; i++) {
        const struct tsm_raft_group_member *m = &members[i];
        p->voters += m->role == TSM_RAFT_VOTER;
        if (can_be_asked(m) && m->report.last < cut && m->report.behind_ms * TSM_MSEC > PATIENCE)
            p->behind++;
        else if (can_be_asked(m))
            p->n += tsm_files_ask_offer(f, m->address, shard, cut, count, &p->offers[p->n]);
    }
}

/* How many members have the same files, or are known to have the same points. */
static size_t support(const struct poll *p, const struct tsm_files_offer *o)
{
    size_t n = 0;
    for (size_t i = 0; i < p->n; i++)
        n += p->offers[i].rank > TSM_OFFER_DAMAGED &&
             (p->offers[i].hash == o->hash ||
              (o->points.digest && p->offers[i].points.digest == o->points.digest));
    return n;
}

/* Whether every voter that can have a result has told it. */
static bool is_complete(const struct poll *p)
{
    size_t n = p->behind;
    for (size_t i = 0; i < p->n; i++)
        n += p->offers[i].rank != TSM_OFFER_LATER;
    return n >= p->voters;
}

/* last: the hash of the group's list. */
static bool is_eligible(const struct poll *p, const struct tsm_files_offer *o, uint64_t last)
{
    if (o->rank >= TSM_OFFER_UNSURE)
        return true;
    if (o->rank <= TSM_OFFER_DAMAGED || !is_complete(p))
        return false;
    return o->rank == TSM_OFFER_LOSSY ||
           (support(p, o) > p->voters / 2 && (o->rank == TSM_OFFER_UNLISTED || o->hash == last));
}

/* first: the shard has had no list yet, so no inventory proves more than another. */
static bool is_better(const struct poll *p, const struct tsm_files_offer *a,
                      const struct tsm_files_offer *b, bool first)
{
    if (a->rank != b->rank && (!first || a->rank < TSM_OFFER_UNSURE || b->rank < TSM_OFFER_UNSURE))
        return a->rank > b->rank;
    if (a->base != b->base)
        return a->base > b->base;
    if (support(p, a) != support(p, b))
        return support(p, a) > support(p, b);
    return a->points.count > b->points.count;
}

static struct tsm_files_offer *find_best(struct poll *p, uint64_t last, bool first)
{
    struct tsm_files_offer *best = NULL;
    for (size_t i = 0; i < p->n && p->n > p->voters / 2; i++)
        if (is_eligible(p, &p->offers[i], last) &&
            (!best || is_better(p, &p->offers[i], best, first)))
            best = &p->offers[i];
    return best;
}

static bool may_get_better(const struct poll *p, const struct tsm_files_offer *best)
{
    for (size_t i = 0; i < p->n; i++)
        if (p->offers[i].rank == TSM_OFFER_LATER &&
            (p->offers[i].base > best->base || best->rank != TSM_OFFER_SURE))
            return true;
    return false;
}

/* The first list of a shard that predates the inventory: the majority wins, by files or else by
 * points. If all differ, the most points win. */
static struct tsm_files_offer *vote(struct tsm_files *f, struct tsm_files_item *item,
                                    const struct tsm_files_cut *cut, struct poll *p)
{
    struct tsm_files_offer *best = find_best(p, 0, true);
    if (!best || support(p, best) > p->voters / 2)
        return best;
    release_poll(p);
    (void)tsm_files_offer(f, item, cut->mark, true, &p->offers[p->n++], &(struct tsm_err){0});
    ask_voters(f, item->shard, cut->index, true, p);
    best = find_best(p, 0, true);
    bool counted = is_complete(p);
    for (size_t i = 0; i < p->n; i++)
        counted &= p->offers[i].rank < TSM_OFFER_UNSURE || p->offers[i].points.digest;
    if (!counted && is_complete(p))
        tsm_files_suspect(f, item->shard);
    return best && (counted || support(p, best) > p->voters / 2) ? best : NULL;
}

/* p has the leader's offer. NULL: none will do for now. */
static struct tsm_files_offer *choose(struct tsm_files *f, struct tsm_files_item *item,
                                      const struct tsm_files_cut *cut, struct poll *p)
{
    pthread_mutex_lock(&f->mutex);
    bool first = !item->edit && item->shard <= f->old_shards;
    uint64_t last = item->hash;
    pthread_mutex_unlock(&f->mutex);
    ask_voters(f, item->shard, cut->index, false, p);
    struct tsm_files_offer *best = first ? vote(f, item, cut, p) : find_best(p, last, false);
    if (best && may_get_better(p, best)) {
        item->polled_since = item->polled_since ? item->polled_since : tsm_monotonic();
        if (tsm_monotonic() - item->polled_since < PATIENCE)
            return NULL;
    }
    item->polled_since = 0;
    if (best)
        best->list.meta = tsm_str_of(best->rank == TSM_OFFER_LOSSY ? TSM_REASON_LOSS
                                                                   : TSM_REASON_CHOICE);
    return best;
}

/* ---- proposing ------------------------------------------------------------------------------- */

static bool is_due(struct tsm_files *f, const struct tsm_files_item *item,
                   const struct tsm_files_cut *cut)
{
    struct tsm_inventory v;
    bool loaded = tsm_inventory_load(f->node->fs, item->folder, &v, NULL) == TSM_OK;
    uint64_t hash = tsm_files_hash_inventory(&v);
    pthread_mutex_lock(&f->mutex);
    bool changed = !loaded || v.npending || (item->hash ? hash != item->hash : v.n > 0);
    /* Else the leader has to take over the list of this flush itself. */
    bool due = item->wanted || (tsm_files_descend(f, item) ? changed : item->cut < cut->index);
    pthread_mutex_unlock(&f->mutex);
    tsm_inventory_release(&v);
    return due;
}

/* Adds the next list of a shard. False: it is to be tried again for this flush. */
static bool add_next_list(struct tsm_files *f, struct tsm_files_item *item,
                          const struct tsm_files_cut *cut, struct tsm_buf *body)
{
    struct tsm_buf list = {0};
    struct poll p = {.n = 1};
    struct tsm_files_offer *chosen = NULL, *own = p.offers;
    int rc = tsm_files_offer(f, item, cut->mark, false, own, &(struct tsm_err){0});
    pthread_mutex_lock(&f->mutex);
    uint64_t edit = item->edit;
    bool trusted = own->rank == TSM_OFFER_SURE && tsm_files_descend(f, item);
    bool same = own->hash == item->hash && !item->wanted;
    pthread_mutex_unlock(&f->mutex);
    own->list.meta = tsm_str_of(TSM_REASON_EDIT);
    if (trusted)
        chosen = same ? NULL : own;
    else if (rc == TSM_OK)
        chosen = choose(f, item, cut, &p);
    if (chosen) {
        chosen->list.index = edit + 1;
        tsm_snapshot_encode(&chosen->list, &list);
        tsm_pack_text(body, tsm_buf_view(&list));
    }
    /* Newer points, and a shard that nobody has intact, wait for the next flush. */
    bool done = trusted || chosen || rc == TSM_ENOTFOUND || (p.voters && is_complete(&p));
    tsm_buf_release(&list);
    release_poll(&p);
    return done;
}

static int propose_lists(struct tsm_files *f, struct tsm_buf *body)
{
    size_t len;
    if (body->len <= 8)
        return TSM_OK;
    uint8_t *bytes = tsm_entry_body(TSM_ENTRY_FILES, tsm_buf_view(body), &len);
    body->len = 8;
    return tsm_node_propose(f->node, bytes, len, NULL);
}

bool tsm_files_propose_lists(struct tsm_files *f, const struct tsm_files_cut *cut)
{
    struct tsm_buf body = {0};
    struct tsm_files_item *item;
    bool all = true;
    /* A shard that cannot be flushed has no offer, and does not stop the others. */
    (void)tsm_engine_wait_flushed(f->node->engine, cut->mark, NULL);
    tsm_put_be64(tsm_buf_room(&body, 8), cut->index);
    body.len = 8;
    for (uint64_t shard = 0; (item = tsm_files_next(f, &shard));)
        if (body.len > BODY_BYTES)
            all = false;
        else if (tsm_files_are_current(f) && is_due(f, item, cut))
            all &= tsm_node_leads(f->node) && add_next_list(f, item, cut, &body);
    all &= propose_lists(f, &body) == TSM_OK;
    tsm_buf_release(&body);
    return all;
}

/* ---- before pool objects are released -------------------------------------------------------- */

/* Of the tails in all inventories. 0: some inventory cannot be read. */
static uint64_t hash_tails(struct tsm_files *f)
{
    const struct tsm_meta *m;
    uint64_t sum = 0;
    size_t n;
    int rc = tsm_engine_meta(f->node->engine, &m, NULL);
    if (rc != TSM_OK)
        return 0;
    struct tsm_backup_file *shards = tsm_backup_shards(m, &n);
    for (size_t i = 0; i < n && rc == TSM_OK; i++) {
        struct tsm_inventory v;
        char *folder = tsm_path_shard(f->node->dir, shards[i].db, shards[i].rp, shards[i].shard);
        rc = tsm_inventory_load(f->node->fs, folder, &v, NULL);
        for (size_t k = 0; k < v.n; k++)
            sum += strstr(v.files[k].name, TSM_TAIL_SUFFIX) ? v.files[k].digest + 2 : 0;
        tsm_inventory_release(&v);
        tsm_free(folder);
    }
    tsm_free(shards);
    tsm_meta_unref(m);
    return rc == TSM_OK ? sum | 1 : 0;
}

bool tsm_files_answer_tails(struct tsm_files *f, struct tsm_str question,
                            struct tsm_raft_answer *answer)
{
    uint8_t bytes[8];
    if (!tsm_str_eq(question, TSM_STR("tails")) ||
        atomic_load(&f->node->complete_from) == UINT64_MAX)
        return false;
    tsm_put_be64(bytes, hash_tails(f));
    return tsm_raft_answer_write(answer, bytes, sizeof bytes);
}

static bool majority_has_tails(struct tsm_files *f)
{
    struct tsm_raft_group_member members[TSM_RAFT_MEMBERS_MOST];
    size_t n = tsm_raft_group(f->node->raft, members, TSM_RAFT_MEMBERS_MOST), voters = 0, same = 1;
    uint64_t own = hash_tails(f);
    for (size_t i = 0; i < n && i < TSM_RAFT_MEMBERS_MOST; i++) {
        struct tsm_buf answer = {0};
        voters += members[i].role == TSM_RAFT_VOTER;
        same += same <= n / 2 && can_be_asked(&members[i]) &&
                tsm_raft_ask_member(f->node->raft, members[i].address, TSM_STR("tails"),
                                    tsm_pool_collect, &answer, NULL) == TSM_OK &&
                answer.len == 8 && tsm_get_be64(answer.data) == own;
        tsm_buf_release(&answer);
    }
    return own && same > voters / 2;
}

/* Tools leave a damaged shard alone, so it does not hold up the others. */
static bool all_descend(struct tsm_files *f)
{
    bool all = tsm_files_are_current(f);
    pthread_mutex_lock(&f->mutex);
    for (size_t i = 0; i < f->n && all; i++)
        all = f->items[i]->cause ? f->items[i]->journal == TSM_JOURNAL_TRUSTED
                                 : tsm_files_descend(f, f->items[i]);
    pthread_mutex_unlock(&f->mutex);
    return all;
}

bool tsm_files_follow_lists(struct tsm_files *f)
{
    return !tsm_files_have_begun(f) || !tsm_files_has_peers(f) || all_descend(f);
}

int tsm_files_wait_for_majority(struct tsm_files *f, struct tsm_err *err)
{
    int64_t until = tsm_monotonic() + MAJORITY_WAIT;
    if (!tsm_files_have_begun(f) || !tsm_files_has_peers(f))
        return TSM_OK;
    for (int64_t pause = 0; tsm_monotonic() < until && !tsm_files_is_closing(f);
         pause += 10 * TSM_MSEC) {
        tsm_sleep(pause, NULL);
        if (all_descend(f) && majority_has_tails(f))
            return TSM_OK;
    }
    return tsm_err_set(err, TSM_EBUSY, "a majority of the group does not have the same files yet");
}
