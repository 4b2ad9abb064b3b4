/* tsm-cluster/cluster_move.c: the operands and the progress of tsm-cluster move and drain. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/num.h"
#include "base/time.h"
#include "cli/progress.h"
#include "cli/server.h"
#include "move/move.h"
#include "tsm-cluster/cluster.h"
#include "base/banned.h"

#define PATIENCE (20 * TSM_SEC)
#define LOG_EVERY (5 * TSM_SEC) /* without a terminal */

static struct tsm_progress progress;
static int64_t logged;

__attribute__((format(printf, 2, 3))) static void say(const void *c, const char *fmt, ...)
{
    char text[2048];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    tsm_progress_clear(&progress);
    tsm_cluster_say(c, "%s", text);
}

static void show(const void *ctx, const struct tsm_move_progress *p)
{
    const struct tsm_cluster *c = ctx;
    char points[TSM_AMOUNT_MAX], bytes[TSM_AMOUNT_MAX], text[512];
    bool due = progress.on ? tsm_progress_due(&progress) : tsm_monotonic() - logged >= LOG_EVERY;
    if (!due || c->common.quiet)
        return;
    logged = tsm_monotonic();
    tsm_amount(points, (double)(p->copied + p->equal));
    tsm_amount(bytes, (double)p->bytes);
    snprintf(text, sizeof text, "%s points verified, %sB sent; further shards of %.*s: %" PRIu64,
             points, bytes, (int)p->rp.n, p->rp.p, p->shards);
    if (progress.on)
        tsm_progress_show(&progress, "%s", text);
    else
        tsm_complain(c->program, "%s", text);
}

static struct tsm_move_options begin(const struct tsm_cluster *c)
{
    tsm_progress_start(&progress, c->program->name);
    logged = tsm_monotonic();
    return (struct tsm_move_options){.client = tsm_server_options(&c->common),
                                     .parts = c->parts,
                                     .io_limit = c->io_limit,
                                     .patience = c->timeout ? c->timeout : PATIENCE,
                                     .dry_run = c->dry_run,
                                     .ctx = c,
                                     .get_map = tsm_cluster_get_map,
                                     .edit_map = tsm_cluster_edit_map,
                                     .say = say,
                                     .progress = show};
}

static int parse_group(const struct tsm_meta *m, const char *text, uint64_t *group,
                       struct tsm_err *err)
{
    if (tsm_parse_uint(tsm_str_of(text), group) && tsm_group_find(&m->map, *group))
        return TSM_OK;
    return tsm_err_set(err, TSM_EUSAGE, "there is no group '%s'", text);
}

int tsm_cluster_move(struct tsm_cluster *c, struct tsm_err *err)
{
    struct tsm_meta meta;
    struct tsm_str database, measurement;
    struct tsm_move_options o = begin(c);
    int rc = o.get_map(o.ctx, &meta, err);
    if (rc != TSM_OK)
        return rc;
    rc = tsm_cluster_split_name(&meta, c->operands[0], &database, &measurement, err);
    const struct tsm_database *db = rc == TSM_OK ? tsm_meta_database(&meta, database) : NULL;
    const struct tsm_placement *p = db ? tsm_placement_find(db, measurement) : NULL;
    if (rc == TSM_OK)
        rc = parse_group(&meta, c->operands[1], &o.to, err);
    if (rc == TSM_OK && (!p || !measurement.n))
        rc = tsm_err_set(err, TSM_ENOTFOUND, "no group has '%s'", c->operands[0]);
    else if (rc == TSM_OK && c->parts && !p->tag.n)
        rc = tsm_err_set(err, TSM_EUSAGE, "'%s' is not split: it has no parts", c->operands[0]);
    if (rc == TSM_OK)
        rc = tsm_move_run(&o, &meta, db, p, err);
    tsm_progress_clear(&progress);
    tsm_meta_release(&meta);
    return rc;
}

int tsm_cluster_drain(struct tsm_cluster *c, struct tsm_err *err)
{
    struct tsm_meta meta;
    struct tsm_move_options o = begin(c);
    struct tsm_map_edit cancel = {.kind = TSM_MAP_DRAIN};
    if (c->parts)
        return tsm_err_set(err, TSM_EUSAGE, "'drain' moves all parts: it takes no --parts");
    int rc = o.get_map(o.ctx, &meta, err);
    if (rc != TSM_OK)
        return rc;
    rc = parse_group(&meta, c->operands[0], &cancel.group, err);
    tsm_meta_release(&meta);
    if (rc == TSM_OK && !c->cancel)
        rc = tsm_move_drain(&o, cancel.group, err);
    else if (rc == TSM_OK && c->dry_run)
        say(c, "group %" PRIu64 " would take measurements again", cancel.group);
    else if (rc == TSM_OK)
        rc = tsm_cluster_edit_map(c, &cancel, err);
    tsm_progress_clear(&progress);
    return rc;
}
