/* store/disk/influx_index.c: the folders that make influxd build its indexes again. */
#include "store/disk/influx_index.h"

#include "base/alloc.h"
#include "base/num.h"
#include "store/disk/data_dir.h"
#include "base/banned.h"

#define INDEX "index"
#define OLD_INDEX "index.tmp" /* influxd removes such a folder, too */

/* A part of an index would keep influxd from opening the shard. So it leaves by one rename. */
int tsm_influx_index_reset(const struct tsm_fs *fs, const char *shard_dir, struct tsm_err *err)
{
    struct tsm_names names = {0};
    char *index = tsm_path_join(shard_dir, INDEX), *old = tsm_path_join(shard_dir, OLD_INDEX);
    int rc = tsm_data_remove_fields(fs, shard_dir, err);
    if (rc == TSM_OK)
        rc = tsm_fs_list(fs, index, &names, err);
    if (rc == TSM_OK && names.n && (rc = tsm_fs_remove_tree(fs, old, err)) == TSM_OK) {
        int e = fs->rename(fs->ctx, index, old);
        rc = e ? tsm_err_sys(err, -e, "rename %s", index) : tsm_fs_make_dirs(fs, index, err);
        if (rc == TSM_OK)
            rc = tsm_fs_remove_tree(fs, old, err);
    }
    tsm_names_release(&names);
    tsm_free(index);
    tsm_free(old);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

struct survey {
    const struct tsm_fs *fs;
    struct tsm_arena arena;
    uint64_t tsi1, inmem; /* the newest shard of each kind; 0: none */
    const char **lacking; /* paths of indexes */
    size_t n, cap;
};

static bool has(struct survey *s, const char *dir, const char *name)
{
    struct tsm_fs_stat st;
    return s->fs->stat(s->fs->ctx, tsm_arena_printf(&s->arena, "%s/%s", dir, name), &st) == 0;
}

static void add_lacking(struct survey *s, const char *shard)
{
    TSM_GROW(s->lacking, s->n + 1, s->cap);
    s->lacking[s->n++] = tsm_arena_printf(&s->arena, "%s/" INDEX, shard);
}

/* A database that is all of the kind inmem stays so. */
static void look_at_database(struct survey *s, const char *dir, const struct tsm_database *db)
{
    uint64_t tsi1 = 0, inmem = 0;
    size_t first = s->n;
    for (size_t i = 0; i < db->nrps; i++)
        for (size_t j = 0; j < db->rps[i].ngroups; j++) {
            const struct tsm_shard_group *g = &db->rps[i].groups[j];
            for (size_t k = 0; k < g->nshards && !g->deleted_at; k++) {
                char *shard = tsm_path_shard(dir, db->name, db->rps[i].name, g->shards[k]);
                if (has(s, shard, INDEX))
                    tsi1 = tsm_max_u64(tsi1, g->shards[k]);
                else if (has(s, shard, "fields.idx") || has(s, shard, "fields.idxl"))
                    inmem = tsm_max_u64(inmem, g->shards[k]);
                else if (tsm_fs_exists(s->fs, shard))
                    add_lacking(s, shard);
                tsm_free(shard);
            }
        }
    s->n = inmem && !tsi1 ? first : s->n;
    s->tsi1 = tsm_max_u64(s->tsi1, tsi1);
    s->inmem = tsm_max_u64(s->inmem, inmem);
}

/* Whether influxd has run here. If not, no shard has to be looked at. */
static bool has_series_file(struct survey *s, const char *dir, const struct tsm_meta *meta)
{
    for (size_t i = 0; i < meta->ndatabases; i++) {
        struct tsm_str db = meta->databases[i].name;
        if (has(s, dir, tsm_arena_printf(&s->arena, "data/%.*s/_series", (int)db.n, db.p)))
            return true;
    }
    return false;
}

int tsm_influx_index_choose_tsi1(const struct tsm_fs *fs, const char *dir, struct tsm_err *err)
{
    char *mark = tsm_path_join(dir, "meta/tsi1");
    int rc = tsm_fs_exists(fs, mark) ? TSM_OK : tsm_fs_write_file(fs, mark, TSM_STR(""), err);
    tsm_free(mark);
    return rc;
}

int tsm_influx_index_complete(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *meta,
                              struct tsm_err *err)
{
    struct survey s = {.fs = fs};
    const char *mark = tsm_arena_printf(&s.arena, "%s/meta/tsi1", dir);
    bool marked = has(&s, dir, "meta/tsi1"), visited = marked || has_series_file(&s, dir, meta);
    int rc = TSM_OK;
    for (size_t i = 0; visited && i < meta->ndatabases; i++)
        look_at_database(&s, dir, &meta->databases[i]);
    bool is_tsi1 = s.tsi1 || s.inmem ? s.tsi1 > s.inmem : marked;
    if (is_tsi1 != marked)
        rc = is_tsi1 ? tsm_fs_write_file(fs, mark, TSM_STR(""), err) : tsm_fs_remove(fs, mark, err);
    for (size_t i = 0; is_tsi1 && i < s.n && rc == TSM_OK; i++)
        rc = tsm_fs_make_dirs(fs, s.lacking[i], err);
    tsm_free(s.lacking);
    tsm_arena_release(&s.arena);
    return rc;
}
