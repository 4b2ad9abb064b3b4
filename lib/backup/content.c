/* backup/content.c: reads and verifies files, wherever they are. */
#include "backup/content.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "backup/reserve.h"
#include "base/alloc.h"
#include "base/num.h"
#include "base/wait.h"
#include "base/banned.h"

enum { PIECE = 1 << 20, DIGITS = 16, PARTS = 4 };

char *tsm_object_name(struct tsm_buf *name, const struct tsm_backup_file *f)
{
    const char *dot = strrchr(f->name, '.');
    tsm_buf_reset(name);
    tsm_pool_add_part(name, f->db);
    tsm_buf_byte(name, '/');
    tsm_pool_add_part(name, f->rp);
    tsm_buf_printf(name, "/%" PRIu64 "/", f->shard);
    tsm_pool_add_part(name, tsm_str(f->name, (size_t)(dot - f->name)));
    tsm_buf_printf(name, "-%016" PRIx64 "%s", f->digest, dot);
    return tsm_buf_cstr(name);
}

bool tsm_object_add_file(struct tsm_manifest *m, const struct tsm_pool_entry *object)
{
    struct tsm_buf parts[PARTS] = {0}, again = {0};
    struct tsm_backup_file f = {.size = object->size};
    const char *p = object->name;
    bool is_file = true;
    for (size_t i = 0; i < PARTS; i++) {
        size_t n = strcspn(p, "/");
        is_file &= n && tsm_pool_read_part(tsm_str(p, n), &parts[i]);
        p += n + (p[n] == '/');
    }
    char *name = tsm_buf_cstr(&parts[PARTS - 1]), *dot = strrchr(name, '.');
    is_file = is_file && dot && dot - name > DIGITS + 1 &&
              tsm_parse_uint(tsm_buf_view(&parts[2]), &f.shard);
    if (is_file) {
        f.db = tsm_buf_view(&parts[0]);
        f.rp = tsm_buf_view(&parts[1]);
        f.digest = strtoull(dot - DIGITS, NULL, 16);
        memmove(dot - DIGITS - 1, dot, strlen(dot) + 1);
        f.name = name;
        is_file = tsm_file_kind(name) != TSM_KIND_OTHER &&
                  strcmp(tsm_object_name(&again, &f), object->name) == 0;
    }
    if (is_file)
        tsm_manifest_add(m, &f);
    for (size_t i = 0; i < PARTS; i++)
        tsm_buf_release(&parts[i]);
    tsm_buf_release(&again);
    return is_file;
}

/* ---- one try --------------------------------------------------------------------------------- */

struct reading {
    XXH3_state_t digest;
    const struct tsm_backup_file *file;
    tsm_pool_take_fn *take;                        /* may be NULL */
    int (*rewind)(void *ctx, struct tsm_err *err); /* NULL: what take() has got cannot be undone */
    void *ctx;
    uint64_t size; /* so far */
    bool refused;  /* by take() */
};

static int take_piece(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    struct reading *r = ctx;
    XXH3_64bits_update(&r->digest, p, n);
    r->size += n;
    int rc = r->take ? r->take(r->ctx, p, n, err) : TSM_OK;
    r->refused = rc != TSM_OK;
    return rc;
}

static int begin(struct reading *r, struct tsm_err *err)
{
    r->size = 0;
    XXH3_64bits_reset(&r->digest);
    int rc = r->rewind ? r->rewind(r->ctx, err) : TSM_OK;
    r->refused = rc != TSM_OK;
    return rc;
}

static bool is_right(const struct reading *r)
{
    return r->size == r->file->size &&
           (!r->file->digest || XXH3_64bits_digest(&r->digest) == r->file->digest);
}

static bool may_repeat(const struct reading *r, int rc)
{
    return rc != TSM_OK && rc != TSM_ESTOP && !r->refused && (!r->take || r->rewind || !r->size);
}

