/* store/engine/import.c: checks blocks and points, and adds them to the memtable. */
#include "store/engine/import.h"

#include <math.h>

#include "format/batch.h"
#include "store/engine/engine_impl.h"
#include "codec/dense.h"
#include "base/banned.h"

enum { UNCOUNTED_MOST = 256 << 10 }; /* bytes between two looks at the memory limit */

struct import {
    struct tsm_engine *engine;
    const struct tsm_portion *portion;
    struct tsm_portion_record record;
    struct tsm_engine_policy *policy;
    struct tsm_values values;
    struct tsm_tag_list tags;
    size_t uncounted;
    struct tsm_err conflict; /* the first */
};

static int malformed(struct tsm_err *err)
{
    return tsm_err_set(err, TSM_EQUERY, "the values to import are malformed");
}

static void on_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    struct import *im = ctx;
    (void)line, (void)text;
    if (!im->conflict.code)
        tsm_err_set(&im->conflict, TSM_ECONFLICT, "%s", cause);
}

/* Makes the shard of t the policy's current one. */
static int enter_shard(struct import *im, int64_t t, struct tsm_err *err)
{
    struct tsm_engine *e = im->engine;
    struct tsm_engine_policy *p = im->policy;
    int64_t end = im->record.tmax + (im->record.tmax < INT64_MAX);
    if (t < im->record.tmin || t >= end || t == INT64_MIN)
        return malformed(err);
    if (p->current && t >= p->start && t < p->end)
        return TSM_OK;
    struct tsm_rp *rp = tsm_meta_rp(tsm_meta_database(&e->meta, p->db), p->rp);
    if (!tsm_rp_group_at(rp, t)) {
        int64_t start = im->record.tmin;
        tsm_rp_group_range(rp, t, &start, &end);
        int rc = tsm_engine_prepare_new_shard(e, p, start, end, err);
        if (rc != TSM_OK)
            return rc;
        pthread_mutex_lock(&e->meta_mutex);
        tsm_meta_add_group_within(&e->meta, rp, t, start, end);
        e->meta_changed = true;
        e->meta_version++;
        pthread_mutex_unlock(&e->meta_mutex);
    }
    return tsm_engine_find_shard(e, p, t, err);
}

/* Adds the values [from, to) to the current shard. */
static int add_values(struct import *im, struct tsm_str series, struct tsm_str name,
                      struct tsm_str block, size_t from, size_t to, struct tsm_err *err)
{
    struct tsm_engine *e = im->engine;
    const struct tsm_values *all = &im->values;
    const struct tsm_values part = {.type = all->type,
                                    .n = to - from,
                                    .t = all->t + from,
                                    .v.p = all->v.b + from * tsm_value_size(all->type)};
    const struct tsm_memtable_shard *shard = &im->policy->current->table;
    struct tsm_field field = {.name = name, .type = all->type};
    const struct tsm_point point = {.raw_key = series, .nfields = 1};
    struct tsm_err cause;
    int rc = tsm_engine_wait_for_types(e, &(struct tsm_points){.fields = &field}, &point, &shard, 1,
                                       err);
    if (rc != TSM_OK || !shard)
        return rc;
    tsm_turn_take(&e->turn);
    rc = tsm_memtable_add_block(e->active, shard, series, name, &part,
                                part.n == all->n ? block : TSM_STR(""), &cause);
    tsm_turn_give(&e->turn);
    if (rc != TSM_OK)
        on_reject(im, 0, series, cause.msg);
    return TSM_OK;
}

static bool can_store(const struct tsm_values *v)
{
    bool can = v->n > 0;
    for (size_t i = 1; i < v->n; i++)
        can &= v->t[i - 1] < v->t[i];
    for (size_t i = 0; i < v->n && v->type == TSM_FLOAT; i++)
        can &= isfinite(v->v.f[i]) != 0;
    return can;
}

