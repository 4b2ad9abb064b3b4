/* proxy/resort.c: sifts each spool that may have points of others, and queues those anew. */
#include "proxy/resort.h"

#include <inttypes.h>

#include "meta/succession.h"
#include "proxy/router.h"
#include "proxy/spooled_types.h"
#include "proxy/writing.h"
#include "base/banned.h"

enum { UNSAVED_MOST = 4 << 20 }; /* bytes on their way into other spools */

struct pass {
    const struct tsm_resort *opt;
    uint64_t group; /* whose spool is sifted */
    bool gone;      /* it is not in the map */
    bool unplaced;
    bool readdressed; /* the parcel in hand */
    uint64_t points;  /* that have left this spool */
    struct tsm_routing routing;
    struct tsm_spooled_types types;
    size_t unsaved;
    pthread_mutex_t mutex; /* for all below */
    pthread_cond_t changed;
    size_t under_way; /* parcels */
    struct tsm_err failure;
};

/* ---- into the other spools ------------------------------------------------------------------- */

static void spooled(void *pass, const struct tsm_delivered *d)
{
    struct pass *p = pass;
    pthread_mutex_lock(&p->mutex);
    if (d->code != TSM_OK && !p->failure.code)
        tsm_err_set(&p->failure, d->code, "%.*s", (int)d->message.n, d->message.p);
    p->under_way--;
    pthread_cond_signal(&p->changed);
    pthread_mutex_unlock(&p->mutex);
}

static int secure(void *pass, struct tsm_err *err)
{
    struct pass *p = pass;
    pthread_mutex_lock(&p->mutex);
    while (p->under_way)
        pthread_cond_wait(&p->changed, &p->mutex);
    pthread_mutex_unlock(&p->mutex);
    p->unsaved = 0;
    return p->failure.code ? tsm_err_set(err, p->failure.code, "%s", p->failure.msg) : TSM_OK;
}

static int hand_on(struct pass *p, uint64_t owner, struct tsm_parcel *parcel, struct tsm_err *err)
{
    const struct tsm_lane *lane = tsm_group_lane(p->opt->lanes, owner);
    if (!lane)
        return tsm_err_set(err, TSM_EBUSY, "no member of group %" PRIu64 " is known", owner);
    int rc = p->opt->begin(p->opt->ctx, err);
    if (rc != TSM_OK)
        return rc;
    pthread_mutex_lock(&p->mutex);
    p->under_way++;
    pthread_mutex_unlock(&p->mutex);
    p->points += parcel->points;
    p->unsaved += parcel->content.len;
    tsm_queue_put(lane->queue, TSM_WAY_SPOOL, parcel, spooled, p);
    return p->unsaved < UNSAVED_MOST ? TSM_OK : secure(p, err);
}

/* ---- a parcel -------------------------------------------------------------------------------- */

/* Has the first group place what the newest map lacks, too. */
static int place(struct pass *p, struct tsm_str database, const struct tsm_points *points,
                 struct tsm_err *err)
{
    const struct tsm_meta *newest;
    struct tsm_routing routing = {0};
    int rc = tsm_catalog_get(p->opt->lanes->catalog, &newest, err);
    const struct tsm_database *db = rc == TSM_OK ? tsm_meta_database(newest, database) : NULL;
    if (db)
        tsm_route(db, points, &routing);
    if (routing.missing.n)
        rc = tsm_placer_place(p->opt->placer, database, routing.missing, err);
    p->unplaced = true;
    tsm_routing_release(&routing);
    tsm_meta_unref(newest);
    return rc;
}

/* Leaves the own points in the parcel. The others keep the old version of the map, so their new
 * queue looks whether they may be sent. From before the map they get the identities now.
 * Points for a successor keep their old address while one of them is unplaced. */
