/* cluster/inventory/files_offer.c: builds and exchanges offers. An offer is a member's file list of
 * a shard as of a flush, ranked by how far the files can be trusted. */
#include <inttypes.h>
#include <stdio.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/pack.h"
#include "base/time.h"
#include "cluster/compactor.h"
#include "cluster/inventory/files_impl.h"
#include "pool/pool.h"
#include "store/disk/shard_lock.h"
#include "store/read/scan.h"
#include "base/banned.h"

enum { WAIT_MS = 1000, STEP_MS = 10 }; /* of a member that is asked, for the flush and for `work` */

/* ---- points ---------------------------------------------------------------------------------- */

/* A sum, so that the borders of blocks do not matter. */
static void add_points(struct tsm_files_points *sum, uint64_t key, const struct tsm_values *batch)
{
    for (size_t i = 0; i < batch->n; i++) {
        uint8_t point[16];
        uint64_t value;
        if (batch->type == TSM_STRING)
            value = XXH3_64bits(batch->v.s[i].p, batch->v.s[i].n);
        else if (batch->type == TSM_BOOLEAN)
            value = batch->v.b[i];
        else
            memcpy(&value, (const char *)batch->v.p + i * sizeof value, sizeof value);
        tsm_put_be64(point, (uint64_t)batch->t[i]);
        tsm_put_be64(point + 8, value);
        sum->digest += XXH3_64bits_withSeed(point, sizeof point, key + batch->type);
    }
    sum->count += batch->n;
}

struct tsm_files_points tsm_files_count(struct tsm_files *f, const char *folder)
{
    struct tsm_files_points sum = {0};
    struct tsm_key_room room = {0};
    struct tsm_shard *s;
    struct tsm_err err;
    int rc = tsm_shard_open(f->node->fs, folder, NULL, NULL, &s, &err);
    if (rc != TSM_OK)
        return (struct tsm_files_points){.digest = rc == TSM_ENOTFOUND};
    struct tsm_scan *scan = tsm_scan_new();
    for (size_t i = 0; i < s->nkeys && rc == TSM_OK; i++) {
        const struct tsm_values *batch;
        struct tsm_str key = tsm_shard_key_in(s, i, &room);
        uint64_t seed = XXH3_64bits(key.p, key.n);
        rc = tsm_files_is_closing(f) ? TSM_ECLOSING
                                     : tsm_scan_start(scan, s, i, INT64_MIN, INT64_MAX, &err);
        while (rc == TSM_OK && (rc = tsm_scan_next(scan, &batch, &err)) == TSM_OK && batch)
            add_points(&sum, seed, batch);
    }
    rc = tsm_shard_check(s, rc, &err);
    tsm_scan_free(scan);
    tsm_key_room_release(&room);
    tsm_shard_close(s);
    sum.digest |= 1;
    return rc == TSM_OK ? sum : (struct tsm_files_points){0};
}

/* Unknown if the files change meanwhile. The result is kept: who asks may have given up by now. */
static struct tsm_files_points count_own(struct tsm_files *f, struct tsm_files_item *item,
                                         const struct tsm_inventory *v, uint64_t hash)
{
    struct tsm_inventory after;
    if (item->counted == hash)
        return item->points;
    item->points = tsm_files_count(f, item->folder);
    if (tsm_inventory_load(v->fs, item->folder, &after, NULL) != TSM_OK ||
        after.version != v->version)
        item->points = (struct tsm_files_points){0};
    item->counted = item->points.digest ? hash : 0;
    tsm_inventory_release(&after);
    return item->points;
}

/* ---- the own offer --------------------------------------------------------------------------- */

static int learn_digests(struct tsm_files *f, const struct tsm_files_item *item,
                         struct tsm_inventory *v, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < v->n && rc == TSM_OK && !tsm_files_is_closing(f); i++)
        if (!v->files[i].digest && v->files[i].state == TSM_LISTED_INTACT)
            rc = tsm_inventory_record_digest(v, &v->files[i], TSM_FILES_HOLDER, err);
    if (rc == TSM_ECORRUPT || rc == TSM_EIO)
        tsm_files_suspect(f, item->shard);
    return rc == TSM_ENOTFOUND ? TSM_EBUSY : rc;
}

