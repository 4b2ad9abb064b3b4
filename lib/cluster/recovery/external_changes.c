/* cluster/recovery/external_changes.c: records traces that only other programs leave in a data
 * directory, and detects new ones at the next start. */
#include "cluster/recovery/external_changes.h"

#include <inttypes.h>

#include "base/alloc.h"
#include "format/influx_wal.h"
#include "meta/meta_agreed.h"
#include "store/disk/data_dir.h"
#include "store/disk/home.h"
#include "sys/place.h"
#include "base/banned.h"

#define FACTS TSM_VISITS_FACTS
#define POSITION "meta" TSM_META_POSITION

struct scan {
    const struct tsm_fs *fs;
    const char *dir;
    bool recording;
    struct tsm_buf facts;
    struct tsm_arena texts;
};

static const char *below(struct scan *l, const char *name)
{
    return tsm_arena_printf(&l->texts, "%s/%s", l->dir, name);
}

/* Whether the fact was noted. While noting, it is added. */
static bool is_known(struct scan *l, const char *name, uint64_t number)
{
    const char *line = tsm_arena_printf(&l->texts, "\n%s %" PRIu64 "\n", name, number);
    if (l->recording)
        tsm_buf_puts(&l->facts, l->facts.len ? line + 1 : line);
    return l->recording || strstr(tsm_buf_cstr(&l->facts), line);
}

static bool is_original(struct scan *l, const char *name)
{
    return is_known(l, name, tsm_place_birth(below(l, name)));
}

/* What cannot be read is no evidence, now or when it can be read again. */
static bool has_segments(struct scan *l, const char *folder)
{
    struct tsm_names names = {0};
    int rc = tsm_fs_list(l->fs, folder, &names, NULL);
    bool has = rc != TSM_OK && rc != TSM_ENOTFOUND && l->recording;
    for (size_t i = 0; i < names.n; i++)
        has |= tsm_influx_wal_name(tsm_str_of(names.names[i]), NULL);
    tsm_names_release(&names);
    return has;
}

static bool has_fields(struct scan *l, const char *folder)
{
    struct tsm_fs_stat st;
    bool there;
    const char *path = tsm_arena_printf(&l->texts, "%s/fields.idx", folder);
    return tsm_fs_look(l->fs, path, &st, &there, NULL) == TSM_OK ? there : l->recording;
}

static bool has_new_traces(struct scan *l, struct tsm_str db, const struct tsm_rp *rp)
{
    bool has = false;
    for (size_t i = 0; i < rp->ngroups; i++)
        for (size_t k = 0; k < rp->groups[i].nshards && !has; k++) {
            uint64_t id = rp->groups[i].shards[k];
            char *wal = tsm_path_wal(l->dir, db, rp->name, id);
            char *data = tsm_path_shard(l->dir, db, rp->name, id);
            has = (has_segments(l, wal) && !is_known(l, "segments", id)) ||
                  (has_fields(l, data) && !is_known(l, "fields", id));
            tsm_free(wal);
            tsm_free(data);
        }
    return has;
}

static struct tsm_external_changes scan(struct scan *l, const struct tsm_meta *m)
{
    bool log = is_original(l, "raft"), meta = is_original(l, "meta/" TSM_HOME_MARKER);
    bool data = is_original(l, "data/" TSM_HOME_MARKER);
    /* For disks that know no times of birth. */
    bool has_position = tsm_fs_exists(l->fs, below(l, POSITION));
    bool lost_position = !is_known(l, POSITION, has_position) && !has_position;
    bool near = !l->recording || tsm_place_same_mount(l->dir, below(l, "meta"));
    struct tsm_external_changes v = {.replaced = (log && !meta && !data) || lost_position,
                                     .one_disk = is_known(l, "one-disk", near)};
    for (size_t i = 0; i < m->ndatabases; i++)
        for (size_t k = 0; k < m->databases[i].nrps; k++)
            v.influxd |= has_new_traces(l, m->databases[i].name, &m->databases[i].rps[k]);
    return v;
}

int tsm_external_changes_forget(const struct tsm_fs *fs, const char *dir, struct tsm_err *err)
{
    char *path = tsm_path_join(dir, FACTS);
    int rc = TSM_OK;
    if (tsm_fs_exists(fs, path) && (rc = tsm_fs_remove(fs, path, err)) == TSM_OK)
        rc = tsm_fs_sync_parent(fs, path, err);
    tsm_free(path);
    return rc;
}

int tsm_external_changes_begin(const struct tsm_fs *fs, const char *dir, struct tsm_err *err)
{
    struct scan l = {.fs = fs, .dir = dir, .recording = true};
    struct tsm_meta m = {0};
    int rc = tsm_meta_load(fs, dir, &m, err);
    if (rc == TSM_OK) {
        scan(&l, &m);
        rc = tsm_fs_write_file(fs, below(&l, FACTS), tsm_buf_view(&l.facts), err);
    }
    tsm_meta_release(&m);
    tsm_buf_release(&l.facts);
    tsm_arena_release(&l.texts);
    return rc == TSM_ENOSPC ? tsm_external_changes_forget(fs, dir, err) : rc;
}

struct tsm_external_changes tsm_external_changes_find(const struct tsm_fs *fs, const char *dir,
                                                      const struct tsm_meta *m)
{
    struct scan l = {.fs = fs, .dir = dir};
    struct tsm_external_changes v = {0};
    if (tsm_fs_read_file(fs, below(&l, FACTS), INT32_MAX, &l.facts, NULL) == TSM_OK && l.facts.len)
        v = scan(&l, m);
    tsm_buf_release(&l.facts);
    tsm_arena_release(&l.texts);
    return v;
}
