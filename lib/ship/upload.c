/* ship/upload.c: a backup, and the upload of what is finished: the pool gets the files that it does
 * not have, then the list that names them. */
#include "backup/cluster.h"
#include "backup/layout.h"
#include "backup/pin.h"
#include "backup/renewal.h"
#include "client/remote_reserve.h"
#include "ship/impl.h"
#include "store/disk/dir_state.h"
#include "base/banned.h"

/* ---- what is finished ------------------------------------------------------------------------ */

/* Keeps what the earlier list says of shards whose folders are not there. */
static void keep_missing(struct tsm_ship *s, struct tsm_manifest *m)
{
    const struct tsm_manifest *before = tsm_ship_manifest(s, TSM_SHIP_FINISHED);
    struct tsm_manifest kept = {0};
    size_t shards = 0;
    for (size_t i = 0; before && i < before->n; i++)
        if (tsm_pin_lacks(m, s->data, before, &before->files[i]))
            tsm_manifest_add(&kept, &before->files[i]);
    for (size_t i = 0; i < kept.n; i++) {
        shards += i == 0 || kept.files[i].shard != kept.files[i - 1].shard;
        tsm_manifest_add(m, &kept.files[i]);
    }
    tsm_manifest_sort(m);
    tsm_manifest_release(&kept);
    if (shards)
        tsm_ship_say(s, TSM_SHIP_PROBLEM,
                     "%zu shard%s: no folder, although meta.db has the shard; is a disk not "
                     "mounted? The pool keeps what it has of that",
                     shards, shards == 1 ? "" : "s");
}

static void report_archived(struct tsm_ship *s, const struct tsm_manifest *m)
{
    for (size_t i = 0; i < m->n; i++) {
        const struct tsm_pool_entry *e = tsm_pool_find(&s->there, tsm_ship_object(s, &m->files[i]));
        if (!e || !e->archived || !m->files[i].pool)
            continue;
        s->totals.different++;
        tsm_ship_say(s, TSM_SHIP_PROBLEM,
                     "%s: is evicted, and queries cannot read from its archive storage class",
                     e->name);
    }
}

static int renew_finished(struct tsm_ship *s, struct tsm_err *err)
{
    struct tsm_manifest m = {0}, all = {0};
    int rc = tsm_ship_pin_files(s, &m, err);
    for (size_t i = 0; i < m.n; i++)
        tsm_manifest_add(&all, &m.files[i]);
    if (rc == TSM_OK)
        rc = tsm_manifest_set_meta(&all, &m.meta, err);
    if (rc == TSM_OK && !s->everything)
        rc = tsm_ship_keep_finished(s, &m, err);
    if (rc == TSM_OK) {
        keep_missing(s, &m);
        report_archived(s, &m);
        rc = tsm_ship_send_all(s, &m, err);
    }
    if (rc == TSM_OK && s->evict)
        rc = tsm_ship_choose(s, &m, &all, err);
    if (rc == TSM_OK && !s->plan)
        rc = tsm_ship_replace(s, TSM_SHIP_FINISHED, &m, &all, err);
    if (rc == TSM_OK && !s->plan)
        rc = tsm_ship_repoint(s, &m, err);
    if (rc == TSM_OK && !s->plan)
        rc = tsm_ship_evict(s, &m, err);
    tsm_manifest_release(&m);
    tsm_manifest_release(&all);
    return rc;
}

static int renew_again(struct tsm_ship *s, struct tsm_err *err)
{
    int rc = tsm_ship_load(s, err);
    return rc == TSM_OK ? renew_finished(s, err) : rc;
}

static int tend_tails(struct tsm_ship *s, struct tsm_err *err)
{
    struct tsm_manifest tails = {0};
    int rc = tsm_ship_tails(s, true, &tails, err);
    if (rc == TSM_OK)
        rc = tsm_ship_mend(s, &tails, err);
    if (rc == TSM_OK && !s->run)
        rc = tsm_ship_remove_dead(s, &tails, err);
    tsm_manifest_release(&tails);
    return rc;
}

