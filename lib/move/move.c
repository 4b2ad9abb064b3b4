/*
 * move/move.c: a measurement goes to another group, while it is written and read. When it is split,
 * the part of each old group goes after the other.
 *
 * 1. The map says that the new group gets copies.
 * 2. They are made equal to the old group's points, and kept so (mirror.c).
 * 3. The map closes what moves: proxies hold its points. When the old group knows that, too, it
 *    refuses those of proxies that do not. The last changes are copied.
 * 4. The map says that it has moved, and that the old group has copies now.
 * 5. Those are dropped.
 *
 * Until the fourth step the old group has everything. Only what the map calls copies is dropped.
 */
#include <inttypes.h>

#include "base/time.h"
#include "move/move_impl.h"
#include "base/banned.h"

#define HOLD_LONGEST (3 * TSM_SEC) /* for a delete that is at work */
enum { TRIES_MOST = 10 };

/* Drops the copies that the map names, but for the slots `keep`. */
static int drop_copies(struct tsm_move *m, uint64_t keep, struct tsm_err *err)
{
    struct tsm_transit *t = &m->place.transit;
    struct tsm_portion p = m->portion;
    struct tsm_move_link link;
    int rc = TSM_OK;
    p.slots = t->copy_slots & ~keep & ~tsm_placement_slots(&m->place, t->copy_group);
    if (p.slots && tsm_group_find(&m->meta->map, t->copy_group)) {
        rc = tsm_move_link_open(&link, m, t->copy_group, err);
        if (rc == TSM_OK)
            rc = tsm_move_link_drop(&link, p, TSM_STR(""), err);
        tsm_move_link_close(&link);
    }
    if (rc == TSM_OK)
        t->copy_slots &= keep;
    return rc;
}

/* ---- the part of one old group --------------------------------------------------------------- */

static void give_slots(struct tsm_move *m, uint64_t slots, uint64_t owner, uint64_t other)
{
    for (size_t i = 0; i < m->place.slots.n; i++)
        if (slots >> i & 1)
            m->groups[i] = owner;
    m->place.transit.copy_group = other;
    m->place.transit.copy_slots = slots;
}

/* The new group stores the map at once, in case the first group is lost. If it does not answer, it
 * fetches the map by itself. */
static void tell_owner(const struct tsm_move_link *l)
{
    char version[TSM_MAP_VERSION_SIZE];
    struct tsm_err err;
    tsm_map_version_print(&l->move->meta->map, version);
    const struct tsm_client_parameter all[] = {{"map", tsm_str_of(version)},
                                               {"quiet", TSM_STR("true")}};
    const struct tsm_client_request r = {
        .path = "/cluster/meta", .parameters = all, .nparameters = 2, .get = true};
    (void)tsm_target_call(l->changes, &r, NULL, &err);
}

/* Proxies hold the points while this runs. TSM_ELOCKED: there is more to do first. */
static int hand_over(struct tsm_move_mirror *r, struct tsm_err *err)
{
    struct tsm_move *m = r->move;
    size_t bytes;
    m->opt->say(m->opt->ctx, "%" PRIu64 " points are copied; proxies hold new ones now",
                r->progress.copied + r->progress.equal);
    int64_t held = tsm_monotonic();
    int rc = tsm_move_step(m, r->portion.slots, err);
    r->deadline = held + HOLD_LONGEST;
    if (rc == TSM_OK)
        rc = tsm_mirror_follow(r, &bytes, err);
    r->deadline = 0;
    if (rc == TSM_OK && r->ndue)
        rc = tsm_err_set(err, TSM_ELOCKED, "a shard was dropped meanwhile");
    if (rc == TSM_OK) {
        give_slots(m, r->portion.slots, r->target.group, r->source.group);
        rc = tsm_move_step(m, 0, err);
    }
    if (rc == TSM_OK) {
        m->opt->say(m->opt->ctx, "they have moved; new ones were held for %.1f s",
                    (double)(tsm_monotonic() - held) / TSM_SEC);
        tell_owner(&r->target);
        return TSM_OK;
    }
    give_slots(m, r->portion.slots, r->source.group, r->target.group);
    return tsm_move_step(m, 0, NULL) == TSM_OK || rc == TSM_ENOTFOUND ? rc : TSM_EBUSY;
}

