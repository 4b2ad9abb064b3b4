/* ship/send.c: the pool gets the files of a manifest that it does not have. */
#include "backup/pin.h"
#include "backup/reserve.h"
#include "ship/impl.h"
#include "base/banned.h"

static int map_local(struct tsm_ship *s, const struct tsm_backup_file *f, struct tsm_map_file *m,
                     struct tsm_err *err)
{
    int rc = tsm_pin_map(s->fs, f, m, err);
    if (rc != TSM_OK || tsm_map_digest(m) == f->digest)
        return rc;
    return tsm_err_set(err, TSM_ECORRUPT, "%s: its bytes have changed since it was written",
                       tsm_ship_object(s, f));
}

/* An evicted file passes through the disk, one at a time. */
static int map_evicted(struct tsm_ship *s, const struct tsm_backup_file *f, struct tsm_map_file *m,
                       struct tsm_err *err)
{
    const char *path = tsm_ship_path(s, "fetched");
    int rc = f->pool ? tsm_content_save(&s->content, f, path, err)
                     : tsm_err_set(err, TSM_ECORRUPT, "the directory lacks it, too");
    if (rc == TSM_ECORRUPT)
        return tsm_err_wrap(err, rc, "the pool has lost %s, and there is no other copy",
                            tsm_ship_object(s, f));
    return rc == TSM_OK ? tsm_map_open(s->fs, path, m, err) : rc;
}

int tsm_ship_send(struct tsm_ship *s, const struct tsm_backup_file *f, struct tsm_err *err)
{
    struct tsm_map_file m = {0};
    const char *object = tsm_ship_object(s, f);
    int rc = tsm_ship_renew(s, err);
    if (rc == TSM_OK)
        rc = f->fd >= 0 ? map_local(s, f, &m, err) : map_evicted(s, f, &m, err);
    if (rc == TSM_OK && s->reserve)
        rc = tsm_backup_check_room(s->fs, f, s->pool->url + strlen("file://"), s->reserve, err);
    if (rc == TSM_OK)
        rc = s->pool->put(s->pool, object, &m, err);
    rc = tsm_map_check(&m, rc, err);
    tsm_map_close(&m);
    if (f->fd < 0)
        tsm_fs_remove(s->fs, tsm_ship_path(s, "fetched"), NULL); /* else the next run does */
    if (rc != TSM_OK)
        return rc;
    s->totals.moved_files++;
    s->totals.moved_bytes += f->size;
    tsm_ship_say(s, TSM_SHIP_DETAIL, "uploaded %s", object);
    return TSM_OK;
}

static int find_object(struct tsm_ship *s, const struct tsm_backup_file *f, bool *sound,
                       struct tsm_err *err)
{
    struct tsm_pool_entry e = {0};
    const char *object = tsm_ship_object(s, f);
    bool local = f->fd >= 0;
    int rc = local && !tsm_pool_find(&s->there, object) ? TSM_OK : tsm_ship_look(s, f, &e, err);
    *sound = e.name && e.size == f->size && !(e.few && local);
    if (rc != TSM_OK || !*sound || !s->read || e.archived)
        return rc;
    rc = tsm_ship_renew(s, err);
    if (rc == TSM_OK)
        rc = tsm_content_verify(s->pool, f, err);
    *sound = rc == TSM_OK;
    return rc == TSM_ECORRUPT ? TSM_OK : rc;
}

int tsm_ship_send_all(struct tsm_ship *s, struct tsm_manifest *m, struct tsm_err *err)
{
    int rc = s->plan ? TSM_OK : tsm_ship_announce(s, m, err);
    s->totals.files = s->totals.bytes = 0;
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++) {
        struct tsm_backup_file *f = &m->files[i];
        bool sound;
        rc = find_object(s, f, &sound, err);
        if (rc == TSM_OK && !sound && tsm_ship_is_chosen(s, TSM_SHIP_UPLOAD, f))
            rc = tsm_ship_send(s, f, err);
        else if (!sound && f->fd >= 0)
            f->name = NULL;
        if (f->fd < 0)
            rc = tsm_ship_go_on(s, rc, err);
        s->totals.files += f->name != NULL;
        s->totals.bytes += f->name ? f->size : 0;
    }
    tsm_manifest_sort(m);
    return rc;
}
