/* cluster/inventory/files_reconcile.c: replaces local files that differ from the group's list. */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/assert.h"
#include "base/time.h"
#include "base/wait.h"
#include "cluster/inventory/files_impl.h"
#include "cluster/readers.h"
#include "format/tail.h"
#include "store/disk/data_dir.h"
#include "store/disk/shard_lock.h"
#include "base/banned.h"

enum { LOCK_MS = 1000 };

struct reconciliation {
    struct tsm_files_source source; /* first: the exchange's ctx */
    struct tsm_files_item *item;
    uint64_t mark;
    bool first; /* the own files are older than the group's inventory */
    struct tsm_files_offer own;
    struct tsm_snapshot wanted;
    struct tsm_exchange x;
    const char *keep; /* why all own files are kept aside; NULL: they are not */
};

/* ---- what must not get lost ------------------------------------------------------------------ */

static const struct tsm_snapshot_file *find(const struct tsm_snapshot_shard *s, struct tsm_str name)
{
    for (size_t i = 0; s && i < s->n; i++)
        if (tsm_str_eq(s->files[i].name, name))
            return &s->files[i];
    return NULL;
}

static int keep(struct tsm_files *f, const struct tsm_files_item *item,
                const struct tsm_name_list *names, const char *why, struct tsm_err *err)
{
    struct tsm_buf folder = {0};
    int rc = tsm_exchange_keep(f->node->fs, f->node->dir, item->folder, names, &folder, err);
    if (rc == TSM_OK && folder.len)
        tsm_node_say(f->node, "warning: files of %s are kept in %s: %s", item->folder,
                     tsm_buf_cstr(&folder), why);
    tsm_buf_release(&folder);
    return rc;
}

int tsm_files_keep_unlisted(struct tsm_files *f, const struct tsm_files_item *item,
                            const struct tsm_snapshot_shard *but, struct tsm_err *err)
{
    struct tsm_inventory v;
    struct tsm_name_list names = {0};
    int rc = tsm_inventory_check(f->node->fs, item->folder, &v, err);
    for (size_t i = 0; i < v.unlisted.n; i++) {
        const char *name = v.unlisted.names[i];
        const struct tsm_snapshot_file *listed = find(but, tsm_str_of(name));
        struct tsm_listed_file now = {0};
        if (!listed ||
            tsm_inventory_measure(v.fs, tsm_inventory_path(&v, name), &now, NULL) != TSM_OK ||
            now.digest != listed->digest)
            tsm_name_list_add(&names, name);
    }
    if (rc == TSM_OK)
        rc = keep(f, item, &names, "no inventory lists them", err);
    tsm_free(names.names);
    tsm_inventory_release(&v);
    return rc;
}

static int keep_own(struct reconciliation *s, struct tsm_err *err)
{
    struct tsm_name_list names = {0};
    for (size_t i = 0; i < s->x.own->n; i++)
        tsm_name_list_add(&names, tsm_arena_str(&s->own.list.arena, s->x.own->files[i].name).p);
    int rc = keep(s->source.files, s->item, &names, s->keep, err);
    tsm_free(names.names);
    return rc;
}

static struct tsm_str without_tail(struct tsm_str name)
{
    struct tsm_str end = TSM_STR(TSM_TAIL_SUFFIX);
    bool is_tail = name.n > end.n && tsm_str_eq(tsm_str(name.p + name.n - end.n, end.n), end);
    return tsm_str(name.p, name.n - (is_tail ? end.n : 0));
}

/* Whether b has each file of a, be it evicted in either. */
static bool has_all(const struct tsm_snapshot_shard *a, const struct tsm_snapshot_shard *b)
{
    size_t k = 0;
    for (size_t i = 0; i < a->n; i++) {
        struct tsm_str name = without_tail(a->files[i].name);
        while (k < b->n && tsm_str_cmp(without_tail(b->files[k].name), name) < 0)
            k++;
        if (k == b->n || !tsm_str_eq(without_tail(b->files[k].name), name) ||
            (a->files[i].digest != b->files[k].digest && a->files[i].name.n == name.n &&
             b->files[k].name.n == name.n))
            return false;
    }
    return true;
}

/* Files from before the group's inventory may have points that the others have lost. */
static int compare_points(struct reconciliation *s, struct tsm_err *err)
{
    struct tsm_files *f = s->source.files;
    struct tsm_buf folder = {0};
    struct tsm_files_points own = tsm_files_count(f, s->item->folder);
    int rc = own.digest && !own.count ? TSM_OK : tsm_exchange_preview(&s->x, &folder, err);
    if (rc == TSM_OK && folder.len &&
        (!own.digest || own.digest != tsm_files_count(f, tsm_buf_cstr(&folder)).digest))
        s->keep = "they may have other points than the files of the group";
    tsm_buf_release(&folder);
    return tsm_files_is_closing(f) ? tsm_err_set(err, TSM_ECLOSING, "shutting down") : rc;
}

