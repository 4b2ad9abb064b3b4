/*
 * store/engine/engine_read.c: opens shards for readers while the writer works.
 *
 * A reader first takes the memtables, then looks at the files. So it misses no point that is on
 * its way from memory to a file. It may find a point in both places, with the same value. If the
 * active memtable was frozen in between, the reader starts again: new files may have rows that it
 * would see only in part. While a memtable is being written to files, readers use the files from
 * before. The flush opens the new files itself, so that no reader waits for that.
 *
 * The keys of a shard are those of its files and those that only memory has. Each memtable notes
 * the new columns of its series, so that only the columns since the last reader are looked at.
 */
#include "store/engine/engine_impl.h"

#include <stdatomic.h>

#include "base/account.h"
#include "base/alloc.h"
#include "store/disk/data_dir.h"
#include "store/read/measurement.h"
#include "store/read/shard_cache.h"
#include "base/banned.h"

enum {
    MAX_TRIES = 10, /* when memtables are frozen all the time */
    TURN = 4096,    /* columns whose names are copied while holding the fair lock once */
    MANY = 32, /* if memory has so many times fewer keys than the files, each key is searched for */
};

/* A shard that was given out. */
struct given {
    struct tsm_shard shard; /* the first member */
    struct tsm_live live;
    struct tsm_key_table *table;
    struct tsm_cached_shard *cached; /* taken, or NULL */
};

struct table {
    struct tsm_memtable *memtable; /* shared */
    uint64_t number;
    size_t read;    /* so many of the new columns of its series are known */
    size_t n;       /* so many there were when it was taken */
    size_t cleared; /* tsm_memtable_cleared() then */
    /* It is held from then on, as a delete may clear the shard in it: */
    unsigned epoch;
    uint32_t limit;
};

struct reading {
    struct tsm_engine *e;
    struct tsm_account *account; /* of the reader: what is made for it alone */
    struct tsm_cached_shard *cached;
    struct tsm_open_files *files;
    bool known; /* the engine has the shard open */
    uint32_t shard;
    uint64_t installed; /* how often files had taken the place of memory */
    bool flushing;
    uint64_t active; /* number of the memtable that took points when these were taken */
    size_t cleared;  /* of the shard in that one */
    struct table *tables;
    size_t ntables, captables;
    struct tsm_made_column *made; /* copied while holding the fair lock once */
    size_t nmade;
    struct tsm_extra_key *fresh;
    size_t nfresh, capfresh;
    struct tsm_buf key;
};

/* ---- memtables and files --------------------------------------------------------------------- */

static void add_table(struct reading *r, struct tsm_memtable *m, uint64_t number)
{
    struct table t = {.number = number};
    tsm_memtable_made(m, r->shard, &t.n);
    if (t.n == 0)
        return;
    TSM_GROW(r->tables, r->ntables + 1, r->captables);
    t.memtable = tsm_memtable_share(m);
    t.cleared = tsm_memtable_cleared(m, r->shard);
    t.epoch = tsm_memtable_hold(m);
    t.limit = tsm_memtable_columns(m);
    r->tables[r->ntables++] = t;
}

static void drop_tables(struct reading *r)
{
    tsm_turn_take(&r->e->turn);
    for (size_t i = 0; i < r->ntables; i++)
        tsm_memtable_unhold(r->tables[i].memtable, r->tables[i].epoch);
    tsm_turn_give(&r->e->turn);
    for (size_t i = 0; i < r->ntables; i++)
        tsm_memtable_free(r->tables[i].memtable);
    r->ntables = 0;
}

static void take_tables(struct reading *r, uint64_t id)
{
    struct tsm_engine *e = r->e;
    tsm_turn_take(&e->turn);
    const struct tsm_engine_shard *s = tsm_engine_known_shard(e, id);
    r->active = e->number;
    r->installed = e->installed;
    r->flushing = e->first;
    r->known = s;
    r->cleared = s ? tsm_memtable_cleared(e->active, s->table.index) : 0;
    if (s) {
        r->shard = s->table.index;
        for (const struct tsm_engine_work *w = e->first; w; w = w->next)
            if (r->shard < w->nshards && w->due[r->shard])
                add_table(r, w->table, w->number);
        add_table(r, e->active, e->number);
    }
    tsm_turn_give(&e->turn);
}

