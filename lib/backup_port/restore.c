/* backup_port/restore.c: statements for the databases, line protocol for the points. */
#include "backup_port/restore.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "backup/borders.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/num.h"
#include "base/pack.h"
#include "base/time.h"
#include "base/wait.h"
#include "influxql/ast.h"
#include "backup_port/shard_archive.h"
#include "meta/restoring.h"
#include "query/change/change.h"
#include "query/context/downsampled.h"
#include "store/disk/data_dir.h"
#include "store/engine/retention.h"
#include "store/inspect/export.h"
#include "base/banned.h"

enum { PIECE = 256 << 10, PAUSE_MS = 100, SECONDS = 60, SECONDS_AT_STOP = 5 };

/* The silence that ends a restore: after all shards of the backup's catalog, and after fewer. */
static constexpr int64_t SHORT_SILENCE = 500 * TSM_MSEC;
static constexpr int64_t LONG_SILENCE = 5 * TSM_SEC;

/* The policies of a database of the backup that are wanted, and its new name. */
struct tsm_restore_target {
    const struct tsm_database *from;
    struct tsm_str database, rp, new_rp; /* rp empty: all of them, with their names */
    bool all_shards;                     /* The backup is not that of one group of several. */
    bool marked;                         /* This restore has set the mark, and not taken it off. */
    bool failed;                         /* The mark stays. */
    size_t missing;                      /* live shards that have not come */
};

struct tsm_restore_shard {
    struct tsm_restore_target *target;
    struct tsm_str rp; /* its new name */
    uint64_t number;   /* in the backup */
    bool missing;
};

void tsm_restore_release(struct tsm_restore *r)
{
    tsm_free(r->targets);
    tsm_free(r->shards);
    tsm_meta_release(&r->meta);
    *r = (struct tsm_restore){};
}

static void await_more(struct tsm_restore *r)
{
    bool lacks = false;
    for (size_t i = 0; i < r->ntargets; i++)
        lacks |= r->targets[i].missing > 0;
    r->ends = tsm_monotonic() + (lacks ? LONG_SILENCE : SHORT_SILENCE);
}

static void log_and_free(const struct tsm_backup_options *opt, const struct tsm_restore_target *t,
                         char *text)
{
    char *line = tsm_asprintf("restore: %.*s: %s", (int)t->database.n, t->database.p, text);
    opt->log(opt->log_ctx, line);
    tsm_free(line);
    tsm_free(text);
}

#define SAY(opt, t, ...) log_and_free(opt, t, tsm_asprintf(__VA_ARGS__))

/* Whether to repeat a step that began at a monotonic time and has failed; pauses before. A leader
 * may change meanwhile, and a disk may be full for a while. */
static bool tries_again(int rc, int64_t began, const atomic_bool *stopping)
{
    int64_t patience = stopping && atomic_load(stopping) ? SECONDS_AT_STOP : SECONDS;
    if (!tsm_is_passing(rc) || tsm_monotonic() - began > patience * TSM_SEC)
        return false;
    tsm_sleep(PAUSE_MS * TSM_MSEC, nullptr);
    return true;
}

/* ---- databases ------------------------------------------------------------------------------- */

static void add_policy(struct tsm_buf *out, const struct tsm_rp *rp)
{
    tsm_buf_puts(out, " DURATION ");
    if (rp->duration)
        out->len += tsm_format_duration_influxql((char *)tsm_buf_room(out, TSM_NUM_MAX),
                                                 rp->duration);
    else
        tsm_buf_puts(out, "INF");
    tsm_buf_printf(out, " REPLICATION %u SHARD DURATION ", rp->replica_n ? rp->replica_n : 1);
    out->len += tsm_format_duration_influxql((char *)tsm_buf_room(out, TSM_NUM_MAX),
                                             rp->shard_group_duration);
    tsm_write_limits_print(out, &rp->limits);
}

/* made: the backup's policy that the statement creates, or NULL. */
static int change(const struct tsm_backup_options *opt, struct tsm_buf *text,
                  const struct tsm_rp *made, struct tsm_err *err)
{
    const struct tsm_backend *b = opt->service->backend;
    struct tsm_change c = {
        .text = tsm_buf_view(text), .now = tsm_now(), .restored = made && made->duration};
    int rc = b->change(b->ctx, &c, err);
    tsm_buf_reset(text);
    return rc;
}