/* A member that has missed a fetch may have tails whose objects are gone. */
static int check_new_tails(const struct reconciliation *s, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < s->wanted.shards->n && rc == TSM_OK; i++) {
        const struct tsm_snapshot_file *file = &s->wanted.shards->files[i],
                                       *own = find(s->x.own, file->name);
        if (without_tail(file->name).n == file->name.n || (own && own->digest == file->digest))
            continue;
        char *path = tsm_exchange_path(s->x.dir, file);
        if (tsm_readers_try_tail(s->x.fs, path, err) != TSM_OK)
            rc = tsm_err_wrap(err, TSM_EIO, "the object of %.*s cannot be read", (int)file->name.n,
                              file->name.p);
        tsm_free(path);
    }
    return rc;
}

static int check_replacement(struct reconciliation *s, struct tsm_err *err)
{
    bool loses = !has_all(s->x.own, s->wanted.shards);
    if (s->wanted.meta.n && !tsm_str_eq(s->wanted.meta, TSM_STR(TSM_REASON_EDIT)) &&
        check_new_tails(s, err) != TSM_OK)
        return TSM_EIO;
    if (loses && tsm_str_eq(s->wanted.meta, TSM_STR(TSM_REASON_LOSS)))
        s->keep = "the group has accepted a loss";
    else if (loses && s->own.rank == TSM_OFFER_LOST)
        s->keep = "their inventory was lost";
    else if (s->first && s->own.rank >= TSM_OFFER_UNSURE &&
             (loses || !has_all(s->wanted.shards, s->x.own)))
        return compare_points(s, err);
    return TSM_OK;
}

/* ---- the exchange ---------------------------------------------------------------------------- */

/* Whether another try follows; then after a pause. The first failure is told. */
static bool tries_again(struct tsm_files *f, int rc, unsigned tries, const struct tsm_err *err)
{
    if (rc == TSM_OK || tsm_files_is_closing(f))
        return false;
    if (!tries)
        tsm_node_say(f->node, "files of the group cannot be taken over: %s; trying again",
                     err->msg);
    tsm_sleep(TSM_SEC, NULL);
    return true;
}

/* Once begun it has to be completed: a shard with some of its files would lack points. */
static int exchange_files(void *ctx, const char *dir, struct tsm_err *err)
{
    struct reconciliation *s = ctx;
    unsigned tries = 0;
    int rc;
    (void)dir;
    do
        rc = tsm_exchange_run(&s->x, err);
    while (tries_again(s->source.files, rc, tries++, err));
    return rc;
}

/* The engine may fail to read the new files. Flushes and deletes wait until it has. */
static int exchange_in_engine(struct reconciliation *s, struct tsm_engine_fence *fence,
                              struct tsm_err *err)
{
    struct tsm_files *f = s->source.files;
    unsigned tries = 0;
    int rc;
    if (s->own.rank != TSM_OFFER_SURE || s->keep || s->first)
        tsm_engine_forget_frontier(f->node->engine, fence);
    do
        rc = tsm_engine_exchange(f->node->engine, fence, exchange_files, s, err);
    while (tries_again(f, rc, tries++, err));
    return rc;
}

/* The shard is held. It may have been dropped before. */
static int exchange_held(struct reconciliation *s, struct tsm_engine_fence *fence, bool *broken,
                         struct tsm_err *err)
{
    struct tsm_files *f = s->source.files;
    const struct tsm_files_item *item = s->item;
    struct tsm_shard_lock lock = {0};
    int rc = tsm_files_is_live(f, item->shard)
                 ? tsm_data_make_shard(s->x.fs, item->folder, err)
                 : tsm_err_set(err, TSM_ENOTFOUND, "shard %" PRIu64 " has been dropped",
                               item->shard);
    if (rc == TSM_OK)
        rc = tsm_shard_lock_take(s->x.fs, item->folder, TSM_FILES_HOLDER, LOCK_MS, &lock, err);
    if (rc == TSM_OK)
        rc = tsm_files_keep_unlisted(f, item, s->wanted.shards, err);
    if (rc == TSM_OK && s->keep)
        rc = keep_own(s, err);
    if (rc == TSM_OK) {
        rc = exchange_in_engine(s, fence, err);
        *broken = rc != TSM_OK;
    }
    tsm_shard_lock_release(&lock);
    return rc;
}