static int divide(struct pass *p, struct tsm_parcel *parcel, const struct tsm_database *db,
                  const struct tsm_rp *successor, const struct tsm_points *points,
                  struct tsm_err *err)
{
    const struct tsm_group_map *map = &p->opt->meta->map;
    const struct tsm_rp *rp = successor ? successor : tsm_meta_rp(db, parcel->rp);
    const struct tsm_parcel_address to = tsm_parcel_split(parcel->database);
    const struct tsm_map_version by = tsm_map_version_parse(to.map);
    const struct tsm_group_map old = {.epoch = by.epoch, .version = by.version};
    uint64_t *groups = p->routing.groups;
    struct tsm_buf name = {0};
    int rc = p->routing.missing.n ? place(p, db->name, points, err) : TSM_OK;
    size_t staying = 0;
    for (size_t i = 0; i < points->n; i++) {
        groups[i] = groups[i] ? groups[i] : p->group;
        staying += groups[i] == p->group;
    }
    struct tsm_split_fields fields;
    tsm_split_fields_find(db, rp->name, points, 0, &fields);
    tsm_spooled_types_add(&p->types, p->opt->lanes, &fields, points, groups);
    tsm_split_fields_release(&fields);
    p->readdressed = successor && !p->routing.missing.n;
    if (rc != TSM_OK || (staying == points->n && !p->readdressed))
        return rc;
    tsm_parcel_database(&name, successor && !p->routing.closed ? map : &old, db->name, db->created,
                        rp->created);
    tsm_parcel_date(&name, to.by_default, to.accepted);
    for (size_t i = 0; i < map->ngroups && rc == TSM_OK; i++) {
        uint64_t owner = map->groups[i].number;
        struct tsm_parcel *part = tsm_writing_pack(tsm_buf_view(&name), rp->name, points, groups,
                                                   owner);
        if (owner != p->group && part->points)
            rc = hand_on(p, owner, part, err);
        tsm_parcel_unref(part);
    }
    struct tsm_parcel *own = tsm_writing_pack(
        p->readdressed ? tsm_buf_view(&name) : parcel->database,
        p->readdressed ? rp->name : parcel->rp, points, groups, p->group);
    const struct tsm_parcel all = *parcel; /* each has one user */
    *parcel = *own;
    *own = all;
    tsm_parcel_unref(own);
    tsm_buf_release(&name);
    return rc;
}

/* Any queue that has a thread rejects what was dropped. */
static int hand_on_dropped(struct pass *p, struct tsm_parcel *parcel, struct tsm_err *err)
{
    const struct tsm_group_map *map = &p->opt->meta->map;
    struct tsm_parcel *copy = tsm_parcel_new(parcel->kind, parcel->database, parcel->rp);
    copy->content = parcel->content;
    parcel->content = (struct tsm_buf){0};
    int rc = hand_on(p, map->groups[0].number, copy, err);
    tsm_parcel_unref(copy);
    return rc;
}

/* Release 0.3.0 spooled lines for the wrong group if their tags were not sorted, or their
 * measurement had an escape too many. The first pass of a proxy finds them, and notes the types. */
static bool may_be_astray(const struct pass *p, const struct tsm_parcel *parcel)
{
    const struct tsm_database *db = tsm_meta_database(p->opt->meta,
                                                      tsm_parcel_split(parcel->database).name);
    return !p->opt->before && db && parcel->kind == TSM_PARCEL_POINTS && parcel->content.len &&
           (db->placed.split || memchr(parcel->content.data, '\\', parcel->content.len));
}

