/*
 * edit/store_directory.c: an engine holds the directory's lock, so nothing disturbs the edit.
 *
 * The engine has no log. Each write ends in files, where queries find it.
 */
#include "edit/store.h"

#include "base/account.h"
#include "base/alloc.h"
#include "query/query.h"
#include "store/disk/data_dir.h"
#include "store/disk/data_lock.h"
#include "store/disk/inventory.h"
#include "store/engine/engine.h"
#include "base/banned.h"

enum {
    WRITE_SHARE = 4,         /* the engine gets this part of the memory */
    BATCH_BYTES = 128 << 10, /* of lines that are parsed at once */
};

struct directory {
    struct tsm_query_options opt;
    struct tsm_engine *engine; /* from the first watch on */
};

static int ask(void *ctx, struct tsm_str text, struct tsm_sink *sink, struct tsm_err *err)
{
    const struct directory *d = ctx;
    return tsm_query_run(&d->opt, text, sink, NULL, err);
}

static int watch(void *ctx, const struct tsm_str *measurements, size_t n, struct tsm_err *err)
{
    struct directory *d = ctx;
    const struct tsm_engine_options opt = {.dir = d->opt.dir,
                                           .only_writes = true,
                                           .holder = TSM_HOLDER_EDIT,
                                           .memory = d->opt.memory / WRITE_SHARE,
                                           .jobs = d->opt.jobs};
    (void)measurements, (void)n;
    if (d->engine)
        return TSM_OK;
    if (tsm_inventory_is_replicated(d->opt.fs, d->opt.dir))
        return tsm_err_set(err, TSM_EUSAGE,
                           "%s belongs to a member of a group: start it, and use -H", d->opt.dir);
    struct tsm_account *account = tsm_account_enter(NULL);
    int rc = tsm_engine_open(d->opt.fs, &opt, &d->engine, err);
    tsm_account_enter(account);
    if (rc == TSM_OK)
        tsm_engine_override_limits(d->engine, &(struct tsm_write_limits){0});
    return rc;
}

/* Also takes over the log of a killed writer, whose points are older than those of the edit. */
static int enter_policy(const struct directory *d, struct tsm_str rp, struct tsm_err *err)
{
    struct tsm_engine_policy *policy;
    if (!d->engine)
        return tsm_err_set(err, TSM_EDIT_DISTURBED, "there is no watch");
    int rc = tsm_engine_policy(d->engine, d->opt.database, rp, &policy, err);
    return rc == TSM_OK ? tsm_engine_use(d->engine, d->opt.database, rp, err) : rc;
}

static void on_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    struct tsm_err *first = ctx;
    (void)line, (void)text;
    if (first->code == TSM_OK)
        tsm_err_set(first, TSM_EQUERY, "%s", cause);
}

static int write_lines(void *ctx, struct tsm_str rp, struct tsm_str lines, struct tsm_err *err)
{
    const struct directory *d = ctx;
    const struct tsm_line_options opt = {.unit = 1, .now = d->opt.now};
    struct tsm_points points = {0};
    struct tsm_err rejected = {0};
    struct tsm_account *account = tsm_account_enter(NULL); /* the engine has its own limit */
    int rc = enter_policy(d, rp, err);
    while (rc == TSM_OK && lines.n) {
        size_t n = tsm_edit_batch_length(lines, BATCH_BYTES);
        tsm_points_reset(&points);
        tsm_line_parse(tsm_str(lines.p, n), &opt, &points, on_reject, &rejected);
        rc = tsm_engine_write(d->engine, &points, on_reject, &rejected, err);
        lines = tsm_str(lines.p + n, lines.n - n);
    }
    tsm_points_release(&points);
    if (rc == TSM_OK)
        rc = tsm_engine_sync(d->engine, err);
    tsm_account_enter(account);
    return rc == TSM_OK && rejected.code ? tsm_err_set(err, rejected.code, "%s", rejected.msg) : rc;
}

/* As one change, since each reads the indexes and tombstones of its shards. */
static int remove_spans(void *ctx, const struct tsm_removal *r, struct tsm_err *err)
{
    const struct directory *d = ctx;
    struct tsm_buf bytes = {0};
    struct tsm_arena arena = {0};
    struct tsm_change c;
    if (!r->n)
        return TSM_OK;
    struct tsm_account *account = tsm_account_enter(NULL);
    tsm_removal_encode(r, SIZE_MAX, &bytes);
    int rc = tsm_removal_change(tsm_buf_view(&bytes), d->opt.database, d->opt.now, &arena, &c, err);
    if (rc == TSM_OK)
        rc = enter_policy(d, r->rp, err);
    if (rc == TSM_OK)
        rc = tsm_change_apply(d->engine, &c, err);
    tsm_arena_release(&arena);
    tsm_buf_release(&bytes);
    tsm_account_enter(account);
    return rc;
}

static int close_store(void *ctx, struct tsm_err *err)
{
    struct directory *d = ctx;
    struct tsm_account *account = tsm_account_enter(NULL);
    (void)err;
    tsm_engine_close(d->engine);
    tsm_account_enter(account);
    tsm_free(d);
    return TSM_OK;
}

int tsm_edit_store_directory(const struct tsm_query_options *opt, struct tsm_edit_store *s,
                             struct tsm_err *err)
{
    *s = (struct tsm_edit_store){0};
    if (!tsm_fs_exists(opt->fs, opt->dir))
        return tsm_err_set(err, TSM_ENOTFOUND, "data directory '%s' does not exist", opt->dir);
    int rc = tsm_data_unflushed(opt->fs, opt->dir, err);
    if (rc != TSM_OK)
        return rc;
    struct directory *d = tsm_calloc(1, sizeof *d);
    d->opt = *opt;
    d->opt.damage = (struct tsm_damage){.incomplete = tsm_damage_refuse};
    *s = (struct tsm_edit_store){.ctx = d,
                                 .ask = ask,
                                 .watch = watch,
                                 .write = write_lines,
                                 .remove = remove_spans,
                                 .close = close_store};
    return TSM_OK;
}
