/* store/read/share.c: looks at the tag by which a measurement is split. */
#include "store/read/share.h"

#include "store/read/tag_lookup.h"
#include "base/banned.h"

struct tsm_share_rule tsm_share_rule(const struct tsm_share *s, struct tsm_str measurement)
{
    const struct tsm_placement *p = s->db ? tsm_placement_find(s->db, measurement) : NULL;
    uint64_t own = p ? tsm_placement_slots(p, s->group) : 0;
    if (!p || (size_t)__builtin_popcountll(own) == p->slots.n)
        return (struct tsm_share_rule){NULL, UINT64_MAX};
    return (struct tsm_share_rule){p, own};
}

bool tsm_share_is_split(const struct tsm_share *s, struct tsm_str measurement)
{
    const struct tsm_placement *p = s->db ? tsm_placement_find(s->db, measurement) : NULL;
    return p && p->tag.n;
}

static uint64_t hides_value(const struct tsm_share_rule *rule, struct tsm_str value)
{
    return (uint64_t)1 << tsm_placement_slot(rule->place, value) & ~rule->own;
}

uint64_t tsm_share_hides(const struct tsm_share_rule *rule, const struct tsm_tag_list *tags)
{
    return rule->place ? hides_value(rule, tsm_tag_value(tags->items, tags->n, rule->place->tag))
                       : 0;
}

bool tsm_share_has_all(const struct tsm_share_rule *rule, const struct tsm_reader *r,
                       const struct tsm_index_measurement *m, const struct tsm_index_tag *tags,
                       size_t ntags)
{
    struct tsm_index_tag by = {0};
    struct tsm_arena a = {0};
    if (!rule->place)
        return true;
    for (size_t i = 0; i < ntags; i++)
        if (tsm_str_eq(tags[i].name, rule->place->tag))
            by = tags[i];
    bool has = by.nseries == m->nseries || !hides_value(rule, TSM_STR(""));
    for (uint32_t v = 0; v < by.nvalues && has; v++) {
        struct tsm_str value;
        has = tsm_tag_lookup_value(r, m, &by, v, &a, &value, NULL) == TSM_OK &&
              !hides_value(rule, value);
    }
    tsm_arena_release(&a);
    return has;
}
