/*
 * tsm-cluster/cluster_database.c: tsm-cluster restore BACKUP DATABASE NEW: one database of a backup
 * comes back under another name, while the daemon or the group goes on working.
 *
 * Its points are written like those of any client, so all members of a group get them. While NEW is
 * not complete it has the mark of meta/restoring.h. Only such a database is gone on
 * with: points of others are never mixed with those of the backup.
 *
 * Its policies keep everything: with the old durations points of long ago would be refused.
 */
#include <inttypes.h>

#include "backup/borders.h"
#include "backup/cluster.h"
#include "backup/nested.h"
#include "backup/rescue.h"
#include "base/alloc.h"
#include "base/time.h"
#include "cli/asker.h"
#include "cli/away.h"
#include "client/daemon.h"
#include "tsm-cluster/cluster.h"
#include "cli/server.h"
#include "influxql/ast.h"
#include "client/remote_writer.h"
#include "proxy/router.h"
#include "query/context/downsampled.h"
#include "meta/restoring.h"
#include "store/disk/data_dir.h"
#include "store/inspect/export.h"
#include "base/banned.h"

#define MARK TSM_RESTORING_POLICY
#define PATIENCE TSM_MINUTE
enum { BATCH_BYTES = 1 << 20 };

/* A backup folder. The backup of a cluster has several. */
struct part {
    const char *folder;
    uint64_t group;
    struct tsm_manifest m;
    struct tsm_lock lock;
};

struct restoring {
    const struct tsm_cluster *cluster;
    struct part *parts, *part; /* all; the one that is read */
    size_t nparts;
    const struct tsm_database *placed; /* in the map of a cluster's backup; else NULL */
    struct tsm_away away;
    struct tsm_str name, from;
    struct tsm_client *client;
    struct tsm_remote_writer *writer;
    struct tsm_load_target target;
    struct tsm_buf text;
    struct tsm_points points;
    uint64_t rows, rejected;
    struct tsm_err cause; /* of the first point that was rejected */
};

/* ---- the database on the server -------------------------------------------------------------- */

/* Runs a statement on the new database, or on its policy rp unless that is NULL. */
static int run(struct restoring *r, const char *verb, const struct tsm_str *rp, const char *tail,
               struct tsm_err *err)
{
    struct tsm_buf text = {0};
    tsm_buf_printf(&text, "%s %s ", verb, rp ? "RETENTION POLICY" : "DATABASE");
    if (rp) {
        tsm_quote_ident(&text, *rp);
        tsm_buf_puts(&text, " ON ");
    }
    tsm_quote_ident(&text, r->name);
    tsm_buf_puts(&text, tail);
    int rc = tsm_remote_writer_statement(r->writer, tsm_buf_view(&text), err);
    tsm_buf_release(&text);
    return rc;
}

/* Nobody else's database is written to. */
static int look_at_name(struct restoring *r, bool *there, struct tsm_err *err)
{
    struct tsm_asker asker = {.client = r->client};
    bool begun = false;
    struct tsm_buf query = {0};
    int rc = tsm_ask_has(&asker, "SHOW DATABASES", r->name, there, err);
    tsm_buf_puts(&query, "SHOW RETENTION POLICIES ON ");
    tsm_quote_ident(&query, r->name);
    if (rc == TSM_OK && *there)
        rc = tsm_ask_has(&asker, tsm_buf_cstr(&query), TSM_STR(MARK), &begun, err);
    tsm_buf_release(&query);
    if (rc == TSM_OK && *there && !begun)
        rc = tsm_err_set(err, TSM_EEXISTS,
                         "there is a database '%.*s' already: give the restored one another name",
                         (int)r->name.n, r->name.p);
    return rc;
}

static int make_policy(struct restoring *r, const struct tsm_database *db, const struct tsm_rp *rp,
                       struct tsm_err *err)
{
    struct tsm_buf tail = {0};
    tsm_buf_printf(&tail, " DURATION INF REPLICATION 1 SHARD DURATION %llds%s",
                   (long long)(rp->shard_group_duration / TSM_SEC),
                   tsm_str_eq(rp->name, db->default_rp) ? " DEFAULT" : "");
    int rc = run(r, "CREATE", &rp->name, tsm_buf_cstr(&tail), err);
    /* An interrupted run may have left it with the duration of one of its shards. */
    if (rc == TSM_OK)
        rc = run(r, "ALTER", &rp->name, tsm_buf_cstr(&tail), err);
    tsm_buf_release(&tail);
    return rc;
}

