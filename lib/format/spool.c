/* format/spool.c: the bytes that memory has no room for, and their digest, which is computed while
 * they go. */
#include "format/spool.h"

#include <errno.h>
#include <fcntl.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "base/banned.h"

enum { PIECE = 256 << 10 }; /* in which the temporary file is read */

static XXH3_state_t *digest_of(const struct tsm_spool *s)
{
    enum { ALIGNMENT = 64 };
    return (XXH3_state_t *)(((uintptr_t)s->digest + ALIGNMENT - 1) & ~(uintptr_t)(ALIGNMENT - 1));
}

static int open_file(struct tsm_spool *s, const char *beside, const char *suffix,
                     struct tsm_err *err)
{
    struct tsm_buf path = {0};
    tsm_buf_printf(&path, "%s%s", beside, suffix);
    int fd = tsm_fs_open_data(s->fs, tsm_buf_cstr(&path), O_RDWR | O_CREAT | O_TRUNC);
    if (fd < 0) {
        int rc = tsm_err_sys(err, -fd, "create %s", tsm_buf_cstr(&path));
        tsm_buf_release(&path);
        return rc;
    }
    s->fd = fd;
    s->path = tsm_buf_detach(&path, NULL);
    s->digest = tsm_alloc(sizeof(XXH3_state_t) + 64);
    XXH3_64bits_reset(digest_of(s));
    return TSM_OK;
}

int tsm_spool_spill(struct tsm_spool *s, const char *beside, const char *suffix,
                    struct tsm_err *err)
{
    if (!s->path) {
        int rc = open_file(s, beside, suffix, err);
        if (rc != TSM_OK)
            return rc;
    }
    for (size_t at = 0; at < s->bytes.len;) {
        ssize_t n = s->fs->write(s->fs->ctx, s->fd, s->bytes.data + at, s->bytes.len - at);
        if (n == -EINTR)
            continue;
        if (n <= 0)
            return tsm_err_sys(err, n < 0 ? (int)-n : EIO, "write %s", s->path);
        at += (size_t)n;
    }
    XXH3_64bits_update(digest_of(s), s->bytes.data, s->bytes.len);
    s->spilled += s->bytes.len;
    tsm_buf_reset(&s->bytes);
    return TSM_OK;
}

int tsm_spool_view(struct tsm_spool *s, const uint8_t **p, struct tsm_err *err)
{
    *p = s->bytes.data;
    if (!s->path)
        return TSM_OK;
    int rc = s->bytes.len ? tsm_spool_spill(s, NULL, NULL, err) : TSM_OK;
    rc = tsm_map_check(&s->view, rc, err);
    tsm_map_close(&s->view);
    if (rc == TSM_OK)
        rc = tsm_map_fd(s->fs, s->fd, s->spilled, s->path, &s->view, err);
    *p = s->view.data;
    return rc;
}

uint64_t tsm_spool_digest(struct tsm_spool *s)
{
    if (!s->path)
        return XXH3_64bits(s->bytes.data, s->bytes.len);
    XXH3_state_t *all = digest_of(s);
    XXH3_64bits_update(all, s->bytes.data, s->bytes.len);
    return XXH3_64bits_digest(all);
}

int tsm_spool_write(const struct tsm_spool *s, struct tsm_file *to, struct tsm_err *err)
{
    uint8_t *piece = s->spilled ? tsm_alloc(PIECE) : NULL;
    int rc = tsm_map_check(&s->view, TSM_OK, err);
    for (size_t at = 0; at < s->spilled && rc == TSM_OK;) {
        size_t left = s->spilled - at;
        ssize_t n = s->fs->pread(s->fs->ctx, s->fd, piece, left < PIECE ? left : PIECE, (off_t)at);
        if (n == -EINTR)
            continue;
        if (n <= 0)
            rc = tsm_err_sys(err, n < 0 ? (int)-n : EIO, "read %s", s->path);
        else
            rc = tsm_file_write(to, piece, (size_t)n, err);
        at += n > 0 ? (size_t)n : 0;
    }
    tsm_free(piece);
    return rc == TSM_OK ? tsm_file_write(to, s->bytes.data, s->bytes.len, err) : rc;
}

void tsm_spool_release(struct tsm_spool *s)
{
    tsm_map_close(&s->view);
    if (s->path) {
        s->fs->close(s->fs->ctx, s->fd);
        s->fs->unlink(s->fs->ctx, s->path);
    }
    tsm_free(s->path);
    tsm_free(s->digest);
    tsm_buf_release(&s->bytes);
    *s = (struct tsm_spool){.fs = s->fs};
}
