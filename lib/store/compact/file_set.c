/* store/compact/file_set.c: the files of a shard as a compaction sees them. */
#include "store/compact/file_set.h"

#include <errno.h>

#include "base/alloc.h"
#include "store/compact/compaction.h"
#include "store/disk/data_dir.h"
#include "store/inventory/listing.h"
#include "sys/map_budget.h"
#include "base/banned.h"

enum {
    MAX_LISTINGS = 20, /* a delete or another compaction does not take files away so often */
};

static void add_taken(struct tsm_file_set *s, struct tsm_file_name name)
{
    TSM_GROW(s->taken, s->ntaken + 1, s->captaken);
    s->taken[s->ntaken++] = name;
}

/* TSM_ENOTFOUND: the file is gone. */
static int add_file(struct tsm_file_set *s, const struct tsm_data_file *f, struct tsm_err *err)
{
    struct tsm_fs_stat st;
    int e = tsm_tail_stat(s->fs, f->path, &st);
    if (e < 0)
        return tsm_err_sys(err, -e, "open %s", f->path);
    TSM_GROW(s->files, s->n + 1, s->cap);
    s->files[s->n++] = (struct tsm_set_file){
        .name = f->name,
        .unreadable = !f->canonical || f->name.level >= TSM_LAST_LEVEL,
        .tombstones = f->tombstones,
        .size = st.size,
        .mtime = st.mtime,
    };
    return TSM_OK;
}

void tsm_file_set_trim(struct tsm_file_set *s, size_t n)
{
    for (; s->n > n; s->n--)
        tsm_reader_close(s->files[s->n - 1].reader);
    if (s->nordered > s->n)
        s->nordered = s->n;
}

static void empty(struct tsm_file_set *s)
{
    tsm_file_set_trim(s, 0);
    s->ntaken = 0;
}

static int list_once(struct tsm_file_set *s, struct tsm_err *err)
{
    struct tsm_shard_listing l;
    int rc = tsm_inventory_list(s->fs, s->dir, TSM_LIST_UNCHECKED, &l, err);
    rc = rc == TSM_ENOTFOUND ? TSM_OK : rc;
    for (size_t i = 0; i < l.n && rc == TSM_OK; i++)
        rc = add_file(s, &l.files[i], err);
    for (size_t i = 0; i < l.nstems; i++)
        if (l.stems[i].whole || l.stems[i].tail || l.stems[i].tombstones)
            add_taken(s, l.stems[i].name);
    tsm_shard_listing_release(&l);
    return rc;
}

int tsm_file_set_list(const struct tsm_fs *fs, const char *dir, struct tsm_file_set *s,
                      struct tsm_err *err)
{
    *s = (struct tsm_file_set){.fs = fs, .dir = tsm_strdup(dir)};
    int rc = TSM_ENOTFOUND;
    for (int i = 0; i < MAX_LISTINGS && rc == TSM_ENOTFOUND; i++) {
        empty(s);
        rc = list_once(s, err);
    }
    if (rc != TSM_OK) {
        tsm_file_set_release(s);
        if (rc == TSM_ENOTFOUND && err)
            err->code = TSM_EIO; /* a link to nothing */
        return rc == TSM_ENOTFOUND ? TSM_EIO : rc;
    }
    while (s->nordered < s->n && !tsm_file_name_late(s->files[s->nordered].name))
        s->nordered++;
    return TSM_OK;
}

int tsm_file_set_open(struct tsm_file_set *s, size_t i, const struct tsm_damage *damage,
                      struct tsm_err *err)
{
    struct tsm_set_file *f = &s->files[i];
    if (f->reader || f->unreadable)
        return TSM_OK;
    struct tsm_err local;
    if (!err)
        err = &local;
    char text[TSM_NAME_MAX];
    tsm_file_name_format(text, f->name, ".tsm");
    char *path = tsm_path_join(s->dir, text);
    int rc = tsm_reader_open(s->fs, path, &f->reader, err);
    if (rc == TSM_OK && f->reader->index_size > TSM_INDEXES_KEPT / 64) /* checked from end to end */
        tsm_reader_forget(f->reader, 0, f->reader->nkeys, false);
    if (rc == TSM_OK)
        rc = tsm_map_may_keep(&f->reader->map, path, err);
    tsm_free(path);
    if (rc == TSM_ECORRUPT) {
        f->unreadable = true;
        if (damage && damage->report)
            damage->report(damage->ctx, err->msg);
        return TSM_OK;
    }
    return rc;
}

size_t tsm_file_set_find(const struct tsm_file_set *s, struct tsm_file_name name)
{
    return tsm_file_name_find(s->files, s->n, sizeof *s->files, name);
}

bool tsm_file_set_taken(const struct tsm_file_set *s, uint32_t generation, uint32_t *level)
{
    size_t from = 0, to = s->ntaken;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        if (s->taken[middle].generation <= generation)
            from = middle + 1;
        else
            to = middle;
    }
    if (from == 0 || s->taken[from - 1].generation != generation)
        return false;
    if (level)
        *level = s->taken[from - 1].level;
    return true;
}

void tsm_file_set_release(struct tsm_file_set *s)
{
    empty(s);
    tsm_free(s->files);
    tsm_free(s->taken);
    tsm_free(s->dir);
    *s = (struct tsm_file_set){0};
}
