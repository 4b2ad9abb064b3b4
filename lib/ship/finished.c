/* ship/finished.c: which files of a directory belong into the backup `finished`. */
#include "backup/pin.h"
#include "backup/renewal.h"
#include "base/alloc.h"
#include "base/time.h"
#include "format/tsm_reader.h"
#include "client/daemon.h"
#include "ship/impl.h"
#include "ship/suspect.h"
#include "store/compact/compaction_plan.h"
#include "base/banned.h"

#define FINISHED_AFTER TSM_DAY /* without a change; longer than a compaction waits */

/* In doubt the list keeps the object. tsm_ship_send_all() looks again, and reports what it finds. */
static bool has_object(void *ctx, const struct tsm_backup_file *f)
{
    struct tsm_pool_entry e;
    struct tsm_err err;
    return f->state == TSM_FILE_EVICTED || tsm_ship_look(ctx, f, &e, &err) != TSM_OK || e.name;
}

static void say(void *ctx, const char *message)
{
    tsm_ship_say(ctx, TSM_SHIP_PROBLEM, "%s", message);
}

int tsm_ship_plan_renewal(struct tsm_ship *s, const struct tsm_manifest *before,
                          struct tsm_manifest *m, struct tsm_err *err)
{
    struct tsm_renewal r = {.before = before, .has = has_object, .say = say, .ctx = s};
    return tsm_renewal_plan(&r, m, err);
}

void tsm_ship_count_damage(struct tsm_ship *s, const struct tsm_manifest *m)
{
    struct tsm_err result;
    s->totals.different += m->damaged - m->unmounted;
    s->totals.delayed += m->unmounted;
    if (tsm_renewal_result(m, &result) != TSM_OK)
        say(s, result.msg);
    struct tsm_suspect source = {.dir = s->data, .stop = s->to.stop, .say = say, .ctx = s};
    if (!s->plan && tsm_suspect_manifest(&source, m))
        say(s, "run the command again to save the repaired files");
}

int tsm_ship_pin_files(struct tsm_ship *s, struct tsm_manifest *m, struct tsm_err *err)
{
    const struct tsm_manifest *before = tsm_ship_manifest(s, TSM_SHIP_FINISHED);
    int rc = tsm_daemon_settle(s->fs, s->data, err);
    if (rc == TSM_OK)
        rc = tsm_pin_directory(s->fs, s->data, s->everything, m, err);
    if (rc == TSM_OK && !s->take_over)
        rc = tsm_renewal_check_replaced(m, before, TSM_SHIP_FINISHED, err);
    if (rc == TSM_OK)
        rc = tsm_ship_plan_renewal(s, before, m, err);
    if (rc == TSM_OK)
        tsm_ship_count_damage(s, m);
    for (size_t i = 0; i < m->n; i++) {
        const struct tsm_backup_file *old = tsm_manifest_find_same(before, &m->files[i]);
        if (old && old->state != TSM_FILE_LOCAL && m->files[i].state == TSM_FILE_LOCAL)
            m->files[i].state = TSM_FILE_RETURNED;
    }
    return rc;
}

static bool has_old_points(const struct tsm_ship *s, const struct tsm_backup_file *f)
{
    struct tsm_reader *r;
    if (tsm_reader_open_bare(s->fs, f->path, &r, NULL) != TSM_OK)
        return false;
    bool old = s->run || r->tmax < tsm_now() - s->older_than;
    tsm_reader_close(r);
    return old;
}

/* What a complete compaction would do in one shard. */
struct outlook {
    enum tsm_dense dense;
    const struct tsm_manifest *all;
    const struct tsm_backup_file *shard; /* NULL: none has been looked at */
    struct tsm_compactions plan;
};

static int look_ahead(const struct tsm_ship *s, const struct tsm_backup_file *f, struct outlook *o,
                      struct tsm_err *err)
{
    struct tsm_plan_options opt = {.now = tsm_now(), .dense = o->dense};
    if (o->shard && o->shard->shard == f->shard)
        return TSM_OK;
    char *folder = tsm_backup_file_folder(s->data, f);
    o->shard = f;
    tsm_compactions_release(&o->plan);
    int rc = tsm_compaction_plan(s->fs, folder, f->db, f->rp, f->shard, &opt, NULL, &o->plan, err);
    tsm_free(folder);
    return rc;
}

static bool is_input(const struct tsm_compactions *plan, struct tsm_file_name name)
{
    for (size_t i = 0; i < plan->n; i++)
        for (size_t j = 0; j < plan->items[i].ninputs; j++)
            if (tsm_file_name_compare(plan->items[i].inputs[j], name) == 0)
                return true;
    return false;
}

/* What compactions will hardly replace: merged files, and old ones that were alone. For an eviction
 * also a new file with old points, if a complete compaction would leave it as it is. */
static int is_finished(const struct tsm_ship *s, const struct tsm_backup_file *f, struct outlook *o,
                       bool *is, struct tsm_err *err)
{
    struct tsm_file_name name;
    *is = false;
    if (!tsm_file_name_parse(tsm_str_of(f->name), ".tsm", &name))
        return TSM_OK;
    *is = f->state != TSM_FILE_LOCAL || name.level >= 2 || f->mtime < tsm_now() - FINISHED_AFTER ||
          tsm_manifest_find_same(tsm_ship_manifest(s, TSM_SHIP_FINISHED), f);
    if (*is || !(s->evict || s->run) || tsm_ship_is_damaged(o->all, f->shard) ||
        !has_old_points(s, f))
        return TSM_OK;
    int rc = look_ahead(s, f, o, err);
    *is = rc == TSM_OK && !is_input(&o->plan, name);
    return rc;
}

int tsm_ship_keep_finished(struct tsm_ship *s, struct tsm_manifest *m, struct tsm_err *err)
{
    struct outlook o = {.dense = m->meta.dense, .all = m};
    bool *is = tsm_calloc(m->n + 1, sizeof *is);
    int rc = TSM_OK;
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++)
        rc = is_finished(s, &m->files[i], &o, &is[i], err);
    for (size_t i = 0; i < m->n; i++)
        is[i] = is[tsm_manifest_main_file(m, &m->files[i]) - m->files];
    for (size_t i = 0; i < m->n; i++)
        if (!is[i])
            m->files[i].name = NULL;
    tsm_manifest_sort(m);
    tsm_compactions_release(&o.plan);
    tsm_free(is);
    return rc;
}
