/* backup/intact.c: verifies pinned files and pool objects. */
#include "backup/intact.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "backup/pin.h"
#include "format/file_verify.h"
#include "base/banned.h"

/* Closes the map. A log is not parsed: a torn end is normal there. */
static int parse(const struct tsm_backup_file *f, struct tsm_map_file *map, bool decode,
                 struct tsm_err *err)
{
    enum tsm_file_kind kind = tsm_file_kind(f->name);
    struct tsm_file_check c = {
        .path = f->path, .map = map, .parts = TSM_VERIFY_ACCESS | TSM_VERIFY_SECTIONS};
    if (kind == TSM_KIND_TOMBSTONE)
        c.parts = TSM_VERIFY_TOMBSTONES;
    else if (kind == TSM_KIND_TSM)
        c.parts |= decode ? TSM_VERIFY_DECODING : TSM_VERIFY_CHECKSUMS;
    int rc = kind == TSM_KIND_LOG ? TSM_OK : tsm_file_verify(&c, err);
    tsm_file_check_release(&c);
    tsm_map_close(map);
    return rc == TSM_OK ? rc : TSM_ECORRUPT;
}

/* The checksums of blocks are read even if the digest is right: that of an adopted file may be
 * younger than its damage. */
int tsm_intact_check(const struct tsm_fs *fs, struct tsm_backup_file *f, struct tsm_err *err)
{
    struct tsm_map_file map;
    struct tsm_err cause;
    int rc = tsm_pin_map(fs, f, &map, err);
    if (rc != TSM_OK)
        return rc;
    uint64_t digest = tsm_map_digest(&map);
    f->found = f->size;
    if (!digest) {
        f->fault = TSM_FAULT_UNREADABLE;
    } else if (f->digest && f->digest != digest) {
        f->fault = TSM_FAULT_CHANGED;
    } else if (parse(f, &map, !f->digest, &cause) != TSM_OK) {
        f->fault = TSM_FAULT_INVALID;
        f->digest = 0;
    } else {
        f->digest = digest;
    }
    tsm_map_close(&map);
    return TSM_OK;
}

/* ---- objects --------------------------------------------------------------------------------- */

int tsm_intact_check_object(struct tsm_content *c, const struct tsm_backup_file *f,
                            struct tsm_err *err)
{
    struct tsm_buf path = {0}, object = {0};
    struct tsm_map_file map;
    struct tsm_backup_file copy = *f;
    const char *folder = getenv("TMPDIR");
    tsm_buf_printf(&path, "%s/tsm-verify-XXXXXX", folder && *folder ? folder : "/var/tmp");
    copy.path = tsm_object_name(&object, f);
    copy.found = f->size;
    copy.fd = mkstemp(tsm_buf_cstr(&path));
    int rc = copy.fd < 0 || unlink(tsm_buf_cstr(&path)) != 0
                 ? tsm_err_sys(err, errno, "create %s", tsm_buf_cstr(&path))
                 : tsm_content_write(c, f, copy.fd, tsm_buf_cstr(&path), err);
    if (rc == TSM_OK)
        rc = tsm_pin_map(&tsm_fs_posix, &copy, &map, err);
    if (rc == TSM_OK)
        rc = parse(&copy, &map, true, err);
    if (copy.fd >= 0)
        close(copy.fd);
    tsm_buf_release(&path);
    tsm_buf_release(&object);
    return rc;
}
