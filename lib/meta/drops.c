/* meta/drops.c: lists each group's unconfirmed drops, as DATABASE/ or DATABASE/POLICY. */
#include "meta/drops.h"

#include <inttypes.h>

#include "meta/meta_rules.h"
#include "meta/placements.h"
#include "base/banned.h"

static struct tsm_str name_of(struct tsm_arena *a, struct tsm_str database, struct tsm_str rp)
{
    return tsm_str_of(
        tsm_arena_printf(a, "%.*s/%.*s", (int)database.n, database.p, (int)rp.n, rp.n ? rp.p : ""));
}

void tsm_drops_note(struct tsm_meta *m, struct tsm_str database, struct tsm_str rp, uint64_t index)
{
    const struct tsm_database *db = tsm_meta_database(m, database);
    if (!db || (rp.n && !tsm_meta_rp(db, rp)))
        return;
    for (size_t i = 0; i < m->map.ngroups; i++) {
        struct tsm_group_entry *g = &m->map.groups[i];
        struct tsm_texts *l = &g->unconfirmed;
        /* A group that is alone takes new measurements without placing them. */
        bool holds = m->map.ngroups == 1 || !g->told || tsm_placements_count(db, g->number);
        if (!holds || g->id == m->map.keeper)
            continue;
        TSM_META_ROOM(&m->arena, l->items, l->n, l->cap);
        l->items[l->n++] = name_of(&m->arena, database, rp);
        g->last_drop = index;
    }
}

int tsm_drops_check(const struct tsm_meta *m, struct tsm_str database, struct tsm_str rp,
                    struct tsm_err *err)
{
    struct tsm_arena a = {0};
    struct tsm_str whole = name_of(&a, database, TSM_STR("")), policy = name_of(&a, database, rp);
    int rc = TSM_OK;
    for (size_t i = 0; i < m->map.ngroups; i++) {
        const struct tsm_group_entry *g = &m->map.groups[i];
        for (size_t k = 0; k < g->unconfirmed.n && rc == TSM_OK; k++) {
            struct tsm_str name = g->unconfirmed.items[k];
            if (tsm_str_eq(name, whole) || tsm_str_eq(name, policy))
                rc = tsm_err_set(err, TSM_EMOVED,
                                 "group %" PRIu64 " has not confirmed the drop of %.*s yet: try "
                                 "again when that group is back, or after tsm-cluster forget",
                                 g->number, (int)(name.n - (name.n == whole.n)), name.p);
        }
    }
    tsm_arena_release(&a);
    return rc;
}

void tsm_drops_confirm(struct tsm_group_map *map, const struct tsm_map_edit *e)
{
    for (size_t i = 0; i < map->ngroups; i++) {
        struct tsm_group_entry *g = &map->groups[i];
        if (g->id == e->group && g->last_drop == e->after)
            g->unconfirmed.n = g->last_drop = 0;
    }
}
