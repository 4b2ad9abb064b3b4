/* backup/nested.c: tests which names a file system accepts, and builds the nested backup layout. */
#include "backup/nested.h"

#include <inttypes.h>

#include "base/alloc.h"
#include "base/map.h"
#include "base/time.h"
#include "meta/meta_new.h"
#include "store/disk/data_dir.h"
#include "store/inventory/inventory.h"
#include "sys/naming.h"
#include "base/banned.h"

#define MARK TSM_NESTED "/backup.lock" /* by which programs know a backup */

enum { LONGEST = 120 }; /* bytes of an escaped name before its hash */

/* ---- names ----------------------------------------------------------------------------------- */

static bool is_plain(struct tsm_str name, size_t i)
{
    char c = name.p[i];
    if (i == 0 && tsm_name_is_device(name))
        return false;
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' || c == '-' ||
           (c == '.' && i > 0 && i + 1 < name.n);
}

static struct tsm_str escape(struct tsm_arena *a, struct tsm_str name)
{
    struct tsm_buf b = {0};
    for (size_t i = 0; i < name.n; i++)
        if (is_plain(name, i))
            tsm_buf_byte(&b, (uint8_t)name.p[i]);
        else
            tsm_buf_printf(&b, "~%02x", (unsigned char)name.p[i]);
    if (b.len > LONGEST) {
        b.len = LONGEST;
        tsm_buf_printf(&b, "~~%016" PRIx64, tsm_hash(name));
    }
    struct tsm_str escaped = name.n ? tsm_arena_str(a, tsm_buf_view(&b)) : name;
    tsm_buf_release(&b);
    return escaped;
}

struct tsm_backup_file tsm_stored_file(struct tsm_arena *a, bool nested, struct tsm_backup_file f)
{
    f.db = nested ? escape(a, f.db) : f.db;
    f.rp = nested ? escape(a, f.rp) : f.rp;
    return f;
}

char *tsm_stored_dir(const char *dir, bool nested)
{
    return nested ? tsm_path_join(dir, TSM_NESTED) : tsm_strdup(dir);
}

char *tsm_stored_folder(const char *dir, bool nested, const struct tsm_backup_file *f)
{
    struct tsm_arena a = {0};
    struct tsm_backup_file stored = tsm_stored_file(&a, nested, *f);
    char *inner = tsm_stored_dir(dir, nested), *folder = tsm_backup_file_folder(inner, &stored);
    tsm_free(inner);
    tsm_arena_release(&a);
    return folder;
}

char *tsm_stored_path(const char *dir, bool nested, const struct tsm_backup_file *f)
{
    char *folder = tsm_stored_folder(dir, nested, f), *path = tsm_path_join(folder, f->name);
    tsm_free(folder);
    return path;
}

int tsm_nested_rename(const struct tsm_manifest *m, struct tsm_manifest *stored,
                      struct tsm_err *err)
{
    struct tsm_arena *a = &stored->arena;
    int rc = tsm_manifest_set_meta(stored, &m->meta, err);
    for (size_t i = 0; i < stored->meta.ndatabases; i++) {
        struct tsm_database *db = &stored->meta.databases[i];
        db->name = escape(a, db->name);
        db->default_rp = escape(a, db->default_rp);
        for (size_t k = 0; k < db->nrps; k++)
            db->rps[k].name = escape(a, db->rps[k].name);
    }
    for (size_t i = 0; i < m->n; i++) {
        struct tsm_backup_file f = tsm_stored_file(a, true, m->files[i]);
        tsm_manifest_add(stored, &f);
    }
    for (size_t i = 0; i < m->ngaps; i++) {
        struct tsm_backup_file f = tsm_stored_file(a, true, m->gaps[i]);
        tsm_manifest_add_gap(stored, &f);
    }
    stored->lineages = m->lineages;
    return rc;
}

/* ---- what fits ------------------------------------------------------------------------------- */

static int try_name(const struct tsm_fs *fs, const char *folder, const char *name,
                    struct tsm_err *err)
{
    bool made;
    int rc = tsm_name_try(fs, folder, name, &made, err);
    if (rc != TSM_OK || made)
        return rc;
    return tsm_err_set(err, TSM_ELIMIT,
                       "the file system refuses the name '%s', or takes it for another one", name);
}

/* The shards are in the order of their databases and policies. */
static int try_names(const struct tsm_fs *fs, const char *folder, const struct tsm_backup_file *s,
                     size_t n, struct tsm_arena *a, struct tsm_err *err)
{
    int rc = tsm_fs_make_dirs(fs, folder, err);
    for (size_t i = 0; i < n && rc == TSM_OK; i++) {
        const char *db = tsm_arena_str(a, s[i].db).p, *rp = tsm_arena_str(a, s[i].rp).p;
        bool first = i == 0 || !tsm_str_eq(s[i].db, s[i - 1].db);
        if (first)
            rc = try_name(fs, folder, db, err);
        if (rc == TSM_OK && (first || !tsm_str_eq(s[i].rp, s[i - 1].rp)))
            rc = try_name(fs, tsm_arena_printf(a, "%s/%s", folder, db), rp, err);
    }
    return rc;
}

