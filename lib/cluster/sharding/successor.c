/*
 * cluster/sharding/successor.c: a node of the first group proposes the steps of meta/succession.h.
 *
 * Groups bring their maps when they report; nobody is asked at an address of the old map. So a
 * restored copy leaves the running cluster alone, and all addresses may have changed.
 */
#include "cluster/sharding/sharding.h"

#include <inttypes.h>

#include "base/group_id.h"
#include "base/time.h"
#include "meta/succession.h"
#include "base/banned.h"

#define SHORTEST (2 * TSM_SEC) /* of a succession: groups that the old map lacks report, too */

static int step(struct tsm_sharding *n, const struct tsm_meta *m, enum tsm_keep_step which,
                struct tsm_err *err)
{
    struct tsm_raft_status st;
    tsm_raft_status(n->raft, &st);
    const struct tsm_map_edit e = {.kind = TSM_MAP_KEEP,
                                   .state = which,
                                   .group = st.cluster,
                                   .cluster = m->cluster_id ? m->cluster_id : st.cluster,
                                   .after = m->map.keeper,
                                   .epoch = m->map.epoch};
    atomic_store(&n->succeeds_since, tsm_monotonic());
    int rc = tsm_node_propose_edit(n->node, &e, err);
    if (rc == TSM_OK && which == TSM_KEEP_BEGIN)
        tsm_node_say(n->node,
                     "the map may be outdated: nothing changes until each group has reported");
    if (rc == TSM_OK && which == TSM_KEEP_END)
        tsm_node_say(n->node, "each group has reported: a new epoch of the map begins");
    return rc == TSM_EQUERY ? TSM_OK : rc; /* another request was faster */
}

/* A map of release 0.3.0 does not name its keeper. */
static bool is_inherited(const struct tsm_sharding *n, const struct tsm_group_map *map,
                         const struct tsm_raft_status *st)
{
    if (map->keeper)
        return map->keeper != st->cluster;
    return map->version > st->committed || map->epoch < tsm_group_epoch(st->cluster) ||
           (!n->map_only && !tsm_group_by_id(map, st->cluster));
}

static int advance(struct tsm_sharding *n, const struct tsm_meta *m, struct tsm_err *err)
{
    struct tsm_raft_status st;
    tsm_raft_status(n->raft, &st);
    if (is_inherited(n, &m->map, &st))
        return step(n, m, TSM_KEEP_BEGIN, err);
    if (!m->map.keeper)
        return step(n, m, TSM_KEEP_NAME, err);
    long long now = tsm_monotonic(), since = 0;
    if (!m->map.succession || atomic_compare_exchange_strong(&n->succeeds_since, &since, now) ||
        now - since < SHORTEST || tsm_succession_awaited(&m->map))
        return TSM_OK;
    return step(n, m, TSM_KEEP_END, err);
}

int tsm_successor_look(struct tsm_sharding *n, struct tsm_err *err)
{
    const struct tsm_meta *m;
    struct tsm_raft_status st;
    int rc = tsm_engine_meta(n->engine, &m, err);
    if (rc != TSM_OK)
        return rc;
    tsm_raft_status(n->raft, &st);
    bool settled = !m->map.version || (m->map.keeper == st.cluster && !m->map.succession);
    tsm_meta_unref(m);
    if (settled || (rc = tsm_node_read_meta(n->node, &m, err)) != TSM_OK)
        return rc;
    struct tsm_account *account = tsm_account_enter(NULL);
    rc = advance(n, m, err);
    tsm_account_enter(account);
    tsm_meta_unref(m);
    return rc;
}

static int adopt(struct tsm_sharding *n, const struct tsm_meta *own, const struct tsm_map_edit *e,
                 struct tsm_err *err)
{
    struct tsm_meta other;
    int rc = tsm_meta_decode((const uint8_t *)e->meta.p, e->meta.n, &other, err);
    if (rc != TSM_OK)
        return rc;
    int refusal = tsm_succession_check_drops(own, &other, err);
    if (!refusal && tsm_map_is_before(&own->map, other.map.epoch, other.map.version)) {
        rc = tsm_node_propose_edit(
            n->node, &(struct tsm_map_edit){.kind = TSM_MAP_FOLLOW, .meta = e->meta}, err);
        if (rc == TSM_OK)
            tsm_node_say(n->node, "took over the newer map %" PRIu64 ".%" PRIu64 " of %.*s",
                         other.map.epoch, other.map.version, (int)e->url.n, e->url.p);
    }
    tsm_meta_release(&other);
    return rc == TSM_OK || rc == TSM_EQUERY ? refusal : rc; /* another group was faster */
}

int tsm_successor_hear(struct tsm_sharding *n, const struct tsm_map_edit *e,
                       const struct tsm_map_version *known, struct tsm_err *err)
{
    const struct tsm_meta *m;
    int rc = tsm_node_read_meta(n->node, &m, err);
    if (rc != TSM_OK)
        return rc;
    const struct tsm_group_map *map = &m->map;
    const struct tsm_group_entry *g = tsm_group_by_id(map, e->group);
    bool ours = map->cluster && e->cluster == map->cluster;
    bool newer = (ours || (map->succession && !e->cluster)) &&
                 tsm_map_is_before(map, known->epoch, known->version);
    if (newer && !map->succession) /* the directory itself was set back */
        rc = step(n, m, TSM_KEEP_BEGIN, err);
    /* A member may be behind its group, so its version alone does not show that there is no
     * news. */
    bool needed = newer || ((ours || !known->version) && map->succession && !(g && g->heard));
    if (rc == TSM_OK && needed && map->succession && e->meta.n)
        rc = adopt(n, m, e, err);
    else if (rc == TSM_OK && needed)
        rc = tsm_err_set(err, TSM_EMOVED, "the first group needs the map of this node");
    tsm_meta_unref(m);
    return rc;
}

int tsm_successor_tell(struct tsm_sharding *n, struct tsm_buf *out, struct tsm_err *err)
{
    const struct tsm_meta *m;
    int rc = tsm_node_read_meta(n->node, &m, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_meta told = tsm_meta_for_others(m);
    tsm_meta_encode(&told, out);
    tsm_meta_unref(m);
    return TSM_OK;
}
