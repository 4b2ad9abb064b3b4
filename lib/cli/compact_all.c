/* cli/compact_all.c: tsm-compact and tsm-compact --plan: every shard, planned, and run until
 * nothing is left to do. */
#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/time.h"
#include "cli/compact.h"
#include "store/compact/compaction_all.h"
#include "store/disk/data_dir.h"
#include "store/disk/dir_state.h"
#include "store/inventory/listing.h"
#include "store/disk/sweep.h"
#include "base/banned.h"

static struct tsm_plan_options plan_options(const struct tsm_compact *c)
{
    return (struct tsm_plan_options){.now = tsm_now(),
                                     .cold = c->cold,
                                     .max_level = (uint32_t)c->level,
                                     .max_size = c->max_file,
                                     .sections = c->sections,
                                     .align = c->cold == 0,
                                     .dense = c->dense,
                                     .keep_format = c->keep_format,
                                     .estimate = c->dry_run && !c->plan};
}

/* ---- planning alone -------------------------------------------------------------------------- */

static int print_item(struct tsm_compact *c, const struct tsm_compaction *item, struct tsm_err *err)
{
    if (c->plan) {
        tsm_compaction_print(&c->out.buf, item);
    } else {
        tsm_compact_describe(&c->out.buf, item);
        if (item->action == TSM_COMPACTION_MERGE)
            tsm_buf_printf(&c->out.buf,
                           ": about %" PRIu64 " blocks to copy, %" PRIu64 " to join, %" PRIu64
                           " to merge",
                           item->copy, item->join, item->merge);
        if (item->converted) {
            char bytes[TSM_AMOUNT_MAX];
            tsm_amount(bytes, (double)item->converted);
            tsm_buf_printf(&c->out.buf, "; about %sB as %s", bytes, item->dense ? "dense" : "TSM");
            c->before += item->bytes;
            c->after += item->converted;
        }
        tsm_buf_byte(&c->out.buf, '\n');
    }
    int rc = tsm_output_check(&c->out, err);
    c->output_failed |= rc != TSM_OK;
    return rc;
}

static int print_shard(struct tsm_compact *c, const struct tsm_shard_source *source,
                       struct tsm_err *err)
{
    struct tsm_compactions plan;
    struct tsm_plan_options opt = plan_options(c);
    int rc = tsm_compaction_plan(c->fs, source->path, source->db, source->rp, source->id, &opt,
                                 &c->damage, &plan, err);
    for (size_t i = 0; i < plan.n && rc == TSM_OK; i++)
        rc = print_item(c, &plan.items[i], err);
    tsm_compactions_release(&plan);
    if (rc == TSM_OK) { /* whoever runs the lines need not wait for the other shards */
        rc = tsm_output_flush(&c->out, err);
        c->output_failed |= rc != TSM_OK;
    }
    return rc;
}

static int print_expired(struct tsm_compact *c, const struct tsm_expired_shard *s,
                         struct tsm_err *err)
{
    struct tsm_compaction item = {
        .action = TSM_COMPACTION_EXPIRE,
        .db = s->db,
        .rp = s->rp,
        .shard = s->shard,
        .bytes = s->bytes,
    };
    return print_item(c, &item, err);
}

/* ---- running --------------------------------------------------------------------------------- */

static int execute(void *ctx, const struct tsm_compaction *item, struct tsm_err *err)
{
    return tsm_compact_execute(ctx, item, err);
}

static void note_failure(void *ctx, int code, const struct tsm_err *err)
{
    const struct tsm_compact_shard *s = ctx;
    char text[TSM_SHARD_TEXT_MAX];
    tsm_compact_shard_text(text, s->db, s->rp, s->id);
    tsm_compact_note(s->c, text, code, err);
}

static int compact_shard(struct tsm_compact_shard *s, struct tsm_err *err)
{
    struct tsm_compaction_all all = {
        .fs = s->c->fs,
        .dir = s->dir,
        .db = s->db,
        .rp = s->rp,
        .shard = s->id,
        .plan = plan_options(s->c),
        .damage = &s->c->damage,
        .execute = execute,
        .failed = note_failure,
        .stop = s->run.stop,
        .ctx = s,
    };
    return tsm_compaction_run_all(&all, err);
}

static void run_shard(struct tsm_compact *c, const struct tsm_shard_source *source)
{
    char text[TSM_SHARD_TEXT_MAX];
    struct tsm_compact_shard s;
    struct tsm_err err = {0};
    tsm_compact_shard_text(text, source->db, source->rp, source->id);
    int rc = tsm_compact_open(c, source->db, source->rp, source->id, &s, &err);
    if (rc == TSM_OK) {
        rc = compact_shard(&s, &err);
        tsm_compact_close(&s);
    }
    tsm_compact_note(c, text, rc, &err);
}

/* ---- all shards ------------------------------------------------------------------------------ */

static bool is_expired(const struct tsm_expired_shards *l, const struct tsm_shard_source *source)
{
    for (size_t i = 0; i < l->n; i++)
        if (l->items[i].shard == source->id && tsm_str_eq(l->items[i].db, source->db) &&
            tsm_str_eq(l->items[i].rp, source->rp))
            return true;
    return false;
}