int tsm_ship_upload(struct tsm_ship *s, struct tsm_err *err)
{
    if (s->evict && tsm_layout_is_backup(s->fs, s->data))
        return tsm_err_set(err, TSM_EUSAGE, "%s: is a backup; restore it first", s->data);
    /* Beside an influxd files are uploaded, but none is changed. */
    int neighbour = s->plan ? TSM_OK : tsm_dir_classify(s->fs, s->data, TSM_DIR_INFLUXD, err);
    int rc = s->evict && neighbour != TSM_OK ? neighbour : tsm_ship_enter(s, true, err);
    if (rc == TSM_OK && !s->plan && neighbour == TSM_OK)
        rc = tend_tails(s, err);
    if (rc == TSM_OK)
        rc = renew_finished(s, err);
    if (rc == TSM_OK && !s->plan && !s->run && !s->totals.refused)
        rc = tsm_ship_reclaim(s, renew_again, err);
    rc = tsm_ship_tell_group(s, rc, err);
    return rc == TSM_OK && !s->plan ? tsm_ship_sweep(s, true, err) : rc;
}

/* ---- backups --------------------------------------------------------------------------------- */

/* The backup with this name, or else the newest one. NULL: there is none. */
static const struct tsm_manifest *find_earlier(const struct tsm_ship *s, const char *name)
{
    const struct tsm_ship_list *best = NULL;
    for (const struct tsm_ship_list *l = s->lists; l; l = l->next) {
        if (l->damage || tsm_ship_is_record(l))
            continue;
        if (strcmp(l->name, name) == 0)
            return &l->m;
        if (!best || l->time > best->time)
            best = l;
    }
    return best ? &best->m : NULL;
}

/* Stores m as a new generation, or in place of the backup with this name. */
static int put_backup(struct tsm_ship *s, const char *name, struct tsm_manifest *m,
                      struct tsm_err *err)
{
    bool notable;
    if (tsm_keep_is_set(&s->keep))
        name = tsm_ship_next_generation(s, name, m);
    const char *loss = tsm_renewal_loss(m, tsm_ship_manifest(s, name), &notable);
    int rc = tsm_ship_replace(s, name, m, NULL, err);
    if (rc == TSM_OK && loss)
        tsm_ship_say(s, notable ? TSM_SHIP_NOTICE : TSM_SHIP_DETAIL, "'%s' gave up %s", name, loss);
    return rc;
}

static void find_reserves(struct tsm_ship *s)
{
    const struct tsm_str scheme = TSM_STR("file://");
    struct tsm_client_options daemon = {.stop = s->to.stop};
    s->content.reserve = tsm_backup_find_reserve(s->fs, daemon, s->data, s->data);
    if (tsm_str_starts(tsm_str_of(s->pool->url), scheme))
        s->reserve = tsm_backup_find_reserve(s->fs, daemon, s->data, s->pool->url + scheme.n);
}

/* Objects that were sent stay for the next try, unless they have filled the data's disk. */
static int send_backup(struct tsm_ship *s, struct tsm_manifest *m, struct tsm_err *err)
{
    struct tsm_err cause;
    int rc = tsm_ship_send_all(s, m, err);
    if (rc == TSM_ENOSPC && s->reserve && tsm_ship_sweep(s, false, &cause) != TSM_OK)
        tsm_ship_say(s, TSM_SHIP_PROBLEM, "%s", cause.msg);
    return rc;
}

