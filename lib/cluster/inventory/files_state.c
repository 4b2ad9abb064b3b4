/*
 * cluster/inventory/files_state.c: applies log entries to the group's inventory, and saves and
 * restores that inventory in snapshots.
 *
 * A snapshot may have file lists that are newer than its index. A replay then ignores the older
 * lists, whose predecessors are already replaced, and so reaches the same state.
 */
#include "base/alloc.h"
#include "base/pack.h"
#include "cluster/inventory/files_impl.h"
#include "store/disk/data_dir.h"
#include "base/banned.h"

/* ---- entries --------------------------------------------------------------------------------- */

int tsm_files_begin(struct tsm_files *f, struct tsm_err *err)
{
    const struct tsm_meta *m;
    int rc = tsm_engine_meta(f->node->engine, &m, err);
    if (rc != TSM_OK)
        return rc;
    pthread_mutex_lock(&f->mutex);
    f->old_shards = m->max_shard_id;
    for (size_t i = 0; i < f->n; i++) { /* these lists were only the leader's folders */
        tsm_buf_release(&f->items[i]->agreed);
        f->items[i]->hash = 0;
        tsm_files_set_match(f->items[i], TSM_MATCH_DOUBTED);
    }
    tsm_files_wake(f);
    pthread_mutex_unlock(&f->mutex);
    tsm_meta_unref(m);
    return TSM_OK;
}

void tsm_files_flushed(struct tsm_files *f, uint64_t index, uint64_t mark, struct tsm_str body)
{
    pthread_mutex_lock(&f->mutex);
    f->cuts[f->ncuts++ % TSM_FILES_CUTS] = (struct tsm_files_cut){index, mark};
    for (size_t at = 0; at + 8 <= body.n; at += 8) {
        struct tsm_files_item *item = tsm_files_find(f, tsm_get_be64((const uint8_t *)body.p + at));
        if (item)
            item->wanted = true;
    }
    f->look = true;
    tsm_files_wake(f);
    pthread_mutex_unlock(&f->mutex);
}

/* A leader of 0.4.0 also lists files that no reader looks at. */
static void drop_unread(struct tsm_snapshot *list)
{
    struct tsm_snapshot_shard *s = list->shards;
    size_t kept = 0;
    for (size_t i = 0; i < s->n; i++) {
        const char *name = tsm_arena_str(&list->arena, s->files[i].name).p;
        struct tsm_str stem = tsm_str(name, strcspn(name, ".") + 1);
        if (tsm_inventory_is_name(name) &&
            (!tsm_inventory_is_tombstone(name) ||
             (i + 1 < s->n && tsm_str_starts(s->files[i + 1].name, stem))))
            s->files[kept++] = s->files[i];
    }
    s->n = kept;
}

/* list->index is 1 more than the index of the entry that it replaces. */
static void agree_on(struct tsm_files *f, uint64_t index, uint64_t cut, struct tsm_snapshot *list)
{
    const struct tsm_snapshot_shard *s = list->shards;
    struct tsm_files_item *item = tsm_files_take(f, s->db, s->rp, s->shard);
    if (tsm_files_have_begun(f) && list->index <= item->edit && index != item->edit) {
        f->look = true;
        return;
    }
    drop_unread(list);
    tsm_buf_reset(&item->agreed);
    tsm_snapshot_encode(list, &item->agreed);
    item->edit = tsm_files_have_begun(f) ? index : 0;
    item->hash = tsm_files_hash(s);
    item->cut = cut;
    item->wanted = false;
    tsm_files_set_match(item, TSM_MATCH_PENDING);
    if (item->own == item->hash)
        tsm_files_note_equal(item);
    else
        f->look = true; /* if it leads: the list may be that of the last leader */
    item->own = 0;
}

