/* cluster/files_settle.c: a member takes over the files of the leader that differ from its own. */
#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/wait.h"
#include "cluster/compactor.h"
#include "cluster/transfer/exchange.h"
#include "cluster/files_impl.h"
#include "cluster/group.h"
#include "store/disk/data_dir.h"
#include "store/disk/shard_lock.h"
#include "base/banned.h"

enum { LOCK_MS = 1000 };

/* ---- the others follow ----------------------------------------------------------------------- */

struct fetching {
    struct tsm_files *files;
    struct tsm_file *to;
};

static int take_content(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    struct fetching *g = ctx;
    if (tsm_files_is_closing(g->files))
        return tsm_err_set(err, TSM_ECLOSING, "shutting down");
    return tsm_file_write(g->to, p, n, err);
}

/* Asks the leader first. A silent member would hold up all other shards until the timeout. */
static int fetch(void *ctx, const struct tsm_snapshot_file *file, struct tsm_file *to,
                 struct tsm_err *err)
{
    struct fetching g = {ctx, to};
    struct tsm_raft_group_member members[TSM_RAFT_MEMBERS_MOST];
    struct tsm_raft_node *raft = g.files->node->raft;
    char question[80];
    size_t n = tsm_raft_group(raft, members, TSM_RAFT_MEMBERS_MOST);
    if (tsm_raft_check_room(raft, file->size, err) != TSM_OK)
        return TSM_ENOSPC;
    int rc = tsm_err_set(err, TSM_ENOTFOUND, "no member has the file");
    snprintf(question, sizeof question, "bytes %" PRIu64 " %" PRIu64, file->digest, file->size);
    for (int leader = 1; leader >= 0; leader--)
        for (size_t i = 0;
             i < n && i < TSM_RAFT_MEMBERS_MOST && (rc == TSM_ENOTFOUND || rc == TSM_EIO); i++)
            if (!members[i].self && members[i].leads == leader && to->size == 0 &&
                (leader || !tsm_member_is_silent(&members[i])))
                rc = tsm_raft_ask_member(raft, members[i].address, tsm_str_of(question),
                                         take_content, &g, err);
    return rc;
}

/* Whether another try follows; then after a pause. The first failure is told. */
static bool tries_again(struct tsm_files *f, int rc, unsigned tries, const struct tsm_err *err)
{
    if (rc == TSM_OK || tsm_files_is_closing(f))
        return false;
    if (!tries)
        tsm_node_say(f->node, "files of the leader cannot be taken over: %s; trying again",
                     err->msg);
    tsm_sleep(TSM_SEC, NULL);
    return true;
}

/* Once begun it has to be completed: a shard with some of its files would lack points. */
static int exchange_files(void *ctx, const char *dir, struct tsm_err *err)
{
    struct tsm_exchange *x = ctx;
    unsigned tries = 0;
    int rc;
    (void)dir;
    do
        rc = tsm_exchange_run(x, err);
    while (tries_again(x->ctx, rc, tries++, err));
    return rc;
}

/* The engine may fail to read the new files. Flushes and deletes wait until it has. */
static int exchange_in_engine(struct tsm_files *f, struct tsm_engine_fence *fence,
                              struct tsm_exchange *x, struct tsm_err *err)
{
    unsigned tries = 0;
    int rc;
    do
        rc = tsm_engine_exchange(f->node->engine, fence, exchange_files, x, err);
    while (tries_again(f, rc, tries++, err));
    return rc;
}

static int keep_lost(const struct tsm_exchange *x, const struct tsm_files_item *item,
                     struct tsm_err *err)
{
    const struct tsm_files *f = x->ctx;
    struct tsm_buf folder = {0};
    int rc = tsm_exchange_keep(x, &folder, err);
    if (rc == TSM_OK && folder.len)
        tsm_node_say(f->node, "the leader lacks files of %s/%s/%" PRIu64 "; they are kept in %s",
                     item->db, item->rp, item->shard, tsm_buf_cstr(&folder));
    tsm_buf_release(&folder);
    return rc;
}

/* The shard is held. It may have been dropped before. */
static int exchange_held(struct tsm_files *f, const struct tsm_files_item *item,
                         struct tsm_engine_fence *fence, struct tsm_exchange *x, bool *broken,
                         struct tsm_err *err)
{
    struct tsm_data_node *n = f->node;
    struct tsm_shard_lock lock = {0};
    const struct tsm_meta *m;
    int rc = tsm_engine_meta(n->engine, &m, err);
    if (rc == TSM_OK && !tsm_files_is_live(m, item->shard))
        rc = tsm_err_set(err, TSM_ENOTFOUND, "shard %" PRIu64 " has been dropped", item->shard);
    tsm_meta_unref(m);
    char *dir = tsm_path_shard(n->dir, tsm_str_of(item->db), tsm_str_of(item->rp), item->shard);
    if (rc == TSM_OK)
        rc = tsm_data_make_shard(n->fs, dir, err);
    if (rc == TSM_OK)
        rc = tsm_shard_lock_take(n->fs, dir, TSM_FILES_HOLDER, LOCK_MS, &lock, err);
    if (rc == TSM_OK)
        rc = keep_lost(x, item, err);
    if (rc == TSM_OK) {
        rc = exchange_in_engine(f, fence, x, err);
        *broken = rc != TSM_OK;
    }
    tsm_shard_lock_release(&lock);
    tsm_free(dir);
    return rc;
}

