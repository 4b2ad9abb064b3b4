/* ship/forget.c: a list goes, and with it what no other one needs. */
#include "ship/impl.h"
#include "base/banned.h"

/* Only its owner may give up `finished`, and only when all files are in the directory. */
static int look_at_owner(struct tsm_ship *s, struct tsm_manifest *now, struct tsm_err *err)
{
    if (!s->data)
        return tsm_err_set(err, TSM_EUSAGE,
                           "the backup '%s' belongs to a directory: name it by option -d. If no "
                           "directory uses this pool any more, use --take-over instead",
                           TSM_SHIP_FINISHED);
    int rc = tsm_ship_enter(s, true, err);
    if (rc == TSM_OK)
        rc = tsm_ship_pin_files(s, now, err);
    for (size_t i = 0; i < now->n && rc == TSM_OK; i++)
        if (now->files[i].pool)
            rc = tsm_err_set(err, TSM_EIO,
                             "%s has evicted files, which are only there: use --fetch first",
                             s->data);
    return rc;
}

int tsm_ship_forget(struct tsm_ship *s, const char *name, struct tsm_err *err)
{
    struct tsm_manifest now = {0};
    bool finished = strcmp(name, TSM_SHIP_FINISHED) == 0 && (s->data || !s->take_over);
    int rc = finished ? look_at_owner(s, &now, err) : tsm_ship_hold(s, err);
    if (rc == TSM_OK && !finished)
        rc = tsm_ship_load(s, err);
    if (rc == TSM_OK && !tsm_ship_find(s, name))
        rc = tsm_err_set(err, TSM_ENOTFOUND, "%s: has no backup '%s'", s->to.url, name);
    if (rc == TSM_OK)
        rc = tsm_ship_replace(s, name, NULL, finished ? &now : NULL, err);
    tsm_manifest_release(&now);
    return rc == TSM_OK ? tsm_ship_sweep(s, false, err) : rc;
}
