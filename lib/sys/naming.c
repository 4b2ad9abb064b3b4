/* sys/naming.c: probes whether a file system refuses, changes or confuses file names. */
#include "sys/naming.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/banned.h"

static int is_named(void *wanted, const char *name)
{
    return strcmp(name, wanted) == 0;
}

/* 1, 0 or a negative errno value. One listing may miss a file that is being replaced. */
static int find_entry(const struct tsm_fs *fs, const char *folder, const char *name)
{
    int found = 0;
    for (int i = 0; i < 2 && !found; i++)
        found = fs->list(fs->ctx, folder, is_named, (void *)name);
    return found;
}

bool tsm_fs_is_alias(const struct tsm_fs *fs, const char *path)
{
    struct tsm_fs_stat st;
    char *name = strrchr(path, '/');
    if (!name || fs->stat(fs->ctx, path, &st) != 0)
        return false;
    char *folder = tsm_strndup(path, (size_t)(++name - path));
    int found = find_entry(fs, folder, name);
    tsm_free(folder);
    return found != 1 && found != -EACCES;
}

/* Every file system takes such names, and tells them apart. */
static bool is_plain(struct tsm_str name)
{
    for (size_t i = 0; i < name.n; i++)
        if (!strchr("abcdefghijklmnopqrstuvwxyz0123456789_-", name.p[i]))
            return false;
    return true;
}

/* The prefix makes this an ignored file (sys/ignored_files.h), which no listing shows. */
static const char *probe(struct tsm_buf *path, const char *folder, uint32_t id, struct tsm_str name)
{
    tsm_buf_reset(path);
    tsm_buf_printf(path, "%s/._%08" PRIx32 "%.*s", folder, id, (int)name.n, name.p);
    return tsm_buf_cstr(path);
}

int tsm_fs_try_name(const struct tsm_fs *fs, const char *folder, struct tsm_str name,
                    const struct tsm_str *others, size_t n, struct tsm_err *err)
{
    bool plain = is_plain(name);
    for (size_t i = 0; i < n && plain; i++)
        plain = is_plain(others[i]);
    if (plain)
        return TSM_OK;
    struct tsm_buf path = {0};
    struct tsm_fs_stat st;
    uint32_t id = (uint32_t)tsm_monotonic();
    int rc = TSM_OK;
    int fd = tsm_fs_open_data(fs, probe(&path, folder, id, name), O_WRONLY | O_CREAT | O_EXCL);
    /* exfat-fuse answers with ENOENT. */
    if (fd == -EINVAL || fd == -EILSEQ || (fd == -ENOENT && tsm_fs_exists(fs, folder)))
        rc = tsm_err_set(err, TSM_ELIMIT, "the file system of %s does not allow the name '%.*s'",
                         folder, (int)name.n, name.p);
    for (size_t i = 0; i < n && fd >= 0 && rc == TSM_OK; i++)
        if (fs->stat(fs->ctx, probe(&path, folder, id, others[i]), &st) == 0)
            rc = tsm_err_set(err, TSM_ELIMIT,
                             "the file system of %s cannot tell '%.*s' from '%.*s'", folder,
                             (int)name.n, name.p, (int)others[i].n, others[i].p);
    if (fd >= 0) {
        fs->close(fs->ctx, fd);
        (void)fs->unlink(fs->ctx, probe(&path, folder, id, name));
    }
    tsm_buf_release(&path);
    return rc;
}

struct descent {
    const struct tsm_fs *fs;
    const char *folder;
    int levels; /* 0: its entries are shards; -1: their files */
};

/* Also true if the disk fails: the caller then meets that error. */
static int leads_to_data(void *arg, const char *name)
{
    const struct descent *d = arg;
    if (d->levels < 0)
        return strstr(name, ".tsm") || strstr(name, ".tombstone") || strstr(name, ".wal") ||
               strstr(name, ".log");
    if (d->levels == 0 && name[strspn(name, "0123456789")])
        return false;
    char *path = tsm_asprintf("%s/%s", d->folder, name);
    struct descent below = {d->fs, path, d->levels - 1};
    int e = d->fs->list(d->fs->ctx, below.folder, leads_to_data, &below);
    tsm_free(path);
    return e && e != -ENOENT && e != -ENOTDIR && e != -EACCES && e != -EPERM && e != -ELOOP;
}

bool tsm_name_is_foreign(const struct tsm_fs *fs, const char *folder, const char *name, int levels)
{
    return tsm_fs_is_foreign(name) && (levels < 1 || strcmp(name, TSM_GUARD_NAME) == 0 ||
                                       !leads_to_data(&(struct descent){fs, folder, levels}, name));
}

bool tsm_name_is_device(struct tsm_str name)
{
    static const char *const devices[] = {"con", "prn", "aux", "nul", "com", "lpt"};
    enum { LETTERS = 3, UNNUMBERED = 4 };
    const char *dot = name.n ? memchr(name.p, '.', name.n) : NULL;
    size_t n = dot ? (size_t)(dot - name.p) : name.n;
    bool numbered = n == LETTERS + 1 && name.p[LETTERS] >= '0' && name.p[LETTERS] <= '9';
    for (size_t i = 0; i < sizeof devices / sizeof *devices; i++)
        if ((i < UNNUMBERED ? n == LETTERS : numbered) && !strncasecmp(name.p, devices[i], LETTERS))
            return true;
    return false;
}

bool tsm_name_is_refused(int e)
{
    return e == -EINVAL || e == -ENOENT || e == -EEXIST || e == -EILSEQ || e == -ENAMETOOLONG ||
           e == -EPERM || e == -EACCES || e == -ENOTSUP || e == -ENOSYS;
}

int tsm_name_is_listed(const struct tsm_fs *fs, const char *folder, const char *name, bool *listed,
                       struct tsm_err *err)
{
    int found = find_entry(fs, folder, name);
    *listed = found == 1;
    return found < 0 && found != -ENOENT ? tsm_err_sys(err, -found, "list %s", folder) : TSM_OK;
}

int tsm_name_try(const struct tsm_fs *fs, const char *folder, const char *name, bool *made,
                 struct tsm_err *err)
{
    char *path = tsm_asprintf("%s/%s", folder, name);
    *made = false;
    int e = fs->mkdir(fs->ctx, path, 0750);
    int rc = e ? TSM_OK : tsm_name_is_listed(fs, folder, name, made, err);
    if (e && !tsm_name_is_refused(e))
        rc = tsm_err_sys(err, -e, "create directory %s", path);
    if (!e && !*made)
        fs->rmdir(fs->ctx, path);
    tsm_free(path);
    return rc;
}
