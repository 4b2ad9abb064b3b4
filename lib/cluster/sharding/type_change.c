/*
 * cluster/sharding/type_change.c: asks the owners for the types in their shards, and adds the
 * fields that the map lacks by compare-and-set.
 *
 * A field in the map is never altered. It is withdrawn, with a fence, then added like a new one.
 * The owners have that fence in their logs before they answer, so no value of the old type follows.
 * If this node dies in between, the next write of the field adds it.
 */
#include "cluster/sharding/type_change.h"

#include <inttypes.h>

#include "base/time.h"
#include "proxy/watch.h"
#include "base/banned.h"

#define GRACE (TSM_SEC / 2) /* for the write that has brought a type, to store its points */
#define SURVEY_TIMEOUT (30 * TSM_SEC)
enum { UNUSED_LEAST = 64 }; /* spans of fields without values that are worth a fence */

struct change {
    struct tsm_type_check *check;
    const struct tsm_placement *of; /* as the fields of the check name it */
    const struct tsm_meta *meta;    /* the newest that was seen, with: */
    const struct tsm_placement *placement;
    struct tsm_str fresh; /* the table for the owners' shards and this write */
    struct tsm_arena arena;
};

int tsm_types_ask(const struct tsm_type_check *c, const struct tsm_group_map *map,
                  const struct tsm_group_entry *to, const struct tsm_client_request *r,
                  struct tsm_err *err)
{
    struct tsm_target *t = NULL;
    int rc = tsm_watch_group(c->sharding->watch, to->number).stalls
                 ? tsm_err_set(err, TSM_EBUSY, "it does not answer")
                 : tsm_target_of_group(map, to, c->client, NULL, &t, err);
    if (rc == TSM_OK)
        rc = tsm_target_call(t, r, NULL, err);
    tsm_target_free(t);
    return rc == TSM_OK ? rc : tsm_err_wrap(err, TSM_EBUSY, "group %" PRIu64, to->number);
}

int tsm_types_newest_map(const struct tsm_type_check *c, const struct tsm_meta **m,
                         struct tsm_err *err)
{
    struct tsm_sharding *n = c->sharding;
    const struct tsm_group_entry *first = tsm_group_by_id(&c->meta->map, c->meta->map.keeper);
    *m = NULL;
    if (tsm_watch_group(n->watch, first ? first->number : 0).stalls) {
        tsm_err_set(err, TSM_EBUSY, "the first group does not answer");
        return TSM_EBUSY;
    }
    int rc = tsm_follower_catch_up(n->follower, err);
    return rc == TSM_OK ? tsm_node_read_meta(n->node, m, err) : rc;
}

bool tsm_type_is_due(const struct tsm_type_check *c, size_t i)
{
    const struct tsm_split_field *f = &c->fields.items[i];
    return c->wanted[i] != TSM_TYPE_FREE && (f->types >> c->wanted[i] & 1) &&
           tsm_types_agreed(f->placement->types, &f->span) != c->wanted[i] &&
           tsm_types_are_mapped(&c->meta->map, f->placement);
}

static bool is_due(const struct change *c, size_t i)
{
    return c->check->fields.items[i].placement == c->of && tsm_type_is_due(c->check, i);
}

/* ---- what the owners have -------------------------------------------------------------------- */

/* The owners take over the map before they answer. */
static int ask_owners(struct change *c, struct tsm_type_spans *shards, struct tsm_err *err)
{
    const struct tsm_group_map *map = &c->meta->map;
    struct tsm_buf answer = {0};
    char version[TSM_MAP_VERSION_SIZE];
    tsm_map_version_print(map, version);
    const struct tsm_client_parameter all[] = {{"known", tsm_str_of(version)},
                                               {"db", c->check->fields.db->name},
                                               {"rp", c->check->fields.rp->name}};
    const struct tsm_client_request r = {.path = "/cluster/shard-types",
                                         .parameters = all,
                                         .nparameters = 3,
                                         .body = c->of->measurement,
                                         .timeout = SURVEY_TIMEOUT,
                                         .repeatable = true,
                                         .take = tsm_client_collect,
                                         .ctx = &answer};
    int rc = TSM_OK;
    for (size_t i = 0; i < map->ngroups && rc == TSM_OK; i++) {
        if (!tsm_placement_has(c->placement, map->groups[i].number))
            continue;
        tsm_buf_reset(&answer);
        rc = tsm_types_ask(c->check, map, &map->groups[i], &r, err);
        struct tsm_str table = tsm_arena_str(&c->arena, tsm_buf_view(&answer));
        if (rc == TSM_OK && !tsm_type_spans_decode(shards, table, &c->arena))
            rc = tsm_err_set(err, TSM_EBUSY, "the types of a group are malformed");
    }
    tsm_buf_release(&answer);
    return rc;
}

