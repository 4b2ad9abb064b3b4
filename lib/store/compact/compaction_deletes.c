/*
 * store/compact/compaction_deletes.c: deletes that came while a compaction was at work.
 *
 * What an input was opened with must not be applied to the output: a value that was written after
 * that delete may be there, from another input. So of each input only the difference counts. A
 * value of the output comes from one input, and was not deleted there at first; it is deleted now
 * if that input has a newer tombstone over it.
 */
#include "store/compact/compaction_deletes.h"

#include "base/alloc.h"
#include "store/disk/remains.h"
#include "base/banned.h"

/* Adds [tmin, tmax] without what the old tombstones of the key, from *at on, cover. */
static void add_rest(struct tsm_tombstones *out, const struct tsm_tombstone *now,
                     const struct tsm_tombstones *old, size_t from)
{
    int64_t tmin = now->tmin;
    for (size_t i = from; i < old->n && tsm_str_eq(old->items[i].key, now->key); i++) {
        const struct tsm_tombstone *o = &old->items[i];
        if (o->tmin > now->tmax)
            break;
        if (o->tmax < tmin)
            continue;
        if (o->tmin > tmin)
            tsm_tombstones_add(out, now->key, tmin, o->tmin - 1);
        if (o->tmax >= now->tmax)
            return;
        tmin = o->tmax + 1;
    }
    tsm_tombstones_add(out, now->key, tmin, now->tmax);
}

static void add_difference(struct tsm_tombstones *out, const struct tsm_tombstones *now,
                           const struct tsm_tombstones *old)
{
    size_t from = 0;
    for (size_t i = 0; i < now->n; i++) {
        for (; from < old->n; from++) {
            int order = tsm_str_cmp(old->items[from].key, now->items[i].key);
            if (order > 0 || (order == 0 && old->items[from].tmax >= now->items[i].tmin))
                break;
        }
        add_rest(out, &now->items[i], old, from);
    }
}

/* Leaves these tombstones beside the file at path, or none. */
static int write_beside(const struct tsm_fs *fs, const char *path, const struct tsm_tombstones *t,
                        struct tsm_err *err)
{
    int rc = TSM_OK;
    char *beside = tsm_tombstone_path(path);
    if (t->n) {
        rc = tsm_tombstones_write(fs, beside, t, err);
    } else if (tsm_fs_exists(fs, beside)) { /* of an output that never got its name */
        rc = tsm_fs_remove(fs, beside, err);
        if (rc == TSM_OK)
            rc = tsm_fs_sync_parent(fs, beside, err);
    }
    tsm_free(beside);
    return rc;
}

/* The output has other blocks than the inputs, so a deleted key and its type might come back. */
static int close_gaps(const struct tsm_fs *fs, const char *path, struct tsm_tombstones *t,
                      struct tsm_err *err)
{
    struct tsm_reader *r;
    int rc = tsm_reader_open_bare(fs, path, &r, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_key_tombstones of = {.all = t};
    for (size_t n = t->n; of.from < n; of.from = of.to) {
        struct tsm_str key = t->items[of.from].key;
        bool found = false;
        while (of.to < n && tsm_str_eq(t->items[of.to].key, key))
            of.to++;
        size_t i = of.to - of.from > 1 ? tsm_reader_seek(r, key, &found) : 0;
        if (found && !tsm_remains_any(r, i, tsm_key_tombstones_cover, &of, NULL)) {
            struct tsm_tombstone all = tsm_remains_cover(r, i, key);
            tsm_tombstones_add(t, key, all.tmin, all.tmax);
        }
    }
    tsm_tombstones_sort(t);
    rc = tsm_reader_check(r, rc, err);
    tsm_reader_close(r);
    return rc;
}

int tsm_compaction_carry_deletes(const struct tsm_shard *inputs,
                                 const struct tsm_merge_outputs *outputs, struct tsm_err *err)
{
    const struct tsm_fs *fs = outputs->fs;
    struct tsm_tombstones more = {0};
    int rc = TSM_OK;
    for (size_t i = 0; i < inputs->nfiles && rc == TSM_OK; i++) {
        struct tsm_tombstones now;
        rc = tsm_reader_tombstones(fs, inputs->files[i], &now, err);
        if (rc == TSM_OK)
            add_difference(&more, &now, &inputs->files[i]->tombstones);
        tsm_tombstones_release(&now);
    }
    tsm_tombstones_sort(&more);
    for (size_t i = 0; i < outputs->n && more.n && rc == TSM_OK; i++)
        rc = close_gaps(fs, outputs->files[i].tmp, &more, err);
    for (size_t i = 0; i < outputs->n && rc == TSM_OK; i++)
        rc = write_beside(fs, outputs->files[i].path, &more, err);
    tsm_tombstones_release(&more);
    return rc;
}
