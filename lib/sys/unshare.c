/* sys/unshare.c: keeps a change in place from reaching a file's other hard links. */
#include "sys/unshare.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "base/banned.h"

static bool is_shared(const char *path)
{
    struct stat s;
    return lstat(path, &s) == 0 && S_ISREG(s.st_mode) && s.st_nlink > 1;
}

int tsm_fs_unshare(const struct tsm_fs *fs, const char *path, struct tsm_err *err)
{
    struct tsm_buf bytes = {0};
    if (!is_shared(path))
        return TSM_OK;
    int fd = tsm_fs_open_data(fs, path, O_RDWR), e = fd < 0 ? fd : fs->lock(fs->ctx, fd, true);
    int rc = e ? tsm_err_sys(err, -e, "lock %s", path) : TSM_OK;
    if (rc == TSM_OK && is_shared(path)) { /* else an earlier holder of the lock has copied it */
        rc = tsm_fs_read_file(fs, path, INT32_MAX, &bytes, err);
        if (rc == TSM_OK)
            rc = tsm_fs_write_file(fs, path, tsm_buf_view(&bytes), err);
    }
    if (fd >= 0)
        fs->close(fs->ctx, fd);
    tsm_buf_release(&bytes);
    return rc;
}
