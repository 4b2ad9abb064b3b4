/*
 * cli/away.h: how a program reads files that were evicted to a pool: through a cache, which is in
 * the data directory. Whoever may not write there has a cache in ~/.cache/tsmkit.
 */
#ifndef TSM_CLI_AWAY_H
#define TSM_CLI_AWAY_H

#include "cli/options.h"
#include "pool/remote.h"

/* A row for the table of options. The value is in struct tsm_common. */
#define TSM_OPT_POOL_CACHE(c)                                                                     \
    {                                                                                             \
        0, "pool-cache", TSM_OPT_SIZE, "SIZE",                                                    \
            "size of the disk cache for evicted files (default 1G)", "0, 1M..", "TSM_POOL_CACHE", \
            &(c)->pool_cache                                                                      \
    }
#define TSM_POOL_CACHE_DEFAULT ((uint64_t)1 << 30)

struct tsm_away {
    struct tsm_fs fs; /* the system's, which also reads evicted files */
};

/* data: the data directory; NULL: there is none. Reads nothing yet. a must stay in place. */
void tsm_away_start(struct tsm_away *a, const char *data, uint64_t cache);
/* The same, but all objects are read from the pool with this URL, unless it is NULL. */
void tsm_away_start_at(struct tsm_away *a, const char *data, uint64_t cache, const char *pool);
void tsm_away_end(struct tsm_away *a);

#endif