static int import_block(struct import *im, struct tsm_str key, struct tsm_str block,
                        struct tsm_err *err)
{
    struct tsm_values *v = &im->values;
    struct tsm_str series, field;
    if (key.n > TSM_KEY_MAX || !tsm_key_split(key, &series, &field) ||
        !tsm_portion_has(im->portion, series, &im->tags) ||
        tsm_block_is_dense((const uint8_t *)block.p, block.n) ||
        tsm_block_decode((const uint8_t *)block.p, block.n, v, NULL) != TSM_OK || !can_store(v))
        return tsm_err_wrap(err, malformed(err), "%.*s", (int)key.n, key.p);
    for (size_t from = 0, to; from < v->n; from = to) {
        int rc = enter_shard(im, v->t[from], err);
        if (rc != TSM_OK)
            return rc;
        to = tsm_values_lower_bound(v, im->policy->end);
        rc = add_values(im, series, field, block, from, to, err);
        if (rc != TSM_OK)
            return rc;
    }
    im->uncounted += key.n + block.n + v->n * sizeof *v->t;
    if (im->uncounted < UNCOUNTED_MOST)
        return TSM_OK;
    im->uncounted = 0;
    return tsm_engine_keep_limit(im->engine, err);
}

static int import_blocks(struct import *im, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (struct tsm_unpacker u = tsm_portion_bytes(im->record.body);
         rc == TSM_OK && u.p != u.end;) {
        struct tsm_str key, block;
        rc = tsm_unpack_text(&u, &key) && tsm_unpack_text(&u, &block)
                 ? import_block(im, key, block, err)
                 : malformed(err);
    }
    return rc;
}

static int import_points(struct import *im, struct tsm_err *err)
{
    struct tsm_points points = {0};
    struct tsm_engine_writing w = {im->engine, im->policy, INT64_MIN, &points, on_reject,
                                   im,         0,          {0},       false};
    const struct tsm_memtable_shard *shards[TSM_MEMTABLE_GROUP];
    uint32_t added;
    int rc = tsm_batch_decode((const uint8_t *)im->record.body.p, im->record.body.n, &points, NULL);
    if (rc != TSM_OK)
        rc = malformed(err);
    for (size_t i = 0; i < points.n && rc == TSM_OK; i++)
        rc = enter_shard(im, points.points[i].time, err);
    for (size_t from = 0, n; from < points.n && rc == TSM_OK; from += n) {
        n = points.n - from < TSM_MEMTABLE_GROUP ? points.n - from : TSM_MEMTABLE_GROUP;
        rc = tsm_engine_write_group(&w, from, n, shards, &added, err);
    }
    tsm_points_release(&points);
    return rc;
}

static int import_record(struct import *im, struct tsm_err *err)
{
    struct tsm_portion in = *im->portion;
    in.rp = im->record.rp;
    in.created = im->record.created;
    if (!tsm_portion_exists(&in, &im->engine->meta))
        return TSM_OK;
    int rc = tsm_engine_policy(im->engine, in.database, in.rp, &im->policy, err);
    if (rc != TSM_OK)
        return rc;
    return im->record.kind == TSM_PORTION_BLOCKS ? import_blocks(im, err) : import_points(im, err);
}

int tsm_engine_import(struct tsm_engine *e, const struct tsm_portion *p, struct tsm_str records,
                      struct tsm_err *err)
{
    struct import im = {.engine = e, .portion = p};
    int rc = tsm_engine_failure(e, err);
    for (struct tsm_unpacker u = tsm_portion_bytes(records); rc == TSM_OK && u.p != u.end;)
        rc = tsm_portion_record_unpack(&u, &im.record) && im.record.kind <= TSM_PORTION_POINTS
                 ? import_record(&im, err)
                 : malformed(err);
    if (rc == TSM_OK)
        rc = tsm_engine_keep_limit(e, err);
    e->mark++;
    tsm_values_release(&im.values);
    tsm_tag_list_release(&im.tags);
    if (rc == TSM_OK && im.conflict.code)
        rc = tsm_err_set(err, TSM_ECONFLICT, "%s", im.conflict.msg);
    return rc;
}