static int set_mark(const struct tsm_backup_options *opt, struct tsm_restore_target *t, bool on,
                    const atomic_bool *stopping, struct tsm_err *err)
{
    struct tsm_buf text = {};
    const int64_t began = tsm_monotonic();
    int rc;
    do {
        tsm_buf_printf(&text, "%s RETENTION POLICY " TSM_RESTORING_POLICY " ON ",
                       on ? "CREATE" : "DROP");
        tsm_quote_ident(&text, t->database);
        tsm_buf_puts(&text, on ? " DURATION INF REPLICATION 1" : "");
        rc = change(opt, &text, nullptr, err);
    } while (tries_again(rc, began, stopping));
    tsm_buf_release(&text);
    t->marked = rc == TSM_OK ? on : t->marked;
    return rc;
}

/* The query comes before the points, so that a database has it that the user accepts unfinished.
 * Restored shards stay for a week, and are swept again before they go. influxd's backups lack
 * `expired`. */
static int resume_downsampling(const struct tsm_backup_options *opt,
                               const struct tsm_restore_target *t, const struct tsm_rp *rp,
                               struct tsm_err *err)
{
    const struct tsm_backend *b = opt->service->backend;
    struct tsm_downsampled d;
    struct tsm_buf text = {0};
    if (!tsm_downsampled_find(t->from, rp, &d) || d.source != rp || !d.target)
        return TSM_OK;
    tsm_downsampling_print(&text, t->database, rp->name, d.target->name, d.interval);
    struct tsm_change c = {.text = tsm_buf_view(&text), .now = tsm_now()};
    int rc = b->change(b->ctx, &c, err);
    c.start = TSM_TIME_MIN;
    c.expired = tsm_downsampled_border(&d, t->all_shards);
    c.expired = c.expired > 0 ? c.expired : 0;
    rc = rc == TSM_OK ? b->change(b->ctx, &c, err) : rc;
    tsm_buf_release(&text);
    return rc;
}

static void tell_left_out(const struct tsm_backup_options *opt, const struct tsm_restore_target *t)
{
    for (size_t i = 0; i < t->from->ncontinuous; i++) {
        const struct tsm_continuous *q = &t->from->continuous[i];
        struct tsm_downsampled d;
        if (t->rp.n || !tsm_downsampled_find(t->from, tsm_meta_rp(t->from, q->name), &d) ||
            d.query != q)
            SAY(opt, t, "a continuous query is left out: %.*s", (int)q->query.n, q->query.p);
    }
}

/* The first policy is made with its database. As the default, the mark would get points. */
static int create(const struct tsm_backup_options *opt, struct tsm_restore_target *t,
                  struct tsm_err *err)
{
    struct tsm_buf text = {0};
    const struct tsm_rp *first = t->rp.n         ? tsm_meta_rp(t->from, t->rp)
                                 : t->from->nrps ? &t->from->rps[0]
                                                 : NULL;
    tsm_buf_puts(&text, "CREATE DATABASE ");
    tsm_quote_ident(&text, t->database);
    if (first) {
        tsm_buf_puts(&text, " WITH");
        add_policy(&text, first);
        tsm_buf_puts(&text, " NAME ");
        tsm_quote_ident(&text, t->new_rp.n ? t->new_rp : first->name);
    }
    int rc = change(opt, &text, first, err);
    if (rc == TSM_OK)
        rc = set_mark(opt, t, true, nullptr, err);
    for (size_t i = 1; i < t->from->nrps && rc == TSM_OK && !t->rp.n; i++) {
        tsm_buf_puts(&text, "CREATE RETENTION POLICY ");
        tsm_quote_ident(&text, t->from->rps[i].name);
        tsm_buf_puts(&text, " ON ");
        tsm_quote_ident(&text, t->database);
        add_policy(&text, &t->from->rps[i]);
        if (tsm_str_eq(t->from->rps[i].name, t->from->default_rp))
            tsm_buf_puts(&text, " DEFAULT");
        rc = change(opt, &text, &t->from->rps[i], err);
    }
    for (size_t i = 0; i < t->from->nrps && rc == TSM_OK && !t->rp.n; i++)
        rc = resume_downsampling(opt, t, &t->from->rps[i], err);
    if (rc == TSM_OK)
        tell_left_out(opt, t);
    if (rc == TSM_OK && t->failed)
        SAY(opt, t, "the backup was made while this database was half restored");
    tsm_buf_release(&text);
    return rc;
}