static int sift(void *pass, struct tsm_parcel *parcel, bool *changed, struct tsm_err *err)
{
    struct pass *p = pass;
    const struct tsm_meta *m = p->opt->meta;
    const struct tsm_map_version by = tsm_map_version_parse(tsm_parcel_split(parcel->database).map);
    const struct tsm_database *db;
    struct tsm_points points = {0};
    size_t before = parcel->content.len;
    uint64_t left = p->points;
    int rc = TSM_OK;
    if (atomic_load(p->opt->lanes->stop))
        return tsm_err_set(err, TSM_ECLOSING, "shutting down");
    tsm_group_lanes_note(p->opt->lanes, tsm_parcel_split(parcel->database).accepted);
    bool exists = tsm_parcel_find(m, parcel->database, parcel->rp, &db, NULL) == TSM_OK;
    const struct tsm_rp *successor = exists ? NULL : tsm_parcel_successor(m, parcel);
    p->readdressed = false;
    if (tsm_map_is_before(&m->map, by.epoch, by.version) ||
        (!p->gone && !successor && !tsm_map_version_is_old(&m->map, &by) &&
         !may_be_astray(p, parcel)))
        return TSM_OK;
    if (exists || successor) {
        tsm_parcel_parse(tsm_buf_view(&parcel->content), &points);
        points.fit = parcel->any_number ? TSM_FIT_ANY : TSM_FIT_SIGN;
        tsm_route(db, &points, &p->routing);
        rc = divide(p, parcel, db, successor, &points, err);
    } else if (p->gone) {
        rc = hand_on_dropped(p, parcel, err);
    }
    *changed = p->readdressed || p->points != left || parcel->content.len != before;
    tsm_points_release(&points);
    return rc;
}

/* ---- a spool --------------------------------------------------------------------------------- */

/* A group that is down loses nothing. So its spool, which may be large, is not read. */
static bool has_lost(const struct tsm_meta *before, const struct tsm_meta *m, uint64_t group)
{
    for (size_t i = 0; i < before->ndatabases; i++) {
        const struct tsm_database *old = &before->databases[i];
        const struct tsm_database *db = tsm_meta_database(m, old->name);
        for (size_t k = 0; db && k < old->nplacements; k++) {
            uint64_t had = tsm_placement_slots(&old->placements[k], group);
            const struct tsm_placement *now = tsm_placement_find(db,
                                                                 old->placements[k].measurement);
            if (had && (!now || had & ~tsm_placement_slots(now, group) ||
                        now->slots.n != old->placements[k].slots.n))
                return true;
        }
    }
    return false;
}

static int sort_spool(void *pass, uint64_t group, struct tsm_err *err)
{
    struct pass *p = pass;
    const struct tsm_resort *opt = p->opt;
    const struct tsm_proxy_options *proxy = opt->lanes->opt;
    const struct tsm_lane *lane = tsm_group_lane(opt->lanes, group);
    const struct tsm_sieve sieve = {sift, secure, p};
    struct tsm_queue_state state = {.spool_parcels = 1};
    struct tsm_err text;
    p->group = group;
    p->gone = !tsm_group_find(&opt->meta->map, group);
    p->points = 0;
    if (lane)
        tsm_queue_state(lane->queue, &state);
    if (!state.spool_parcels ||
        (!p->gone && opt->before && !has_lost(opt->before, opt->meta, group) &&
         !tsm_group_lanes_missed(opt->lanes, opt->before, opt->meta)))
        return TSM_OK;
    int rc = tsm_group_lanes_sift(opt->lanes, group, &sieve, err);
    int secured = secure(p, rc == TSM_OK ? err : NULL);
    if (rc == TSM_OK && secured == TSM_OK && p->points) {
        tsm_err_set(&text, TSM_OK,
                    "%" PRIu64 " points in %s/group%s%.0" PRIu64
                    " have other groups now, and wait in their spools",
                    p->points, proxy->dir, group ? "-" : "", group);
        proxy->log(proxy->log_ctx, text.msg);
    }
    return rc == TSM_OK ? secured : rc;
}

int tsm_resort(const struct tsm_resort *opt, bool *unplaced, struct tsm_err *err)
{
    struct pass p = {.opt = opt};
    pthread_mutex_init(&p.mutex, NULL);
    pthread_cond_init(&p.changed, NULL);
    int rc = opt->meta->map.ngroups ? tsm_group_lanes_each_spool(opt->lanes, sort_spool, &p, err)
                                    : TSM_OK;
    tsm_spooled_types_note(&p.types, opt->lanes);
    *unplaced = p.unplaced;
    tsm_routing_release(&p.routing);
    pthread_cond_destroy(&p.changed);
    pthread_mutex_destroy(&p.mutex);
    return rc;
}
