/* meta/dense_guard.c: the mark, and the search for dense files. */
#include "meta/dense_guard.h"

#include <errno.h>
#include <fcntl.h>

#include "base/alloc.h"
#include "format/tsm_reader.h"
#include "sys/naming.h"
#include "base/banned.h"

static const char *const names[TSM_DENSE_CHOICES] = {"off", "none", "cold", "all"};

const char *tsm_dense_name(enum tsm_dense choice)
{
    return names[choice];
}

bool tsm_dense_parse(struct tsm_str name, enum tsm_dense *choice)
{
    for (unsigned i = 0; i < TSM_DENSE_CHOICES; i++) {
        if (tsm_str_eq(name, tsm_str_of(names[i]))) {
            *choice = (enum tsm_dense)i;
            return true;
        }
    }
    return false;
}

enum tsm_dense tsm_dense_after(enum tsm_dense now, enum tsm_dense asked)
{
    bool stays = asked == TSM_DENSE_OFF ? now != TSM_DENSE_NONE
                                        : asked == TSM_DENSE_NONE && now == TSM_DENSE_OFF;
    return stays ? now : asked;
}

/* ---- the search ------------------------------------------------------------------------------ */

/* finished: the file has its name, so it must begin like one of the two formats. */
static int check_magic(const struct tsm_fs *fs, const char *path, bool finished,
                       struct tsm_err *err)
{
    uint8_t magic[4] = {0};
    int fd = fs->open(fs->ctx, path, O_RDONLY | O_NONBLOCK, 0);
    ssize_t n = fd < 0 ? fd : fs->pread(fs->ctx, fd, magic, sizeof magic, 0);
    if (fd >= 0)
        fs->close(fs->ctx, fd);
    if (n < 0)
        return tsm_err_sys(err, (int)-n, "read %s", path);
    if (tsm_get_be32(magic) == TSM_DENSE_MAGIC)
        return tsm_err_set(err, TSM_EEXISTS, "%s: is dense", path);
    if (finished && tsm_get_be32(magic) != TSM_MAGIC)
        return tsm_err_set(err, TSM_EEXISTS,
                           "%s: is damaged, and may be dense; run tsm-inspect repair", path);
    return TSM_OK;
}

/* wary: a file of neither format counts as dense. */
static int look_at_file(const struct tsm_fs *fs, const char *path, struct tsm_str name, bool wary,
                        struct tsm_err *err)
{
    struct tsm_file_name parsed;
    struct tsm_reader *r = NULL;
    bool finished = tsm_file_name_parse(name, ".tsm", &parsed);
    int rc = TSM_OK;
    if (finished || tsm_file_name_parse(name, ".tsm.tmp", &parsed))
        rc = check_magic(fs, path, finished && wary, err);
    else if (tsm_file_name_parse(name, ".tsm" TSM_TAIL_SUFFIX, &parsed))
        rc = tsm_reader_open_bare(fs, path, &r, err);
    if (r && r->dense)
        rc = tsm_err_set(err, TSM_EEXISTS,
                         "%s: is dense and evicted; tsm-ship --fetch brings it back", path);
    tsm_reader_close(r);
    return rc;
}

static int search(const struct tsm_fs *fs, const char *folder, int levels, struct tsm_buf *found,
                  struct tsm_err *err);

/* TSM_ENOTFOUND: it has gone, or is a link to a disk that is not there. */
static int look_at_folder(const struct tsm_fs *fs, const char *path, int levels,
                          struct tsm_buf *found, struct tsm_err *err)
{
    struct tsm_fs_stat st;
    int e = fs->stat(fs->ctx, path, &st);
    return e < 0       ? tsm_err_sys(err, -e, "%s", path)
           : st.is_dir ? search(fs, path, levels, found, err)
                       : TSM_OK;
}

