/* store/engine/engine_flush.c: freezing the active memtable, so that its points come into files. */
#include "store/engine/engine_impl.h"

#include "base/alloc.h"
#include "base/banned.h"

/* Marks the shards that the active memtable has points of. Only an engine that is read knows them;
 * any other marks all. */
static void find_due(const struct tsm_engine *e, struct tsm_engine_work *w)
{
    for (uint32_t i = 0; i < e->nshards; i++) {
        size_t n = 1;
        if (e->read)
            tsm_memtable_made(e->active, i, &n);
        if (!e->shards[i] || n == 0)
            continue;
        w->shards[i] = &e->shards[i]->flush;
        w->due[i] = 1;
    }
}

static void freeze(struct tsm_engine *e)
{
    struct tsm_engine_work *w = tsm_calloc(1, sizeof *w);
    w->bytes = tsm_memtable_bytes(e->active, e->jobs);
    w->rows = e->counts.rows;
    w->plain = e->plain;
    w->dense = e->meta.dense == TSM_DENSE_ALL;
    tsm_engine_free_shards(e, false);
    w->nshards = e->nshards;
    w->shards = tsm_calloc(w->nshards, sizeof *w->shards);
    w->due = tsm_calloc(w->nshards, 1);
    find_due(e, w);
    struct tsm_memtable *fresh = tsm_engine_new_memtable(e);
    tsm_turn_take(&e->turn);
    pthread_mutex_lock(&e->mutex);
    w->table = e->active;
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

void tsm_engine_write_plain(struct tsm_engine *e, bool plain)
{
    e->plain = plain;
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

int tsm_engine_freeze(struct tsm_engine *e, struct tsm_err *err)
{
    int rc = e->wal.on ? tsm_engine_wait(e, err) : tsm_engine_failure(e, err);
    if (rc == TSM_OK && !e->dry_run && !e->read) /* in a daemon the flush saves meta.db */
        rc = tsm_engine_save_meta(e, err);
    if (rc != TSM_OK || tsm_memtable_empty(e->active))
        return rc;
    rc = tsm_engine_wal_freeze(e, err);
    if (rc != TSM_OK)
        return rc;
    tsm_turn_take(&e->turn);
    tsm_memtable_settle(e->active);
    tsm_turn_give(&e->turn);
    note_shape(e);
    if (e->dry_run)
        discard(e);
    else
        freeze(e);
    return tsm_engine_failure(e, err);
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