/* After the points, as a proxy or an influxd would apply the limits to them. */
static int set_limits(struct restoring *r, const struct tsm_rp *rp, struct tsm_err *err)
{
    struct tsm_buf tail = {0};
    if (rp->limits.future <= 0 && rp->limits.past <= 0)
        return TSM_OK;
    tsm_write_limits_print(&tail, &rp->limits);
    int rc = run(r, "ALTER", &rp->name, tsm_buf_cstr(&tail), err);
    tsm_buf_release(&tail);
    return rc;
}

/* After the points, as its first sweep finds out from them which raw points have expired. */
static int resume_downsampling(struct restoring *r, const struct tsm_database *db,
                               const struct tsm_rp *rp, struct tsm_err *err)
{
    struct tsm_downsampled d;
    struct tsm_buf text = {0};
    if (!tsm_downsampled_find(db, rp, &d) || d.target != rp)
        return TSM_OK;
    tsm_downsampling_print(&text, r->name, d.source->name, rp->name, d.interval);
    int rc = tsm_remote_writer_statement(r->writer, tsm_buf_view(&text), err);
    tsm_buf_release(&text);
    return rc;
}

/* ---- points ---------------------------------------------------------------------------------- */

static void on_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    struct restoring *r = ctx;
    (void)line;
    (void)text;
    if (r->rejected++ == 0)
        tsm_err_set(&r->cause, TSM_EQUERY, "%s", cause);
}

/* Leaves out strays, and the copies of a move. */
static void keep_owned(struct restoring *r)
{
    struct tsm_routing routing = {0};
    size_t n = 0;
    tsm_route(r->placed, &r->points, &routing);
    for (size_t i = 0; i < r->points.n; i++)
        if (!routing.groups[i] || routing.groups[i] == r->part->group)
            r->points.points[n++] = r->points.points[i];
    r->points.n = n;
    tsm_routing_release(&routing);
}

static int send(struct restoring *r, struct tsm_err *err)
{
    struct tsm_line_options opt = {.unit = 1};
    tsm_points_reset(&r->points);
    tsm_line_parse(tsm_buf_view(&r->text), &opt, &r->points, on_reject, r);
    if (r->placed)
        keep_owned(r);
    int rc = r->points.n ? r->target.write(r->target.ctx, &r->points, on_reject, r, err) : TSM_OK;
    r->rows += r->points.n;
    tsm_buf_reset(&r->text);
    return rc;
}

static int take_lines(void *ctx, struct tsm_str text, struct tsm_err *err)
{
    struct restoring *r = ctx;
    tsm_buf_str(&r->text, text);
    return r->text.len < BATCH_BYTES ? TSM_OK : send(r, err);
}

static int copy_shard(struct restoring *r, const struct tsm_backup_file *f, struct tsm_err *err)
{
    struct tsm_export e = {.jobs = 1,
                           .tmin = INT64_MIN,
                           .tmax = INT64_MAX,
                           .write = take_lines,
                           .reject = on_reject,
                           .ctx = r};
    struct tsm_buf before = {0}, after = {0};
    struct tsm_shard *shard;
    struct tsm_arena names = {0};
    const struct tsm_backup_file stored = tsm_stored_file(&names, r->part->m.nested, *f);
    char *dir = tsm_stored_dir(r->part->folder, r->part->m.nested),
         *folder = tsm_path_shard(dir, stored.db, stored.rp, f->shard),
         *wal = tsm_path_wal(dir, stored.db, stored.rp, f->shard);
    int rc = tsm_shard_open(&r->away.fs, folder, wal, NULL, &shard, err);
    tsm_arena_release(&names);
    tsm_free(dir);
    tsm_free(folder);
    tsm_free(wal);
    if (rc != TSM_OK)
        return rc;
    if (tsm_interval_bounds_keep(&r->part->m.meta, f->shard, r->name, f->rp, &before, &after))
        rc = tsm_remote_writer_statement(r->writer, tsm_buf_view(&before), err);
    if (rc == TSM_OK)
        rc = tsm_export_shard(&e, shard, err);
    if (rc == TSM_OK && r->text.len)
        rc = send(r, err);
    if (rc == TSM_OK && after.len)
        rc = tsm_remote_writer_statement(r->writer, tsm_buf_view(&after), err);
    tsm_shard_close(shard);
    tsm_buf_release(&before);
    tsm_buf_release(&after);
    return rc;
}