/* Whether points of the shard have left the active memtable since take_tables(). */
static bool is_overtaken(const struct reading *r, uint64_t id)
{
    struct tsm_engine *e = r->e;
    tsm_turn_take(&e->turn);
    const struct tsm_engine_shard *s = tsm_engine_known_shard(e, id);
    bool is = e->number != r->active ||
              (s && tsm_memtable_cleared(e->active, s->table.index) != r->cleared);
    tsm_turn_give(&e->turn);
    return is;
}

/* The caller holds the shard's mutex. */
static int look_at_files(struct tsm_engine *e, struct tsm_cached_shard *c,
                         struct tsm_open_files **files, struct tsm_err *err)
{
    struct tsm_open_files *old = c->next ? c->next : c->table ? c->table->files : NULL;
    *files = NULL;
    if (c->kept) {
        *files = tsm_open_files_share(c->kept);
        return TSM_OK;
    }
    int rc = tsm_open_files_look(e->fs, c->dir, old, files, err);
    if (rc == TSM_EBUSY) { /* out of mappings */
        tsm_shard_cache_empty(e->cache);
        rc = tsm_open_files_look(e->fs, c->dir, old, files, err);
    }
    if (rc == TSM_OK) {
        tsm_open_files_close(c->next);
        c->next = NULL;
    }
    return rc;
}

/* Opens the new files of a shard, if somebody may ask for it. */
static void prepare_shard(struct tsm_engine *e, const char *dir, size_t ncolumns)
{
    struct tsm_cached_shard *c = tsm_shard_cache_find(e->cache, dir);
    if (!c)
        return;
    pthread_mutex_lock(&c->mutex);
    struct tsm_open_files *old = c->table ? tsm_open_files_share(c->table->files) : NULL,
                          *now = NULL;
    pthread_mutex_unlock(&c->mutex);
    if (old)
        tsm_open_files_open(e->fs, dir, old, &now, NULL); /* the next reader reports a failure */
    if (now && ncolumns > now->all / MANY)
        tsm_open_files_index(now);
    pthread_mutex_lock(&c->mutex);
    if (now) {
        tsm_open_files_close(c->next);
        c->next = now;
    }
    pthread_mutex_unlock(&c->mutex);
    tsm_open_files_close(old);
    tsm_shard_cache_give(e->cache, c);
}

void tsm_engine_prepare_files(struct tsm_engine *e, const struct tsm_engine_work *w, uint32_t shard)
{
    size_t n;
    tsm_memtable_made(w->table, shard, &n);
    if (n && !w->shards[shard]->dropped)
        prepare_shard(e, w->shards[shard]->files->dir, n);
}

struct tsm_cached_shard *tsm_engine_keep_files(struct tsm_engine *e, const char *dir)
{
    struct tsm_cached_shard *c = tsm_shard_cache_take(e->cache, dir);
    pthread_mutex_lock(&c->mutex);
    /* After a failure here readers fail, too, or see a part of the delete. */
    look_at_files(e, c, &c->kept, NULL);
    pthread_mutex_unlock(&c->mutex);
    return c;
}

void tsm_engine_renew_files(struct tsm_engine *e, struct tsm_cached_shard *c)
{
    pthread_mutex_lock(&c->mutex);
    tsm_open_files_close(c->kept);
    c->kept = NULL;
    c->looked = UINT64_MAX;
    pthread_mutex_unlock(&c->mutex);
    tsm_shard_cache_give(e->cache, c);
}

static int take_all(struct reading *r, uint64_t id, struct tsm_err *err)
{
    struct tsm_cached_shard *c = r->cached;
    for (int i = 0;; i++) {
        take_tables(r, id);
        if (c->table && !c->kept && r->flushing &&
            c->looked == r->installed) { /* memory has all that came since */
            r->files = tsm_open_files_share(c->table->files);
            return TSM_OK;
        }
        int rc = look_at_files(r->e, c, &r->files, err);
        if (rc != TSM_OK || i == MAX_TRIES || !is_overtaken(r, id))
            return rc;
        tsm_open_files_close(r->files);
        r->files = NULL;
        drop_tables(r);
    }
}

/* ---- the keys -------------------------------------------------------------------------------- */

/* Whether what is known of the keys in memory still is. */
static bool is_valid(const struct reading *r)
{
    const struct tsm_cached_shard *c = r->cached;
    if (!c->table || c->table->files != r->files)
        return false;
    /* When a memtable has been written to files, its keys are no longer extra. */
    for (size_t i = 0; i < c->nread; i++) {
        bool found = false;
        for (size_t k = 0; k < r->ntables && !found; k++)
            found = r->tables[k].number == c->read[i].table &&
                    r->tables[k].cleared == c->read[i].cleared;
        if (!found)
            return false;
    }
    return true;
}

