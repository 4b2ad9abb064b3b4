/* backup/intact.c: reads every block of a file. */
#include "backup/intact.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "backup/pin.h"
#include "format/tsm_reader.h"
#include "base/banned.h"

enum { KEPT_BYTES = 16 << 20 }; /* of blocks that stay in memory after they were read */

static int read_blocks(const struct tsm_reader *r, bool decode, struct tsm_err *err)
{
    struct tsm_values values = {0};
    uint64_t bytes = 0;
    int rc = TSM_OK;
    for (size_t i = 0; i < r->nkeys && rc == TSM_OK; i++)
        for (size_t j = 0, n = tsm_reader_entries(r, i); j < n && rc == TSM_OK; j++) {
            struct tsm_entry e = tsm_reader_entry(r, i, j);
            const uint8_t *p;
            size_t len;
            rc = decode ? tsm_reader_decode(r, i, &e, &values, err)
                        : tsm_reader_block(r, &e, &p, &len, err);
            if ((bytes += e.size) > KEPT_BYTES) {
                tsm_map_forget(&r->map, 0, e.offset);
                bytes = 0;
            }
        }
    tsm_values_release(&values);
    return rc;
}

/* Closes the map. A log is not parsed: a torn end is normal there. */
static int parse(const struct tsm_backup_file *f, struct tsm_map_file *map, bool decode,
                 struct tsm_err *err)
{
    struct tsm_tombstones deletes = {0};
    struct tsm_reader *r = NULL;
    enum tsm_file_kind kind = tsm_file_kind(f->name);
    int rc = TSM_OK;
    if (kind == TSM_KIND_TOMBSTONE)
        rc = tsm_tombstones_decode(f->path, map->data, map->size, NULL, &deletes, err);
    else if (kind != TSM_KIND_LOG)
        rc = tsm_reader_open_map(f->path, map, &r, err);
    if (r)
        rc = tsm_reader_check_sections(r, err);
    if (r && rc == TSM_OK && kind == TSM_KIND_TSM)
        rc = read_blocks(r, decode, err);
    rc = r ? tsm_reader_check(r, rc, err) : tsm_map_check(map, rc, err);
    tsm_reader_close(r);
    tsm_tombstones_release(&deletes);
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