int tsm_nested_check_fit(const struct tsm_fs *fs, const char *folder, const struct tsm_meta *meta,
                         struct tsm_err *err)
{
    struct tsm_arena a = {0};
    size_t n;
    struct tsm_backup_file *shards = tsm_backup_shards(meta, &n);
    const char *trial = tsm_arena_printf(&a, "%s/trial", folder);
    bool doubt = false;
    for (size_t i = 0; i < n && !doubt; i++) {
        struct tsm_backup_file f = tsm_stored_file(&a, true, shards[i]);
        doubt = !tsm_str_eq(f.db, shards[i].db) || !tsm_str_eq(f.rp, shards[i].rp);
    }
    int rc = doubt ? tsm_fs_remove_tree(fs, trial, err) : TSM_OK;
    if (rc == TSM_OK && doubt)
        rc = try_names(fs, tsm_arena_printf(&a, "%s/names", trial), shards, n, &a, err);
    int removed = doubt ? tsm_fs_remove_tree(fs, trial, rc == TSM_OK ? err : NULL) : TSM_OK;
    tsm_free(shards);
    tsm_arena_release(&a);
    return rc == TSM_OK ? removed : rc;
}

/* Cuts the last part off a path. False: it has only one. */
static bool go_up(char *path)
{
    char *slash = strrchr(path, '/');
    if (slash)
        *slash = '\0';
    return slash && *path;
}

int tsm_nested_check_restore(const struct tsm_fs *fs, const char *dir, const char *work,
                             const struct tsm_meta *meta, struct tsm_err *err)
{
    struct tsm_arena a = {0};
    struct tsm_err cause;
    /* No lock is held yet, so each run has its own folder. */
    char *folder = tsm_arena_printf(&a, "%s/%s/fit-%" PRId64, dir, work, tsm_monotonic());
    char *old = tsm_arena_printf(&a, "%s", folder);
    size_t missing = 1;
    while (go_up(old) && !tsm_fs_exists(fs, old))
        missing++;
    int rc = tsm_nested_check_fit(fs, folder, meta, &cause);
    for (size_t n = tsm_fs_exists(fs, folder) ? missing : 0; n > 0; n--, go_up(folder))
        (void)fs->rmdir(fs->ctx, folder); /* another run may have filled it */
    tsm_arena_release(&a);
    if (rc == TSM_ELIMIT)
        return tsm_err_set(err, rc, "%s: %s: restore to another file system, such as ext4", dir,
                           cause.msg);
    return rc == TSM_OK ? rc : tsm_err_set(err, rc, "%s", cause.msg);
}

/* ---- the layout ------------------------------------------------------------------------------ */

bool tsm_nested_is(const struct tsm_fs *fs, const char *dir)
{
    struct tsm_fs_stat st;
    char *path = tsm_path_join(dir, MARK);
    bool is = fs->stat(fs->ctx, path, &st) == 0;
    tsm_free(path);
    return is;
}

bool tsm_nested_is_content(const struct tsm_fs *fs, const char *dir)
{
    struct tsm_fs_stat st;
    char *above = tsm_path_join(dir, ".."), *sign = tsm_path_join(above, "data");
    bool is = tsm_nested_is(fs, above) && fs->stat(fs->ctx, sign, &st) == 0 && !st.is_dir;
    tsm_free(above);
    tsm_free(sign);
    return is;
}

int tsm_nested_make(const struct tsm_fs *fs, const char *dir, struct tsm_err *err)
{
    static const struct {
        const char *name;
        enum { FOLDER, SIGN, REMOVE } work;
    } steps[] = {
        {"meta", FOLDER}, {"meta/meta.db", SIGN}, {TSM_INVENTORY_FOLDER, REMOVE}, {"wal", REMOVE},
        {"data", REMOVE}, {"data", SIGN},         {TSM_NESTED, FOLDER},           {MARK, SIGN}};
    int rc = TSM_OK;
    if (tsm_nested_is(fs, dir))
        return TSM_OK;
    for (size_t i = 0; i < sizeof steps / sizeof *steps && rc == TSM_OK; i++) {
        char *path = tsm_path_join(dir, steps[i].name);
        if (steps[i].work == FOLDER)
            rc = tsm_fs_make_dirs(fs, path, err);
        else if (steps[i].work == SIGN)
            rc = tsm_fs_write_file(fs, path, TSM_STR(TSM_META_NESTED "\n"), err);
        else if (fs->unlink(fs->ctx, path) != 0)
            rc = tsm_fs_remove_tree(fs, path, err);
        tsm_free(path);
    }
    return rc;
}