static void forget_keys(struct tsm_cached_shard *c)
{
    tsm_key_table_free(c->table);
    c->table = NULL;
    tsm_extra_texts_free(c->texts);
    c->texts = tsm_extra_texts_new();
    tsm_map_release(&c->extra_map);
    c->nread = 0;
}

static void find_start(struct reading *r)
{
    const struct tsm_cached_shard *c = r->cached;
    size_t fresh = 0;
    for (size_t i = 0; i < r->ntables; i++) {
        struct table *t = &r->tables[i];
        for (size_t k = 0; k < c->nread; k++)
            if (c->read[k].table == t->number)
                t->read = c->read[k].n;
        fresh += t->n - t->read;
    }
    if (fresh > r->files->all / MANY)
        tsm_open_files_index(r->files);
}

static void add_key(struct reading *r, const struct tsm_made_column *m)
{
    struct tsm_cached_shard *c = r->cached;
    tsm_buf_reset(&r->key);
    tsm_buf_str(&r->key, tsm_mem_series_key(m->series));
    tsm_buf_str(&r->key, TSM_FIELD_SEPARATOR);
    tsm_buf_str(&r->key, m->field->name);
    struct tsm_str key = tsm_buf_view(&r->key);
    if (tsm_open_files_has(r->files, key))
        return;
    uint64_t hash = tsm_hash(key);
    if (tsm_map_get(&c->extra_map, key, hash) != TSM_MAP_NONE)
        return;
    struct tsm_extra_key extra = {tsm_arena_str(&c->texts->arena, key), m->field->type,
                                  (uint32_t)tsm_mem_series_key(m->series).n};
    tsm_map_put(&c->extra_map, extra.key, hash, 0);
    TSM_GROW(r->fresh, r->nfresh + 1, r->capfresh);
    r->fresh[r->nfresh++] = extra;
}

/* The caller holds the fair lock. True when nothing is left to be copied. */
static bool take_some(struct reading *r)
{
    r->nmade = 0;
    for (size_t i = 0; i < r->ntables; i++) {
        struct table *t = &r->tables[i];
        const struct tsm_made_column *made = tsm_memtable_made_then(t->memtable, r->shard,
                                                                    t->cleared);
        for (; t->read < t->n && r->nmade < TURN; t->read++)
            r->made[r->nmade++] = made[t->read];
        if (t->read < t->n)
            return false;
    }
    return true;
}

static void pass_tables(struct reading *r, struct tsm_live *l)
{
    l->ntables = r->ntables;
    l->tables = tsm_calloc(r->ntables, sizeof *l->tables);
    for (size_t i = 0; i < r->ntables; i++) {
        const struct table *t = &r->tables[i];
        l->tables[i] = (struct tsm_live_table){t->memtable, t->number, t->epoch, t->limit};
    }
}

/* Copies the keys of all columns that the reader sees. */
static void find_keys(struct reading *r, struct tsm_live *l)
{
    bool done;
    r->made = tsm_realloc_array(r->made, TURN, sizeof *r->made);
    do {
        tsm_turn_take(&r->e->turn);
        done = take_some(r);
        tsm_turn_give(&r->e->turn);
        for (size_t i = 0; i < r->nmade; i++)
            add_key(r, &r->made[i]);
    } while (!done);
    pass_tables(r, l);
}

static void note_read(struct reading *r)
{
    struct tsm_cached_shard *c = r->cached;
    c->read = tsm_realloc_array(c->read, r->ntables, sizeof *c->read);
    c->nread = r->ntables;
    for (size_t i = 0; i < r->ntables; i++)
        c->read[i] = (struct tsm_table_read){r->tables[i].number, r->tables[i].read,
                                             r->tables[i].cleared};
    c->looked = c->kept ? UINT64_MAX : r->installed;
}

/* Brings the table of keys up to date; the memtables are held by l then. */
static void update_keys(struct reading *r, struct tsm_live *l)
{
    struct tsm_cached_shard *c = r->cached;
    if (!is_valid(r))
        forget_keys(c);
    find_start(r);
    if (r->ntables)
        find_keys(r, l);
    note_read(r);
    if (c->table && r->nfresh == 0)
        return;
    struct tsm_key_table *old = c->table;
    c->table = tsm_key_table_new(r->files, c->texts, old, r->fresh, r->nfresh);
    tsm_key_table_free(old);
}

