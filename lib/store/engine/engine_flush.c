/* store/engine/engine_flush.c: freezing the active memtable, so that its points come into files. */
#include "store/engine/engine_impl.h"

#include "base/alloc.h"
#include "store/memory/memtable_part.h"
#include "base/banned.h"

/* The most that a delete copies, in bytes. Not by options, or members would flush differently. */
enum { PART_MOST = 16 << 20 };

static bool has_shard(const struct tsm_memtable *m, uint32_t shard)
{
    size_t n;
    tsm_memtable_made(m, shard, &n);
    return n;
}

/* Marks the shards that the active memtable has points of. Only an engine that is read knows them;
 * any other marks all. Those that the next memtable has taken over are left out. */
static void find_due(const struct tsm_engine *e, const struct tsm_memtable *next,
                     struct tsm_engine_work *w)
{
    for (uint32_t i = 0; i < e->nshards; i++) {
        if (!e->shards[i] || (e->read && !has_shard(e->active, i)) || has_shard(next, i))
            continue;
        w->shards[i] = &e->shards[i]->flush;
        w->due[i] = 1;
    }
}

static struct tsm_engine_work *new_work(const struct tsm_engine *e, struct tsm_memtable *m,
                                        bool for_delete)
{
    struct tsm_engine_work *w = tsm_calloc(1, sizeof *w);
    w->table = m;
    w->bytes = tsm_memtable_bytes(m, e->jobs);
    w->for_delete = for_delete;
    w->dense = e->meta.dense == TSM_DENSE_ALL;
    w->nshards = e->nshards;
    w->shards = tsm_calloc(w->nshards, sizeof *w->shards);
    w->due = tsm_calloc(w->nshards, 1);
    return w;
}

/* fresh becomes the active memtable. It is empty, or a copy of the shards that stay in memory. */
static void freeze(struct tsm_engine *e, struct tsm_memtable *fresh, bool for_delete)
{
    tsm_engine_free_shards(e, false);
    struct tsm_engine_work *w = new_work(e, e->active, for_delete);
    w->partial = !tsm_memtable_empty(fresh);
    w->rows = w->partial ? 0 : e->counts.rows;
    find_due(e, fresh, w);
    tsm_turn_take(&e->turn);
    pthread_mutex_lock(&e->mutex);
    e->stats.overhead += e->frozen_shape.overhead;
    w->number = e->number;
    e->active = fresh;
    atomic_store(&e->number, atomic_fetch_add(&e->next_number, 1));
    /* w does not count the batch that is being written: a part of it may go to the next memtable */
    tsm_engine_add_work(e, w);
    pthread_mutex_unlock(&e->mutex);
    tsm_turn_give(&e->turn);
    atomic_store(&e->filling, false);
    tsm_engine_start_work(e);
}

static void discard(struct tsm_engine *e)
{
    tsm_memtable_free(e->active);
    e->active = tsm_engine_new_memtable(e);
}

static void note_shape(struct tsm_engine *e)
{
    enum { FEW_VALUES = 8 };
    struct tsm_memtable_shape s = e->frozen_shape = tsm_memtable_shape(e->active);
    if (tsm_memtable_bytes(e->active, e->jobs) >= atomic_load(&e->budget) / 2)
        e->crowded = s.values < FEW_VALUES * s.columns ? e->crowded + 1 : 0;
}

static void settle_active(struct tsm_engine *e)
{
    tsm_turn_take(&e->turn);
    tsm_memtable_settle(e->active);
    tsm_turn_give(&e->turn);
    note_shape(e);
}

static int freeze_all(struct tsm_engine *e, bool for_delete, struct tsm_err *err)
{
    int rc = e->wal.on ? tsm_engine_wait(e, err) : tsm_engine_failure(e, err);
    if (rc == TSM_OK && !e->dry_run && !e->read) /* in a daemon the flush saves meta.db */
        rc = tsm_engine_save_meta(e, err);
    if (rc != TSM_OK || tsm_memtable_empty(e->active))
        return rc;
    rc = tsm_engine_wal_freeze(e, err);
    if (rc != TSM_OK)
        return rc;
    settle_active(e);
    if (e->dry_run)
        discard(e);
    else
        freeze(e, tsm_engine_new_memtable(e), for_delete);
    return tsm_engine_failure(e, err);
}