static int read_local(const struct tsm_fs *fs, struct reading *r, struct tsm_err *err)
{
    const struct tsm_backup_file *f = r->file;
    uint8_t *piece = tsm_alloc(f->size < PIECE ? (size_t)f->size : PIECE);
    int fd, rc = tsm_backup_file_borrow(fs, f, &fd, err);
    if (rc == TSM_OK)
        rc = begin(r, err);
    for (ssize_t n = 1; rc == TSM_OK && n && r->size < f->size;) {
        size_t want = f->size - r->size < PIECE ? (size_t)(f->size - r->size) : PIECE;
        n = fs->pread(fs->ctx, fd, piece, want, (off_t)r->size);
        if (n > 0)
            rc = take_piece(r, piece, (size_t)n, err);
        else if (n < 0 && n != -EINTR)
            rc = tsm_err_sys(err, (int)-n, "read %s", f->path);
    }
    tsm_backup_file_return(fs, f, fd);
    tsm_free(piece);
    if (rc == TSM_OK && !is_right(r))
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: is not what was backed up", f->path);
    return rc;
}

static int get_once(struct tsm_pool *pool, const char *object, struct reading *r,
                    struct tsm_err *err)
{
    int rc = begin(r, err);
    if (rc == TSM_OK)
        rc = pool->get(pool, object, 0, TSM_POOL_TO_END, take_piece, r, err);
    if (rc == TSM_OK && !is_right(r))
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: its bytes are not those that were uploaded",
                         object);
    return rc;
}

static int read_object(struct tsm_pool *pool, struct reading *r, struct tsm_err *err)
{
    struct tsm_buf name = {0};
    const char *object = r->file->object ? r->file->object : tsm_object_name(&name, r->file);
    int rc = get_once(pool, object, r, err);
    if (rc == TSM_ECORRUPT && may_repeat(r, rc)) { /* perhaps on the way, or in one copy alone */
        if (pool->distrust)
            pool->distrust(pool, object);
        rc = get_once(pool, object, r, err);
    }
    if (rc == TSM_ENOTFOUND && !r->refused)
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: is missing in %.*s%s", object,
                         (int)strcspn(pool->url, "?"), pool->url,
                         strncmp(pool->url, "file:", 5) == 0 ? "; is a disk not mounted?" : "");
    tsm_buf_release(&name);
    return rc;
}

/* ---- where to look --------------------------------------------------------------------------- */

void tsm_content_release(struct tsm_content *c)
{
    tsm_pool_free(c->pool);
    tsm_free(c->url);
    c->pool = NULL;
    c->url = NULL;
}

static int read_evicted(struct tsm_content *c, const char *profile, struct reading *r,
                        struct tsm_err *err)
{
    int rc = TSM_OK;
    if (!c->pool || strcmp(c->url, r->file->pool) != 0) {
        struct tsm_pool_options opt = c->opt;
        tsm_content_release(c);
        opt.url = c->url = tsm_strdup(r->file->pool);
        opt.profile = profile;
        rc = tsm_pool_open(&opt, &c->pool, err);
    }
    if (rc == TSM_OK)
        rc = read_object(c->pool, r, err);
    if (rc != TSM_OK && rc != TSM_ECORRUPT && rc != TSM_ESTOP && !r->refused)
        tsm_err_wrap(err, rc, "evicted files are in %.*s", (int)strcspn(c->url, "?"), c->url);
    return rc;
}

static int read_anywhere(struct tsm_content *c, struct reading *r, struct tsm_err *err)
{
    const struct tsm_backup_file *f = r->file;
    struct tsm_err first = {0};
    if (f->fd >= 0)
        return read_local(c->opt.fs, r, err);
    if (c->first) {
        int code = read_object(c->first, r, &first);
        if (!may_repeat(r, code) || !f->pool || strcmp(f->pool, c->first->url) == 0 ||
            (c->keep_damaged && code == TSM_ECORRUPT && r->size))
            return code == TSM_OK ? code : tsm_err_set(err, code, "%s", first.msg);
    }
    int rc = read_evicted(c, c->opt.profile, r, err);
    if ((rc == TSM_EUSAGE || rc == TSM_EACCESS) && c->other_profile && may_repeat(r, rc)) {
        tsm_content_release(c);
        rc = read_evicted(c, c->other_profile, r, err);
    }
    return rc != TSM_OK && c->first ? tsm_err_wrap(err, rc, "%s; second source", first.msg) : rc;
}

