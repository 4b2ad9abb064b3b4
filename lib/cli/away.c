/* cli/away.c: finds a place for the cache. */
#include "cli/away.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/alloc.h"
#include "store/disk/data_dir.h"
#include "base/banned.h"

/* NULL: there is no place. */
static char *cache_of(const char *data)
{
    if (data && (access(data, W_OK) == 0 || errno == ENOENT))
        return tsm_path_join(data, "cache");
    const char *home = getenv("HOME");
    return home && *home ? tsm_path_join(home, ".cache/tsmkit") : NULL;
}

void tsm_away_start(struct tsm_away *a, const char *data, uint64_t cache)
{
    tsm_away_start_at(a, data, cache, NULL);
}

void tsm_away_start_at(struct tsm_away *a, const char *data, uint64_t cache, const char *pool)
{
    char *path = cache_of(data);
    struct tsm_remote_options opt = {
        .fs = &tsm_fs_posix, .cache = path, .cache_size = cache, .pool = pool};
    a->fs = tsm_fs_posix;
    a->fs.remote = tsm_remote_new(&opt);
    tsm_free(path);
}

void tsm_away_end(struct tsm_away *a)
{
    tsm_remote_free(a->fs.remote);
    a->fs.remote = NULL;
}
