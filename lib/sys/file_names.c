/* sys/file_names.c: finds out by trying what a file system makes of a name. */
#include "sys/file_names.h"

#include <errno.h>
#include <strings.h>

#include "base/banned.h"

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
    struct tsm_names names = {0};
    int rc = tsm_fs_list(fs, folder, &names, err);
    *listed = false;
    for (size_t i = 0; i < names.n; i++)
        *listed |= strcmp(names.names[i], name) == 0;
    tsm_names_release(&names);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

int tsm_name_try(const struct tsm_fs *fs, const char *folder, const char *name, bool *made,
                 struct tsm_err *err)
{
    struct tsm_buf path = {0};
    tsm_buf_printf(&path, "%s/%s", folder, name);
    *made = false;
    int e = fs->mkdir(fs->ctx, tsm_buf_cstr(&path), 0750);
    int rc = e ? TSM_OK : tsm_name_is_listed(fs, folder, name, made, err);
    if (e && !tsm_name_is_refused(e))
        rc = tsm_err_sys(err, -e, "create directory %s", tsm_buf_cstr(&path));
    if (!e && !*made)
        fs->rmdir(fs->ctx, tsm_buf_cstr(&path));
    tsm_buf_release(&path);
    return rc;
}
