/* cluster/inventory/files_list.c: keeps a member's in-memory state of each shard's files. */
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "base/assert.h"
#include "base/pack.h"
#include "base/time.h"
#include "cluster/inventory/files_impl.h"
#include "store/disk/data_dir.h"
#include "base/banned.h"

/* ---- states ---------------------------------------------------------------------------------- */

void tsm_files_set_match(struct tsm_files_item *item, enum tsm_files_match to)
{
    static const unsigned allowed[] = {
        [TSM_MATCH_PENDING] = 1 << TSM_MATCH_DONE | 1 << TSM_MATCH_DOUBTED,
        [TSM_MATCH_DONE] = 1 << TSM_MATCH_PENDING | 1 << TSM_MATCH_DOUBTED,
        [TSM_MATCH_DOUBTED] = 1 << TSM_MATCH_PENDING,
    };
    TSM_ASSERT(to == item->match || (allowed[item->match] & 1u << to));
    item->match = to;
}

void tsm_files_set_probe(struct tsm_files_item *item, enum tsm_files_probe to)
{
    static const unsigned allowed[] = {
        [TSM_FILES_PROBE_IDLE] = 1 << TSM_FILES_PROBE_DUE | 1 << TSM_FILES_PROBE_SUSPECT_DUE,
        [TSM_FILES_PROBE_DUE] = 1 << TSM_FILES_PROBE_IDLE | 1 << TSM_FILES_PROBE_SUSPECT_DUE,
        [TSM_FILES_PROBE_SUSPECT_DUE] = 1 << TSM_FILES_PROBE_SUSPECT | 1 << TSM_FILES_PROBE_DUE,
        [TSM_FILES_PROBE_SUSPECT] = 1 << TSM_FILES_PROBE_IDLE | 1 << TSM_FILES_PROBE_SUSPECT_DUE,
    };
    TSM_ASSERT(to == item->probe || (allowed[item->probe] & 1u << to));
    item->probe = to;
}

bool tsm_files_is_suspect(const struct tsm_files_item *item)
{
    return item->probe == TSM_FILES_PROBE_SUSPECT || item->probe == TSM_FILES_PROBE_SUSPECT_DUE;
}

void tsm_files_make_due(struct tsm_files_item *item)
{
    tsm_files_set_probe(item, tsm_files_is_suspect(item) ? TSM_FILES_PROBE_SUSPECT_DUE
                                                         : TSM_FILES_PROBE_DUE);
}

/* ---- items ----------------------------------------------------------------------------------- */

