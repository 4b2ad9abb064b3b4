/* sys/ignored_files.c: recognizes ignored files, and removes files and folders that are in use. */
#include "sys/ignored_files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/banned.h"

#define OWN_PREFIX ".tsmkit_removed"

static bool has_remnant_name(const char *name)
{
    static const char *const prefixes[] = {".fuse_hidden", ".nfs", ".__smbfile_silly", ".__smb",
                                           OWN_PREFIX};
    for (size_t i = 0; *name == '.' && i < sizeof prefixes / sizeof *prefixes; i++) {
        size_t n = strlen(prefixes[i]);
        if (strncmp(name, prefixes[i], n) == 0)
            return name[n] && !name[n + strspn(name + n, "0123456789abcdefABCDEF")];
    }
    return false;
}

static bool has_desktop_name(const char *name)
{
    return strncmp(name, "._", 2) == 0 || strcmp(name, ".DS_Store") == 0 ||
           strcmp(name, "Thumbs.db") == 0 || strcmp(name, "desktop.ini") == 0;
}

/* False for a link that leads nowhere. SMB lists a removed file until it is closed. */
static bool is_gone(const struct tsm_fs *fs, const char *path)
{
    int fd = fs->open(fs->ctx, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK, 0);
    if (fd >= 0)
        fs->close(fs->ctx, fd);
    return fd == -ENOENT;
}

bool tsm_fs_is_ignored(const struct tsm_fs *fs, const char *folder, const char *name)
{
    struct tsm_fs_stat st;
    if (!has_remnant_name(name) && !has_desktop_name(name))
        return false;
    char *path = tsm_asprintf("%s/%s", folder, name);
    bool is = fs->stat(fs->ctx, path, &st) == 0 ? !st.is_dir : is_gone(fs, path);
    tsm_free(path);
    return is;
}

/* ---- removing ---- */

static int collect(void *names, const char *name)
{
    tsm_buf_add(names, name, strlen(name) + 1);
    return 0;
}

/* False ends the visit. */
typedef bool visit_fn(const struct tsm_fs *fs, const char *folder, const char *name,
                      const char *path);

/* Lists first: libfuse gives a remnant in use a new name when it is removed. */
static bool visit_all(const struct tsm_fs *fs, const char *folder, visit_fn *visit)
{
    struct tsm_buf names = {0};
    bool all = fs->list(fs->ctx, folder, collect, &names) == 0;
    for (size_t at = 0; all && at < names.len;) {
        const char *name = (const char *)names.data + at;
        char *path = tsm_asprintf("%s/%s", folder, name);
        all = visit(fs, folder, name, path);
        tsm_free(path);
        at += strlen(name) + 1;
    }
    tsm_buf_release(&names);
    return all;
}

static bool remove_remnant(const struct tsm_fs *fs, const char *folder, const char *name,
                           const char *path)
{
    if (has_remnant_name(name) && tsm_fs_is_ignored(fs, folder, name))
        (void)fs->unlink(fs->ctx, path);
    return true;
}

void tsm_fs_remove_remnants(const struct tsm_fs *fs, const char *folder)
{
    visit_all(fs, folder, remove_remnant);
}

static bool remove_ignored(const struct tsm_fs *fs, const char *folder, const char *name,
                           const char *path)
{
    if (!tsm_fs_is_ignored(fs, folder, name))
        return is_gone(fs, path);
    (void)fs->unlink(fs->ctx, path);
    return true;
}

static int remove_empty(const struct tsm_fs *fs, const char *path)
{
    int e = fs->rmdir(fs->ctx, path);
    return e == -EEXIST ? -ENOTEMPTY : e; /* POSIX allows both */
}

int tsm_fs_rmdir(const struct tsm_fs *fs, const char *path)
{
    int e = remove_empty(fs, path);
    if (e != -ENOTEMPTY || !visit_all(fs, path, remove_ignored))
        return e;
    e = remove_empty(fs, path);
    /* A real file may have come meanwhile. */
    return e == -ENOTEMPTY && visit_all(fs, path, remove_ignored) ? -EINPROGRESS : e;
}

int tsm_fs_unlink(const struct tsm_fs *fs, const char *path)
{
    int e = fs->unlink(fs->ctx, path);
    if (e != -EBUSY && e != -ETXTBSY)
        return e;
    struct tsm_buf aside = {0};
    const char *slash = strrchr(path, '/');
    tsm_buf_printf(&aside, "%.*s.", slash ? (int)(slash + 1 - path) : 0, path);
    tsm_fs_remove_remnants(fs, tsm_buf_cstr(&aside)); /* so they do not pile up */
    tsm_buf_printf(&aside, "/" OWN_PREFIX "%016" PRIx64, (uint64_t)tsm_monotonic());
    if (fs->rename(fs->ctx, path, tsm_buf_cstr(&aside)) == 0)
        e = 0;
    tsm_buf_release(&aside);
    return e;
}