int tsm_files_agree(struct tsm_files *f, uint64_t index, struct tsm_str body, struct tsm_err *err)
{
    struct tsm_unpacker u = {(const uint8_t *)body.p, (const uint8_t *)body.p + body.n};
    const uint8_t *cut;
    bool valid = tsm_unpack_bytes(&u, 8, &cut);
    pthread_mutex_lock(&f->mutex);
    while (valid && u.p < u.end) {
        struct tsm_snapshot list = {0};
        struct tsm_str bytes;
        valid = tsm_unpack_text(&u, &bytes) &&
                tsm_snapshot_decode((const uint8_t *)bytes.p, bytes.n, &list, NULL) == TSM_OK;
        if (valid && list.n == 1)
            agree_on(f, index, tsm_get_be64(cut), &list);
        tsm_snapshot_release(&list);
    }
    tsm_files_wake(f);
    pthread_mutex_unlock(&f->mutex);
    if (valid)
        return TSM_OK;
    tsm_node_say(f->node, "warning: entry %llu is rejected: a bad list of files",
                 (unsigned long long)index);
    return tsm_err_set(err, TSM_EQUERY, "entry of the log: a bad list of files");
}

/* ---- the own inventory must not go back ------------------------------------------------------ */

int tsm_files_track(struct tsm_files *f, uint64_t shard, const char *folder,
                    struct tsm_inventory *v, struct tsm_err *err)
{
    pthread_mutex_lock(&f->mutex);
    struct tsm_files_item *item = tsm_files_find(f, shard);
    uint64_t id = item ? item->id : 0, version = item ? item->version : 0, epoch = f->epoch;
    pthread_mutex_unlock(&f->mutex);
    int rc = tsm_inventory_load(f->node->fs, folder, v, err);
    if (rc != TSM_OK || !atomic_load(&f->replicated) || (v->id == id && v->version == version))
        return rc;
    bool lost = (id && v->id != id) || v->version < version;
    /* What is not durable may go back with a power cut. The next call tries again. */
    if (!lost && tsm_inventory_sync(v, !id, NULL) != TSM_OK)
        return TSM_OK;
    pthread_mutex_lock(&f->mutex);
    item = epoch == f->epoch ? tsm_files_find(f, shard) : NULL;
    if (item && lost) {
        if (item->journal == TSM_JOURNAL_TRUSTED)
            tsm_files_make_due(item);
        item->journal = TSM_JOURNAL_LOST;
    } else if (item && item->id == id && item->version <= v->version) {
        item->id = v->id;
        item->version = v->version;
    }
    pthread_mutex_unlock(&f->mutex);
    return TSM_OK;
}

/* ---- snapshots ------------------------------------------------------------------------------- */

enum { SHARD, EDIT, HASH, BASE, UNSURE, ID, VERSION, LOST, NUMBERS };

/* Of a shard that is newer than the snapshot, the log has everything. */
static void encode(struct tsm_files *f, const struct tsm_meta *m, struct tsm_buf *out)
{
    pthread_mutex_lock(&f->mutex);
    tsm_pack_number(out, f->old_shards);
    tsm_pack_number(out, atomic_load(&f->replicated));
    for (size_t i = 0; i < f->n && f->items[i]->shard <= m->max_shard_id; i++) {
        const struct tsm_files_item *t = f->items[i];
        const uint64_t numbers[NUMBERS] = {
            t->shard,  t->edit, t->hash,    t->base,
            t->unsure, t->id,   t->version, t->journal == TSM_JOURNAL_LOST};
        if (!t->edit && !t->version && t->journal == TSM_JOURNAL_TRUSTED)
            continue;
        tsm_pack_text(out, tsm_str_of(t->db));
        tsm_pack_text(out, tsm_str_of(t->rp));
        for (int k = 0; k < NUMBERS; k++)
            tsm_pack_number(out, numbers[k]);
    }
    pthread_mutex_unlock(&f->mutex);
}

