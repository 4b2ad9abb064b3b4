/* query/change/map_change.c: carries out a change of the map (meta/meta_map.h). */
#include "query/change/change_place.h"

#include "meta/meta_growth.h"
#include "base/banned.h"

struct map_change {
    const struct tsm_change *change;
    struct tsm_map_edit edit;
    struct tsm_meta first; /* FOLLOW: meta.db of the first group */
    struct tsm_arena arena;
    struct tsm_texts dropped; /* a database and a policy in turn */
};

static int edit(void *ctx, struct tsm_meta *m, struct tsm_err *err)
{
    const struct map_change *c = ctx;
    tsm_map_forget_fences(&m->map, c->change->stored);
    return tsm_meta_edit(m, &c->edit, c->change->now, c->change->index, err);
}

static int grow(void *ctx, struct tsm_meta *m, struct tsm_err *err)
{
    const struct map_change *c = ctx;
    if (c->edit.kind == TSM_MAP_FOLLOW)
        return tsm_meta_follow_growth(m, &c->edit, err);
    return tsm_meta_edit(m, &c->edit, c->change->now, c->change->index, err);
}

static int drop(void *ctx, struct tsm_meta *m, struct tsm_err *err)
{
    struct map_change *c = ctx;
    int rc = tsm_meta_follow_check(m, &c->first, err);
    if (rc == TSM_OK)
        tsm_meta_follow_drops(m, &c->first, &c->arena, &c->dropped);
    return rc;
}

static int take_over(void *ctx, struct tsm_meta *m, struct tsm_err *err)
{
    const struct map_change *c = ctx;
    (void)err;
    tsm_map_forget_fences(&m->map, c->change->stored);
    tsm_meta_follow(m, &c->first, c->change->index);
    if (!c->change->rules.old_catalog) {
        tsm_meta_follow_limits(m, &c->first);
        return TSM_OK;
    }
    /* The group gets all this when it reports a higher level, as that changes the map. */
    m->credentials.n = 0;
    m->map.cluster = m->map.keeper = 0;
    for (size_t i = 0; i < m->map.ngroups; i++)
        m->map.groups[i].level = 0;
    return TSM_OK;
}

/* What was dropped goes first: a database may have been made again with the same name. */
static int follow(const struct tsm_change_place *place, struct map_change *c, struct tsm_err *err)
{
    int rc = tsm_meta_decode((const uint8_t *)c->edit.meta.p, c->edit.meta.n, &c->first, err);
    if (rc == TSM_OK)
        rc = place->change_meta(place->ctx, false, drop, c, err);
    for (size_t i = 0; i < c->dropped.n && rc == TSM_OK; i += 2)
        rc = place->drop(place->ctx, c->dropped.items[i], c->dropped.items[i + 1], 0, err);
    if (rc == TSM_OK)
        rc = place->change_meta(place->ctx, false, take_over, c, err);
    tsm_meta_release(&c->first);
    return rc;
}

int tsm_map_change_run(const struct tsm_change_place *place, const struct tsm_change *change,
                       struct tsm_err *err)
{
    struct map_change c = {.change = change};
    int rc = tsm_map_edit_decode(change->map, &c.arena, &c.edit, err);
    if (rc == TSM_OK && tsm_map_edit_only_adds(&c.edit))
        rc = place->grow_meta ? place->grow_meta(place->ctx, grow, &c, err)
                              : place->change_meta(place->ctx, false, grow, &c, err);
    else if (rc == TSM_OK && c.edit.kind == TSM_MAP_FOLLOW)
        rc = follow(place, &c, err);
    else if (rc == TSM_OK)
        rc = place->change_meta(place->ctx, false, edit, &c, err);
    tsm_arena_release(&c.arena);
    return rc;
}