/* ---- giving out ------------------------------------------------------------------------------ */

static struct given *give(struct reading *r, uint64_t id, const struct tsm_damage *damage,
                          struct tsm_live *l)
{
    struct given *g = tsm_calloc(1, sizeof *g);
    struct tsm_key_table *t = g->table = tsm_key_table_share(r->cached->table);
    g->shard = (struct tsm_shard){
        .id = id,
        .start = INT64_MIN,
        .end = INT64_MAX,
        .files = t->files->files,
        .nfiles = t->files->nfiles,
        .unread = t->unread,
        .measurements = t->measurements,
        .table = t,
        .damage = damage,
        .reported = tsm_reported_new(),
    };
    if (!t->unread) { /* else another reader may be numbering them now */
        g->shard.nkeys = t->nkeys;
        g->shard.places = t->places;
        g->shard.first = t->first;
    }
    if (l->ntables == 0)
        return g;
    g->live = *l;
    g->live.turn = &r->e->turn;
    g->live.shard = r->shard;
    g->live.extras = t->extras;
    g->live.nextras = t->nextras;
    g->shard.live = &g->live;
    if (!t->unread)
        g->shard.views = tsm_live_views_new(t->nkeys);
    tsm_turn_take(&r->e->turn);
    g->live.behind = r->e->lives;
    if (r->e->lives)
        r->e->lives->before = &g->live;
    r->e->lives = &g->live;
    tsm_turn_give(&r->e->turn);
    return g;
}

static void release_live(struct tsm_engine *e, struct tsm_live *l)
{
    tsm_turn_take(l->turn);
    *(l->before ? &l->before->behind : &e->lives) = l->behind;
    if (l->behind)
        l->behind->before = l->before;
    for (size_t i = 0; i < l->ntables; i++)
        tsm_memtable_unhold(l->tables[i].memtable, l->tables[i].epoch);
    tsm_turn_give(l->turn);
    struct tsm_account *account = tsm_account_enter(NULL);
    for (size_t i = 0; i < l->ntables; i++)
        tsm_memtable_free(l->tables[i].memtable);
    tsm_account_enter(account);
    tsm_free(l->tables);
}

void tsm_engine_release_shard(struct tsm_engine *e, struct tsm_shard *s)
{
    struct given *g = (struct given *)s;
    if (!s)
        return;
    if (e->guard.suspect && tsm_reported_any(s->reported))
        e->guard.suspect(e->guard.ctx, s->id);
    if (s->live)
        release_live(e, s->live);
    tsm_live_views_free(s->views);
    struct tsm_account *account = tsm_account_enter(NULL);
    tsm_key_table_free(g->table);
    if (g->cached)
        tsm_shard_cache_give(e->cache, g->cached);
    tsm_account_enter(account);
    tsm_reported_free(s->reported);
    tsm_free(g);
}

/* Memtables that only readers have. */
struct kept {
    const struct tsm_memtable *memtables[64];
    size_t n, bytes;
    uint64_t oldest; /* number */
};

static void add_kept(struct kept *k, const struct tsm_live_table *t)
{
    for (size_t i = 0; i < k->n; i++)
        if (k->memtables[i] == t->memtable)
            return;
    if (k->n < sizeof k->memtables / sizeof *k->memtables)
        k->memtables[k->n++] = t->memtable;
    k->bytes += tsm_memtable_bytes(t->memtable, 0);
    if (t->number < k->oldest)
        k->oldest = t->number;
}

/* Whether the engine needs the memtable itself. */
static bool is_used(const struct tsm_engine *e, const struct tsm_memtable *m)
{
    bool used = m == e->active;
    for (const struct tsm_engine_work *w = e->first; w && !used; w = w->next)
        used = w->table == m;
    return used;
}

static struct kept count_kept(const struct tsm_engine *e)
{
    struct kept k = {.oldest = UINT64_MAX};
    for (struct tsm_live *l = e->lives; l; l = l->behind)
        for (size_t i = 0; i < l->ntables; i++)
            if (!atomic_load(&l->outdated) && !is_used(e, l->tables[i].memtable))
                add_kept(&k, &l->tables[i]);
    return k;
}

static bool holds(const struct tsm_live *l, uint64_t number)
{
    for (size_t i = 0; i < l->ntables; i++)
        if (l->tables[i].number == number)
            return true;
    return false;
}