int tsm_ship_backup(struct tsm_ship *s, const char *name, struct tsm_err *err)
{
    struct tsm_manifest m = {0};
    bool dated = tsm_keep_is_set(&s->keep);
    find_reserves(s);
    s->everything = !dated && strcmp(name, TSM_SHIP_FINISHED) == 0;
    if (s->everything)
        return tsm_ship_upload(s, err);
    if (tsm_ship_guards(name))
        return tsm_err_set(
            err, TSM_EUSAGE,
            "'%s' is the name of a list that keeps evicted files: choose another one", name);
    int rc = tsm_ship_enter(s, false, err);
    const char *newest = dated ? tsm_ship_newest(s, name) : NULL, *base = newest ? newest : name;
    const struct tsm_manifest *before = tsm_ship_manifest(s, base);
    if (rc == TSM_OK && !newest && before && before->grace)
        rc = tsm_err_set(err, TSM_EEXISTS, "'%s' is a generation, which is never renewed", name);
    if (rc == TSM_OK)
        rc = tsm_ship_take_moment(s->fs, s->data, 0, &m, err);
    if (rc == TSM_OK && !s->take_over && tsm_pin_is_foreign(&m, before))
        rc = tsm_err_set(err, TSM_EEXISTS,
                         "'%s' is a backup of another installation than %s: to replace it, "
                         "use --take-over",
                         base, s->data);
    if (rc == TSM_OK && !s->take_over)
        rc = tsm_renewal_check_replaced(&m, before, base, err);
    for (const struct tsm_ship_list *l = s->lists; l && rc == TSM_OK; l = l->next)
        rc = tsm_pin_check_complete(&m, s->data, &l->m, err);
    if (rc == TSM_OK)
        rc = tsm_ship_plan_renewal(s, find_earlier(s, base), &m, err);
    if (rc == TSM_OK)
        rc = send_backup(s, &m, err);
    if (rc == TSM_OK && s->totals.different)
        rc = tsm_err_set(err, TSM_ECORRUPT, "the backup '%s' is not made: it would lack files",
                         name);
    const char *warning = tsm_cluster_part_warning(&m.meta);
    if (rc == TSM_OK)
        rc = tsm_ship_keep_former(s, base, &m, err);
    if (rc == TSM_OK)
        rc = put_backup(s, name, &m, err);
    if (rc == TSM_OK)
        tsm_ship_count_damage(s, &m);
    if (rc == TSM_OK && warning)
        tsm_ship_say(s, TSM_SHIP_NOTICE, "%s", warning);
    if (rc == TSM_OK && dated && !s->totals.different && !s->totals.delayed && !s->totals.refused)
        rc = tsm_ship_prune(s, name, err);
    tsm_manifest_release(&m);
    return rc == TSM_OK ? tsm_ship_sweep(s, false, err) : rc;
}

static int add_pinned(struct tsm_ship *s, struct tsm_manifest *m,
                      const struct tsm_backup_file *tail, struct tsm_manifest *pin,
                      struct tsm_err *err)
{
    struct tsm_backup_file f;
    struct tsm_pool_entry e = {0};
    int rc = tsm_pin_evicted(m, tail, &f, err);
    if (rc == TSM_OK && strcmp(f.pool, s->to.url) != 0)
        rc = tsm_err_set(err, TSM_EBUSY,
                         "evicted files name both %s and %s: run 'tsm-ship -d DIR --to URL' first",
                         f.pool, s->to.url);
    if (rc == TSM_OK)
        rc = tsm_ship_look(s, &f, &e, err);
    if (rc == TSM_OK && (!e.name || e.size != f.size))
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: is missing or damaged in %s", f.object, f.pool);
    tsm_manifest_add(pin, &f);
    return rc;
}

int tsm_ship_pin(struct tsm_ship *s, struct tsm_manifest *m, const char *label, struct tsm_err *err)
{
    struct tsm_manifest pin = {0};
    int rc = tsm_ship_hold(s, err);
    if (rc == TSM_OK)
        rc = tsm_ship_load(s, err);
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++)
        if (tsm_file_kind(m->files[i].name) == TSM_KIND_TAIL)
            rc = add_pinned(s, m, &m->files[i], &pin, err);
    const char *name = tsm_arena_printf(&m->arena, "%s/%s", tsm_ship_new_name(s, TSM_SHIP_PIN),
                                        label);
    if (rc == TSM_OK)
        rc = tsm_manifest_set_meta(&pin, &m->meta, err);
    if (rc == TSM_OK)
        rc = tsm_ship_put_list(s, name, &pin, err);
    if (rc == TSM_OK) {
        m->pin = tsm_str_of(name);
        m->pool = tsm_arena_str(&m->arena, tsm_str_of(s->to.url));
    }
    tsm_manifest_release(&pin);
    return rc;
}

int tsm_ship_find_pin(struct tsm_ship *s, const char *name, struct tsm_err *err)
{
    uint64_t size;
    return s->pool->head(s->pool, tsm_ship_list_object(s, name), &size, err);
}
