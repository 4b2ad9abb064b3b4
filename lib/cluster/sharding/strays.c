/*
 * cluster/sharding/strays.c: strays are points that a group holds, and that the map gives to another one.
 * The copies of an unfinished move are not among them. Queries do not show strays, and only
 * `tsm-cluster strays` removes them (move/strays.h).
 */
#include "cluster/sharding/sharding.h"

#include "base/alloc.h"
#include "base/time.h"
#include "meta/portion.h"
#include "store/read/measurement.h"
#include "base/banned.h"

enum { REST = 50 };            /* times as long as a search took, before the next one */
#define SELDOM (600 * TSM_SEC) /* without strays, and with the same map */

struct search { /* in one database */
    struct tsm_sharding *sharding;
    struct tsm_share share;
    uint64_t *slots;             /* for each placement */
    bool follows;                /* another group has the map */
    struct tsm_name_set unknown; /* measurements of the current policy, if the cluster lacks it */
    struct tsm_arena names;
    struct tsm_buf *out;
    uint64_t count;
};

/* A move below level 3 does not say where its copies are. */
static uint64_t copies_of(const struct tsm_placement *p, uint64_t group)
{
    if (!p->transit.copy_group)
        return p->move ? UINT64_MAX : 0;
    return p->transit.copy_group == group ? p->transit.copy_slots : 0;
}

static int search_shard(struct search *s, const struct tsm_rp *rp, uint64_t id, struct tsm_err *err)
{
    const struct tsm_database *db = s->share.db;
    struct tsm_shard *shard;
    struct tsm_name_set names = {0};
    struct tsm_arena a = {0};
    if (tsm_node_is_closing(s->sharding->node))
        return tsm_err_set(err, TSM_ECLOSING, "shutting down");
    int rc = tsm_engine_read_series(s->sharding->engine, db->name, rp->name, id, NULL, &shard, err);
    if (rc != TSM_OK)
        return rc == TSM_ENOTFOUND ? TSM_OK : rc;
    rc = tsm_measurement_names(shard, &a, &names, err);
    if (rc == TSM_OK && s->follows && !rp->created)
        rc = tsm_measurement_names(shard, &s->names, &s->unknown, err);
    shard->share = s->share;
    for (size_t i = 0; i < names.n && rc == TSM_OK; i++) {
        uint64_t hidden;
        rc = tsm_measurement_hidden(shard, names.items[i].s, &hidden, err);
        const struct tsm_placement *p = hidden ? tsm_placement_find(db, names.items[i].s) : NULL;
        if (p)
            s->slots[p - db->placements] |= hidden & ~copies_of(p, s->share.group);
    }
    tsm_name_set_release(&names);
    tsm_arena_release(&a);
    rc = tsm_shard_check(shard, rc, err);
    tsm_engine_release_shard(s->sharding->engine, shard);
    return rc;
}

static void add_unknown(struct search *s, struct tsm_str rp)
{
    struct tsm_portion p = {.database = s->share.db->name, .rp = rp};
    for (size_t i = 0; i < s->unknown.n; i++) {
        p.measurement = s->unknown.items[i].s;
        tsm_portion_pack(s->out, &p);
        s->count++;
    }
    tsm_name_set_release(&s->unknown);
    s->unknown = (struct tsm_name_set){0};
}

static int search_database(struct search *s, struct tsm_err *err)
{
    const struct tsm_database *db = s->share.db;
    int rc = TSM_OK;
    for (size_t i = 0; i < db->nrps; i++) {
        for (size_t k = 0; k < db->rps[i].ngroups; k++) {
            const struct tsm_shard_group *g = &db->rps[i].groups[k];
            for (size_t j = 0; j < g->nshards && !g->deleted_at && rc == TSM_OK; j++)
                rc = search_shard(s, &db->rps[i], g->shards[j], err);
        }
        add_unknown(s, db->rps[i].name);
    }
    tsm_arena_release(&s->names);
    return rc;
}

static int search(struct tsm_sharding *n, const struct tsm_meta *m, struct tsm_buf *out,
                  struct tsm_err *err)
{
    struct tsm_raft_status st;
    uint64_t count = 0;
    int rc = TSM_OK;
    tsm_raft_status(n->raft, &st);
    const struct tsm_group_entry *own = tsm_group_by_id(&m->map, st.cluster);
    if (!own)
        return tsm_err_set(err, TSM_EBUSY, "the map does not have this group");
    for (size_t i = 0; m->map.ngroups > 1 && i < m->ndatabases && rc == TSM_OK; i++) {
        const struct tsm_database *db = &m->databases[i];
        struct search s = {n,
                           {db, own->number},
                           tsm_calloc(db->nplacements + 1, sizeof *s.slots),
                           .follows = own->id != m->map.keeper,
                           .out = out};
        rc = search_database(&s, err);
        count += s.count;
        for (size_t k = 0; k < db->nplacements; k++) {
            if (!s.slots[k])
                continue;
            struct tsm_portion p = tsm_portion_of(m, db, &db->placements[k], s.slots[k]);
            tsm_portion_pack(out, &p);
            count++;
        }
        tsm_free(s.slots);
    }
    if (rc == TSM_OK)
        atomic_store(&n->strays, count);
    return rc;
}

int tsm_node_find_strays(struct tsm_sharding *n, struct tsm_buf *out, struct tsm_err *err)
{
    const struct tsm_meta *m;
    int rc = tsm_engine_meta(n->engine, &m, err);
    if (rc == TSM_OK)
        rc = search(n, m, out, err);
    tsm_meta_unref(m);
    return rc;
}

/* A search that fails is repeated. Its cause shows in queries, and in `tsm-cluster strays`. */
void *tsm_node_strays_main(void *node)
{
    struct tsm_sharding *n = node;
    struct tsm_map_version clean = {0};
    for (int64_t took = 0, until = 0; tsm_job_wait(&n->strays_thread, TSM_SEC + REST * took);) {
        const struct tsm_meta *m;
        struct tsm_buf list = {0};
        struct tsm_err err;
        int64_t began = tsm_monotonic();
        if (tsm_engine_meta(n->engine, &m, NULL) != TSM_OK)
            continue;
        if (began > until || atomic_load(&n->strays) || clean.epoch != m->map.epoch ||
            clean.version != m->map.version) {
            clean = (struct tsm_map_version){true, m->map.epoch, m->map.version};
            until = search(n, m, &list, &err) == TSM_OK ? began + SELDOM : 0;
        }
        took = tsm_monotonic() - began;
        tsm_buf_release(&list);
        tsm_meta_unref(m);
    }
    return NULL;
}
