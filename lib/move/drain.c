/* move/drain.c: empties a group, one measurement after the other. */
#include <inttypes.h>

#include "base/time.h"
#include "meta/placements.h"
#include "move/move.h"
#include "move/strays.h"
#include "base/banned.h"

#define READY_TIMEOUT (5 * TSM_SEC)

/* Free bytes for each measurement that the group would have. */
static double room_of(const struct tsm_meta *m, const struct tsm_group_entry *g)
{
    uint64_t least = UINT64_MAX, measurements = 1 + tsm_placements_count_all(m, g->number);
    for (size_t i = 0; i < g->nmembers; i++)
        least = g->members[i].free < least ? g->members[i].free : least;
    return (double)least / (double)measurements;
}

static bool is_up(const struct tsm_move_options *opt, const struct tsm_group_map *map,
                  const struct tsm_group_entry *g)
{
    const struct tsm_client_request r = {
        .path = "/cluster/status?ready=true", .get = true, .timeout = READY_TIMEOUT};
    struct tsm_target *t = NULL;
    struct tsm_err err;
    bool up = tsm_target_of_group(map, g, &opt->client, NULL, &t, &err) == TSM_OK &&
              tsm_target_call(t, &r, NULL, &err) == TSM_OK;
    tsm_target_free(t);
    return up;
}

/* The group of an unfinished move, or the one with the most room; 0: there is none. A group that is
 * down comes last. */
static uint64_t choose_heir(const struct tsm_move_options *opt, const struct tsm_meta *m,
                            const struct tsm_placement *p, uint64_t from)
{
    uint64_t best = 0;
    double most = -2;
    for (size_t i = 0; i < m->map.ngroups; i++) {
        const struct tsm_group_entry *g = &m->map.groups[i];
        if (g->number == from || g->draining || tsm_group_is_copy(&m->map, g) || !g->nmembers)
            continue;
        if (g->number == p->transit.to)
            return g->number;
        double room = room_of(m, g);
        if (room > most && !is_up(opt, &m->map, g))
            room = -1;
        if (room > most) {
            most = room;
            best = g->number;
        }
    }
    return best;
}

static bool concerns(const struct tsm_placement *p, uint64_t group)
{
    return tsm_placement_has(p, group) || p->transit.copy_group == group || p->transit.to == group;
}

static int move_rule(const struct tsm_move_options *opt, struct tsm_str database,
                     struct tsm_err *err)
{
    struct tsm_str all = TSM_STR("");
    uint64_t to = opt->to;
    const struct tsm_map_edit e = {.kind = TSM_MAP_SET,
                                   .database = database,
                                   .measurements = {&all, 1, 1},
                                   .slots = {&to, 1, 1}};
    opt->say(opt->ctx, "new measurements of %.*s go to group %" PRIu64, (int)database.n, database.p,
             to);
    return opt->dry_run ? TSM_OK : opt->edit_map(opt->ctx, &e, err);
}

static int move_away(struct tsm_move_options opt, const struct tsm_meta *m,
                     const struct tsm_database *db, const struct tsm_placement *p, uint64_t group,
                     struct tsm_err *err)
{
    opt.to = choose_heir(&opt, m, p, group);
    opt.only = tsm_placement_slots(p, group);
    if (!opt.to)
        return tsm_err_set(err, TSM_EQUERY, "no other group takes points");
    if (!p->measurement.n)
        return move_rule(&opt, db->name, err);
    if (!opt.only) { /* it has only copies: a move of nothing drops them */
        opt.to = p->slots.items[0];
        opt.only = 1;
    }
    opt.say(opt.ctx, "%.*s.%.*s", (int)db->name.n, db->name.p, (int)p->measurement.n,
            p->measurement.p);
    int rc = tsm_move_run(&opt, m, db, p, err);
    if (rc == TSM_OK || rc == TSM_ENOTFOUND)
        return TSM_OK;
    return tsm_err_wrap(err, rc, "%.*s.%.*s", (int)db->name.n, db->name.p, (int)p->measurement.n,
                        p->measurement.p);
}

/* Moves the first thing that the group has. A dry run changes nothing, so it goes through all. */
static int move_next(const struct tsm_move_options *opt, const struct tsm_meta *m, uint64_t group,
                     bool *moved, struct tsm_err *err)
{
    int rc = TSM_OK;
    *moved = false;
    for (size_t i = 0; i < m->ndatabases; i++) {
        const struct tsm_database *db = &m->databases[i];
        for (size_t k = 0; k < db->nplacements && rc == TSM_OK && !*moved; k++)
            if (concerns(&db->placements[k], group)) {
                rc = move_away(*opt, m, db, &db->placements[k], group, err);
                *moved = !opt->dry_run;
            }
    }
    return rc;
}

struct leftover {
    int code;
    struct tsm_err *err;
};

static void note_leftover(void *leftover, const struct tsm_strays *s)
{
    struct leftover *l = leftover;
    if (l->code == TSM_OK)
        l->code = tsm_strays_check(s, l->err);
}

/* The map says nothing of a database or policy that only this group has. */
static int check_leftovers(const struct tsm_move_options *opt, const struct tsm_meta *m,
                           const struct tsm_group_entry *g, struct tsm_err *err)
{
    struct leftover l = {TSM_OK, err};
    int rc = tsm_strays_each(m, g, &opt->client, note_leftover, &l, err);
    rc = rc == TSM_OK ? l.code : rc == TSM_EMOVED ? TSM_EBUSY : rc;
    return rc == TSM_OK ? rc : tsm_err_wrap(err, rc, "group %" PRIu64, g->number);
}

int tsm_move_drain(const struct tsm_move_options *opt, uint64_t group, struct tsm_err *err)
{
    const struct tsm_map_edit e = {.kind = TSM_MAP_DRAIN, .group = group, .state = 1};
    int rc = opt->dry_run ? TSM_OK : opt->edit_map(opt->ctx, &e, err);
    bool first = false;
    for (bool moved = true; moved && rc == TSM_OK;) {
        struct tsm_meta m;
        rc = opt->get_map(opt->ctx, &m, err);
        if (rc != TSM_OK)
            return rc;
        const struct tsm_group_entry *g = tsm_group_find(&m.map, group);
        first = g && g->id == m.map.keeper;
        rc = g && (g->draining || opt->dry_run)
                 ? move_next(opt, &m, group, &moved, err)
                 : tsm_err_set(err, TSM_EQUERY, "the drain was cancelled");
        if (rc == TSM_OK && !moved && !first && g && g->nmembers)
            rc = check_leftovers(opt, &m, g, err);
        tsm_meta_release(&m);
    }
    if (rc == TSM_OK && !opt->dry_run && first)
        opt->say(opt->ctx, "group %" PRIu64 " owns nothing, but has the map: keep it running",
                 group);
    else if (rc == TSM_OK && !opt->dry_run)
        opt->say(opt->ctx,
                 "group %" PRIu64
                 " owns nothing: check 'strays', stop it, then run 'forget %" PRIu64 "'",
                 group, group);
    return rc;
}
