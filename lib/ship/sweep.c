/* ship/sweep.c: the one place that deletes files in a pool. */
#include "base/names.h"
#include "ship/impl.h"
#include "base/banned.h"

/* deleted: the objects that this sweep has deleted so far. */
static int delete_loose(struct tsm_ship *s, const char *list, struct tsm_name_set *deleted,
                        struct tsm_err *err)
{
    struct tsm_manifest m;
    int rc = tsm_ship_read_manifest(s, list, &m, err);
    if (rc == TSM_ECORRUPT)
        tsm_ship_say(s, TSM_SHIP_PROBLEM, "%s; the objects that it names stay", err->msg);
    rc = rc == TSM_ECORRUPT || rc == TSM_ENOTFOUND ? TSM_OK : rc;
    for (size_t i = 0; i < m.n && rc == TSM_OK; i++) {
        if (tsm_ship_is_needed(s, &m.files[i]))
            continue;
        const char *object = tsm_ship_object(s, &m.files[i]);
        size_t before = deleted->n;
        if (tsm_name_set_add(deleted, tsm_str_of(object), 0) != before)
            continue;
        rc = tsm_ship_renew(s, err);
        if (rc == TSM_OK)
            rc = s->pool->remove(s->pool, object, err);
        s->totals.deleted += rc == TSM_OK && tsm_pool_find(&s->there, object);
    }
    tsm_manifest_release(&m);
    return rc == TSM_OK ? s->pool->remove(s->pool, list, err) : rc;
}

static bool has_damage(struct tsm_ship *s)
{
    bool any = false;
    for (const struct tsm_ship_list *l = s->lists; l; l = l->next) {
        if (l->damage)
            tsm_ship_say(s, TSM_SHIP_PROBLEM,
                         "%s; no object is deleted until '%s' is renewed or forgotten", l->damage,
                         l->name);
        any |= l->damage != NULL;
    }
    return any;
}

int tsm_ship_sweep(struct tsm_ship *s, bool owner, struct tsm_err *err)
{
    struct tsm_pool_entries loose = {0};
    struct tsm_name_set deleted = {0};
    int rc = tsm_ship_expire(s, owner, err);
    if (rc == TSM_OK && s->pool->tidy)
        rc = s->pool->tidy(s->pool, err);
    if (rc == TSM_OK && !has_damage(s))
        rc = s->pool->list(s->pool, TSM_SHIP_LOOSE, &loose, err);
    for (size_t i = 0; i < loose.n && rc == TSM_OK; i++)
        rc = delete_loose(s, loose.items[i].name, &deleted, err);
    tsm_pool_entries_release(&loose);
    tsm_name_set_release(&deleted);
    if (rc != TSM_EACCESS)
        return rc;
    tsm_ship_say(s, TSM_SHIP_NOTICE,
                 "what no backup needs stays until a run has credentials that may delete: %s",
                 err->msg);
    return TSM_OK;
}
