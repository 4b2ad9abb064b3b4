/* store/inventory/lineage.c: encodes an inventory's id, version and journal line hashes. */
#include "store/inventory/lineage.h"

#include "base/map.h"
#include "base/pack.h"
#include "store/inventory/inventory_impl.h"
#include "base/banned.h"

enum { HASH = 4 }; /* bytes */

struct lineage {
    uint64_t id, version;
    struct tsm_str lines;
};

static struct lineage decode(struct tsm_str bytes)
{
    struct lineage l = {0};
    if (!bytes.n)
        return l;
    struct tsm_unpacker u = {(const uint8_t *)bytes.p, (const uint8_t *)bytes.p + bytes.n};
    if (!tsm_unpack_number(&u, UINT64_MAX, &l.id) || !tsm_unpack_number(&u, INT64_MAX, &l.version))
        return (struct lineage){0};
    l.lines = tsm_str((const char *)u.p, (size_t)(u.end - u.p));
    return l;
}

static void put_lines(struct tsm_buf *out, struct tsm_str journal)
{
    for (size_t i = 0, from = 0; i < journal.n; i++) {
        if (journal.p[i] != '\n')
            continue;
        uint64_t hash = tsm_hash(tsm_str(journal.p + from, i - from));
        for (int j = 0; j < HASH; j++)
            tsm_buf_byte(out, (uint8_t)(hash >> (8 * j)));
        from = i + 1;
    }
}

int tsm_lineage_read(const struct tsm_fs *fs, const char *folder, struct tsm_buf *out,
                     struct tsm_err *err)
{
    struct tsm_inventory v;
    struct tsm_buf journal = {0};
    int rc = tsm_inventory_load(fs, folder, &v, err);
    if (rc == TSM_OK && v.id)
        rc = tsm_fs_read_file(fs, v.path, INT32_MAX, &journal, err);
    if (rc == TSM_OK && v.id) {
        /* Else a power cut would look like a step back. A read-only disk still needs its backup,
         * and the worst result of a failure is a refused renewal. */
        (void)tsm_inventory_sync(&v, true, NULL);
        tsm_pack_number(out, v.id);
        tsm_pack_number(out, v.version);
        put_lines(out, tsm_buf_view(&journal));
    }
    tsm_buf_release(&journal);
    tsm_inventory_release(&v);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc; /* dropped meanwhile */
}

/* A journal that was set back may have grown again. Its lines show that, until it is rewritten. */
bool tsm_lineage_descends(struct tsm_str now, struct tsm_str earlier)
{
    struct lineage is = decode(now), was = decode(earlier);
    if (!was.id)
        return true;
    if (is.id != was.id || is.version < was.version)
        return false;
    bool rewritten = was.lines.n < HASH || !tsm_str_starts(is.lines, tsm_str(was.lines.p, HASH));
    return rewritten || tsm_str_starts(is.lines, was.lines);
}

int tsm_lineage_resume(const struct tsm_fs *fs, const char *folder, struct tsm_str lineage,
                       struct tsm_err *err)
{
    struct lineage l = decode(lineage);
    struct tsm_inventory v;
    tsm_inventory_locate(fs, folder, &v);
    v.id = l.id;
    v.version = l.version;
    int rc = l.id ? tsm_inventory_rewrite(&v, "restore", err) : TSM_OK;
    tsm_inventory_release(&v);
    return rc;
}