static int exchange(struct reconciliation *s, struct tsm_err *err)
{
    struct tsm_data_node *n = s->source.files->node;
    struct tsm_engine_fence *fence;
    bool broken = false;
    s->x = (struct tsm_exchange){.fs = n->fs,
                                 .dir = n->dir,
                                 .own = s->own.list.shards,
                                 .wanted = &s->wanted,
                                 .fetch = tsm_files_fetch,
                                 .ctx = &s->source};
    int rc = tsm_exchange_gather(&s->x, err);
    if (rc == TSM_OK)
        rc = check_replacement(s, err);
    if (rc == TSM_OK)
        rc = tsm_engine_hold(n->engine, s->x.own->db, s->x.own->rp, s->item->shard, s->mark, &fence,
                             err);
    if (rc != TSM_OK)
        return rc;
    rc = exchange_held(s, fence, &broken, err);
    if (broken) /* the next start completes it, and takes later points from the log */
        tsm_engine_note_failure(n->engine, fence, err);
    else
        tsm_engine_lift(n->engine, fence);
    return rc;
}

/* ---- comparing ------------------------------------------------------------------------------- */

/* The inventory is the group's now, whatever it was before. */
static void note_exchanged(struct tsm_files *f, struct tsm_files_item *item, uint64_t edit)
{
    atomic_fetch_add(&f->node->counts.exchanged, 1);
    pthread_mutex_lock(&f->mutex);
    f->epoch++;
    item->id = item->own = 0;
    item->version = atomic_load(&f->replicated);
    item->base = edit;
    item->journal = TSM_JOURNAL_TRUSTED;
    pthread_mutex_unlock(&f->mutex);
    item->read_at = 0; /* a corrupt file may have stayed, if it has the listed digest */
}

/* TSM_ENOTFOUND: the list is of no use here. Any other error: later, perhaps. */
static int reconcile(struct reconciliation *s, uint64_t index, uint64_t edit, struct tsm_err *err)
{
    struct tsm_files *f = s->source.files;
    struct tsm_files_cut cut;
    if (!index || !tsm_files_find_cut(f, index, &cut))
        return tsm_err_set(err, TSM_ENOTFOUND, "the list is older than this process");
    s->mark = cut.mark;
    int rc = tsm_files_offer(f, s->item, cut.mark, false, &s->own, err);
    if (rc != TSM_OK ||
        (s->own.hash == tsm_files_hash(s->wanted.shards) && s->own.rank >= TSM_OFFER_UNSURE))
        return rc;
    rc = exchange(s, err);
    if (rc == TSM_OK) {
        note_exchanged(f, s->item, edit);
        tsm_files_heal(f, s->item);
    }
    return rc;
}

void tsm_files_reconcile(struct tsm_files *f, struct tsm_files_item *item, bool leads)
{
    struct reconciliation s = {.source = {f, item->shard}, .item = item};
    struct tsm_buf bytes = {0};
    struct tsm_err err = {0};
    pthread_mutex_lock(&f->mutex);
    uint64_t cut = item->cut, edit = item->edit, hash = item->hash;
    /* What the leader has made of the list becomes the next one. */
    if (item->match == TSM_MATCH_PENDING && leads && item->base == edit && !item->cause &&
        item->journal == TSM_JOURNAL_TRUSTED)
        tsm_files_set_match(item, TSM_MATCH_DONE);
    if (item->match == TSM_MATCH_PENDING)
        tsm_buf_str(&bytes, tsm_buf_view(&item->agreed));
    s.first = !edit || (!item->base && item->shard <= f->old_shards);
    pthread_mutex_unlock(&f->mutex);
    if (!bytes.len) {
        tsm_buf_release(&bytes);
        return;
    }
    int rc = tsm_snapshot_decode(bytes.data, bytes.len, &s.wanted, &err);
    if (rc == TSM_OK)
        rc = reconcile(&s, cut, edit, &err);
    tsm_files_note_result(f, item, rc, &err);
    pthread_mutex_lock(&f->mutex);
    if (item->cut == cut && item->edit == edit && item->hash == hash) {
        if (rc == TSM_OK)
            tsm_files_note_equal(item);
        TSM_ASSERT(item->match != TSM_MATCH_DONE); /* Only this thread sets that state. */
        if (rc == TSM_OK ? item->unsure != 0
                         : rc != TSM_ELOCKED && rc != TSM_EBUSY && rc != TSM_ENOSPC)
            tsm_files_set_match(item, TSM_MATCH_DOUBTED);
        else if (rc == TSM_OK && item->match == TSM_MATCH_PENDING)
            tsm_files_set_match(item, TSM_MATCH_DONE);
    }
    pthread_mutex_unlock(&f->mutex);
    tsm_snapshot_release(&s.own.list);
    tsm_snapshot_release(&s.wanted);
    tsm_buf_release(&bytes);
}
