/* meta/meta_file.c: loads and saves DIR/meta/meta.db. */
#include "meta/meta_db.h"

#include "base/alloc.h"
#include "meta/meta_agreed.h"
#include "meta/meta_new.h"
#include "sys/naming.h"
#include "base/banned.h"

enum { MAX_FILE = 64 << 20 };

static char *meta_path(const char *dir, const char *tail, struct tsm_buf *b)
{
    tsm_buf_reset(b);
    tsm_buf_printf(b, "%s/meta%s", dir, tail);
    return tsm_buf_cstr(b);
}

/* Sets *has if path is a file, or a folder with one below it. */
static int find_file(const struct tsm_fs *fs, struct tsm_buf *path, int levels, bool *has,
                     struct tsm_err *err)
{
    struct tsm_names names = {0};
    struct tsm_fs_stat st;
    bool there;
    size_t base = path->len;
    int rc = tsm_fs_look(fs, tsm_buf_cstr(path), &st, &there, err);
    *has |= there && (!st.is_dir || levels == 0);
    if (there && !*has)
        rc = tsm_fs_list(fs, tsm_buf_cstr(path), &names, err);
    for (size_t i = 0; rc == TSM_OK && i < names.n && !*has; i++) {
        if (tsm_name_is_foreign(fs, tsm_buf_cstr(path), names.names[i], levels - 2))
            continue;
        tsm_buf_printf(path, "/%s", names.names[i]);
        rc = find_file(fs, path, levels - 1, has, err);
        path->len = base;
    }
    tsm_names_release(&names);
    return rc;
}

/* Whether a directory in DIR/data has files, there or in DIR/wal. Empty folders are what an
 * operator makes before the first start, as links or mount points for other disks. */
static int has_databases(const struct tsm_fs *fs, const char *dir, bool *has, struct tsm_err *err)
{
    enum { LEVELS = 3 }; /* policy, shard, file */
    struct tsm_buf path = {0};
    struct tsm_names names = {0};
    tsm_buf_printf(&path, "%s/data", dir);
    size_t base = path.len;
    int rc = tsm_fs_list(fs, tsm_buf_cstr(&path), &names, err);
    *has = false;
    for (size_t i = 0; rc == TSM_OK && i < names.n && !*has; i++) {
        struct tsm_fs_stat st = {0};
        path.len = base;
        if (tsm_name_is_foreign(fs, tsm_buf_cstr(&path), names.names[i], LEVELS - 1))
            continue;
        tsm_buf_printf(&path, "/%s", names.names[i]);
        bool there = false;
        rc = tsm_fs_look(fs, tsm_buf_cstr(&path), &st, &there, err);
        if (!there || !st.is_dir)
            continue;
        struct tsm_buf wal = {0};
        tsm_buf_printf(&wal, "%s/wal/%s", dir, names.names[i]);
        rc = find_file(fs, &path, LEVELS, has, err);
        if (rc == TSM_OK)
            rc = find_file(fs, &wal, LEVELS, has, err);
        tsm_buf_release(&wal);
    }
    tsm_buf_release(&path);
    tsm_names_release(&names);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

int tsm_meta_load(const struct tsm_fs *fs, const char *dir, struct tsm_meta *m, struct tsm_err *err)
{
    struct tsm_buf path = {0}, bytes = {0};
    const char *name = meta_path(dir, "/meta.db", &path);
    bool has = false;
    int rc = tsm_fs_read_file(fs, name, MAX_FILE, &bytes, err), found = rc;
    *m = (struct tsm_meta){0};
    if (found == TSM_ENOTFOUND)
        rc = has_databases(fs, dir, &has, err);
    if (has) /* a first writer may have made both meanwhile */
        rc = found = tsm_fs_read_file(fs, name, MAX_FILE, &bytes, err);
    if (found == TSM_OK && tsm_str_starts(tsm_buf_view(&bytes), TSM_STR(TSM_META_NESTED))) {
        rc = tsm_err_set(err, TSM_EEXISTS, "%s: is " TSM_META_NESTED, dir);
    } else if (found == TSM_OK) {
        rc = tsm_meta_decode(bytes.data, bytes.len, m, err);
        if (rc)
            tsm_err_wrap(err, rc, "%s", name);
    } else if (found == TSM_ELIMIT) {
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: too large to be a meta.db", name);
    } else if (found == TSM_ENOTFOUND && tsm_meta_is_being_restored(fs, dir)) {
        rc = tsm_err_set(err, TSM_ECORRUPT,
                         "%s: missing, as a restore has not finished: wait, or run it again", name);
    } else if (has && found == TSM_ENOTFOUND) {
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: missing, although there are databases in %s/data",
                         name, dir);
    } else if (found == TSM_ENOTFOUND && rc == TSM_OK) {
        /* What influxd has before its first write. */
        *m = (struct tsm_meta){.index = 1, .cluster_id = tsm_meta_new_cluster_id()};
    }
    tsm_buf_release(&bytes);
    tsm_buf_release(&path);
    return rc;
}

