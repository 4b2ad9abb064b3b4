/* raft/state.c: the small files beside the entries of a log. */
#include "raft/state.h"

#include <errno.h>
#include <fcntl.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/pack.h"
#include "base/time.h"
#include "base/banned.h"

enum {
    MAGIC = 8,
    SEAL = 8,
    MEMBER_FIELDS = 4,
    CHECKPOINT_FIELDS = 5,
    MARK_SIZE = MAGIC + 16 + SEAL,
    SECOND_MARK = 512,    /* another sector, so that a loss of power does not tear both */
    CHECKPOINT_MB = 1024, /* a list of files; more is not one */
};

static const char MEMBER[] = "tsmnode1", CHECKPOINT[] = "tsmckpt1", MARK[] = "tsmmark2";

char *tsm_raft_path(const char *dir, const char *name)
{
    return tsm_asprintf("%s/%s", dir, name);
}

int tsm_raft_write_at(const struct tsm_fs *fs, int fd, const uint8_t *p, size_t n, uint64_t offset,
                      const char *path, struct tsm_err *err)
{
    while (n) {
        ssize_t w = fs->pwrite(fs->ctx, fd, p, n, (off_t)offset);
        if (w == -EINTR)
            continue;
        if (w <= 0)
            return tsm_err_sys(err, w < 0 ? (int)-w : EIO, "write %s", path);
        p += w;
        n -= (size_t)w;
        offset += (size_t)w;
    }
    return TSM_OK;
}

int tsm_raft_read_at(const struct tsm_fs *fs, int fd, uint8_t *p, size_t n, uint64_t offset,
                     const char *path, struct tsm_err *err)
{
    while (n) {
        ssize_t r = fs->pread(fs->ctx, fd, p, n, (off_t)offset);
        if (r == -EINTR)
            continue;
        if (r < 0)
            return tsm_err_sys(err, (int)-r, "read %s", path);
        if (r == 0)
            return tsm_err_set(err, TSM_ECORRUPT, "%s: cut short at offset %llu", path,
                               (unsigned long long)offset);
        p += r;
        n -= (size_t)r;
        offset += (size_t)r;
    }
    return TSM_OK;
}

/* ---- sealed files ---- */

static void add_fields(struct tsm_buf *b, const char *magic, const uint64_t *fields, size_t n)
{
    tsm_buf_add(b, magic, MAGIC);
    for (size_t i = 0; i < n; i++)
        tsm_pack_be64(b, fields[i]);
}

static void seal(struct tsm_buf *b)
{
    tsm_pack_be64(b, XXH3_64bits(b->data, b->len));
}

/* Reads a file of this kind and its first n fields. What follows them is in bytes, up to the
 * seal. */
static int load(const struct tsm_fs *fs, const char *dir, const char *name, const char *magic,
                size_t limit, struct tsm_buf *bytes, uint64_t *fields, size_t n,
                struct tsm_err *err)
{
    char *path = tsm_raft_path(dir, name);
    int rc = tsm_fs_read_file(fs, path, limit, bytes, err);
    if (rc == TSM_ELIMIT || (rc == TSM_OK && (bytes->len < MAGIC + n * 8 + SEAL ||
                                              memcmp(bytes->data, magic, MAGIC) != 0 ||
                                              tsm_get_be64(bytes->data + bytes->len - SEAL) !=
                                                  XXH3_64bits(bytes->data, bytes->len - SEAL))))
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: checksum mismatch", path);
    for (size_t i = 0; i < n && rc == TSM_OK; i++)
        fields[i] = tsm_get_be64(bytes->data + MAGIC + i * 8);
    tsm_free(path);
    return rc;
}

static int store(const struct tsm_fs *fs, const char *dir, const char *name, struct tsm_buf *b,
                 struct tsm_err *err)
{
    char *path = tsm_raft_path(dir, name);
    seal(b);
    int rc = tsm_fs_write_file(fs, path, tsm_buf_view(b), err);
    tsm_free(path);
    tsm_buf_release(b);
    return rc;
}

/* ---- member ---- */

uint64_t tsm_raft_random(const struct tsm_fs *fs)
{
    uint64_t v = 0;
    int fd = fs->open(fs->ctx, "/dev/urandom", 0, 0);
    if (fd >= 0) {
        fs->pread(fs->ctx, fd, &v, sizeof v, 0);
        fs->close(fs->ctx, fd);
    }
    return v ? v : (uint64_t)tsm_now();
}

int tsm_raft_member_load(const struct tsm_fs *fs, const char *dir, struct tsm_raft_member *m,
                         struct tsm_err *err)
{
    struct tsm_buf b = {0};
    uint64_t f[MEMBER_FIELDS] = {0};
    int rc = load(fs, dir, "member", MEMBER, MAGIC + sizeof f + SEAL, &b, f, MEMBER_FIELDS, err);
    *m = (struct tsm_raft_member){f[0], f[1], f[2], f[3]};
    tsm_buf_release(&b);
    return rc;
}