static void add_shards(struct tsm_restore_target *t, struct tsm_restore *r)
{
    for (size_t i = 0; i < t->from->nrps; i++) {
        const struct tsm_rp *rp = &t->from->rps[i];
        for (size_t k = 0; k < rp->ngroups && (!t->rp.n || tsm_str_eq(t->rp, rp->name)); k++)
            for (size_t j = 0; j < rp->groups[k].nshards; j++) {
                const bool live = !rp->groups[k].deleted_at;
                TSM_GROW(r->shards, r->nshards + 1, r->capshards);
                r->shards[r->nshards++] = (struct tsm_restore_shard){
                    t, t->new_rp.n ? t->new_rp : rp->name, rp->groups[k].shards[j], live};
                t->missing += live;
            }
    }
}

/* Whether it can be made. */
static int check(const struct tsm_meta *here, const struct tsm_restore_target *t,
                 struct tsm_err *err)
{
    if (t->rp.n && !tsm_meta_rp(t->from, t->rp))
        return tsm_err_set(err, TSM_ENOTFOUND, "the backup has no retention policy %.*s",
                           (int)t->rp.n, t->rp.p);
    if (tsm_meta_database(here, t->database))
        return tsm_err_set(err, TSM_EEXISTS, "database %.*s exists already; use -newdb",
                           (int)t->database.n, t->database.p);
    return TSM_OK;
}

static int choose(struct tsm_meta *backup, const struct tsm_restore_names *names,
                  struct tsm_restore_target *targets, size_t *n, struct tsm_err *err)
{
    struct tsm_str name = tsm_str_of(names->database), new_name = tsm_str_of(names->new_database);
    struct tsm_arena *a = &backup->arena;
    *n = 0;
    for (size_t i = 0; i < backup->ndatabases; i++) {
        const struct tsm_database *db = &backup->databases[i];
        if (name.n ? !tsm_str_eq(name, db->name) : tsm_str_eq(db->name, TSM_STR("_internal")))
            continue;
        targets[(*n)++] = (struct tsm_restore_target){
            .from = db,
            .database = name.n && new_name.n ? tsm_arena_str(a, new_name) : db->name,
            .rp = tsm_arena_str(a, tsm_str_of(name.n ? names->rp : "")),
            .new_rp = tsm_arena_str(a, tsm_str_of(name.n && *names->rp ? names->new_rp : "")),
            .all_shards = backup->map.ngroups <= 1,
            .failed = tsm_is_restoring(db),
        };
        (void)tsm_meta_drop_rp(backup, db->name,
                               TSM_STR(TSM_RESTORING_POLICY)); /* if it is there */
    }
    return *n ? TSM_OK : tsm_err_set(err, TSM_ENOTFOUND, "the backup has no database %s", name.p);
}

static int make_all(const struct tsm_backup_options *opt, struct tsm_restore_target *targets,
                    size_t n, struct tsm_err *err)
{
    const struct tsm_backend *b = opt->service->backend;
    const struct tsm_meta *here;
    int rc = b->meta(b->ctx, &here, err);
    if (rc != TSM_OK)
        return rc;
    for (size_t i = 0; i < n && rc == TSM_OK; i++)
        rc = check(here, &targets[i], err);
    tsm_meta_unref(here);
    for (size_t i = 0; i < n && rc == TSM_OK; i++)
        rc = create(opt, &targets[i], err);
    if (rc == TSM_OK)
        tsm_retention_tell_held(opt->fs, opt->dir, opt->log, opt->log_ctx);
    return rc;
}

int tsm_restore_meta(const struct tsm_backup_options *opt, const struct tsm_restore_names *names,
                     struct tsm_str meta, struct tsm_restore *r, struct tsm_buf *out,
                     struct tsm_err *err)
{
    TSM_ASSERT(!r->ends);
    tsm_restore_release(r);
    r->first_number = tsm_write_id_sender() / 2;
    int rc = tsm_meta_decode((const uint8_t *)meta.p, meta.n, &r->meta, err);
    r->targets = tsm_calloc(r->meta.ndatabases + 1, sizeof *r->targets);
    if (rc == TSM_OK)
        rc = choose(&r->meta, names, r->targets, &r->ntargets, err);
    if (rc == TSM_OK)
        rc = make_all(opt, r->targets, r->ntargets, err);
    for (size_t i = 0; i < r->ntargets && rc == TSM_OK; i++)
        add_shards(&r->targets[i], r);
    tsm_pack_be64(out, TSM_BACKUP_MAGIC);
    tsm_pack_be64(out, r->nshards);
    for (size_t i = 0; i < r->nshards; i++) {
        tsm_pack_be64(out, r->shards[i].number);
        tsm_pack_be64(out, r->first_number + i);
    }
    if (rc == TSM_OK)
        await_more(r);
    return rc;
}