static int copy_policy(struct restoring *r, struct tsm_str rp, struct tsm_err *err)
{
    int rc = r->target.use(r->target.ctx, r->name, rp, err);
    for (size_t i = 0; i < r->part->m.n && rc == TSM_OK; i++) {
        const struct tsm_backup_file *f = &r->part->m.files[i];
        if (tsm_str_eq(f->db, r->from) && tsm_str_eq(f->rp, rp) &&
            (i == 0 || f[-1].shard != f->shard))
            rc = copy_shard(r, f, err);
    }
    return rc;
}

/* ---- the command ----------------------------------------------------------------------------- */

static int copy_database(struct restoring *r, const struct tsm_database *db, bool there,
                         struct tsm_err *err)
{
    int rc = there ? TSM_OK : run(r, "CREATE", NULL, " WITH NAME " MARK, err);
    for (size_t i = 0; i < db->nrps && rc == TSM_OK; i++)
        rc = make_policy(r, db, &db->rps[i], err);
    for (size_t i = 0; i < db->nrps && rc == TSM_OK; i++)
        for (r->part = r->parts; r->part < r->parts + r->nparts && rc == TSM_OK; r->part++)
            rc = copy_policy(r, db->rps[i].name, err);
    for (size_t i = 0; i < db->nrps && rc == TSM_OK; i++)
        if ((rc = set_limits(r, &db->rps[i], err)) == TSM_OK)
            rc = resume_downsampling(r, db, &db->rps[i], err);
    return rc == TSM_OK && !r->rejected ? run(r, "DROP", &TSM_STR(MARK), "", err) : rc;
}

static void tell(const struct restoring *r, const struct tsm_database *db,
                 const struct tsm_backup_run *files)
{
    const struct tsm_cluster *c = r->cluster;
    char duration[TSM_TIME_TEXT_MAX];
    if (c->dry_run)
        tsm_cluster_say(c, "%s: would come from %" PRIu64 " files, which are sound (%.1f MB)",
                        c->operands[2], files->files, (double)files->copied_bytes / 1e6);
    else
        tsm_cluster_say(c, "%s: %" PRIu64 " rows, from %" PRIu64 " files (%.1f MB)", c->operands[2],
                        r->rows, files->files, (double)files->copied_bytes / 1e6);
    for (size_t i = 0; i < db->nrps; i++)
        if (db->rps[i].duration)
            tsm_cluster_say(c, "its policy %.*s keeps everything; that of the backup kept %.*s",
                            (int)db->rps[i].name.n, db->rps[i].name.p,
                            (int)tsm_format_duration_go(duration, db->rps[i].duration), duration);
    for (size_t i = 0; i < db->ncontinuous; i++) {
        const struct tsm_continuous *q = &db->continuous[i];
        struct tsm_downsampled d;
        if (!tsm_downsampled_find(db, tsm_meta_rp(db, q->name), &d) || d.query != q)
            tsm_cluster_say(c, "its continuous query %.*s is not restored", (int)q->name.n,
                            q->name.p);
    }
}

