/* proxy/edits.c: routes the steps of an edit without keeping state. The client's token has a part
 * "_GROUP-TOKEN" for each group with a watch. */
#include "proxy/edits.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "proxy/router.h"
#include "base/banned.h"

#define GROUP_PREFIX "_%" PRIu64 "-"

struct step {
    struct tsm_group_lanes *lanes;
    const struct tsm_edit_request *e;
    const struct tsm_meta *meta;
    const struct tsm_database *db;
    enum tsm_edit_blocks blocks; /* what the claim blocks in the current group */
    enum tsm_canary_step canary; /* the canary step for the current group */
};

/* Returns a group's part of the token, which is empty if the group has no watch. */
static struct tsm_str token_of(struct tsm_str all, uint64_t group)
{
    char prefix[32];
    size_t n = (size_t)snprintf(prefix, sizeof prefix, GROUP_PREFIX, group);
    const char *p = all.n ? memmem(all.p, all.n, prefix, n) : NULL;
    if (!p)
        return TSM_STR("");
    struct tsm_str rest = tsm_str(p + n, all.n - (size_t)(p + n - all.p));
    const char *end = memchr(rest.p, '_', rest.n);
    return end ? tsm_str(rest.p, (size_t)(end - rest.p)) : rest;
}

/* Group 0 means the metadata group, while there is no map. */
static int send_to(const struct step *s, uint64_t group, struct tsm_str body, struct tsm_buf *token,
                   struct tsm_err *err)
{
    const struct tsm_edit_request *e = s->e;
    const struct tsm_lane *lane = tsm_group_lane(s->lanes, group);
    char map[TSM_MAP_VERSION_SIZE] = "", number[24], edit[24], blocks = (char)('0' + s->blocks);
    char canary = (char)('0' + s->canary);
    if (!lane)
        return tsm_err_set(err, TSM_EBUSY, "group %" PRIu64 " has no members", group);
    if (group)
        tsm_map_version_print(&s->meta->map, map);
    snprintf(edit, sizeof edit, "%" PRIu64, e->claim.edit);
    snprintf(number, sizeof number, "%" PRIu64, e->number);
    const struct tsm_client_parameter p[] = {
        {"step", tsm_edit_step_name(e->step)},
        {"db", e->to.database},
        {"rp", e->to.rp},
        {"watch", group ? token_of(e->token, group) : e->token},
        {"number", tsm_str_of(number)},
        {"edit", tsm_str_of(edit)},
        {"claim", tsm_str(&blocks, 1)},
        {"canary", tsm_str(&canary, 1)},
        {"limits", tsm_str_of(e->to.ignore_limits ? "ignore" : "")},
        {"map", tsm_str_of(map)},
    };
    const struct tsm_client_request r = {.path = "/edit",
                                         .parameters = p,
                                         .nparameters = sizeof p / sizeof *p,
                                         .body = body,
                                         .repeatable = true};
    int rc = tsm_target_call(lane->target, &r, token, err);
    return rc == TSM_OK || !group ? rc : tsm_err_wrap(err, rc, "group %" PRIu64, group);
}

/* Any group may get a new measurement, unless it is down. Only owners get the claim: an edit that
 * goes on after a kill would not find the others to end it. */
static int watch_in(struct step *s, uint64_t group, struct tsm_buf *token, struct tsm_err *err)
{
    bool owns = false, unplaced = false, concerned = token_of(s->e->token, group).n > 0;
    struct tsm_buf part = {0};
    for (size_t i = 0; i < s->e->nmeasurements; i++) {
        const struct tsm_placement *p = tsm_placement_find(s->db, s->e->measurements[i]);
        if (p && p->move)
            return tsm_err_set(err, TSM_EBUSY, "%.*s is moving to another group: finish that first",
                               (int)p->measurement.n, p->measurement.p);
        owns |= p ? tsm_placement_has(p, group) : s->meta->map.ngroups == 1;
        unplaced |= !p;
    }
    s->blocks = owns ? s->e->claim.blocks : TSM_BLOCKS_NOTHING;
    s->canary = owns || unplaced ? s->e->claim.canary : TSM_CANARY_NONE;
    int rc = owns || unplaced || concerned ? send_to(s, group, s->e->body, &part, err) : TSM_OK;
    if (rc == TSM_OK && part.len)
        tsm_buf_printf(token, GROUP_PREFIX "%s", group, tsm_buf_cstr(&part));
    tsm_buf_release(&part);
    return !owns && rc != TSM_EMOVED && tsm_is_passing(rc) ? TSM_OK : rc;
}

/* A group that misses this keeps the claim, and refuses edits and deletes. So its error counts. */
static int end_watches(const struct step *s, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < s->meta->map.ngroups; i++) {
        uint64_t group = s->meta->map.groups[i].number;
        struct tsm_err cause;
        int ended = token_of(s->e->token, group).n ? send_to(s, group, s->e->body, NULL, &cause)
                                                   : TSM_OK;
        if (ended != TSM_OK)
            rc = tsm_err_set(err, ended, "%s", cause.msg);
    }
    return rc;
}

/* Sends one group its points or spans. `groups` has the owner of each point or span. */
static int send_share(const struct step *s, const uint64_t *groups, uint64_t group,
                      struct tsm_err *err)
{
    const struct tsm_edit_request *e = s->e;
    struct tsm_series_span *spans = tsm_calloc(e->removal.n + 1, sizeof *spans);
    struct tsm_removal share = e->removal;
    struct tsm_buf body = {0};
    share.spans = spans;
    share.n = 0;
    for (size_t i = 0; i < e->removal.n; i++)
        if (groups[i] == group)
            spans[share.n++] = e->removal.spans[i];
    if (share.n)
        tsm_removal_encode(&share, SIZE_MAX, &body);
    for (size_t i = 0; i < e->points.n; i++)
        if (groups[i] == group) {
            tsm_buf_str(&body, e->points.points[i].text);
            tsm_buf_byte(&body, '\n');
        }
    int rc = body.len ? send_to(s, group, tsm_buf_view(&body), NULL, err) : TSM_OK;
    tsm_buf_release(&body);
    tsm_free(spans);
    return rc;
}