/* anew: with new taps. */
static int try_part(struct tsm_move_mirror *r, bool anew, struct tsm_err *err)
{
    const struct tsm_move_options *opt = r->move->opt;
    int rc = anew ? tsm_mirror_begin(r, err) : TSM_OK;
    if (rc == TSM_OK)
        rc = tsm_mirror_run(r, err);
    if (rc == TSM_ECONFLICT && r->stale) { /* an outdated copy may have the other type */
        rc = tsm_mirror_begin(r, err);
        if (rc == TSM_OK)
            rc = tsm_move_link_drop(&r->target, r->portion, TSM_STR(""), err);
        r->stale = false;
        if (rc == TSM_OK)
            rc = tsm_mirror_run(r, err);
    }
    if (rc == TSM_OK && r->progress.equal)
        opt->say(opt->ctx, "%" PRIu64 " points were there already", r->progress.equal);
    return rc == TSM_OK ? hand_over(r, err) : rc;
}

/* kept: slots of which an earlier run has left copies in the new group. */
static int run_part(struct tsm_move_mirror *r, uint64_t kept, struct tsm_err *err)
{
    struct tsm_move *m = r->move;
    int rc = drop_copies(m, kept, err);
    if (rc != TSM_OK)
        return rc;
    give_slots(m, r->portion.slots, r->source.group, r->target.group);
    r->stale = kept != 0;
    rc = tsm_move_step(m, 0, err);
    if (rc == TSM_OK)
        rc = try_part(r, true, err);
    for (int i = 1; rc == TSM_ESTOP || rc == TSM_ELOCKED; i++) {
        if (i == TRIES_MOST)
            return tsm_err_wrap(err, TSM_EBUSY, "nothing is lost, but %d tries have failed", i);
        m->opt->say(m->opt->ctx, "%s; comparing again", err->msg);
        rc = try_part(r, rc == TSM_ESTOP, err);
    }
    return rc;
}

static int move_part(struct tsm_move *m, uint64_t from, uint64_t slots, struct tsm_err *err)
{
    const struct tsm_move_options *opt = m->opt;
    const struct tsm_transit *t = &m->place.transit;
    uint64_t copies = t->copy_group == opt->to ? t->copy_slots : 0;
    uint64_t coming = t->slots & ~tsm_placement_slots(&m->place, opt->to);
    struct tsm_move_mirror r;
    if (m->place.tag.n)
        opt->say(opt->ctx, "%d of 64 parts: from group %" PRIu64 " to %" PRIu64,
                 __builtin_popcountll(slots), from, opt->to);
    else
        opt->say(opt->ctx, "from group %" PRIu64 " to %" PRIu64, from, opt->to);
    int rc = tsm_mirror_open(&r, m, from, slots, err);
    if (rc == TSM_OK)
        rc = tsm_mirror_check_empty(&r, coming & ~copies, err);
    if (rc == TSM_OK && !opt->dry_run)
        rc = run_part(&r, copies & slots, err);
    tsm_mirror_close(&r);
    return rc;
}

/* ---- all parts ------------------------------------------------------------------------------- */

/* Adds so many slots that go to a group: always one of the group that has most. */
static uint64_t add_slots(const struct tsm_placement *p, uint64_t to, uint64_t chosen,
                          uint64_t parts)
{
    for (; parts; parts--) {
        int most = 0;
        uint64_t best = 0;
        for (size_t i = 0; i < p->slots.n; i++) {
            uint64_t left = tsm_placement_slots(p, p->slots.items[i]) & ~chosen;
            if (p->slots.items[i] != to && __builtin_popcountll(left) > most) {
                most = __builtin_popcountll(left);
                best = left & -left;
            }
        }
        chosen |= best;
    }
    return chosen;
}