static int exchange(struct tsm_files *f, const struct tsm_files_item *item, uint64_t mark,
                    const struct tsm_snapshot *wanted, struct tsm_err *err)
{
    struct tsm_engine_fence *fence;
    struct tsm_exchange x = {.fs = f->node->fs,
                             .dir = f->node->dir,
                             .own = item->own.n ? item->own.shards : NULL,
                             .wanted = wanted,
                             .fetch = fetch,
                             .ctx = f};
    bool broken = false;
    int rc = tsm_exchange_gather(&x, err);
    if (rc == TSM_OK)
        rc = tsm_engine_hold(f->node->engine, tsm_str_of(item->db), tsm_str_of(item->rp),
                             item->shard, mark, &fence, err);
    if (rc != TSM_OK)
        return rc;
    rc = exchange_held(f, item, fence, &x, &broken, err);
    if (broken) /* the next start completes it, and takes later points from the log */
        tsm_engine_note_failure(f->node->engine, fence, err);
    else
        tsm_engine_lift(f->node->engine, fence);
    return rc;
}

static const struct tsm_files_cut *find_cut(const struct tsm_files *f, uint64_t index)
{
    for (size_t i = f->ncuts; i > 0 && i + TSM_FILES_CUTS > f->ncuts; i--)
        if (f->cuts[(i - 1) % TSM_FILES_CUTS].index == index)
            return &f->cuts[(i - 1) % TSM_FILES_CUTS];
    return NULL;
}

/* Compares with what is agreed, and takes over what differs. TSM_ENOTFOUND: the list is of no use
 * here. Any other error: later, perhaps. */
static int settle(struct tsm_files *f, struct tsm_files_item *item, struct tsm_err *err)
{
    struct tsm_snapshot wanted = {0};
    struct tsm_buf bytes = {0};
    if (tsm_compactor_has(f->node->compactor, item->shard))
        return tsm_err_set(err, TSM_ELOCKED, "shard %" PRIu64 " is being compacted", item->shard);
    pthread_mutex_lock(&f->mutex);
    const struct tsm_files_cut *cut = find_cut(f, item->cut);
    uint64_t index = item->cut, mark = cut ? cut->mark : 0;
    tsm_buf_add(&bytes, item->agreed, item->nagreed);
    pthread_mutex_unlock(&f->mutex);
    int rc = cut ? TSM_OK : tsm_err_set(err, TSM_ENOTFOUND, "the list is older than this process");
    if (rc == TSM_OK)
        rc = tsm_files_examine(f, item, mark, err);
    for (int tries = 0; rc == TSM_OK; tries++) {
        pthread_mutex_lock(&f->mutex);
        item->settled = tsm_files_is_as_agreed(item);
        if (item->settled)
            tsm_names_release(&item->damaged);
        bool over = item->settled || item->cut != index;
        /* A disk may change bytes that no checksum covers, and the digest from before is known. */
        item->unsure = tries && !over;
        pthread_mutex_unlock(&f->mutex);
        if (over || tries)
            break;
        rc = tsm_snapshot_decode(bytes.data, bytes.len, &wanted, err);
        if (rc == TSM_OK)
            rc = exchange(f, item, mark, &wanted, err);
        if (rc == TSM_OK)
            atomic_fetch_add(&f->node->counts.exchanged, 1);
        if (rc == TSM_OK)
            rc = tsm_files_examine(f, item, mark, err);
    }
    tsm_snapshot_release(&wanted);
    tsm_buf_release(&bytes);
    return rc;
}

void tsm_files_settle_all(struct tsm_files *f)
{
    for (uint64_t shard = 0; !tsm_files_is_closing(f);) {
        struct tsm_err err = {0};
        pthread_mutex_lock(&f->work);
        pthread_mutex_lock(&f->mutex);
        size_t at = tsm_files_place(f, shard);
        while (at < f->n && (f->items[at]->settled || f->items[at]->doubt || !f->items[at]->agreed))
            at++;
        struct tsm_files_item *item = at < f->n ? f->items[at] : NULL;
        uint64_t index = item ? item->cut : 0;
        pthread_mutex_unlock(&f->mutex);
        if (item && settle(f, item, &err) == TSM_ENOTFOUND) {
            pthread_mutex_lock(&f->mutex);
            item->doubt = item->cut == index;
            pthread_mutex_unlock(&f->mutex);
        }
        shard = item ? item->shard + 1 : 0;
        pthread_mutex_unlock(&f->work);
        if (!item)
            return;
    }
}