void tsm_files_snapshot(struct tsm_files *f, const struct tsm_meta *m, struct tsm_snapshot *s)
{
    struct tsm_buf bytes = {0};
    size_t n;
    struct tsm_backup_file *shards = tsm_backup_shards(m, &n);
    for (const struct tsm_backup_file *t = shards; n && t < shards + n; t++) {
        struct tsm_inventory v;
        char *folder = tsm_path_shard(f->node->dir, t->db, t->rp, t->shard);
        pthread_mutex_lock(&f->mutex);
        tsm_files_take(f, t->db, t->rp, t->shard);
        pthread_mutex_unlock(&f->mutex);
        if (tsm_files_track(f, t->shard, folder, &v, NULL) != TSM_OK)
            tsm_files_suspect(f, t->shard);
        tsm_files_list(&v, t->db, t->rp, t->shard, s);
        tsm_inventory_release(&v);
        tsm_free(folder);
    }
    encode(f, m, &bytes);
    s->inventory = tsm_arena_str(&s->arena, tsm_buf_view(&bytes));
    tsm_buf_release(&bytes);
    tsm_free(shards);
}

static bool restore_item(struct tsm_files *f, struct tsm_unpacker *u, bool own)
{
    struct tsm_inventory v;
    struct tsm_str db, rp;
    uint64_t numbers[NUMBERS];
    if (!tsm_unpack_text(u, &db) || !tsm_unpack_text(u, &rp))
        return false;
    for (int k = 0; k < NUMBERS; k++)
        if (!tsm_unpack_number(u, UINT64_MAX, &numbers[k]))
            return false;
    pthread_mutex_lock(&f->mutex);
    struct tsm_files_item *t = tsm_files_take(f, db, rp, numbers[SHARD]);
    t->edit = numbers[EDIT];
    t->hash = numbers[HASH];
    if (own) {
        t->base = numbers[BASE];
        t->unsure = numbers[UNSURE];
    }
    if (atomic_load(
            &f->replicated)) { /* an installed snapshot has made an inventory for each shard */
        t->id = own ? numbers[ID] : 0;
        t->version = own ? numbers[VERSION] : numbers[VERSION] > 0;
        t->journal = own && numbers[LOST] ? TSM_JOURNAL_LOST : TSM_JOURNAL_TRUSTED;
    }
    pthread_mutex_unlock(&f->mutex);
    /* Now, as the replay may add to it. */
    bool unknown = tsm_files_track(f, t->shard, t->folder, &v, NULL) != TSM_OK;
    /* Another member's snapshot does not have the journal's id. */
    unknown |= !own && v.adopted && v.id != numbers[ID];
    pthread_mutex_lock(&f->mutex);
    if (unknown && t->version)
        t->journal = TSM_JOURNAL_LOST;
    bool set_back = t->id && v.id == t->id && v.version < t->version;
    pthread_mutex_unlock(&f->mutex);
    /* The replay raises the journal's version, so that the next start would trust it again. */
    struct tsm_err err;
    if (set_back && tsm_inventory_change_id(&v, &err) != TSM_OK)
        tsm_node_say(f->node, "warning: %s", err.msg);
    tsm_inventory_release(&v);
    return true;
}

int tsm_files_restore(struct tsm_files *f, const struct tsm_snapshot *s, bool own,
                      struct tsm_err *err)
{
    const struct tsm_data_node *n = f->node;
    uint64_t old_shards = 0, replicated = 0;
    if (!s->inventory.n)
        return TSM_OK;
    const uint8_t *p = (const uint8_t *)s->inventory.p;
    struct tsm_unpacker u = {p, p + s->inventory.n};
    bool valid = tsm_unpack_number(&u, UINT64_MAX, &old_shards) &&
                 tsm_unpack_number(&u, 1, &replicated);
    if (n->grouped && (replicated || !own)) {
        atomic_store(&f->replicated, true);
        (void)tsm_inventory_set_replicated(n->fs, n->dir, true, NULL); /* the thread tries again */
    }
    pthread_mutex_lock(&f->mutex);
    f->old_shards = old_shards;
    pthread_mutex_unlock(&f->mutex);
    while (valid && u.p < u.end)
        valid = restore_item(f, &u, own);
    return valid ? TSM_OK : tsm_err_set(err, TSM_ECORRUPT, "snapshot: a bad inventory");
}