/* levels: of folders that are below this one. What has gone may be there under another name. */
static int search(const struct tsm_fs *fs, const char *folder, int levels, struct tsm_buf *found,
                  struct tsm_err *err)
{
    enum { LISTINGS = 4 };
    int rc = TSM_ENOTFOUND;
    for (int tries = 0; tries < LISTINGS && rc == TSM_ENOTFOUND; tries++) {
        struct tsm_names l = {0};
        rc = tsm_fs_list(fs, folder, &l, err);
        for (size_t i = 0; i < l.n && rc == TSM_OK; i++) {
            char *path = tsm_asprintf("%s/%s", folder, l.names[i]);
            if (levels == 0)
                rc = look_at_file(fs, path, tsm_str_of(l.names[i]), true, err);
            else if (!tsm_name_is_foreign(fs, folder, l.names[i], levels - 1))
                rc = look_at_folder(fs, path, levels - 1, found, err);
            if (levels == 0 && rc == TSM_EEXISTS && found)
                tsm_buf_puts(found, path);
            tsm_free(path);
        }
        tsm_names_release(&l);
    }
    return rc;
}

int tsm_guard_find_dense(const struct tsm_fs *fs, const char *dir, struct tsm_buf *found,
                         struct tsm_err *err)
{
    enum { LEVELS = 3 }; /* database, policy, shard */
    char *data = tsm_asprintf("%s/data", dir);
    int rc = tsm_fs_exists(fs, data) ? search(fs, data, LEVELS, found, err) : TSM_OK;
    tsm_free(data);
    return rc;
}

int tsm_guard_is_needless(const struct tsm_fs *fs, const char *dir, struct tsm_err *err)
{
    return tsm_guard_find_dense(fs, dir, NULL, err);
}

bool tsm_guard_is_needed_by(const struct tsm_fs *fs, const char *path)
{
    struct tsm_file_name parsed;
    struct tsm_str name = tsm_str_of(strrchr(path, '/') + 1);
    if (tsm_file_name_parse(name, ".tsm" TSM_TAIL_SUFFIX, &parsed)) /* its index may be large */
        return tsm_fs_exists(fs, path);
    return look_at_file(fs, path, name, true, NULL) == TSM_EEXISTS;
}

/* ---- the mark -------------------------------------------------------------------------------- */

bool tsm_guard_is_set(const struct tsm_fs *fs, const char *dir)
{
    char head[40]; /* has room for the seal and the mark */
    char *path = tsm_asprintf("%s/meta/meta.db", dir);
    int fd = fs->open(fs->ctx, path, O_RDONLY | O_NONBLOCK, 0);
    ssize_t n = fd < 0 ? fd : fs->pread(fs->ctx, fd, head, sizeof head, 0);
    if (fd >= 0)
        fs->close(fs->ctx, fd);
    tsm_free(path);
    return n > 0 && memmem(head, (size_t)n, TSM_DENSE_MARK.p, TSM_DENSE_MARK.n);
}

void tsm_guard_remove_link(const struct tsm_fs *fs, const char *dir)
{
    struct tsm_fs_stat st;
    char *path = tsm_asprintf("%s/data/" TSM_GUARD_NAME, dir);
    if (fs->stat(fs->ctx, path, &st) == -ELOOP)
        (void)tsm_fs_remove(fs, path, NULL);
    tsm_free(path);
}

int tsm_guard_check(const struct tsm_fs *fs, const char *dir, struct tsm_err *err)
{
    if (tsm_guard_is_set(fs, dir))
        return TSM_OK;
    return tsm_err_set(err, TSM_ENOTFOUND, "%s: takes no dense files: see tsm-compact --dense",
                       dir);
}

int tsm_guard_admit(const struct tsm_fs *fs, const char *dir, const char *path, struct tsm_str name,
                    struct tsm_err *err)
{
    if (tsm_guard_check(fs, dir, NULL) == TSM_OK)
        return TSM_OK;
    int rc = look_at_file(fs, path, name, false, err);
    if (rc == TSM_EEXISTS)
        return tsm_guard_check(fs, dir, err);
    return rc == TSM_ECORRUPT ? TSM_OK : rc; /* whoever reads the shard reports damage */
}
