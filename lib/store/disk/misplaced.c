/* store/disk/misplaced.c: finds and moves shards stored under the wrong database or policy. */
#include "store/disk/misplaced.h"

#include <strings.h>

#include "base/num.h"
#include "store/inventory/inventory.h"
#include "sys/naming.h"
#include "base/banned.h"

static bool is_ascii(struct tsm_str name)
{
    for (size_t i = 0; i < name.n; i++)
        if ((unsigned char)name.p[i] > 127)
            return false;
    return true;
}

static size_t trimmed_size(struct tsm_str name)
{
    while (name.n && (name.p[name.n - 1] == '.' || name.p[name.n - 1] == ' '))
        name.n--;
    return name.n;
}

/* Case folding differs between file systems, so any non-ASCII names may have collided. */
static bool may_collide(struct tsm_str a, struct tsm_str b)
{
    size_t n = trimmed_size(a);
    return (n == trimmed_size(b) && strncasecmp(a.p, b.p, n) == 0) ||
           (!is_ascii(a) && !is_ascii(b));
}

static bool collides(const struct tsm_database *d, const struct tsm_rp *p, struct tsm_str db,
                     struct tsm_str rp)
{
    return may_collide(d->name, db) && may_collide(p->name, rp) &&
           !(tsm_str_eq(d->name, db) && tsm_str_eq(p->name, rp));
}

static bool may_be_database(const struct tsm_meta *m, struct tsm_str db)
{
    for (size_t i = 0; i < m->ndatabases; i++)
        if (may_collide(m->databases[i].name, db))
            return true;
    return false;
}

static bool has_collision(const struct tsm_meta *m, struct tsm_str db, struct tsm_str rp)
{
    for (size_t i = 0; i < m->ndatabases; i++)
        for (size_t j = 0; j < m->databases[i].nrps; j++)
            if (collides(&m->databases[i], &m->databases[i].rps[j], db, rp))
                return true;
    return false;
}

/* True: the names have become those of the owner. */
static bool find_owner(const struct tsm_meta *m, struct tsm_str *db, struct tsm_str *rp,
                       uint64_t shard)
{
    struct tsm_database *d;
    struct tsm_rp *p;
    struct tsm_shard_group *g;
    if (!tsm_meta_find_shard(m, shard, &d, &p, &g) || g->deleted_at || !collides(d, p, *db, *rp))
        return false;
    *db = d->name;
    *rp = p->name;
    return true;
}

bool tsm_misplaced_is(const struct tsm_meta *m, struct tsm_str db, struct tsm_str rp,
                      uint64_t shard)
{
    return has_collision(m, db, rp) && find_owner(m, &db, &rp, shard);
}

struct search {
    const struct tsm_fs *fs;
    const struct tsm_meta *meta;
    tsm_misplaced_fn *each;
    void *ctx;
    struct tsm_err *unlisted;
    const char *top; /* has a folder for each database */
    struct tsm_arena arena;
};

static int check_shard(struct search *s, const char *path, struct tsm_str db, struct tsm_str rp,
                       const char *name, struct tsm_err *err)
{
    uint64_t id;
    if (!tsm_parse_uint(tsm_str_of(name), &id) || name[0] == '0' ||
        !find_owner(s->meta, &db, &rp, id))
        return TSM_OK;
    const char *database = tsm_arena_printf(&s->arena, "%s/%.*s", s->top, (int)db.n, db.p);
    const char *policy = tsm_arena_printf(&s->arena, "%s/%.*s", database, (int)rp.n, rp.p);
    if (tsm_fs_is_alias(s->fs, database) || tsm_fs_is_alias(s->fs, policy))
        return TSM_OK; /* they still share the folder */
    struct tsm_misplaced found = {.path = path,
                                  .home = tsm_arena_printf(&s->arena, "%s/%s", policy, name)};
    found.taken = tsm_fs_exists(s->fs, found.home);
    found.message = tsm_arena_printf(
        &s->arena, "%s: meta.db gives this shard to database %.*s, policy %.*s: %s %s", path,
        (int)db.n, db.p, (int)rp.n, rp.p,
        found.taken ? "move it out of the data directory, and compare it with"
                    : "start tsm-raftd once, or move it to",
        found.home);
    return s->each(s->ctx, &found, err);
}

/* db and rp: the names on the way from the top to this folder, or empty. */
static int walk(struct search *s, const char *folder, struct tsm_str db, struct tsm_str rp,
                struct tsm_err *err)
{
    struct tsm_names l;
    struct tsm_err failure;
    if (rp.n ? !has_collision(s->meta, db, rp) : db.n && !may_be_database(s->meta, db))
        return TSM_OK;
    int rc = tsm_fs_list(s->fs, folder, &l, &failure);
    if (rc != TSM_OK && rc != TSM_ENOTFOUND && s->unlisted)
        *s->unlisted = failure;
    if (rc != TSM_OK)
        return TSM_OK;
    for (size_t i = 0; i < l.n && rc == TSM_OK; i++) {
        struct tsm_str name = tsm_str_of(l.names[i]);
        const char *path = tsm_arena_printf(&s->arena, "%s/%s", folder, l.names[i]);
        rc = rp.n   ? check_shard(s, path, db, rp, l.names[i], err)
             : db.n ? walk(s, path, db, name, err)
                    : walk(s, path, name, rp, err);
    }
    tsm_names_release(&l);
    return rc;
}

int tsm_misplaced_find(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m,
                       tsm_misplaced_fn *each, void *ctx, struct tsm_err *unlisted,
                       struct tsm_err *err)
{
    static const char *const tops[] = {"data", "wal", TSM_INVENTORY_FOLDER};
    struct search s = {.fs = fs, .meta = m, .each = each, .ctx = ctx, .unlisted = unlisted};
    int rc = TSM_OK;
    for (size_t i = 0; i < sizeof tops / sizeof *tops && m->ndatabases && rc == TSM_OK; i++) {
        s.top = tsm_arena_printf(&s.arena, "%s/%s", dir, tops[i]);
        rc = walk(&s, s.top, TSM_STR(""), TSM_STR(""), err);
    }
    tsm_arena_release(&s.arena);
    return rc;
}

static int refuse(void *ctx, const struct tsm_misplaced *found, struct tsm_err *err)
{
    (void)ctx;
    return found->taken ? TSM_OK : tsm_err_set(err, TSM_EIO, "%s", found->message);
}

int tsm_misplaced_refuse(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m,
                         struct tsm_err *err)
{
    return tsm_misplaced_find(fs, dir, m, refuse, NULL, NULL, err);
}

int tsm_misplaced_move(const struct tsm_fs *fs, const struct tsm_misplaced *found,
                       struct tsm_err *err)
{
    const char *home = found->home;
    struct tsm_buf parent = {0};
    if (found->taken)
        return tsm_err_set(err, TSM_EEXISTS, "%s", found->message);
    tsm_buf_str(&parent, tsm_str(home, (size_t)(strrchr(home, '/') - home)));
    int rc = tsm_fs_make_dirs(fs, tsm_buf_cstr(&parent), err);
    tsm_buf_release(&parent);
    if (rc != TSM_OK)
        return rc;
    int e = fs->rename(fs->ctx, found->path, home);
    if (e < 0)
        return tsm_err_sys(err, -e, "move %s to %s", found->path, home);
    rc = tsm_fs_sync_parent(fs, home, err);
    return rc == TSM_OK ? tsm_fs_sync_parent(fs, found->path, err) : rc;
}