void tsm_engine_limit_readers(struct tsm_engine *e)
{
    for (struct kept k; (k = count_kept(e)).bytes > e->memory;)
        for (struct tsm_live *l = e->lives; l; l = l->behind)
            if (holds(l, k.oldest))
                atomic_store(&l->outdated, true);
}

void tsm_engine_set_guard(struct tsm_engine *e, struct tsm_engine_guard guard)
{
    e->guard = guard;
}

/* rc: of opening the files. */
static int admit(const struct reading *r, uint64_t id, const struct tsm_damage *damage, int rc,
                 struct tsm_err *err)
{
    const struct tsm_engine_guard *g = &r->e->guard;
    const struct tsm_inventory_verdict *verdict = rc == TSM_OK ? &r->files->inventory : NULL;
    if (verdict && g->admit && !(damage && damage->skip) &&
        (rc = g->admit(g->ctx, id, r->cached->dir, verdict, err)) != TSM_OK)
        return rc;
    if (verdict)
        rc = tsm_open_files_pass(r->files, damage, err);
    if (g->suspect && (rc == TSM_ECORRUPT || rc == TSM_EIO))
        g->suspect(g->ctx, id);
    return rc == TSM_OK && verdict->lack && damage && damage->incomplete
               ? damage->incomplete(damage->ctx, verdict->lack, err)
               : rc;
}

static int read_shard(struct reading *r, uint64_t id, const struct tsm_damage *damage,
                      struct tsm_shard **s, struct tsm_err *err)
{
    struct tsm_live l = {0};
    int rc = tsm_engine_stopped(r->e, id, err);
    bool unread = false;
    if (rc == TSM_OK) {
        rc = take_all(r, id, err);
        unread = rc == TSM_OK && atomic_load(&r->files->unread);
        rc = admit(r, id, damage, rc, err);
    }
    if (rc != TSM_OK) {
        drop_tables(r);
        return rc;
    }
    update_keys(r, &l);
    if (r->files->missing && !r->cached->table->nextras)
        rc = tsm_err_set(err, TSM_ENOTFOUND, "open %s: No such file or directory", r->cached->dir);
    tsm_account_enter(r->account);
    struct given *g = give(r, id, damage, &l);
    tsm_account_enter(NULL);
    *s = &g->shard;
    /* The indexes have been read only now, and a damaged one was left out. */
    if (rc == TSM_OK && unread && !atomic_load(&r->files->unread) && r->files->faults.len)
        rc = admit(r, id, damage, rc, err);
    if (rc == TSM_OK)
        return TSM_OK;
    tsm_engine_release_shard(r->e, *s);
    *s = NULL;
    return rc;
}

int tsm_engine_read_shard(struct tsm_engine *e, struct tsm_str db, struct tsm_str rp,
                          uint64_t shard, const struct tsm_damage *damage, struct tsm_shard **s,
                          struct tsm_err *err)
{
    int rc = tsm_engine_read_series(e, db, rp, shard, damage, s, err);
    if (rc == TSM_OK)
        rc = tsm_shard_number(*s, err);
    if (rc != TSM_OK) {
        tsm_engine_release_shard(e, *s);
        *s = NULL;
    }
    return rc;
}

int tsm_engine_read_series(struct tsm_engine *e, struct tsm_str db, struct tsm_str rp,
                           uint64_t shard, const struct tsm_damage *damage, struct tsm_shard **s,
                           struct tsm_err *err)
{
    struct tsm_account *account = tsm_account_enter(NULL); /* the cache is not the reader's */
    char *dir = tsm_path_shard(e->dir, db, rp, shard);
    struct reading r = {.e = e, .account = account, .cached = tsm_shard_cache_take(e->cache, dir)};
    *s = NULL;
    pthread_mutex_lock(&r.cached->mutex);
    int rc = read_shard(&r, shard, damage, s, err);
    pthread_mutex_unlock(&r.cached->mutex);
    tsm_open_files_close(r.files);
    tsm_free(r.tables);
    tsm_free(r.made);
    tsm_free(r.fresh);
    tsm_buf_release(&r.key);
    tsm_shard_cache_count(e->cache, r.cached);
    if (*s)
        ((struct given *)*s)->cached = r.cached;
    else
        tsm_shard_cache_give(e->cache, r.cached);
    tsm_free(dir);
    tsm_account_enter(account);
    return rc;
}
