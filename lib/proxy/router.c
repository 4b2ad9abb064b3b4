/* proxy/router.c: looks at the measurement of each point, and at a tag when it is split. */
#include "proxy/router.h"

#include "base/alloc.h"
#include "base/names.h"
#include "meta/meta_rules.h"
#include "base/banned.h"

static void note_missing(struct tsm_routing *r, struct tsm_name_set *seen, struct tsm_str name)
{
    struct tsm_texts *l = &r->missing;
    if (tsm_name_set_add(seen, name, 0) < l->n)
        return;
    TSM_META_ROOM(&r->arena, l->items, l->n, l->cap);
    l->items[l->n++] = tsm_arena_str(&r->arena, name);
}

void tsm_route(const struct tsm_database *db, const struct tsm_points *points,
               struct tsm_routing *out)
{
    struct tsm_str last = {0};
    const struct tsm_placement *p = NULL;
    struct tsm_tag_list tags = {0};
    struct tsm_name_set seen = {0};
    TSM_GROW(out->groups, points->n + 1, out->cap);
    out->missing = (struct tsm_texts){0};
    out->closed = false;
    for (size_t i = 0; i < points->n; i++) {
        struct tsm_str key = points->points[i].raw_key, name = tsm_series_measurement(key);
        if (!last.p || !tsm_str_eq(name, last)) { /* mostly the one before */
            struct tsm_str plain = tsm_line_measurement(key, &out->arena);
            p = tsm_placement_find(db, plain);
            if (!p)
                note_missing(out, &seen, plain);
            last = name;
        }
        size_t slot = p ? tsm_placement_slot_of(p, key, &tags, &out->arena) : 0;
        out->groups[i] = p ? p->slots.items[slot] : 0;
        out->closed = out->closed || (p && p->closed >> slot & 1);
    }
    tsm_name_set_release(&seen);
    tsm_tag_list_release(&tags);
}

void tsm_routing_release(struct tsm_routing *r)
{
    tsm_free(r->groups);
    tsm_arena_release(&r->arena);
    *r = (struct tsm_routing){0};
}