static int wait_for_move(struct tsm_err *err)
{
    return tsm_err_set(err, TSM_EBUSY, "a move of the measurement has to finish first");
}

static struct tsm_str find_rivals(struct tsm_type_check *c, const struct tsm_type_spans *shards,
                                  const struct tsm_type_span *own)
{
    struct tsm_type_spans out = {0};
    for (size_t i = 0; i < shards->n; i++) {
        const struct tsm_type_span *s = &shards->items[i];
        if (s->type != own->type && s->tmin <= own->tmax && s->tmax >= own->tmin &&
            (uint64_t)s->tmax - (uint64_t)s->tmin < (uint64_t)own->tmax - (uint64_t)own->tmin &&
            tsm_str_eq(s->field, own->field))
            tsm_type_spans_add(&out, *s, &c->fields.arena);
    }
    return tsm_type_spans_encode(&out, &c->fields.arena);
}

/* Sets c->fresh, and the rivals. */
static int survey(struct change *c, struct tsm_err *err)
{
    struct tsm_type_check *check = c->check;
    struct tsm_type_spans shards = {0};
    int rc = ask_owners(c, &shards, err);
    struct tsm_str stored = tsm_type_spans_encode(&shards, &c->arena);
    struct tsm_str carried = tsm_type_spans_agree(&shards, &c->arena);
    for (size_t i = 0; i < check->fields.n && rc == TSM_OK; i++) {
        const struct tsm_split_field *f = &check->fields.items[i];
        if (f->placement != c->of || check->wanted[i] == TSM_TYPE_FREE)
            continue;
        struct tsm_type_span points = f->span, shard = f->span;
        points.type = shard.type = check->wanted[i];
        shard.tmin = f->start;
        shard.tmax = f->end - 1;
        /* After a change of the shard duration, groups may cut their shards differently. */
        bool whole = tsm_types_other(stored, &shard) == TSM_TYPE_FREE;
        if (!is_due(c, i)) {
            /* Or a new type in one shard of the write would extend over its other shards. */
            if (tsm_types_other(stored, &points) == TSM_TYPE_FREE)
                tsm_type_spans_add(&shards, whole ? shard : points, &c->arena);
            continue;
        }
        struct tsm_str rivals = whole ? TSM_STR("") : find_rivals(check, &shards, &shard);
        if (c->placement->move && tsm_types_other(rivals, &points) != TSM_TYPE_FREE)
            return wait_for_move(err);
        check->rivals[i] = rivals;
        if (check->types[i] != TSM_TYPE_FREE)
            continue;
        bool goes_on = tsm_types_agreed(carried, &points) == points.type;
        uint8_t other = goes_on ? TSM_TYPE_FREE : tsm_types_other(stored, &shard);
        if (other != TSM_TYPE_FREE && c->placement->move) /* it may be that of copies */
            return wait_for_move(err);
        check->types[i] = other;
        if (other != TSM_TYPE_FREE)
            return TSM_ECONFLICT;
        tsm_type_spans_add(&shards, whole ? shard : points, &c->arena);
    }
    c->fresh = tsm_type_spans_agree(&shards, &c->arena);
    return rc;
}

/* ---- the map --------------------------------------------------------------------------------- */

/* Goes on with the map that results. */
static int edit(struct change *c, struct tsm_str table, bool fence, struct tsm_err *err)
{
    const struct tsm_meta *m = NULL;
    struct tsm_str name = c->of->measurement;
    struct tsm_map_edit e = {.kind = TSM_MAP_TYPES,
                             .database = c->check->fields.db->name,
                             .measurements = {&name, 1, 1},
                             .types = table,
                             .typed = (uint64_t)tsm_now(),
                             .after = c->placement->typed,
                             .seen_epoch = c->meta->map.epoch,
                             .seen_version = c->meta->map.version,
                             .state = fence};
    e.typed += e.typed == e.after;
    int rc = tsm_follower_edit(c->check->sharding->follower, &e, err);
    if (rc == TSM_OK)
        rc = tsm_types_newest_map(c->check, &m, err);
    if (rc != TSM_OK)
        return rc;
    const struct tsm_database *db = tsm_meta_database(m, e.database);
    const struct tsm_placement *p = db ? tsm_placement_find(db, name) : NULL;
    if (!p || p->typed != e.typed) {
        tsm_meta_unref(m);
        return tsm_err_set(err, TSM_EMOVED, "the map has changed meanwhile");
    }
    tsm_meta_unref(c->meta);
    c->meta = m;
    c->placement = p;
    return TSM_OK;
}

