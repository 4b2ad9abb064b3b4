/* ship/check.c: what a pool has, and whether its backups can be restored. */
#include <inttypes.h>

#include "backup/intact.h"
#include "backup/renewal.h"
#include "ship/impl.h"
#include "base/banned.h"

int tsm_ship_list(struct tsm_ship *s, struct tsm_err *err)
{
    int rc = tsm_ship_load(s, err);
    for (const struct tsm_ship_list *l = s->lists; l && rc == TSM_OK; l = l->next) {
        uint64_t bytes = 0;
        for (size_t i = 0; i < l->m.n; i++)
            bytes += l->m.files[i].size;
        if (l->damage)
            tsm_ship_go_on(s, tsm_err_set(err, TSM_ECORRUPT, "%s", l->damage), err);
        else if (!tsm_ship_is_record(l))
            tsm_buf_printf(&s->out->buf, "%s\t%s\t%zu\t%" PRIu64 "\n", l->name,
                           tsm_ship_time(s, l->time), l->m.n, bytes);
        rc = tsm_output_check(s->out, err);
    }
    return rc;
}

static int print_fault(struct tsm_ship *s, const char *fault, const char *object,
                       struct tsm_err *err)
{
    s->totals.different++;
    tsm_buf_printf(&s->out->buf, "%s\t%s\n", fault, object);
    return tsm_output_check(s->out, err);
}

static int read_object(struct tsm_ship *s, const struct tsm_backup_file *f, struct tsm_err *err)
{
    struct tsm_content here = {.opt.fs = s->fs, .first = s->pool};
    struct tsm_backup_file object = *f;
    object.fd = -1;
    object.pool = NULL;
    return tsm_intact_check_object(&here, &object, err);
}

/* *fault: what is wrong with a file's object; NULL: nothing. A backup may rest in an archive
 * storage class on purpose. An evicted file may not. */
static int look_at(struct tsm_ship *s, const struct tsm_backup_file *f, const char **fault,
                   struct tsm_err *err)
{
    const struct tsm_backup_file *own = tsm_manifest_find_same(
        tsm_ship_manifest(s, TSM_SHIP_FINISHED), f);
    bool is_read = s->read || (own && own->state == TSM_FILE_EVICTED);
    struct tsm_pool_entry e;
    int rc = tsm_ship_look(s, f, &e, err);
    *fault = !e.name                 ? "missing"
             : e.size != f->size     ? "damaged"
             : e.archived && is_read ? "archived"
                                     : NULL;
    if (rc == TSM_OK && !*fault && s->read)
        rc = read_object(s, f, err);
    if (rc == TSM_ECORRUPT)
        *fault = "damaged";
    return rc == TSM_ECORRUPT ? TSM_OK : rc;
}

/* seen: for each object that has been looked at, whether it has a fault. */
static int check_files(struct tsm_ship *s, const struct tsm_manifest *m, struct tsm_map *seen,
                       size_t *faults, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++) {
        struct tsm_str object = tsm_str_of(tsm_ship_object(s, &m->files[i]));
        uint64_t hash = tsm_hash(object);
        const char *fault = NULL;
        if (tsm_map_get(seen, object, hash) == TSM_MAP_NONE) {
            rc = look_at(s, &m->files[i], &fault, err);
            tsm_map_put(seen, object, hash, fault != NULL);
        }
        if (rc == TSM_OK && fault)
            rc = print_fault(s, fault, object.p, err);
        if (!tsm_manifest_gap(m, &m->files[i]))
            *faults += tsm_map_get(seen, object, hash);
    }
    return rc;
}

static int check_directory(struct tsm_ship *s, struct tsm_map *seen, struct tsm_err *err)
{
    struct tsm_manifest m = {0};
    size_t faults = 0;
    bool owned = tsm_ship_find(s, TSM_SHIP_FINISHED);
    int rc = tsm_ship_lock(s, err);
    if (rc == TSM_OK)
        rc = tsm_ship_pin_files(s, &m, err);
    if (rc == TSM_OK && owned)
        rc = tsm_ship_keep_finished(s, &m, err);
    if (rc == TSM_OK)
        rc = check_files(s, &m, seen, &faults, err);
    for (size_t i = 0; i < m.n && rc == TSM_OK && owned; i++)
        if (m.files[i].pool && strcmp(m.files[i].pool, s->pool->url) != 0) {
            tsm_ship_say(s, TSM_SHIP_PROBLEM,
                         "queries read evicted files from %s, until an upload names another URL",
                         m.files[i].pool);
            break;
        }
    tsm_manifest_release(&m);
    return rc;
}

int tsm_ship_check(struct tsm_ship *s, size_t *backups, struct tsm_err *err)
{
    struct tsm_map seen = {0};
    int rc = tsm_ship_load(s, err);
    *backups = 0;
    for (const struct tsm_ship_list *l = s->lists; l && rc == TSM_OK; l = l->next, ++*backups) {
        size_t faults = l->damage != NULL;
        rc = l->damage ? print_fault(s, "damaged", l->object, err)
                       : check_files(s, &l->m, &seen, &faults, err);
        for (size_t i = 0; i < l->m.ngaps && rc == TSM_OK; i++)
            rc = tsm_ship_go_on(s, tsm_renewal_gap(l->name, &l->m.gaps[i], err), err);
        if (rc == TSM_OK)
            tsm_ship_say(s, TSM_SHIP_DETAIL, "backup '%s': %s", l->name,
                         faults       ? "cannot be restored"
                         : l->m.ngaps ? "can be restored, but has faults"
                         : s->read    ? "can be restored"
                                      : "all its objects are there");
    }
    if (rc == TSM_OK && s->data)
        rc = check_directory(s, &seen, err);
    if (rc == TSM_OK && !s->there.n && !s->lists && !s->totals.different)
        rc = tsm_err_set(err, TSM_ENOTFOUND, "%s: is empty: no pool is there", s->to.url);
    tsm_map_release(&seen);
    return rc;
}
