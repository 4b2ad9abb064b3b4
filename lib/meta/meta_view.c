/* meta/meta_view.c: a sum of hashes, as groups may list databases in different orders. */
#include "meta/meta_view.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/banned.h"

static uint64_t hash(struct tsm_str name, uint64_t number)
{
    return XXH3_64bits_withSeed(name.p, name.n, number);
}

uint64_t tsm_meta_view(const struct tsm_meta *m)
{
    uint64_t sum = hash(TSM_STR("epoch"), m->map.epoch) + hash(TSM_STR("fence"), m->map.fence);
    for (size_t i = 0; i < m->ndatabases; i++) {
        const struct tsm_database *db = &m->databases[i];
        sum += hash(db->default_rp, db->created);
        for (size_t k = 0; k < db->nrps; k++)
            sum += hash(db->rps[k].name, db->rps[k].created);
    }
    return sum;
}
