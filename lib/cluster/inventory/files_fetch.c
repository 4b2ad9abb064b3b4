/* cluster/inventory/files_fetch.c: serves and fetches files by digest, and repairs shards. */
#include <inttypes.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "base/time.h"
#include "cluster/inventory/files_impl.h"
#include "cluster/group.h"
#include "query/change/missed.h"
#include "store/disk/data_dir.h"
#include "store/disk/evict.h"
#include "store/disk/shard_lock.h"
#include "base/banned.h"

/* ---- answering ------------------------------------------------------------------------------- */

struct request {
    uint64_t shard; /* 0: any */
    uint64_t digest, size;
    struct tsm_raft_answer *answer;
    bool found, sent;
};

/* Deletes are appended, so an earlier tombstone file is mostly the beginning of the present one. */
static void send_tombstones(const struct tsm_fs *fs, const char *path, struct request *r)
{
    struct tsm_buf bytes = {0};
    r->found = tsm_fs_read_file(fs, path, SIZE_MAX, &bytes, NULL) == TSM_OK &&
               bytes.len >= r->size && XXH3_64bits(bytes.data, r->size) == r->digest &&
               tsm_files_verify_blocks(fs, path, NULL) == TSM_OK;
    r->sent = r->found && tsm_raft_answer_write(r->answer, bytes.data, r->size);
    tsm_buf_release(&bytes);
}

/* An adopted file may have been damaged before its digest was taken: nobody is to get that. */
static void send_data(const struct tsm_fs *fs, const char *path, struct request *r)
{
    struct tsm_listed_file now = {0};
    r->found = tsm_inventory_measure(fs, path, &now, NULL) == TSM_OK && now.digest == r->digest &&
               tsm_files_verify_blocks(fs, path, NULL) == TSM_OK;
    r->sent = r->found && tsm_answer_file(fs, path, 0, r->answer);
}

/* The content decides, so that a member whose inventory is lost can help, too. */
static void search_shard(struct tsm_files *f, const struct tsm_backup_file *s, struct request *r)
{
    const struct tsm_data_node *n = f->node;
    struct tsm_snapshot here = {0};
    struct tsm_inventory v;
    char *folder = tsm_path_shard(n->dir, s->db, s->rp, s->shard);
    (void)tsm_inventory_load(n->fs, folder, &v, NULL);
    (void)tsm_snapshot_list_shard(n->fs, n->dir, s->db, s->rp, s->shard, &here, NULL);
    for (size_t i = 0; here.n && i < here.shards->n && !r->found; i++) {
        const struct tsm_snapshot_file *file = &here.shards->files[i];
        const char *name = tsm_arena_str(&here.arena, file->name).p;
        const struct tsm_listed_file *listed = tsm_inventory_find(&v, name);
        uint64_t digest = listed ? listed->digest : 0;
        if (tsm_inventory_is_tombstone(name) && file->size >= r->size)
            send_tombstones(n->fs, tsm_inventory_path(&v, name), r);
        else if (file->size == r->size && (!digest || digest == r->digest))
            send_data(n->fs, tsm_inventory_path(&v, name), r);
        if (digest == r->digest && !r->found)
            tsm_files_suspect(f, s->shard);
    }
    tsm_snapshot_release(&here);
    tsm_inventory_release(&v);
    tsm_free(folder);
}

bool tsm_files_answer_content(struct tsm_files *f, struct tsm_str question,
                              struct tsm_raft_answer *answer)
{
    const struct tsm_meta *m;
    uint64_t numbers[3] = {0};
    size_t n;
    if (!tsm_question_parse(question, "bytes", numbers, 3) ||
        tsm_engine_meta(f->node->engine, &m, NULL) != TSM_OK)
        return false;
    struct request r = {
        .digest = numbers[0], .size = numbers[1], .shard = numbers[2], .answer = answer};
    struct tsm_backup_file *shards = tsm_backup_shards(m, &n);
    for (size_t i = n; !r.found && i-- > 0;)
        if (shards[i].shard == r.shard)
            search_shard(f, &shards[i], &r);
    tsm_free(shards);
    tsm_meta_unref(m);
    return r.sent;
}

/* ---- asking ---------------------------------------------------------------------------------- */

struct fetching {
    struct tsm_files *files;
    struct tsm_file *to;
};

static int take_content(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    struct fetching *g = ctx;
    if (tsm_files_is_closing(g->files))
        return tsm_err_set(err, TSM_ECLOSING, "shutting down");
    tsm_raft_count_bytes(g->files->node->raft, TSM_FETCH_REPAIR, n);
    return tsm_file_write(g->to, p, n, err);
}

