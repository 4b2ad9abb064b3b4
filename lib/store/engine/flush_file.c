/* store/engine/flush_file.c: one file after the other, each closed before a limit of the format is
 * reached. */
#include "store/engine/flush_file.h"

#include "base/alloc.h"
#include "meta/dense_guard.h"
#include "base/banned.h"

enum {
    LEVEL = 1,
    LAST_GENERATION = 999999999, /* nine digits: names are in the order of their numbers */
    CRC_SIZE = 4,
};

/* Somebody may have put a file there since the folder was listed. */
static bool is_taken(const struct tsm_flush_file *f, uint32_t generation)
{
    struct tsm_fs_stat st;
    char *path = tsm_shard_files_path(f->files, (struct tsm_file_name){generation, LEVEL});
    bool is = f->fs->stat(f->fs->ctx, path, &st) == 0;
    tsm_free(path);
    return is;
}

static int start(struct tsm_flush_file *f, struct tsm_err *err)
{
    uint32_t *next = f->late ? &f->files->next_late : &f->files->next_ordered;
    while (*next <= LAST_GENERATION && is_taken(f, *next))
        ++*next;
    if (*next > (f->late ? LAST_GENERATION : TSM_FIRST_LATE_GENERATION - 1))
        return tsm_err_set(err, TSM_ELIMIT, "%s: no free generation for a file", f->files->dir);
    f->name = (struct tsm_file_name){*next, LEVEL};
    char *path = tsm_shard_files_path(f->files, f->name);
    int rc = tsm_writer_open_as(f->dense, f->waiting ? f->unsynced : f->fs, path, &f->writer, err);
    tsm_free(path);
    if (rc != TSM_OK)
        return rc;
    tsm_writer_limit_memory(f->writer, f->index_memory);
    ++*next;
    tsm_buf_reset(&f->first);
    tsm_buf_reset(&f->last);
    f->tmin = INT64_MAX;
    f->tmax = INT64_MIN;
    return TSM_OK;
}

int tsm_flush_file_block(struct tsm_flush_file *f, struct tsm_str key, enum tsm_type type,
                         int64_t tmin, int64_t tmax, const uint8_t *block, size_t len,
                         const struct tsm_summary *summary, struct tsm_err *err)
{
    if (f->writer && !tsm_writer_fits(f->writer, key, CRC_SIZE + len)) {
        int rc = tsm_flush_file_finish(f, err);
        if (rc != TSM_OK)
            return rc;
    }
    if (!f->writer) {
        int rc = start(f, err);
        if (rc != TSM_OK)
            return rc;
        tsm_buf_str(&f->first, key);
    }
    if (!tsm_str_eq(key, tsm_buf_view(&f->last))) {
        tsm_buf_reset(&f->last);
        tsm_buf_str(&f->last, key);
    }
    if (tmin < f->tmin)
        f->tmin = tmin;
    if (tmax > f->tmax)
        f->tmax = tmax;
    int rc = tsm_writer_block(f->writer, key, type, tmin, tmax, block, len, err);
    if (rc == TSM_OK)
        tsm_writer_summary(f->writer, summary);
    return rc;
}

int tsm_flush_file_rename(struct tsm_flush_file *f, struct tsm_err *err)
{
    f->path = tsm_shard_files_path(f->files, f->name);
    f->edit.paths = (const char *const *)&f->path;
    int rc = tsm_inventory_announce(&f->edit, err);
    if (rc == TSM_OK && f->dense && f->guarded)
        rc = tsm_guard_check(f->fs, f->guarded, err);
    if (rc != TSM_OK)
        return rc;
    rc = tsm_writer_install(f->writer, err);
    f->writer = NULL;
    return rc;
}

int tsm_flush_file_record(struct tsm_flush_file *f, int rc, struct tsm_err *err)
{
    tsm_writer_abandon(f->writer);
    f->writer = NULL;
    rc = tsm_inventory_record(&f->edit, rc, err);
    tsm_free(f->path);
    f->path = NULL;
    if (rc != TSM_OK)
        return rc;
    tsm_shard_files_add(f->files, f->name, f->tmin, f->tmax, tsm_buf_view(&f->first),
                        tsm_buf_view(&f->last));
    f->count++;
    f->bytes += f->size;
    return TSM_OK;
}

int tsm_flush_file_finish(struct tsm_flush_file *f, struct tsm_err *err)
{
    if (!f->writer)
        return TSM_OK;
    f->edit = (struct tsm_inventory_edit){
        .fs = f->fs, .reason = "flush", .verb = TSM_INVENTORY_FLUSH, .n = 1};
    int rc = tsm_writer_finish(f->writer, &f->edit.source, err);
    f->size = tsm_writer_size(f->writer);
    if (rc != TSM_OK || !f->waiting)
        return tsm_flush_file_record(f, rc == TSM_OK ? tsm_flush_file_rename(f, err) : rc, err);
    TSM_GROW(f->waiting->items, f->waiting->n + 1, f->waiting->cap);
    f->waiting->items[f->waiting->n++] = *f;
    f->writer = NULL;
    f->first = f->last = (struct tsm_buf){0};
    return TSM_OK;
}

void tsm_flush_file_release(struct tsm_flush_file *f)
{
    tsm_writer_abandon(f->writer);
    f->writer = NULL;
    tsm_buf_release(&f->first);
    tsm_buf_release(&f->last);
}