/* The slots of an unfinished move to the same group count, also those that have arrived. */
static uint64_t choose_slots(const struct tsm_move_options *opt, const struct tsm_placement *p)
{
    uint64_t parts = opt->parts ? opt->parts : p->slots.n;
    uint64_t begun = (uint64_t)__builtin_popcountll(p->transit.slots);
    uint64_t slots = p->transit.to == opt->to && begun <= parts
                         ? add_slots(p, opt->to, p->transit.slots, parts - begun)
                         : add_slots(p, opt->to, 0, parts);
    return opt->only ? slots & opt->only : slots;
}

static int check_groups(const struct tsm_group_map *map, const struct tsm_placement *p,
                        uint64_t slots, const struct tsm_group_entry *to, struct tsm_err *err)
{
    if (slots && to->draining)
        return tsm_err_set(err, TSM_EUSAGE, "group %" PRIu64 " is being drained", to->number);
    if (slots && tsm_group_is_copy(map, to))
        return tsm_err_set(err, TSM_EUSAGE, "group %" PRIu64 " is a restored copy of another group",
                           to->number);
    /* A node that has lost its log is in the map as a new group, too. */
    for (size_t i = 0; i < map->ngroups; i++) {
        const struct tsm_group_entry *g = &map->groups[i];
        for (size_t k = 0; k < g->nmembers && (slots & tsm_placement_slots(p, g->number)); k++)
            if (tsm_group_has_url(to, g->members[k].url))
                return tsm_err_set(err, TSM_EUSAGE,
                                   "groups %" PRIu64 " and %" PRIu64 " are the same machine",
                                   g->number, to->number);
    }
    return TSM_OK;
}

static int finish(struct tsm_move *m, struct tsm_err *err)
{
    if (m->opt->dry_run || !m->place.move)
        return TSM_OK;
    int rc = drop_copies(m, 0, err);
    return rc == TSM_OK ? tsm_move_end(m, err) : rc;
}

/* Repeating the move would not help, so it does not stay unfinished. */
static int refuse(struct tsm_move *m, struct tsm_err *err)
{
    struct tsm_err cause = {0};
    if (finish(m, &cause) != TSM_OK)
        m->opt->say(m->opt->ctx, "the copies stay until the next move: %s", cause.msg);
    return tsm_err_wrap(err, TSM_EQUERY, "the move would not be exact, so the points stay");
}

int tsm_move_run(const struct tsm_move_options *opt, const struct tsm_meta *meta,
                 const struct tsm_database *db, const struct tsm_placement *p, struct tsm_err *err)
{
    struct tsm_move m = {opt, tsm_portion_of(meta, db, p, 0), *p, .meta = meta};
    const struct tsm_group_map *map = &meta->map;
    memcpy(m.groups, p->slots.items, p->slots.n * sizeof *m.groups);
    m.place.slots.items = m.groups;
    m.place.transit.to = opt->to;
    m.place.transit.slots = choose_slots(opt, p);
    uint64_t slots = m.place.transit.slots & ~tsm_placement_slots(p, opt->to);
    if (!slots)
        opt->say(opt->ctx, "group %" PRIu64 " has it already", opt->to);
    int rc = check_groups(map, p, slots, tsm_group_find(map, opt->to), err);
    if (rc == TSM_OK && p->move && !opt->dry_run) /* shuts out the run that has begun it */
        rc = tsm_move_step(&m, 0, err);
    for (size_t i = 0; i < map->ngroups && rc == TSM_OK; i++) {
        uint64_t from = map->groups[i].number, part = slots & tsm_placement_slots(p, from);
        if (part)
            rc = move_part(&m, from, part, err);
    }
    if (rc == TSM_OK)
        rc = finish(&m, err);
    else if (rc == TSM_ECONFLICT || rc == TSM_EEXISTS)
        rc = refuse(&m, err);
    tsm_meta_release(&m.newer);
    return rc;
}