/* Asks the leader first. A silent member would hold up all other shards until the timeout. */
int tsm_files_fetch(void *source, const struct tsm_snapshot_file *file, struct tsm_file *to,
                    struct tsm_err *err)
{
    const struct tsm_files_source *s = source;
    struct fetching g = {s->files, to};
    struct tsm_raft_group_member members[TSM_RAFT_MEMBERS_MOST];
    struct tsm_raft_node *raft = g.files->node->raft;
    struct tsm_buf question = {0};
    size_t n = tsm_raft_group(raft, members, TSM_RAFT_MEMBERS_MOST);
    struct tsm_raft_status st;
    tsm_raft_status(raft, &st);
    if (st.installs) /* which occupies the connection to its sender */
        return tsm_err_set(err, TSM_EBUSY, "a snapshot is going to replace all files");
    if (tsm_raft_check_room(raft, file->size, err) != TSM_OK)
        return TSM_ENOSPC;
    int rc = tsm_err_set(err, TSM_ENOTFOUND, "no member has the file");
    tsm_buf_printf(&question, "bytes %" PRIu64 " %" PRIu64 " %" PRIu64, file->digest, file->size,
                   s->shard);
    for (int leader = 1; leader >= 0; leader--)
        for (size_t i = 0;
             i < n && i < TSM_RAFT_MEMBERS_MOST && (rc == TSM_ENOTFOUND || rc == TSM_EIO); i++)
            if (!members[i].self && members[i].leads == leader && to->size == 0 &&
                (leader || !tsm_member_is_silent(&members[i])))
                rc = tsm_raft_ask_member(raft, members[i].address, tsm_buf_view(&question),
                                         take_content, &g, err);
    tsm_buf_release(&question);
    return rc;
}

/* ---- healing --------------------------------------------------------------------------------- */

#define MEMBERS_FIRST (3 * TSM_SEC) /* before the pool is asked, which may be slow or cost money */

struct healing {
    struct tsm_files_source source;
    struct tsm_files_item *item;
    bool asks_pool;
};

static int fetch_anywhere(void *ctx, const struct tsm_snapshot_file *file, struct tsm_file *to,
                          struct tsm_err *err)
{
    struct healing *h = ctx;
    struct fetching g = {h->source.files, to};
    const struct tsm_backup_file object = {.db = tsm_str_of(h->item->db),
                                           .rp = tsm_str_of(h->item->rp),
                                           .shard = h->item->shard,
                                           .name = file->name.p,
                                           .size = file->size,
                                           .digest = file->digest};
    int rc = tsm_files_fetch(&h->source, file, to, err);
    if ((rc != TSM_ENOTFOUND && rc != TSM_EIO) || to->size || !h->asks_pool ||
        tsm_file_kind(object.name) == TSM_KIND_TAIL)
        return rc;
    rc = tsm_files_read_pool(g.files->node, &object, take_content, &g, err);
    /* A pool that hangs must not hold up the other files. */
    h->asks_pool = rc == TSM_OK || rc == TSM_ENOTFOUND;
    h->item->pool_at = tsm_monotonic() + TSM_MINUTE;
    return rc;
}

/* No fence is needed, as the bytes are the listed ones. A flush or a delete that fails at the
 * damaged file would hold up a fence. */
static int put_back(struct tsm_files *f, const struct tsm_files_item *item,
                    const struct tsm_exchange *x, const struct tsm_listed_file *file,
                    struct tsm_err *err)
{
    struct tsm_inventory now = {0};
    struct tsm_lock lock = {0};
    int rc = tsm_data_make_shard(x->fs, item->folder, err);
    if (rc == TSM_OK)
        rc = tsm_delete_lock_take(x->fs, item->folder, TSM_FILES_HOLDER, &lock, err);
    if (rc == TSM_OK)
        rc = tsm_inventory_load(x->fs, item->folder, &now, err);
    const struct tsm_listed_file *listed = tsm_inventory_find(&now, file->name);
    if (rc == TSM_OK && listed && listed->digest == file->digest)
        rc = tsm_exchange_put_back(x, err);
    if (rc == TSM_OK && !tsm_files_is_live(f, item->shard) && !now.id) /* its drop is over */
        rc = tsm_data_remove_shard(x->fs, x->dir, tsm_str_of(item->db), tsm_str_of(item->rp),
                                   item->shard, err);
    tsm_lock_release(&lock);
    tsm_inventory_release(&now);
    return rc;
}