int tsm_raft_member_store(const struct tsm_fs *fs, const char *dir, const struct tsm_raft_member *m,
                          struct tsm_err *err)
{
    struct tsm_buf b = {0};
    add_fields(&b, MEMBER, (uint64_t[]){m->cluster, m->id, m->term, m->vote}, MEMBER_FIELDS);
    return store(fs, dir, "member", &b, err);
}

/* ---- checkpoint ---- */

int tsm_raft_checkpoint_load(const struct tsm_fs *fs, const char *dir, const char *name,
                             struct tsm_buf *bytes, struct tsm_raft_checkpoint *c,
                             struct tsm_err *err)
{
    uint64_t f[CHECKPOINT_FIELDS] = {0};
    *c = (struct tsm_raft_checkpoint){0};
    int rc = load(fs, dir, name, CHECKPOINT, (size_t)CHECKPOINT_MB << 20, bytes, f,
                  CHECKPOINT_FIELDS, err);
    if (rc != TSM_OK)
        return rc;
    size_t head = MAGIC + sizeof f, rest = bytes->len - head - SEAL;
    if (f[3] > rest || f[4] != rest - f[3])
        return tsm_err_set(err, TSM_ECORRUPT, "%s/%s: lengths do not add up", dir, name);
    const char *p = (const char *)bytes->data + head;
    *c = (struct tsm_raft_checkpoint){f[0], f[1], f[2], tsm_str(p, f[3]), tsm_str(p + f[3], f[4])};
    return TSM_OK;
}

int tsm_raft_checkpoint_store(const struct tsm_fs *fs, const char *dir, const char *name,
                              const struct tsm_raft_checkpoint *c, struct tsm_err *err)
{
    struct tsm_buf b = {0};
    add_fields(&b, CHECKPOINT,
               (uint64_t[]){c->index, c->term, c->members_index, c->members.n, c->bytes.n},
               CHECKPOINT_FIELDS);
    tsm_buf_str(&b, c->members);
    tsm_buf_str(&b, c->bytes);
    return store(fs, dir, name, &b, err);
}

/* ---- mark ---- */

static void get_mark(const uint8_t *p, struct tsm_raft_mark *m)
{
    struct tsm_raft_mark found = {tsm_get_be64(p + MAGIC), tsm_get_be64(p + MAGIC + 8)};
    bool sound = memcmp(p, MARK, MAGIC) == 0 &&
                 tsm_get_be64(p + MARK_SIZE - SEAL) == XXH3_64bits(p, MARK_SIZE - SEAL);
    if (sound &&
        (found.segment > m->segment || (found.segment == m->segment && found.index > m->index)))
        *m = found;
}

int tsm_raft_mark_load(const struct tsm_fs *fs, const char *dir, struct tsm_raft_mark *m,
                       struct tsm_err *err)
{
    struct tsm_buf b = {0};
    char *path = tsm_raft_path(dir, "mark");
    *m = (struct tsm_raft_mark){0};
    int rc = tsm_fs_read_file(fs, path, SECOND_MARK + MARK_SIZE, &b, err);
    if (rc == TSM_OK && b.len >= MARK_SIZE)
        get_mark(b.data, m);
    if (rc == TSM_OK && b.len == SECOND_MARK + MARK_SIZE)
        get_mark(b.data + SECOND_MARK, m);
    tsm_buf_release(&b);
    tsm_free(path);
    return rc == TSM_ECORRUPT || rc == TSM_ENOTFOUND || rc == TSM_ELIMIT ? TSM_OK : rc;
}

int tsm_raft_mark_open(const struct tsm_fs *fs, const char *dir)
{
    char *path = tsm_raft_path(dir, "mark");
    int fd = tsm_fs_open_data(fs, path, O_WRONLY | O_CREAT);
    tsm_free(path);
    return fd;
}

int tsm_raft_mark_write(const struct tsm_fs *fs, int fd, const struct tsm_raft_mark *m, bool begins,
                        struct tsm_err *err)
{
    uint8_t p[MARK_SIZE];
    memcpy(p, MARK, MAGIC);
    tsm_put_be64(p + MAGIC, m->segment);
    tsm_put_be64(p + MAGIC + 8, m->index);
    tsm_put_be64(p + MARK_SIZE - SEAL, XXH3_64bits(p, MARK_SIZE - SEAL));
    int rc = tsm_raft_write_at(fs, fd, p, sizeof p, begins ? 0 : SECOND_MARK, "mark", err);
    int e = rc == TSM_OK && begins ? fs->fdatasync(fs->ctx, fd) : 0;
    return e ? tsm_err_sys(err, -e, "fsync mark") : rc;
}

int tsm_raft_mark_reset(const struct tsm_fs *fs, int fd, const struct tsm_raft_mark *m,
                        struct tsm_err *err)
{
    int rc = tsm_raft_mark_write(fs, fd, m, false, err);
    return rc == TSM_OK ? tsm_raft_mark_write(fs, fd, m, true, err) : rc;
}
