/* cluster/sharding/placing.c: a node of the first group chooses the groups for new measurements. */
#include "cluster/sharding/sharding.h"

#include <inttypes.h>

#include "base/time.h"
#include "meta/placements.h"
#include "proxy/watch.h"
#include "base/banned.h"

/* A new group may have one of the measurements already. It is waited for until it has been down
 * for so long. */
#define PATIENCE (5 * TSM_SEC)

int tsm_node_choose_owners(struct tsm_sharding *n, struct tsm_map_edit *e, struct tsm_arena *a,
                           struct tsm_err *err)
{
    const struct tsm_meta *m;
    e->owners = (struct tsm_numbers){0};
    if (e->kind != TSM_MAP_PLACE || e->group)
        return TSM_OK;
    int rc = tsm_node_read_meta(n->node, &m, err);
    if (rc != TSM_OK)
        return rc;
    const struct tsm_database *db = tsm_meta_database(m, e->database);
    bool *down = tsm_arena_calloc(a, m->map.ngroups + 1);
    rc = tsm_placements_check_room(m, &e->measurements, err);
    for (size_t i = 0; i < m->map.ngroups && rc == TSM_OK; i++) {
        const struct tsm_group_entry *g = &m->map.groups[i];
        int64_t time = tsm_watch_group(n->watch, g->number).down;
        down[i] = time > 0;
        if (!g->told && time < PATIENCE)
            rc = tsm_err_set(err, TSM_EMOVED, "group %" PRIu64 " has not told yet what it has",
                             g->number);
    }
    if (rc == TSM_OK && db && m->map.ngroups)
        e->owners = tsm_placements_choose(m, db, &e->measurements, down, a);
    tsm_meta_unref(m);
    return rc;
}