/* The expired shards that are wanted. A meta.db that cannot be read is said, and keeps nothing else
 * from being done. */
static void find_expired(struct tsm_compact *c, struct tsm_expired_shards *l)
{
    struct tsm_err err;
    int rc = tsm_retention_find(c->fs, c->common.data, tsm_str_of(c->common.database),
                                tsm_str_of(c->common.rp), c->expiry_time, l, &err);
    if (rc != TSM_OK)
        tsm_compact_note(c, "retention", rc == TSM_ENOTFOUND ? TSM_EIO : rc, &err);
    size_t n = 0;
    for (size_t i = 0; i < l->n; i++)
        if (c->shard == 0 || l->items[i].shard == c->shard)
            l->items[n++] = l->items[i];
    l->n = n;
    if (c->group || tsm_dir_classify(c->fs, c->common.data, TSM_DIR_MEMBER, NULL) == TSM_OK)
        return;
    /* A stopped member keeps its expired shards, so --dense none has to convert them, too. */
    l->prunable = 0;
    if (c->dense_option && c->dense <= TSM_DENSE_NONE)
        l->n = 0;
}

/* What has to wait is left to the next run. find_expired() reports an unreadable meta.db. */
static void sweep(const struct tsm_compact *c)
{
    struct tsm_meta m;
    if (tsm_meta_load(c->fs, c->common.data, &m, NULL) == TSM_OK)
        (void)tsm_data_sweep(c->fs, c->common.data, &m, true, NULL);
    tsm_meta_release(&m);
}

/* Reports a shard that cannot be listed, or is incomplete: compacting makes a loss permanent. */
static bool can_compact(struct tsm_compact *c, const struct tsm_shard_source *source)
{
    struct tsm_shard_listing l;
    struct tsm_err err;
    bool can = false;
    int rc = tsm_inventory_list(c->fs, source->path, TSM_LIST_VERDICT, &l, &err);
    if (l.verdict.lack &&
        tsm_dir_classify(c->fs, c->common.data, TSM_DIR_REPLACING, NULL) == TSM_OK) {
        c->totals.damaged++;
        tsm_compact_say(c, "shard %" PRIu64 " is skipped: %s; " TSM_DAMAGE_CURE, source->id,
                        l.verdict.lack);
    } else if (rc != TSM_ENOTFOUND)
        tsm_compact_note(c, source->path, rc, &err);
    for (size_t i = 0; i < l.nstems && rc == TSM_OK && !l.verdict.lack; i++)
        can |= l.stems[i].whole || l.stems[i].unfinished || l.stems[i].tombstones;
    tsm_shard_listing_release(&l);
    return can;
}

static int look_at_all(struct tsm_compact *c, bool print, struct tsm_err *err)
{
    struct tsm_sources sources;
    struct tsm_expired_shards expired;
    int rc = tsm_compact_sources(c, &sources, err);
    if (rc != TSM_OK)
        return rc;
    c->nshards = sources.n;
    find_expired(c, &expired);
    for (size_t i = 0; i < expired.n && print && rc == TSM_OK; i++)
        rc = print_expired(c, &expired.items[i], err);
    if (!print && (expired.n || expired.prunable)) {
        struct tsm_err cause;
        int e = tsm_compact_expire(c, expired.items, expired.n, &cause);
        tsm_compact_note(c, "retention", e, &cause);
    }
    if (!print && !c->dry_run && !c->beside_daemon)
        sweep(c);
    for (size_t i = 0; i < sources.n && rc == TSM_OK && !tsm_compact_is_over(c); i++) {
        const struct tsm_shard_source *source = &sources.items[i];
        if (is_expired(&expired, source) || !can_compact(c, source))
            continue;
        c->totals.shards++;
        if (!print) {
            run_shard(c, source);
            continue;
        }
        struct tsm_err cause;
        int e = print_shard(c, source, &cause);
        if (c->output_failed)
            rc = tsm_err_set(err, e, "%s", cause.msg);
        else
            tsm_compact_note(c, source->path, e, &cause);
    }
    tsm_expired_shards_release(&expired);
    tsm_sources_release(&sources);
    return rc == TSM_OK ? tsm_dir_classify(c->fs, c->common.data, TSM_DIR_REPLACING, err) : rc;
}

int tsm_compact_plan(struct tsm_compact *c, struct tsm_err *err)
{
    char before[TSM_AMOUNT_MAX], after[TSM_AMOUNT_MAX];
    int rc = look_at_all(c, true, err);
    tsm_amount(before, (double)c->before);
    tsm_amount(after, (double)c->after);
    if (rc == TSM_OK && c->before)
        tsm_buf_printf(&c->out.buf, "in all, files of %sB would become about %sB (%.0f%%)\n",
                       before, after, 100.0 * (double)c->after / (double)c->before);
    return rc;
}

int tsm_compact_all(struct tsm_compact *c, struct tsm_err *err)
{
    return look_at_all(c, false, err);
}
