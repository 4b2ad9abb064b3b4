/* store/engine/flush_batch.c: batches the shards of a flush that share the first shard's disk. */
#include "store/engine/flush_batch.h"

#include <errno.h>
#include <fcntl.h>

#include "base/alloc.h"
#include "base/banned.h"

static int skip_sync(void *ctx, int fd)
{
    (void)ctx, (void)fd;
    return 0;
}

/* The folder, or the one in which it will be made. */
static int open_place(const struct tsm_fs *fs, const char *dir)
{
    const char *slash = strrchr(dir, '/');
    int fd = fs->open(fs->ctx, dir, O_RDONLY | O_DIRECTORY, 0);
    if (fd != -ENOENT || !slash)
        return fd;
    char *parent = tsm_strndup(dir, (size_t)(slash - dir));
    fd = fs->open(fs->ctx, parent, O_RDONLY | O_DIRECTORY, 0);
    tsm_free(parent);
    return fd;
}

bool tsm_flush_batch_join(struct tsm_flush_batch *b, const struct tsm_flush *f, uint32_t shard)
{
    const struct tsm_fs *fs = f->fs;
    int fd = fs->disk ? open_place(fs, f->shards[shard]->files->dir) : -1;
    if (fd < 0)
        return false;
    uint64_t disk = fs->disk(fs->ctx, fd);
    if (disk && !b->disk) {
        *b = (struct tsm_flush_batch){.unsynced = *fs, .disk = disk, .fd = fd};
        b->unsynced.fsync = b->unsynced.fdatasync = skip_sync;
    } else {
        fs->close(fs->ctx, fd);
    }
    if (!disk || disk != b->disk)
        return false;
    TSM_GROW(b->members, b->n + 1, b->cap);
    b->members[b->n++] = (struct tsm_flush_member){.shard = shard};
    return true;
}

static int sync_disk(const struct tsm_flush_batch *b, const struct tsm_flush *f,
                     struct tsm_err *err)
{
    int e = f->fs->syncfs(f->fs->ctx, b->fd);
    return e < 0 ? tsm_err_sys(err, -e, "sync the disk of %s",
                               f->shards[b->members[0].shard]->files->dir)
                 : TSM_OK;
}

int tsm_flush_batch_commit(struct tsm_flush_batch *b, struct tsm_flush *f, struct tsm_err *err)
{
    if (!b->disk)
        return TSM_OK;
    size_t renamed = 0;
    int synced = sync_disk(b, f, err), rc = synced;
    while (rc == TSM_OK && renamed < b->files.n &&
           (rc = tsm_flush_file_rename(&b->files.items[renamed], err)) == TSM_OK)
        renamed++;
    if (renamed)
        synced = sync_disk(b, f, rc == TSM_OK ? err : NULL);
    rc = rc == TSM_OK ? synced : rc;
    for (size_t i = 0; i < b->files.n; i++) {
        struct tsm_flush_file *file = &b->files.items[i];
        int recorded = tsm_flush_file_record(file, i < renamed ? synced : rc,
                                             rc == TSM_OK ? err : NULL);
        rc = rc == TSM_OK ? recorded : rc;
        f->files += file->count;
        f->file_bytes += file->bytes;
        tsm_flush_file_release(file);
    }
    for (size_t i = 0; i < b->n; i++) {
        struct tsm_flush_shard *shard = f->shards[b->members[i].shard];
        f->left[b->members[i].shard] = rc != TSM_OK || !b->members[i].whole;
        if (rc != TSM_OK) {
            shard->made = false;
            tsm_frontier_drop(&shard->frontier);
        }
    }
    f->fs->close(f->fs->ctx, b->fd);
    tsm_free(b->files.items);
    tsm_free(b->members);
    *b = (struct tsm_flush_batch){0};
    return rc;
}
