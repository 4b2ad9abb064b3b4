/* tests/unit/only_shard.c: asks for the shards of a directory. */
#include "only_shard.h"

#include "store/read/sources.h"

uint64_t only_shard(const struct tsm_fs *fs, const char *dir, const char *db)
{
    struct tsm_sources s = {0};
    int rc = tsm_sources_add(fs, dir, tsm_str_of(db), TSM_STR(""), &s, NULL);
    uint64_t id = rc == TSM_OK && s.n == 1 ? s.items[0].id : 0;
    tsm_sources_release(&s);
    return id;
}
