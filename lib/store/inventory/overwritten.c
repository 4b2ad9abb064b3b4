/* store/inventory/overwritten.c: detects overwritten files on single nodes. A member with peers
 * does not need this, as it treats any change as damage. */
#include "store/inventory/overwritten.h"

#include "base/time.h"
#include "store/inventory/inventory_impl.h"
#include "base/banned.h"

int tsm_overwritten_note(struct tsm_inventory *v, struct tsm_listed_file *f, struct tsm_err *err)
{
    if (tsm_inventory_is_replicated(v->fs, v->dir) ||
        !tsm_inventory_is_valid_file(v->fs, tsm_inventory_path(v, f->name)))
        return TSM_OK;
    v->damaged += f->state == TSM_LISTED_INTACT;
    f->state = TSM_LISTED_CHANGED;
    const char *item = tsm_arena_printf(&v->arena, " damaged:%s", f->name);
    return tsm_inventory_append(v, "damage", tsm_str_of(item), true, err);
}

int tsm_overwritten_check(const struct tsm_fs *fs, const char *folder, int64_t since,
                          struct tsm_inventory *v, struct tsm_err *err)
{
    struct tsm_fs_stat st;
    bool newer = false;
    int rc = tsm_inventory_check(fs, folder, v, err);
    if (rc != TSM_OK || !v->id || tsm_inventory_is_replicated(fs, v->dir))
        return rc;
    int64_t edited = fs->stat(fs->ctx, v->path, &st) == 0 ? st.mtime : INT64_MIN;
    since = since && since < edited ? since : edited;
    for (size_t i = 0; i < v->n && rc == TSM_OK; i++) {
        struct tsm_listed_file copy = v->files[i];
        if (copy.state != TSM_LISTED_INTACT || !copy.digest ||
            fs->stat(fs->ctx, tsm_inventory_path(v, copy.name), &st) != 0 || st.mtime <= since ||
            st.mtime > tsm_now())
            continue;
        newer |= st.mtime > edited;
        if (tsm_inventory_read_file(v, &copy, NULL) != TSM_OK && copy.state == TSM_LISTED_CHANGED)
            rc = tsm_overwritten_note(v, &v->files[i], err);
    }
    /* The files of a copied directory are read only once, unless this fails. */
    if (rc == TSM_OK && newer && !tsm_inventory_needs_recovery(v))
        (void)tsm_inventory_append(v, "recovery", TSM_STR(""), false, NULL);
    return rc;
}
