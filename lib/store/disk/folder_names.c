/* store/disk/folder_names.c: compares the names of the catalog with those of the folders. */
#include "store/disk/folder_names.h"

#include "base/alloc.h"
#include "base/num.h"
#include "meta/meta_rules.h"
#include "store/disk/data_dir.h"
#include "sys/naming.h"
#include "base/banned.h"

/* db: the database of a new policy, or empty. Any folder on the way may be another disk. */
static int try_name(const struct tsm_fs *fs, const char *dir, struct tsm_str db,
                    struct tsm_str name, const struct tsm_str *others, size_t n,
                    struct tsm_err *err)
{
    if (!tsm_meta_name_is_path(name)) /* the catalog refuses it */
        return TSM_OK;
    char *own = tsm_path_rp(dir, db, TSM_STR("")), *data = tsm_path_join(dir, "data");
    const char *folder = tsm_fs_exists(fs, own) ? own : tsm_fs_exists(fs, data) ? data : dir;
    int rc = tsm_fs_try_name(fs, folder, name, others, n, err);
    tsm_free(own);
    tsm_free(data);
    return rc == TSM_OK ? rc : tsm_err_wrap(err, TSM_EQUERY, "invalid name");
}

int tsm_folder_admit(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m,
                     struct tsm_str db, struct tsm_str rp, struct tsm_err *err)
{
    const struct tsm_database *d = tsm_meta_database(m, db);
    if (d && (!rp.n || tsm_meta_rp(d, rp)))
        return TSM_OK;
    size_t n = d ? d->nrps : m->ndatabases;
    struct tsm_str *others = tsm_calloc(n + 1, sizeof *others);
    for (size_t i = 0; i < n; i++)
        others[i] = d ? d->rps[i].name : m->databases[i].name;
    int rc = try_name(fs, dir, d ? db : TSM_STR(""), d ? rp : db, others, n, err);
    if (rc == TSM_OK && !d)
        rc = try_name(fs, dir, TSM_STR(""), rp, NULL, 0, err);
    tsm_free(others);
    return rc;
}

/* ---- shared folders ---- */

bool tsm_folder_is_alias(const struct tsm_fs *fs, const char *dir, struct tsm_str db,
                         struct tsm_str rp)
{
    static const char *const tops[] = {"data", "wal"};
    bool is = false;
    for (size_t i = 0; i < sizeof tops / sizeof *tops && !is; i++) {
        struct tsm_buf path = {0};
        tsm_buf_printf(&path, "%s/%s/%.*s", dir, tops[i], (int)db.n, db.p);
        is = tsm_fs_is_alias(fs, tsm_buf_cstr(&path));
        tsm_buf_printf(&path, "/%.*s", (int)rp.n, rp.p);
        is = is || tsm_fs_is_alias(fs, tsm_buf_cstr(&path));
        tsm_buf_release(&path);
    }
    return is;
}

bool tsm_folder_find_owner(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m,
                           struct tsm_str *db, struct tsm_str *rp, uint64_t shard)
{
    struct tsm_database *d;
    struct tsm_rp *p;
    struct tsm_shard_group *g;
    if (!tsm_meta_find_shard(m, shard, &d, &p, &g) || g->deleted_at ||
        (tsm_str_eq(d->name, *db) && tsm_str_eq(p->name, *rp)))
        return false;
    if (!tsm_folder_is_alias(fs, dir, *db, *rp) && !tsm_folder_is_alias(fs, dir, d->name, p->name))
        return false; /* a stray folder with the same number */
    *db = d->name;
    *rp = p->name;
    return true;
}

struct removal {
    const struct tsm_fs *fs;
    const char *dir;
    struct tsm_meta meta;
    bool shared;  /* a shard of another owner was seen */
    bool removes; /* the other shards */
};

static int walk(struct removal *r, struct tsm_str db, struct tsm_str rp, struct tsm_err *err)
{
    struct tsm_names l;
    int rc = tsm_data_list(r->fs, r->dir, db, rp, &l, err);
    for (size_t i = 0; i < l.n && rc == TSM_OK; i++) {
        struct tsm_str name = tsm_str_of(l.names[i]), owner = db, policy = rp;
        uint64_t id;
        if (!rp.n)
            rc = walk(r, db, name, err);
        else if (!tsm_parse_uint(name, &id) || name.p[0] == '0')
            continue;
        else if (tsm_folder_find_owner(r->fs, r->dir, &r->meta, &owner, &policy, id))
            r->shared = true;
        else if (r->removes)
            rc = tsm_data_remove_shard(r->fs, r->dir, db, rp, id, err);
    }
    tsm_names_release(&l);
    return rc;
}

int tsm_folder_remove_own(const struct tsm_fs *fs, const char *dir, struct tsm_str db,
                          struct tsm_str rp, struct tsm_err *err)
{
    struct removal r = {.fs = fs, .dir = dir};
    int rc = tsm_meta_load(fs, dir, &r.meta, err);
    if (rc == TSM_OK)
        rc = walk(&r, db, rp, err);
    r.removes = true;
    if (rc == TSM_OK)
        rc = r.shared ? walk(&r, db, rp, err) : tsm_data_remove(fs, dir, db, rp, err);
    tsm_meta_release(&r.meta);
    return rc;
}