/* The inventory that has everything up to the mark, and nothing newer. */
static int check_at(struct tsm_files *f, const struct tsm_files_item *item, uint64_t mark,
                    struct tsm_inventory *v, struct tsm_err *err)
{
    struct tsm_data_node *n = f->node;
    struct tsm_engine_fence *fence;
    struct tsm_lock lock = {0};
    int rc = tsm_engine_stopped(n->engine, item->shard, err);
    if (rc == TSM_OK)
        rc = tsm_engine_hold(n->engine, tsm_str_of(item->db), tsm_str_of(item->rp), item->shard,
                             mark, &fence, err);
    if (rc != TSM_OK)
        return rc;
    bool there = tsm_fs_exists(n->fs, item->folder);
    if (there) /* a compaction replaces files under this lock */
        rc = tsm_delete_lock_take(n->fs, item->folder, TSM_FILES_HOLDER, &lock, err);
    if (rc == TSM_OK)
        rc = tsm_inventory_check(n->fs, item->folder, v, err);
    tsm_lock_release(&lock);
    tsm_engine_lift(n->engine, fence);
    if (rc == TSM_OK && ((there && !v->id) || !tsm_inventory_is_exact(v)) && !v->damaged &&
        !item->corrupt.n)
        rc = tsm_err_set(err, TSM_EBUSY, "%s: its inventory is not up to date", item->folder);
    return rc;
}

/* The caller holds the mutex. */
static enum tsm_offer_rank rank_of(const struct tsm_files *f, const struct tsm_files_item *item,
                                   const struct tsm_inventory *v)
{
    if (v->damaged || item->corrupt.n)
        return TSM_OFFER_DAMAGED;
    if (v->lossy && !v->unlisted.n && atomic_load(&f->replicated))
        return TSM_OFFER_LOSSY;
    if (item->journal == TSM_JOURNAL_LOST || v->version < item->version ||
        (item->id && v->id != item->id))
        return TSM_OFFER_LOST;
    if (v->unlisted.n)
        return TSM_OFFER_UNLISTED;
    return item->unsure || item->cause ? TSM_OFFER_UNSURE : TSM_OFFER_SURE;
}

int tsm_files_offer(struct tsm_files *f, struct tsm_files_item *item, uint64_t mark, bool count,
                    struct tsm_files_offer *offer, struct tsm_err *err)
{
    struct tsm_inventory v = {0};
    int rc = TSM_OK;
    if (tsm_compactor_has(f->node->compactor, item->shard))
        rc = tsm_err_set(err, TSM_ELOCKED, "shard %" PRIu64 " is being compacted", item->shard);
    if (rc == TSM_OK) {
        (void)tsm_files_check(f, item, &v);
        rc = learn_digests(f, item, &v, err);
    }
    tsm_inventory_release(&v);
    if (rc == TSM_OK)
        rc = check_at(f, item, mark, &v, err);
    *offer = (struct tsm_files_offer){0};
    if (rc == TSM_OK)
        offer->hash = tsm_files_hash(tsm_files_list(&v, tsm_str_of(item->db), tsm_str_of(item->rp),
                                                    item->shard, &offer->list));
    pthread_mutex_lock(&f->mutex);
    offer->rank = rc == TSM_OK ? rank_of(f, item, &v) : TSM_OFFER_LATER;
    offer->base = item->base;
    if (offer->rank >= TSM_OFFER_UNSURE)
        item->own = offer->hash;
    pthread_mutex_unlock(&f->mutex);
    if (count && offer->rank >= TSM_OFFER_UNSURE)
        offer->points = count_own(f, item, &v, offer->hash);
    tsm_inventory_release(&v);
    return rc;
}

/* ---- between members ------------------------------------------------------------------------- */