/* A shard may come after the restore seemed to have ended. And a user may have taken the mark off,
 * or dropped the database. */
static int need_mark(const struct tsm_backup_options *opt, struct tsm_restore_target *t,
                     const atomic_bool *stopping, struct tsm_err *err)
{
    const struct tsm_backend *b = opt->service->backend;
    const struct tsm_meta *m;
    if (!t->marked)
        return set_mark(opt, t, true, stopping, err);
    int rc = b->meta(b->ctx, &m, err);
    if (rc == TSM_OK && !tsm_is_restoring(tsm_meta_database(m, t->database)))
        rc = tsm_err_set(err, TSM_EQUERY, "the database was dropped or accepted meanwhile");
    tsm_meta_unref(m);
    return rc;
}

bool tsm_restore_end(const struct tsm_backup_options *opt, struct tsm_restore *r,
                     const atomic_bool *stopping)
{
    const struct tsm_service *s = opt->service;
    struct tsm_err err;
    bool whole = true;
    /* A backup that runs must not find a catalog without the mark, and files without the points.
     * If this flush fails, so does that of the backup. */
    if (s->flush)
        (void)s->flush(s->ctx, &err);
    for (struct tsm_restore_target *t = r->targets; t < r->targets + r->ntargets; t++) {
        if (!t->marked && !t->failed)
            continue;
        if (!t->failed && set_mark(opt, t, false, stopping, &err) != TSM_OK)
            SAY(opt, t, "%s", err.msg);
        if (t->marked || t->failed)
            SAY(opt, t, "not complete: drop the database, and restore it again");
        else if (t->missing)
            SAY(opt, t, "finished, without %zu shards that influxd restore has not sent",
                t->missing);
        else
            SAY(opt, t, "finished");
        whole &= !t->marked && !t->failed;
    }
    r->ends = 0;
    return whole;
}

/* ---- points ---------------------------------------------------------------------------------- */

struct shard_run {
    const struct tsm_backup_options *opt;
    const atomic_bool *stopping;
    const struct tsm_meta *backup;
    uint64_t shard; /* its number there */
    int fd;
    uint8_t *piece;
    bool cut; /* The connection has ended within the archive. */
    struct tsm_str database, rp;
    uint64_t lines, lost;
    char cause[200]; /* why the first one was lost */
};

static la_ssize_t on_read(struct archive *archive, void *ctx, const void **p)
{
    struct shard_run *run = ctx;
    ssize_t n;
    (void)archive;
    do
        n = recv(run->fd, run->piece, PIECE, 0);
    while (n < 0 && errno == EINTR);
    *p = run->piece;
    run->cut = n <= 0;
    return n > 0 ? n : -1; /* libarchive would take an end between two files for that of all. */
}

static void on_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    struct shard_run *run = ctx;
    (void)line;
    (void)text;
    if (run->lost++ == 0)
        snprintf(run->cause, sizeof run->cause, "%s", cause);
}

/* Points that are stored twice are the same points. */
static int write_points(void *ctx, struct tsm_str text, struct tsm_err *err)
{
    struct shard_run *run = ctx;
    const struct tsm_backend *b = run->opt->service->backend;
    struct tsm_line_options lines = {.unit = 1, .now = tsm_now()};
    struct tsm_points points = {0};
    int rc;
    tsm_line_parse(text, &lines, &points, on_reject, run);
    int64_t began = tsm_monotonic();
    do
        rc = b->restore(b->ctx, run->database, run->rp, &points, on_reject, run, err);
    while (tries_again(rc, began, run->stopping));
    tsm_points_release(&points);
    return rc;
}

static int receive_files(struct shard_run *run, const char *dir, struct tsm_unpacked *u,
                         struct tsm_err *err)
{
    struct tsm_archive api;
    int rc = tsm_archive_load(&api, err);
    if (rc != TSM_OK)
        return rc;
    struct archive *a = api.read_new();
    run->piece = tsm_alloc(PIECE);
    api.read_support_format_tar(a);
    rc = api.read_open(a, run, NULL, on_read, NULL) == ARCHIVE_OK
             ? tsm_shard_archive_read(run->opt->fs, &api, a, dir, u, err)
             : tsm_err_set(err, TSM_ARCHIVE_FAULT, "%s", api.error_string(a));
    api.read_free(a);
    if (rc != TSM_OK && run->cut)
        rc = tsm_err_set(err, TSM_EPIPE, "the client left before its archive was complete");
    tsm_free(run->piece);
    return rc;
}