static bool has_policy(const struct tsm_database *db, uint64_t created)
{
    for (size_t i = 0; i < db->nrps; i++)
        if (db->rps[i].created == created)
            return true;
    return false;
}

/* Adds the spans of a table, but for the fields of `without`, and dropped policies. */
static void add_table(struct change *c, struct tsm_type_spans *out, struct tsm_str table,
                      struct tsm_str without)
{
    const struct tsm_database *db = tsm_meta_database(c->meta, c->check->fields.db->name);
    struct tsm_type_spans all = {0};
    (void)tsm_type_spans_decode(&all, table, &c->arena); /* its edit has checked it */
    for (size_t i = 0; i < all.n; i++)
        if (has_policy(db, all.items[i].policy) && !tsm_types_have_field(without, &all.items[i]))
            tsm_type_spans_add(out, all.items[i], &c->arena);
}

/* The fields that get another type; and those without values, once they are the larger part. */
static struct tsm_str find_outdated(struct change *c)
{
    const struct tsm_type_check *check = c->check;
    struct tsm_type_spans all = {0}, out = {0};
    add_table(c, &all, c->of->types, TSM_STR(""));
    for (size_t i = 0; i < all.n; i++)
        if (all.items[i].policy == check->fields.rp->created &&
            !tsm_types_have_field(c->fresh, &all.items[i]))
            tsm_type_spans_add(&out, all.items[i], &c->arena);
    if (out.n < UNUSED_LEAST || out.n < all.n / 2 || c->of->move)
        out.n = 0;
    for (size_t i = 0; i < check->fields.n; i++) {
        const struct tsm_type_span *s = &check->fields.items[i].span;
        if (is_due(c, i) && tsm_types_have_field(c->of->types, s) &&
            tsm_types_agreed(c->fresh, s) == check->wanted[i])
            tsm_type_spans_add(&out, *s, &c->arena);
    }
    return tsm_type_spans_encode(&out, &c->arena);
}

static int withdraw(struct change *c, struct tsm_str fields, struct tsm_err *err)
{
    const struct tsm_transit *t = &c->of->transit;
    struct tsm_type_spans rest = {0};
    struct tsm_err ignored;
    /* Deleted values may be on their way to a shard that clients write to. */
    if (t->copy_slots && t->copy_group == t->to && tsm_placement_has(c->of, t->to))
        return wait_for_move(err);
    if (!c->check->has_waited && c->of->typed > (uint64_t)(tsm_now() - GRACE))
        return tsm_err_set(err, TSM_EMOVED, "another type has just been agreed");
    add_table(c, &rest, c->of->types, fields);
    int rc = edit(c, tsm_type_spans_encode(&rest, &c->arena), true, err);
    if (rc == TSM_OK && (rc = survey(c, err)) != TSM_OK)
        (void)edit(c, c->of->types, false, &ignored); /* or the next write adds them */
    return rc;
}

static int add_fresh(struct change *c, struct tsm_err *err)
{
    struct tsm_type_spans all = {0};
    add_table(c, &all, c->fresh, c->placement->types);
    if (!all.n)
        return TSM_OK;
    add_table(c, &all, c->placement->types, TSM_STR(""));
    struct tsm_str before = tsm_arena_str(&c->arena, c->placement->types);
    int rc = edit(c, tsm_type_spans_encode(&all, &c->arena), false, err);
    /* An older write may have arrived since the survey. Once an owner has this map, it refuses
     * such writes (cluster/apply.c), and can do without the first group. */
    if (rc != TSM_OK || (rc = survey(c, err)) == TSM_OK)
        return rc;
    struct tsm_err cause;
    int undone = edit(c, before, true, &cause);
    /* Not TSM_EMOVED: another try would pass by the type that is still in the map. */
    return undone == TSM_OK ? rc : tsm_err_set(err, TSM_EBUSY, "%s", cause.msg);
}

int tsm_types_record(struct tsm_type_check *check, const struct tsm_placement *p,
                     struct tsm_err *err)
{
    struct change c = {.check = check, .of = p, .meta = tsm_meta_ref(check->meta), .placement = p};
    int rc = survey(&c, err);
    struct tsm_str outdated = rc == TSM_OK ? find_outdated(&c) : TSM_STR("");
    if (outdated.n)
        rc = withdraw(&c, outdated, err);
    if (rc == TSM_OK)
        rc = add_fresh(&c, err);
    tsm_meta_unref(c.meta);
    tsm_arena_release(&c.arena);
    return rc;
}