/* Returns true with `work` held. The wait is short, as the holder may be waiting for the peer. */
static bool wait_for_cut(struct tsm_files *f, uint64_t index, struct tsm_files_cut *cut)
{
    for (int waited = 0; waited < WAIT_MS && !tsm_files_is_closing(f); waited += STEP_MS) {
        if (tsm_files_find_cut(f, index, cut) && pthread_mutex_trylock(&f->work) == 0)
            return true;
        tsm_sleep(STEP_MS * TSM_MSEC, NULL);
    }
    return false;
}

bool tsm_files_answer_offer(struct tsm_files *f, struct tsm_str question,
                            struct tsm_raft_answer *answer)
{
    enum { SHARD, CUT, COUNT, NUMBERS };
    uint64_t numbers[NUMBERS];
    struct tsm_files_offer offer = {0};
    struct tsm_files_cut cut;
    struct tsm_buf bytes = {0};
    if (!tsm_question_parse(question, "offer", numbers, NUMBERS) || !numbers[CUT])
        return false;
    bool locked = tsm_files_are_current(f) && wait_for_cut(f, numbers[CUT], &cut);
    bool ready = locked && tsm_files_are_current(f);
    if (ready)
        tsm_files_follow_meta(f);
    pthread_mutex_lock(&f->mutex);
    struct tsm_files_item *item = tsm_files_find(f, numbers[SHARD]);
    offer.base = item ? item->base : 0;
    pthread_mutex_unlock(&f->mutex);
    if (ready && item)
        (void)tsm_files_offer(f, item, cut.mark, numbers[COUNT], &offer, &(struct tsm_err){0});
    if (locked)
        pthread_mutex_unlock(&f->work);
    tsm_pack_number(&bytes, offer.rank);
    tsm_pack_number(&bytes, offer.base);
    tsm_pack_number(&bytes, offer.points.count);
    tsm_pack_number(&bytes, offer.points.digest);
    tsm_snapshot_encode(&offer.list, &bytes);
    bool sent = tsm_raft_answer_write(answer, bytes.data, bytes.len);
    tsm_snapshot_release(&offer.list);
    tsm_buf_release(&bytes);
    return sent;
}

static bool decode_offer(struct tsm_str bytes, struct tsm_files_offer *offer)
{
    struct tsm_arena texts = {0};
    const uint8_t *p = (const uint8_t *)tsm_arena_str(&texts, bytes).p;
    struct tsm_unpacker u = {p, p + bytes.n};
    uint64_t rank;
    bool valid = tsm_unpack_number(&u, TSM_OFFER_SURE, &rank) &&
                 tsm_unpack_number(&u, UINT64_MAX, &offer->base) &&
                 tsm_unpack_number(&u, UINT64_MAX, &offer->points.count) &&
                 tsm_unpack_number(&u, UINT64_MAX, &offer->points.digest) &&
                 tsm_snapshot_decode(u.p, (size_t)(u.end - u.p), &offer->list, NULL) == TSM_OK;
    offer->list.arena = texts;
    if (valid && offer->list.n == 1) {
        offer->rank = (enum tsm_offer_rank)rank;
        offer->hash = tsm_files_hash(offer->list.shards);
    }
    return valid;
}

bool tsm_files_ask_offer(struct tsm_files *f, const char *address, uint64_t shard, uint64_t cut,
                         bool count, struct tsm_files_offer *offer)
{
    struct tsm_buf bytes = {0};
    char question[80];
    *offer = (struct tsm_files_offer){0};
    snprintf(question, sizeof question, "offer %" PRIu64 " %" PRIu64 " %d", shard, cut, count);
    bool answered = tsm_raft_ask_member(f->node->raft, address, tsm_str_of(question),
                                        tsm_pool_collect, &bytes, NULL) == TSM_OK &&
                    bytes.len && decode_offer(tsm_buf_view(&bytes), offer);
    if (!answered)
        tsm_snapshot_release(&offer->list);
    tsm_buf_release(&bytes);
    return answered;
}
