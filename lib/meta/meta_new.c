/* meta/meta_new.c: before the first meta.db. */
#include "meta/meta_new.h"

#include <sys/random.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/banned.h"

uint64_t tsm_meta_new_cluster_id(void)
{
    uint64_t id = 0;
    while (id == 0) {
        if (getrandom(&id, sizeof id, 0) != (ssize_t)sizeof id)
            id = (uint64_t)tsm_now();
        id &= INT64_MAX;
    }
    return id;
}

bool tsm_meta_is_being_restored(const struct tsm_fs *fs, const char *dir)
{
    struct tsm_fs_stat st;
    char *path = tsm_asprintf("%s/" TSM_RESTORING, dir);
    bool is = fs->stat(fs->ctx, path, &st) == 0;
    tsm_free(path);
    return is;
}