int tsm_engine_freeze(struct tsm_engine *e, struct tsm_err *err)
{
    return freeze_all(e, false, err);
}

static bool has_other_shards(const struct tsm_engine *e, const uint8_t *due)
{
    for (uint32_t i = 0; i < e->nshards; i++)
        if (e->shards[i] && !due[i] && has_shard(e->active, i))
            return true;
    return false;
}

/* NULL: they are too large. */
static struct tsm_memtable *copy_shards(struct tsm_engine *e, const uint8_t *chosen)
{
    const struct tsm_memtable_choice choice = {chosen, e->nshards, PART_MOST, &e->turn};
    return tsm_memtable_part(e->active, &choice);
}

/* Without dropped shards, whose numbers are given out again after this memtable. */
static struct tsm_memtable *copy_other_shards(struct tsm_engine *e, const uint8_t *due)
{
    uint8_t *others = tsm_alloc(e->nshards);
    for (uint32_t i = 0; i < e->nshards; i++)
        others[i] = !due[i] && e->shards[i] && !e->shards[i]->flush.dropped;
    struct tsm_memtable *copy = copy_shards(e, others);
    tsm_free(others);
    return copy;
}

/* The points leave the active memtable and enter the list in one step for readers. */
static void hand_over(struct tsm_engine *e, const uint8_t *due, struct tsm_memtable *part)
{
    struct tsm_engine_work *w = new_work(e, part, true);
    w->number = atomic_fetch_add(&e->next_number, 1);
    w->partial = true;
    tsm_turn_take(&e->turn);
    for (uint32_t i = 0; i < w->nshards; i++) {
        if (!due[i])
            continue;
        w->shards[i] = &e->shards[i]->flush;
        w->due[i] = 1;
        tsm_memtable_clear(e->active, i);
    }
    pthread_mutex_lock(&e->mutex);
    tsm_engine_add_work(e, w);
    pthread_mutex_unlock(&e->mutex);
    tsm_turn_give(&e->turn);
    tsm_engine_start_work(e);
}

int tsm_engine_freeze_shards(struct tsm_engine *e, const uint8_t *due, struct tsm_err *err)
{
    /* Some shard must stay: a memtable without any would never leave the list. */
    if (!has_other_shards(e, due))
        return freeze_all(e, true, err);
    struct tsm_memtable *copy = copy_shards(e, due);
    if (copy) {
        hand_over(e, due, copy);
        return TSM_OK;
    }
    copy = copy_other_shards(e, due);
    if (!copy)
        return freeze_all(e, true, err);
    settle_active(e);
    freeze(e, copy, true);
    return TSM_OK;
}

int tsm_engine_flush(struct tsm_engine *e, struct tsm_err *err)
{
    int rc = tsm_engine_freeze(e, err);
    if (rc != TSM_OK)
        return rc;
    atomic_store(&e->overflowed, false);
    pthread_mutex_lock(&e->mutex);
    e->cut = e->mark; /* everything since was rejected */
    if (!e->first)
        e->durable_mark = e->mark;
    pthread_cond_broadcast(&e->work_done);
    pthread_mutex_unlock(&e->mutex);
    return TSM_OK;
}

int tsm_engine_sync(struct tsm_engine *e, struct tsm_err *err)
{
    int rc = tsm_engine_flush(e, err);
    if (rc == TSM_OK)
        rc = tsm_engine_wait(e, err);
    if (rc == TSM_OK)
        rc = tsm_engine_left(e, err);
    if (rc != TSM_OK) /* the next run writes the rest from the log */
        tsm_engine_wal_sync(e, NULL);
    return rc;
}
