/* backup/reserve.c: recognises the data's disk, and checks its room before a copy. */
#include "backup/reserve.h"

#include <libgen.h>

#include "base/alloc.h"
#include "store/disk/home.h"
#include "sys/space.h"
#include "base/banned.h"

enum {
    DRIFT_PART = 64, /* of a disk: others write between two looks at it */
    MARGIN_PART = 8, /* of the reserve: for manifests, and for the next points */
};

static bool is_near(uint64_t a, uint64_t b, uint64_t total)
{
    return (a > b ? a - b : b - a) <= total / DRIFT_PART;
}

bool tsm_backup_shares_disk(const struct tsm_fs *fs, const char *dir, uint64_t room, uint64_t total)
{
    struct tsm_arena a = {0};
    bool shares = false;
    for (enum tsm_home_part part = 0; part <= TSM_HOME_PARTS && !shares; part++) {
        const char *path = part < TSM_HOME_PARTS ? tsm_home_disk(dir, part, &a) : dir;
        uint64_t left, size;
        shares = tsm_backup_disk(fs, path, &left, &size) && is_near(size, total, size) &&
                 is_near(left, room, size);
    }
    tsm_arena_release(&a);
    return shares;
}

bool tsm_backup_disk(const struct tsm_fs *fs, const char *path, uint64_t *room, uint64_t *total)
{
    char *copy = tsm_strdup(path), *at = copy;
    while (!tsm_fs_exists(fs, at) && strcmp(at, ".") != 0 && at[strspn(at, "/")])
        at = dirname(at);
    bool known = tsm_fs_free_space(fs, at, room, total) == 0 && *total;
    tsm_free(copy);
    return known;
}

/* Tombstones are small and never linked. A backup of hard links must not fail because of them. */
int tsm_backup_check_room(const struct tsm_fs *fs, const struct tsm_backup_file *f,
                          const char *path, uint64_t reserve, struct tsm_err *err)
{
    uint64_t room, total;
    if (!reserve || tsm_file_kind(f->name) == TSM_KIND_TOMBSTONE ||
        !tsm_backup_disk(fs, path, &room, &total) ||
        (room >= f->size && room - f->size >= reserve + reserve / MARGIN_PART))
        return TSM_OK;
    return tsm_err_set(err, TSM_ENOSPC,
                       "%s: a copy of %.1f MB would take the reserve of the data's disk (%.1f MB; "
                       "%.1f MB are free): make room, or back up to another disk",
                       path, (double)f->size / 1e6, (double)reserve / 1e6, (double)room / 1e6);
}