static size_t place_of(const struct tsm_files *f, uint64_t shard)
{
    size_t lo = 0, hi = f->n;
    while (lo < hi) {
        size_t mid = (lo + hi) / 2;
        if (f->items[mid]->shard < shard)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

struct tsm_files_item *tsm_files_find(const struct tsm_files *f, uint64_t shard)
{
    size_t at = place_of(f, shard);
    return at < f->n && f->items[at]->shard == shard ? f->items[at] : NULL;
}

struct tsm_files_item *tsm_files_take(struct tsm_files *f, struct tsm_str db, struct tsm_str rp,
                                      uint64_t shard)
{
    size_t at = place_of(f, shard);
    if (at < f->n && f->items[at]->shard == shard)
        return f->items[at];
    struct tsm_files_item *i = tsm_calloc(1, sizeof *i);
    *i = (struct tsm_files_item){.shard = shard,
                                 .db = tsm_strndup(db.p, db.n),
                                 .rp = tsm_strndup(rp.p, rp.n),
                                 .folder = tsm_path_shard(f->node->dir, db, rp, shard),
                                 .probe = TSM_FILES_PROBE_DUE};
    TSM_GROW(f->items, f->n + 1, f->cap); /* NOLINT(bugprone-sizeof-expression) */
    memmove(f->items + at + 1, f->items + at, (f->n++ - at) * sizeof(struct tsm_files_item *));
    f->items[at] = i;
    atomic_store(&f->added, true);
    return i;
}

static void free_item(struct tsm_files_item *i)
{
    tsm_buf_release(&i->agreed);
    tsm_names_release(&i->corrupt);
    tsm_free(i->finding);
    tsm_free(i->cause);
    tsm_free(i->folder);
    tsm_free(i->db);
    tsm_free(i->rp);
    tsm_free(i);
}

void tsm_files_forget_all(struct tsm_files *f)
{
    for (size_t i = 0; i < f->n; i++)
        free_item(f->items[i]);
    f->n = f->ncuts = f->old_shards = 0;
    f->epoch++;
    tsm_meta_unref(f->meta);
    f->meta = NULL;
}

bool tsm_files_is_live(struct tsm_files *f, uint64_t shard)
{
    const struct tsm_meta *m;
    struct tsm_database *db;
    struct tsm_rp *rp;
    struct tsm_shard_group *g;
    if (tsm_engine_meta(f->node->engine, &m, NULL) != TSM_OK)
        return false;
    bool is = tsm_meta_find_shard(m, shard, &db, &rp, &g) && !g->deleted_at;
    tsm_meta_unref(m);
    return is;
}

/* Items are the shards of meta.db. At first all lists that are not known are in doubt. */
static void take_shards(struct tsm_files *f, const struct tsm_meta *m)
{
    size_t n, kept = 0;
    struct tsm_backup_file *shards = tsm_backup_shards(m, &n);
    pthread_mutex_lock(&f->mutex);
    for (size_t i = 0; i < n; i++) {
        struct tsm_files_item *item = tsm_files_take(f, shards[i].db, shards[i].rp,
                                                     shards[i].shard);
        if (!f->meta && !item->hash)
            tsm_files_set_match(item, TSM_MATCH_DOUBTED);
    }
    bool *live = tsm_calloc(f->n + 1, sizeof *live);
    for (size_t i = 0; i < n; i++)
        live[place_of(f, shards[i].shard)] = true;
    for (size_t i = 0; i < f->n; i++)
        if (live[i] || f->items[i]->shard > m->max_shard_id)
            f->items[kept++] = f->items[i];
        else
            free_item(f->items[i]);
    f->n = kept;
    atomic_store(&f->added, false);
    pthread_mutex_unlock(&f->mutex);
    tsm_free(live);
    tsm_free(shards);
}

void tsm_files_follow_meta(struct tsm_files *f)
{
    const struct tsm_meta *m;
    if (tsm_engine_meta(f->node->engine, &m, NULL) != TSM_OK)
        return;
    if (m != f->meta || atomic_load(&f->added))
        take_shards(f, m);
    tsm_meta_unref(f->meta);
    f->meta = m;
}

struct tsm_files_item *tsm_files_next(struct tsm_files *f, uint64_t *shard)
{
    if (*shard)
        pthread_mutex_unlock(&f->work);
    pthread_mutex_lock(&f->work);
    bool installing = atomic_load(&f->node->complete_from) == UINT64_MAX;
    if (!*shard && !installing)
        tsm_files_follow_meta(f);
    pthread_mutex_lock(&f->mutex);
    size_t at = place_of(f, *shard);
    struct tsm_files_item *item = at < f->n && !f->closing && !installing && f->meta ? f->items[at]
                                                                                     : NULL;
    if (item) { /* Both locks are held here, and every pass visits every item. */
        TSM_ASSERT(at == 0 || f->items[at - 1]->shard < item->shard);
        TSM_ASSERT((item->cause != NULL) == (item->damaged > 0));
        TSM_ASSERT(!item->corrupt.n || item->finding);
    }
    pthread_mutex_unlock(&f->mutex);
    if (item)
        *shard = item->shard + 1;
    else
        pthread_mutex_unlock(&f->work);
    return item;
}

bool tsm_files_descend(const struct tsm_files *f, const struct tsm_files_item *item)
{
    return item->base == item->edit && (item->edit || item->shard > f->old_shards) &&
           !item->unsure && item->journal == TSM_JOURNAL_TRUSTED && !item->cause;
}

void tsm_files_note_equal(struct tsm_files_item *item)
{
    item->base = item->edit;
    if (item->cut >= item->unsure)
        item->unsure = 0;
}

/* ---- lists ----------------------------------------------------------------------------------- */

struct tsm_snapshot_shard *tsm_files_list(const struct tsm_inventory *v, struct tsm_str db,
                                          struct tsm_str rp, uint64_t shard, struct tsm_snapshot *s)
{
    tsm_snapshot_add_shard(s, &(struct tsm_snapshot_shard){.db = tsm_arena_str(&s->arena, db),
                                                           .rp = tsm_arena_str(&s->arena, rp),
                                                           .shard = shard});
    struct tsm_snapshot_shard *to = &s->shards[s->n - 1];
    TSM_GROW(to->files, v->n, to->cap);
    for (size_t i = 0; i < v->n; i++)
        to->files[to->n++] = (struct tsm_snapshot_file){
            .name = tsm_arena_str(&s->arena, tsm_str_of(v->files[i].name)),
            .size = v->files[i].size,
            .digest = v->files[i].digest};
    return to;
}

uint64_t tsm_files_hash(const struct tsm_snapshot_shard *s)
{
    struct tsm_buf bytes = {0};
    tsm_pack_number(&bytes, s->n);
    for (size_t i = 0; i < s->n; i++) {
        tsm_pack_text(&bytes, s->files[i].name);
        tsm_pack_number(&bytes, s->files[i].size);
        tsm_pack_number(&bytes, s->files[i].digest);
    }
    uint64_t hash = XXH3_64bits(bytes.data, bytes.len) | 1;
    tsm_buf_release(&bytes);
    return hash;
}

uint64_t tsm_files_hash_inventory(const struct tsm_inventory *v)
{
    struct tsm_snapshot s = {0};
    uint64_t hash = tsm_files_hash(tsm_files_list(v, TSM_STR(""), TSM_STR(""), 0, &s));
    tsm_snapshot_release(&s);
    return hash;
}

bool tsm_files_find_cut(struct tsm_files *f, uint64_t index, struct tsm_files_cut *cut)
{
    bool found = false;
    pthread_mutex_lock(&f->mutex);
    for (size_t i = f->ncuts; !found && i > 0 && i + TSM_FILES_CUTS > f->ncuts; i--) {
        *cut = f->cuts[(i - 1) % TSM_FILES_CUTS];
        found = !index || cut->index == index;
    }
    pthread_mutex_unlock(&f->mutex);
    return found;
}

/* ---- the node -------------------------------------------------------------------------------- */

bool tsm_files_is_closing(struct tsm_files *f)
{
    pthread_mutex_lock(&f->mutex);
    bool closing = f->closing;
    pthread_mutex_unlock(&f->mutex);
    return closing;
}

bool tsm_files_has_peers(struct tsm_files *f)
{
    struct tsm_raft_status st = {0};
    if (f->node->grouped && atomic_load(&f->node->open))
        tsm_raft_status(f->node->raft, &st);
    return st.members > 1 || atomic_load(&f->replicated);
}

bool tsm_files_have_begun(const struct tsm_files *f)
{
    return tsm_node_rules(f->node).inventory;
}

bool tsm_files_are_current(const struct tsm_files *f)
{
    const struct tsm_data_node *n = f->node;
    return atomic_load(&n->caught_up) && !atomic_load(&n->complete_from) &&
           !atomic_load(&n->reclaimed);
}

bool tsm_files_note_result(struct tsm_files *f, struct tsm_files_item *item, int rc,
                           const struct tsm_err *err)
{
    /* These mean that a file or the shard has changed meanwhile, or is just being worked on. */
    if (rc == TSM_OK || rc == TSM_ENOTFOUND || tsm_is_passing(rc) || tsm_monotonic() < item->say_at)
        return rc == TSM_OK;
    item->say_at = tsm_monotonic() + TSM_MINUTE;
    tsm_node_say(f->node, "warning: files of shard %llu: %s; trying again",
                 (unsigned long long)item->shard, err->msg);
    return false;
}

/* ---- work for the thread --------------------------------------------------------------------- */

void tsm_files_wake(struct tsm_files *f)
{
    f->woken = true;
    pthread_cond_signal(&f->changed);
}

void tsm_files_look(struct tsm_files *f)
{
    pthread_mutex_lock(&f->mutex);
    f->look = true;
    tsm_files_wake(f);
    pthread_mutex_unlock(&f->mutex);
}

void tsm_files_check_soon(struct tsm_files *f)
{
    pthread_mutex_lock(&f->mutex);
    for (size_t i = 0; i < f->n; i++)
        tsm_files_make_due(f->items[i]);
    pthread_mutex_unlock(&f->mutex);
}

void tsm_files_suspect(void *files, uint64_t shard)
{
    struct tsm_files *f = files;
    pthread_mutex_lock(&f->mutex);
    struct tsm_files_item *item = tsm_files_find(f, shard);
    if (item && !tsm_files_is_suspect(item)) {
        tsm_files_set_probe(item, TSM_FILES_PROBE_SUSPECT_DUE);
        tsm_files_wake(f);
    }
    pthread_mutex_unlock(&f->mutex);
}

void tsm_files_doubt(struct tsm_files *f)
{
    pthread_mutex_lock(&f->mutex);
    for (size_t i = 0; i < f->n; i++) {
        f->items[i]->unsure = atomic_load(&f->node->index) + 1;
        tsm_files_make_due(f->items[i]);
        tsm_files_set_match(f->items[i], TSM_MATCH_DOUBTED);
    }
    tsm_files_wake(f);
    pthread_mutex_unlock(&f->mutex);
}
