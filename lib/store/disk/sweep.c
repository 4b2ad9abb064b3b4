/* store/disk/sweep.c: scans all shard folders for the leftovers of unfinished removals. */
#include "store/disk/sweep.h"

#include <errno.h>

#include "base/alloc.h"
#include "base/num.h"
#include "store/disk/data_dir.h"
#include "sys/ignored_files.h"
#include "base/banned.h"

struct sweep {
    const struct tsm_fs *fs;
    const char *dir;
    const struct tsm_meta *meta;
    bool all;
    int rc;
    struct tsm_err *err;
};

/* A larger number may belong to a shard that is being made. */
static bool is_dropped(const struct tsm_meta *m, uint64_t shard)
{
    struct tsm_database *db;
    struct tsm_rp *rp;
    struct tsm_shard_group *g;
    return shard <= m->max_shard_id &&
           (!tsm_meta_find_shard(m, shard, &db, &rp, &g) || g->deleted_at);
}

/* True: a folder has gone. */
static bool sweep_shard(struct sweep *s, struct tsm_str db, struct tsm_str rp, uint64_t shard)
{
    char *paths[] = {tsm_path_shard(s->dir, db, rp, shard), tsm_path_wal(s->dir, db, rp, shard)};
    bool dropped = is_dropped(s->meta, shard), gone = false;
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        int e = dropped ? tsm_fs_rmdir(s->fs, paths[i]) : -ENOTEMPTY;
        gone |= e == 0;
        if (e == -EINPROGRESS)
            s->rc = tsm_err_set(s->err, TSM_EBUSY,
                                "%s: was dropped, but takes room until its files are closed",
                                paths[i]);
        else if (s->all)
            tsm_fs_remove_remnants(s->fs, paths[i]);
        tsm_free(paths[i]);
    }
    return gone;
}

/* Empty names stand for all. A folder that was empty before stays: an operator may have made it. */
static bool sweep_below(struct sweep *s, struct tsm_str db, struct tsm_str rp)
{
    struct tsm_names l;
    bool gone = false;
    (void)tsm_data_list(s->fs, s->dir, db, rp, &l, NULL);
    for (size_t i = 0; i < l.n; i++) {
        struct tsm_str name = tsm_str_of(l.names[i]);
        uint64_t shard;
        if (!rp.n)
            gone |= db.n ? sweep_below(s, db, name) : sweep_below(s, name, rp);
        else if (tsm_parse_uint(name, &shard) && name.p[0] != '0')
            gone |= sweep_shard(s, db, rp, shard);
    }
    tsm_names_release(&l);
    const struct tsm_database *d = tsm_meta_database(s->meta, db);
    if (gone && db.n && (!d || (rp.n && !tsm_meta_rp(d, rp))))
        (void)tsm_data_remove_empty(s->fs, s->dir, db, rp, NULL);
    return gone;
}

int tsm_data_sweep(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m, bool all,
                   struct tsm_err *err)
{
    struct sweep s = {fs, dir, m, all, TSM_OK, err};
    sweep_below(&s, TSM_STR(""), TSM_STR(""));
    return s.rc;
}