static int write_catalog(const struct tsm_fs *fs, const char *path, struct tsm_meta m,
                         enum tsm_dense dense, struct tsm_err *err)
{
    struct tsm_buf bytes = {0};
    m.index++;
    m.dense = dense;
    tsm_meta_encode_sealed(&m, &bytes);
    int rc = tsm_fs_write_file(fs, path, tsm_buf_view(&bytes), err);
    tsm_buf_release(&bytes);
    return rc;
}

int tsm_meta_save_agreed(const struct tsm_fs *fs, const char *dir, struct tsm_meta *m,
                         struct tsm_err *err)
{
    struct tsm_buf path = {0};
    int rc = tsm_fs_make_dirs(fs, meta_path(dir, "", &path), err);
    if (rc == TSM_OK && !tsm_fs_exists(fs, meta_path(dir, "/meta.db", &path)))
        rc = tsm_fs_sync_way(fs, meta_path(dir, "", &path), err);
    /* A member of a group may still have dense files when the others have none, and it may go back
     * to an older meta.db for a while. So the guard goes by the files that are here. */
    bool ends = !m->dense && tsm_guard_is_set(fs, dir);
    bool stays = ends && tsm_guard_is_needless(fs, dir, NULL) != TSM_OK;
    const char *file = meta_path(dir, "/meta.db", &path);
    if (rc == TSM_OK)
        rc = write_catalog(fs, file, *m, stays ? TSM_DENSE_NONE : m->dense, err);
    if (rc == TSM_OK && ends && !stays && tsm_guard_is_needless(fs, dir, NULL) != TSM_OK)
        rc = write_catalog(fs, file, *m, TSM_DENSE_NONE, err);
    if (rc == TSM_OK) {
        m->index++;
        tsm_guard_remove_link(fs, dir);
    }
    tsm_buf_release(&path);
    return rc;
}

static int note_bypass(const struct tsm_fs *fs, const char *dir, struct tsm_err *err)
{
    struct tsm_buf path = {0};
    int rc = TSM_OK;
    tsm_buf_printf(&path, "%s/raft", dir);
    if (!tsm_fs_exists(fs, tsm_buf_cstr(&path)) &&
        tsm_fs_exists(fs, meta_path(dir, TSM_META_POSITION, &path)))
        rc = tsm_fs_write_file(fs, meta_path(dir, TSM_META_BYPASSED, &path), TSM_STR(""), err);
    tsm_buf_release(&path);
    return rc;
}

int tsm_meta_save(const struct tsm_fs *fs, const char *dir, struct tsm_meta *m, struct tsm_err *err)
{
    int rc = note_bypass(fs, dir, err);
    return rc == TSM_OK ? tsm_meta_save_agreed(fs, dir, m, err) : rc;
}

bool tsm_meta_is_unsealed(const struct tsm_fs *fs, const char *dir)
{
    struct tsm_buf file = {0}, sealed = {0};
    char *path = tsm_asprintf("%s/meta/meta.db", dir);
    tsm_meta_encode_sealed(&(struct tsm_meta){0}, &sealed);
    bool is = tsm_fs_read_file(fs, path, INT32_MAX, &file, NULL) == TSM_OK && file.len &&
              file.data[0] != sealed.data[0];
    tsm_buf_release(&file);
    tsm_buf_release(&sealed);
    tsm_free(path);
    return is;
}