/* The client sends no shard twice, so the points are written even if the policy stays as it is. */
static void alter(const struct shard_run *run, struct tsm_buf *statement)
{
    struct tsm_err err;
    if (statement->len && change(run->opt, statement, NULL, &err) != TSM_OK) {
        tsm_err_wrap(&err, err.code, "restore: the shard duration cannot be set");
        run->opt->log(run->opt->log_ctx, err.msg);
    }
    tsm_buf_release(statement);
}

static int write_shard(const struct shard_run *run, struct tsm_export *e, struct tsm_shard *shard,
                       struct tsm_err *err)
{
    struct tsm_buf before = {0}, after = {0};
    tsm_interval_bounds_keep(run->backup, run->shard, run->database, run->rp, &before, &after);
    alter(run, &before);
    int rc = tsm_export_shard(e, shard, err);
    alter(run, &after);
    return rc;
}

/* name: the shard's folder in the archive */
static int store_points(struct shard_run *run, const char *dir, const char *name,
                        struct tsm_err *err)
{
    struct tsm_export e = {.jobs = 1,
                           .tmin = INT64_MIN,
                           .tmax = INT64_MAX,
                           .write = write_points,
                           .reject = on_reject,
                           .ctx = run};
    struct tsm_shard *shard;
    char *data = tsm_path_join(dir, "data"), *path = tsm_path_join(data, name);
    int rc = tsm_shard_open(run->opt->fs, path, NULL, NULL, &shard, err);
    if (rc == TSM_OK) {
        rc = write_shard(run, &e, shard, err);
        tsm_shard_close(shard);
    }
    if (rc == TSM_OK && run->lost)
        rc = tsm_err_set(err, TSM_EQUERY, "%llu lines are rejected: %s",
                         (unsigned long long)run->lost, run->cause);
    run->lines = e.lines;
    tsm_free(path);
    tsm_free(data);
    return rc;
}

static int take_shard(struct shard_run *run, struct tsm_restore_target *t, struct tsm_err *err)
{
    const struct tsm_backup_options *opt = run->opt;
    struct tsm_unpacked u = {0}; /* influxd's index in the archive is left out */
    char *dir = tsm_path_join(opt->dir, "tsmkit-restore.tmp");
    int rc = need_mark(opt, t, run->stopping, err);
    if (rc == TSM_OK)
        rc = tsm_fs_remove_tree(opt->fs, dir, err);
    if (rc == TSM_OK)
        rc = receive_files(run, dir, &u, err);
    if (rc == TSM_OK && u.files)
        rc = store_points(run, dir, tsm_buf_cstr(&u.shard), err);
    tsm_fs_remove_tree(opt->fs, dir, NULL);
    tsm_buf_release(&u.shard);
    tsm_free(dir);
    return rc;
}

int tsm_restore_shard(const struct tsm_backup_options *opt, struct tsm_restore *r, int fd,
                      const atomic_bool *stopping, struct tsm_err *err)
{
    uint8_t number[8];
    if (recv(fd, number, sizeof number, MSG_WAITALL) != sizeof number)
        return tsm_err_set(err, TSM_EPIPE, "the client left before its request was complete");
    const uint64_t i = tsm_get_be64(number) - r->first_number;
    if (i >= r->nshards)
        return tsm_err_set(err, TSM_EACCESS, "refused a shard: no restore awaits it");
    struct tsm_restore_shard *s = &r->shards[i];
    struct tsm_restore_target *t = s->target;
    struct shard_run run = {.opt = opt,
                            .stopping = stopping,
                            .backup = &r->meta,
                            .shard = s->number,
                            .fd = fd,
                            .database = t->database,
                            .rp = s->rp};
    int rc = take_shard(&run, t, err);
    t->failed |= rc != TSM_OK;
    t->missing -= s->missing;
    s->missing = false;
    await_more(r);
    if (rc != TSM_OK)
        return tsm_err_wrap(err, rc, "%.*s: shard %llu", (int)t->database.n, t->database.p,
                            (unsigned long long)s->number);
    SAY(opt, t, "shard %llu: %llu lines are stored", (unsigned long long)s->number,
        (unsigned long long)run.lines);
    return TSM_OK;
}
