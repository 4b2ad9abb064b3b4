/* sys/naming.c: asks a file system what it makes of a name. */
#include "sys/naming.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/banned.h"

static int is_named(void *wanted, const char *name)
{
    return strcmp(name, wanted) == 0;
}

bool tsm_fs_is_alias(const struct tsm_fs *fs, const char *path)
{
    struct tsm_fs_stat st;
    char *name = strrchr(path, '/');
    if (!name || fs->stat(fs->ctx, path, &st) != 0)
        return false;
    char *folder = tsm_strndup(path, (size_t)(++name - path));
    int found = fs->list(fs->ctx, folder, is_named, name);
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

/* Its prefix makes the file litter (sys/litter.h), which no listing shows. */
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