static int take_map(struct step *s, struct tsm_err *err)
{
    const struct tsm_meta *m;
    int rc = tsm_group_lanes_map(s->lanes, &m, err);
    if (rc != TSM_OK)
        return rc;
    tsm_meta_unref(s->meta);
    s->meta = m;
    s->db = tsm_meta_database(m, s->e->to.database);
    return s->db ? TSM_OK : tsm_err_set(err, TSM_EQUERY, "the database was dropped");
}

static int route(const struct step *s, struct tsm_routing *routing, struct tsm_err *err)
{
    const struct tsm_removal *r = &s->e->removal;
    struct tsm_points keys = {.points = tsm_calloc(r->n + 1, sizeof *keys.points), .n = r->n};
    for (size_t i = 0; i < r->n; i++)
        keys.points[i].raw_key = r->spans[i].series;
    tsm_route(s->db, r->n ? &keys : &s->e->points, routing);
    tsm_points_release(&keys);
    bool lacks = routing->closed;
    for (size_t i = 0; i < r->n + s->e->points.n; i++)
        lacks |= !tsm_group_find(&s->meta->map, routing->groups[i]);
    return lacks ? tsm_err_set(err, TSM_EMOVED, "no group takes these points now") : TSM_OK;
}

static int divide(struct step *s, struct tsm_placer *placer, struct tsm_err *err)
{
    struct tsm_routing routing = {0};
    int rc = route(s, &routing, err);
    if (routing.missing.n) {
        rc = tsm_placer_place(placer, s->e->to.database, routing.missing, err);
        if (rc == TSM_OK)
            rc = take_map(s, err);
        if (rc == TSM_OK)
            rc = route(s, &routing, err);
    }
    for (size_t i = 0; rc == TSM_OK && i < s->meta->map.ngroups; i++)
        rc = send_share(s, routing.groups, s->meta->map.groups[i].number, err);
    tsm_routing_release(&routing);
    return rc;
}

/* A group that is being drained gets no new measurement. */
static int copy_placement(const struct step *s, struct tsm_placer *placer,
                          const struct tsm_placement *from, struct tsm_err *err)
{
    const struct tsm_group_entry *g = tsm_group_find(&s->meta->map, from->slots.items[0]);
    struct tsm_str name = s->e->plan.target;
    struct tsm_map_edit e = {.kind = from->tag.n ? TSM_MAP_SET : TSM_MAP_PLACE,
                             .database = s->e->to.database,
                             .measurements = {&name, 1, 1},
                             .tag = from->tag,
                             .state = from->tag.n > 0};
    if (from->tag.n)
        e.slots = from->slots;
    else if (g && !g->draining)
        e.group = g->id;
    return tsm_placer_edit(placer, &e, err);
}

/* A target that has a placement may have points, and so keeps it. */
static int keep_placement(struct step *s, struct tsm_placer *placer, struct tsm_buf *warning,
                          struct tsm_err *err)
{
    const struct tsm_edit_plan *plan = &s->e->plan;
    if (!plan->source.n || !plan->target.n)
        return TSM_OK;
    const struct tsm_placement *from = tsm_placement_find(s->db, plan->source);
    const struct tsm_placement *to = tsm_placement_find(s->db, plan->target);
    if (from && !to && !plan->dry_run) {
        int rc = copy_placement(s, placer, from, err);
        /* The target's first writer may have placed it meanwhile. */
        if (rc == TSM_OK || take_map(s, &(struct tsm_err){0}) != TSM_OK ||
            !(to = tsm_placement_find(s->db, plan->target)))
            return rc;
        from = tsm_placement_find(s->db, plan->source);
    }
    if (from && to && from->tag.n && (!to->tag.n || tsm_str_eq(to->tag, plan->tag)))
        tsm_buf_printf(
            warning,
            "%.*s is split by %.*s, but the edited points all go to one group: to split them, run "
            "tsm-cluster place DATABASE.NEW --by TAG, and rename the measurement to NEW",
            (int)plan->source.n, plan->source.p, (int)from->tag.n, from->tag.p);
    return TSM_OK;
}

int tsm_proxy_edit(struct tsm_group_lanes *lanes, struct tsm_placer *placer,
                   const struct tsm_edit_request *e, struct tsm_buf *token, struct tsm_err *err)
{
    struct step s = {.lanes = lanes, .e = e, .blocks = e->claim.blocks, .canary = e->claim.canary};
    int rc = take_map(&s, err);
    if (rc == TSM_OK && e->step == TSM_STEP_PREPARE)
        rc = keep_placement(&s, placer, token, err);
    else if (rc == TSM_OK && !s.meta->map.ngroups)
        rc = send_to(&s, 0, e->body, token, err);
    else if (rc == TSM_OK && e->step != TSM_STEP_WATCH)
        rc = divide(&s, placer, err);
    else if (rc == TSM_OK && !e->nmeasurements)
        rc = end_watches(&s, err);
    else
        for (size_t i = 0; rc == TSM_OK && i < s.meta->map.ngroups; i++)
            rc = watch_in(&s, s.meta->map.groups[i].number, token, err);
    tsm_meta_unref(s.meta);
    return rc;
}
