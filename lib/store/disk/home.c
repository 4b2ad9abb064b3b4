/* store/disk/home.c: finds a data directory by the marker files in meta, data and wal. */
#include "store/disk/home.h"

#include <limits.h>
#include <unistd.h>

#include "sys/place.h"
#include "base/banned.h"

const char *tsm_home_part_name(enum tsm_home_part part)
{
    return part == TSM_HOME_META ? "meta" : part == TSM_HOME_DATA ? "data" : "wal";
}

static const char *join(const char *dir, const char *name, struct tsm_arena *a)
{
    return tsm_arena_printf(a, "%s/%s", dir, name);
}

/* The text of a small file without its last newline. Empty: there is none. */
static const char *line_of(const char *path, struct tsm_arena *a)
{
    struct tsm_buf text = {0};
    bool has = tsm_fs_read_file(&tsm_fs_posix, path, PATH_MAX, &text, NULL) == TSM_OK && text.len;
    const char *line = has ? tsm_arena_str(a, tsm_str((char *)text.data, text.len - 1)).p : "";
    tsm_buf_release(&text);
    return line;
}

bool tsm_home_has_state(const char *dir)
{
    static const char *const signs[] = {"raft/member",  "raft/checkpoint", "raft/started",
                                        "raft/flushed", "raft/metadata1",  "ship/owner",
                                        "ship/pools",   "restore.new/lock"};
    struct tsm_arena a = {0};
    bool has = false;
    for (size_t i = 0; i < sizeof signs / sizeof *signs && !has; i++)
        has = tsm_fs_exists(&tsm_fs_posix, join(dir, signs[i], &a));
    tsm_arena_release(&a);
    return has;
}

bool tsm_home_is_ours(const char *dir)
{
    struct tsm_arena a = {0};
    bool is = tsm_home_has_state(dir) ||
              strncmp(line_of(join(dir, "lock", &a), &a), "tsm-", 4) == 0;
    tsm_arena_release(&a);
    return is;
}

const char *tsm_home_of(const char *folder, enum tsm_home_part part, struct tsm_arena *a)
{
    const char *way = line_of(join(folder, TSM_HOME_MARKER, a), a);
    if (!*way && part != TSM_HOME_META)
        return NULL;
    const char *home = join(folder, *way ? way : TSM_HOME_INNER, a);
    return tsm_place_is_same(join(home, tsm_home_part_name(part), a), folder) &&
                   tsm_home_is_ours(home)
               ? tsm_place_resolve(home, a)
               : NULL;
}

const char *tsm_home_above(const char *path, const char **way, struct tsm_arena *a)
{
    enum { LEVELS = 5 }; /* data/DB/RP/SHARD/FILE */
    const char *real = tsm_place_resolve(path, a), *folder = real;
    for (int i = 0; i < LEVELS; i++, folder = tsm_place_parent(folder, a))
        for (enum tsm_home_part part = TSM_HOME_DATA; part < TSM_HOME_PARTS; part++) {
            const char *home = tsm_home_of(folder, part, a);
            if (home && way)
                *way = tsm_arena_printf(a, "%s/%s%s", home, tsm_home_part_name(part),
                                        real + strlen(folder));
            if (home)
                return home;
        }
    return NULL;
}

const char *tsm_home_follow(const char *dir, struct tsm_arena *a)
{
    const char *home = NULL;
    for (enum tsm_home_part part = 0; part < TSM_HOME_PARTS && !home; part++)
        home = tsm_home_of(dir, part, a);
    /* A directory with a catalog is not taken for the home of another catalog. */
    enum tsm_home_part end = access(join(dir, "meta/meta.db", a), F_OK) == 0 ? TSM_HOME_DATA
                                                                             : TSM_HOME_PARTS;
    for (enum tsm_home_part part = 0; part < end && !home; part++)
        home = tsm_home_of(join(dir, tsm_home_part_name(part), a), part, a);
    return home && !tsm_place_is_same(home, dir) ? home : dir;
}

bool tsm_home_has_marker(const char *folder)
{
    struct tsm_arena a = {0};
    bool has = access(join(folder, TSM_HOME_MARKER, &a), F_OK) == 0;
    tsm_arena_release(&a);
    return has;
}

const char *tsm_home_disk(const char *dir, enum tsm_home_part part, struct tsm_arena *a)
{
    const char *folder = join(dir, tsm_home_part_name(part), a);
    return tsm_home_has_marker(folder) ? folder : dir;
}

static bool leads_nowhere(const char *path)
{
    char first;
    return readlink(path, &first, 1) > 0 && access(path, F_OK) != 0;
}

int tsm_home_check(const char *dir, struct tsm_err *err)
{
    if (tsm_home_has_marker(dir))
        return tsm_err_set(
            err, TSM_EEXISTS,
            "%s: is a meta, data or wal folder whose data directory is not visible here", dir);
    struct tsm_arena a = {0};
    char text[TSM_HOLDER_MAX];
    int rc = TSM_OK;
    for (enum tsm_home_part part = 0; part < TSM_HOME_PARTS && rc == TSM_OK; part++) {
        const char *folder = join(dir, tsm_home_part_name(part), &a);
        const char *home = tsm_home_of(folder, part, &a);
        if (home && !tsm_place_is_same(home, dir))
            rc = tsm_err_set(err, TSM_EEXISTS, "%s: belongs to the data directory %s", folder,
                             home);
        else if (!home && tsm_lock_is_held(&tsm_fs_posix, join(folder, TSM_HOME_MARKER, &a), text))
            rc = tsm_err_set(err, TSM_ELOCKED,
                             "%s: in use by a tsm-raftd whose data directory is not visible here",
                             folder);
        else if (leads_nowhere(folder) && tsm_home_has_marker(join(dir, "meta", &a)))
            rc = tsm_err_set(
                err, TSM_ENOTFOUND,
                "%s: leads nowhere: mount the folder, or start tsm-raftd with --%s-dir", folder,
                tsm_home_part_name(part));
    }
    tsm_arena_release(&a);
    return rc;
}