static int restore_file(struct healing *h, const struct tsm_listed_file *file, struct tsm_err *err)
{
    struct tsm_files *f = h->source.files;
    struct tsm_files_item *item = h->item;
    struct tsm_snapshot_file one = {
        .name = tsm_str_of(file->name), .size = file->size, .digest = file->digest};
    struct tsm_snapshot_shard shard = {.db = tsm_str_of(item->db),
                                       .rp = tsm_str_of(item->rp),
                                       .shard = item->shard,
                                       .files = &one,
                                       .n = 1};
    const struct tsm_snapshot wanted = {.shards = &shard, .n = 1};
    const struct tsm_exchange x = {.fs = f->node->fs,
                                   .dir = f->node->dir,
                                   .wanted = &wanted,
                                   .fetch = fetch_anywhere,
                                   .ctx = h};
    int rc = tsm_exchange_gather(&x, err);
    if (rc == TSM_OK)
        rc = put_back(f, item, &x, file, err);
    if (rc == TSM_OK) {
        tsm_files_forget_corrupt(item, file->name);
        atomic_fetch_add(&f->healed, 1);
    }
    return rc;
}

static bool needs_copy(const struct tsm_listed_file *file)
{
    return file->digest && file->state != TSM_LISTED_INTACT && file->state != TSM_LISTED_STALE;
}

static void restore_all(struct tsm_files *f, struct tsm_files_item *item,
                        const struct tsm_inventory *v)
{
    struct tsm_err err;
    int64_t now = tsm_monotonic();
    struct healing h = {
        {f, item->shard}, item, now >= item->pool_at && now - item->damaged_since > MEMBERS_FIRST};
    uint64_t bytes = 0;
    for (size_t i = 0; i < v->n; i++)
        bytes += needs_copy(&v->files[i]) ? v->files[i].size : 0;
    tsm_raft_expect_bytes(f->node->raft, TSM_FETCH_REPAIR, bytes);
    for (size_t i = 0; i < v->n && tsm_files_has_peers(f) && !tsm_files_is_closing(f); i++) {
        const struct tsm_listed_file *file = &v->files[i];
        if (needs_copy(file))
            tsm_files_note_result(f, item, restore_file(&h, file, &err), &err);
    }
    tsm_raft_expect_bytes(f->node->raft, TSM_FETCH_REPAIR, 0);
    int rc = tsm_missed_deletes_apply(v->fs, item->folder, item->shard, TSM_FILES_HOLDER, &err);
    tsm_files_note_result(f, item, rc, &err);
    if (rc == TSM_ECORRUPT)
        tsm_files_suspect(f, item->shard);
}

static int renew_notes(void *fs, const char *folder, struct tsm_err *err)
{
    return tsm_evict_settle(fs, folder, TSM_FILES_HOLDER, err);
}

/* The engine has learnt types and newest times without the damaged files. */
static int read_again(struct tsm_files *f, const struct tsm_files_item *item, struct tsm_err *err)
{
    struct tsm_engine *e = f->node->engine;
    struct tsm_engine_fence *fence;
    struct tsm_fs fs = *f->node->fs;
    int rc = tsm_engine_hold(e, tsm_str_of(item->db), tsm_str_of(item->rp), item->shard, UINT64_MAX,
                             &fence, err);
    if (rc != TSM_OK)
        return rc;
    tsm_engine_forget_frontier(e, fence);
    rc = tsm_engine_exchange(e, fence, renew_notes, &fs, err);
    tsm_engine_lift(e, fence);
    return rc;
}

/* Whether a delete explains why the files differ from the list. The next flush by the clock brings
 * a new one. Asking for it now would flush all databases. The caller holds the mutex. */
static bool is_ahead(struct tsm_files *f, const struct tsm_files_item *item)
{
    struct tsm_data_node *n = f->node;
    uint64_t deleted = atomic_load(&tsm_node_last_in(n, tsm_str_of(item->db))->deleted);
    return n->flush_interval > 0 && deleted > atomic_load(&n->flushed) &&
           tsm_files_descend(f, item);
}

void tsm_files_heal(struct tsm_files *f, struct tsm_files_item *item)
{
    struct tsm_inventory v;
    struct tsm_err err;
    bool intact = tsm_files_check(f, item, &v);
    if (v.damaged) {
        restore_all(f, item, &v);
        tsm_inventory_release(&v);
        intact = tsm_files_check(f, item, &v);
    }
    uint64_t hash = tsm_files_hash_inventory(&v);
    pthread_mutex_lock(&f->mutex);
    bool was_damaged = item->cause;
    item->tried_at = tsm_monotonic();
    if (intact && !was_damaged && hash == item->hash && item->base != item->edit)
        tsm_files_note_equal(item);
    bool differs = item->hash ? hash != item->hash : v.n > 0;
    /* A list that is on its way ends the doubt before it costs anything. */
    if ((item->match == TSM_MATCH_DONE || !item->agreed.len) &&
        (!intact || item->unsure || (differs && !is_ahead(f, item))))
        tsm_files_set_match(item, TSM_MATCH_DOUBTED);
    pthread_mutex_unlock(&f->mutex);
    tsm_inventory_release(&v);
    if (intact && was_damaged && tsm_files_note_result(f, item, read_again(f, item, &err), &err))
        tsm_files_end_damage(f, item);
}