int tsm_content_read(struct tsm_content *c, const struct tsm_backup_file *f, tsm_pool_take_fn *take,
                     void *ctx, struct tsm_err *err)
{
    struct reading r = {.file = f, .take = take, .ctx = ctx};
    return read_anywhere(c, &r, err);
}

int tsm_content_verify(struct tsm_pool *pool, const struct tsm_backup_file *f, struct tsm_err *err)
{
    struct reading r = {.file = f};
    return read_object(pool, &r, err);
}

/* ---- files ----------------------------------------------------------------------------------- */

struct saving {
    const struct tsm_fs *fs;
    const char *path;
    struct tsm_file file;
    struct tsm_content *paced; /* NULL: a pool keeps the pace */
};

/* What has the name may be a hard link, and must not be written to. */
static int create(void *ctx, struct tsm_err *err)
{
    struct saving *s = ctx;
    tsm_file_abandon(&s->file);
    int rc = tsm_fs_remove(s->fs, s->path, err);
    return rc == TSM_OK ? tsm_file_create(s->fs, s->path, &s->file, err) : rc;
}

static int write_piece(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    struct saving *s = ctx;
    if (s->paced)
        tsm_sleep(tsm_rate_delay(&s->paced->due, s->paced->opt.io_limit, n), s->paced->opt.stop);
    return tsm_file_write(&s->file, p, n, err);
}

int tsm_content_save(struct tsm_content *c, const struct tsm_backup_file *f, const char *path,
                     struct tsm_err *err)
{
    struct saving s = {.fs = c->opt.fs, .path = path, .paced = f->fd >= 0 ? c : NULL};
    struct reading r = {.file = f, .take = write_piece, .rewind = create, .ctx = &s};
    int rc = tsm_backup_check_room(s.fs, f, path, c->reserve, err);
    if (rc == TSM_OK)
        rc = read_anywhere(c, &r, err);
    const struct tsm_pool *pool = c->first ? c->first : c->pool;
    if (rc == TSM_EIO && c->keep_damaged && !r.refused && pool &&
        tsm_str_starts(tsm_str_of(pool->url), TSM_STR("file:")))
        rc = TSM_ECORRUPT; /* Unlike a network, a bad sector does not recover. */
    bool keep = rc == TSM_OK || (rc == TSM_ECORRUPT && c->keep_damaged && r.size);
    int finished = keep ? tsm_file_finish(&s.file, err) : TSM_OK;
    if (finished != TSM_OK)
        tsm_fs_remove(s.fs, path, NULL);
    tsm_file_abandon(&s.file);
    return finished == TSM_OK ? rc : finished;
}

struct writing {
    int fd;
    const char *path;
    off_t offset;
};

static int start_again(void *ctx, struct tsm_err *err)
{
    (void)err;
    ((struct writing *)ctx)->offset = 0;
    return TSM_OK;
}

static int write_on(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    struct writing *w = ctx;
    for (size_t at = 0; at < n;) {
        ssize_t written = pwrite(w->fd, p + at, n - at, w->offset + (off_t)at);
        if (written < 0 && errno != EINTR)
            return tsm_err_sys(err, errno, "write %s", w->path);
        at += written > 0 ? (size_t)written : 0;
    }
    w->offset += (off_t)n;
    return TSM_OK;
}

int tsm_content_write(struct tsm_content *c, const struct tsm_backup_file *f, int fd,
                      const char *path, struct tsm_err *err)
{
    struct writing w = {.fd = fd, .path = path};
    struct reading r = {.file = f, .take = write_on, .rewind = start_again, .ctx = &w};
    return read_anywhere(c, &r, err);
}

bool tsm_content_is_at(const struct tsm_fs *fs, const struct tsm_backup_file *f, const char *path)
{
    struct tsm_map_file m;
    if (tsm_map_open(fs, path, &m, NULL) != TSM_OK)
        return false;
    bool same = m.size == f->size && tsm_map_digest(&m) == f->digest;
    tsm_map_close(&m);
    return same;
}