static int restore(struct restoring *r, const struct tsm_database *db, struct tsm_err *err)
{
    struct tsm_backup_run files = {0};
    struct tsm_client_options o = {.patience = r->cluster->timeout ? r->cluster->timeout
                                                                   : PATIENCE};
    bool there = false;
    int rc = tsm_server_client(&r->cluster->common, &o, &r->client, err);
    if (rc == TSM_OK && !r->client)
        rc = tsm_daemon_missing(r->cluster->common.data, err);
    if (rc != TSM_OK)
        return rc;
    r->writer = tsm_remote_writer_new(r->client, r->name, tsm_str("", 0));
    tsm_remote_writer_ignore_limits(r->writer);
    r->target = tsm_load_into_server(r->writer);
    rc = look_at_name(r, &there, err);
    if (rc == TSM_OK)
        rc = tsm_cluster_begin_run(r->cluster, &files, err);
    for (size_t i = 0; i < r->nparts && rc == TSM_OK; i++) {
        files.from = r->parts[i].folder;
        rc = tsm_backup_verify(&files, r->from, err);
    }
    if (rc == TSM_OK && !r->cluster->dry_run)
        rc = copy_database(r, db, there, err);
    if (rc == TSM_OK)
        tell(r, db, &files);
    tsm_cluster_end_run(&files);
    tsm_remote_writer_free(r->writer);
    tsm_client_free(r->client);
    return rc;
}

static int open_parts(struct restoring *r, struct tsm_cluster_backup *b, struct tsm_err *err)
{
    int rc = tsm_cluster_backup_is(b->fs, b->dir) ? tsm_cluster_backup_open(b, err) : TSM_OK;
    r->nparts = b->n ? b->n : 1;
    r->parts = tsm_calloc(r->nparts, sizeof *r->parts);
    r->placed = tsm_meta_database(&b->meta, r->from);
    for (size_t i = 0; i < r->nparts && rc == TSM_OK; i++) {
        struct part *p = &r->parts[i];
        p->folder = b->n ? b->parts[i].folder : b->dir;
        if (b->n) {
            p->group = b->parts[i].number;
            rc = tsm_backup_settle(b->fs, p->folder, b->parts[i].seal, err);
        }
        if (rc == TSM_OK)
            rc = tsm_backup_hold(b->fs, p->folder, &p->lock, err);
        if (rc == TSM_OK)
            rc = tsm_backup_load(b->fs, p->folder, &p->m, err);
    }
    return rc;
}

int tsm_cluster_restore_database(struct tsm_cluster *c, struct tsm_err *err)
{
    struct restoring r = {.cluster = c,

                          .from = tsm_str_of(c->operands[1]),
                          .name = tsm_str_of(c->operands[2])};
    struct tsm_cluster_backup b = {.fs = &tsm_fs_posix, .dir = c->operands[0]};
    if (c->group)
        return tsm_err_set(err, TSM_EUSAGE, "a database is restored from all groups: omit --group");
    tsm_away_start_at(&r.away, NULL, TSM_POOL_CACHE_DEFAULT, tsm_given(c->pool));
    int rc = open_parts(&r, &b, err);
    const struct tsm_database *db = b.n ? r.placed : tsm_meta_database(&r.parts->m.meta, r.from);
    if (rc == TSM_OK && tsm_is_restoring(db))
        rc = tsm_err_set(err, TSM_EQUERY,
                         "%s: was made while '%s' was half restored: use another backup, or "
                         "restore this one whole",
                         b.dir, c->operands[1]);
    if (rc == TSM_OK)
        rc = db ? restore(&r, db, err)
                : tsm_err_set(err, TSM_ENOTFOUND, "%s: has no database '%s'", b.dir,
                              c->operands[1]);
    if (rc == TSM_OK && r.rejected) {
        tsm_complain(c->program, "%" PRIu64 " rows were rejected: %s", r.rejected, r.cause.msg);
        tsm_complain(c->program, "%s is not served. To accept it as it is, drop its policy " MARK,
                     c->operands[2]);
        c->status = TSM_EXIT_REJECTED;
    }
    for (size_t i = 0; i < r.nparts; i++) {
        tsm_manifest_release(&r.parts[i].m);
        tsm_lock_release(&r.parts[i].lock);
    }
    tsm_free(r.parts);
    tsm_cluster_backup_release(&b);
    tsm_away_end(&r.away);
    tsm_buf_release(&r.text);
    tsm_points_release(&r.points);
    return tsm_rescue_offer(rc, err);
}
