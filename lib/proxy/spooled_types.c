/* proxy/spooled_types.c: keeps, per spool, the last sequence number of each field and type. */
#include "proxy/spooled_types.h"

#include "base/alloc.h"
#include "base/pack.h"
#include "base/banned.h"

/* The kind of a name is its type, plus AGREED if the map has that. On the way into a spool the
 * position of the lane is added, times KINDS. */
enum { AGREED = TSM_TYPES, KINDS = 2 * TSM_TYPES };

static struct tsm_str key_of(const struct tsm_split_field *f, struct tsm_buf *key)
{
    tsm_buf_reset(key);
    tsm_pack_number(key, f->span.policy);
    tsm_pack_text(key, f->placement->measurement);
    tsm_pack_text(key, f->span.field);
    return tsm_buf_view(key);
}

static bool is_agreed(const struct tsm_split_field *f)
{
    uint8_t type = tsm_types_agreed(f->placement->types, &f->span);
    return type != TSM_TYPE_FREE && f->types == 1u << type;
}

static size_t add_name(struct tsm_name_set *set, struct tsm_arena *a, struct tsm_str name,
                       unsigned kind)
{
    size_t at = tsm_name_set_find(set, name, kind);
    return at != SIZE_MAX ? at : tsm_name_set_add(set, tsm_arena_str(a, name), kind);
}

static void add_field(struct tsm_spooled_types *t, const struct tsm_split_field *f, unsigned lane,
                      struct tsm_buf *key)
{
    unsigned kind = lane * KINDS + (is_agreed(f) ? AGREED : 0);
    for (unsigned type = 0; type < TSM_TYPES; type++)
        if (f->types >> type & 1)
            add_name(&t->fields, &t->arena, key_of(f, key), kind + type);
}

void tsm_spooled_types_add(struct tsm_spooled_types *t, struct tsm_group_lanes *l,
                           const struct tsm_split_fields *s, const struct tsm_points *points,
                           const uint64_t *groups)
{
    if (!s->n)
        return;
    struct tsm_buf key = {0};
    uint64_t *added = tsm_calloc(s->n + 1, sizeof *added); /* for which group last */
    for (unsigned lane = 0; lane < atomic_load(&l->n); lane++) {
        for (size_t i = 0; i < points->n; i++) {
            const uint32_t *of = s->of + points->points[i].first_field;
            if (groups[i] != l->all[lane]->number)
                continue;
            for (uint32_t k = 0; k < points->points[i].nfields && of[k]; k++) {
                if (added[of[k]] != groups[i])
                    add_field(t, &s->items[of[k] - 1], lane, &key);
                added[of[k]] = groups[i];
            }
        }
    }
    tsm_free(added);
    tsm_buf_release(&key);
}

void tsm_spooled_types_note(struct tsm_spooled_types *t, struct tsm_group_lanes *l)
{
    for (size_t i = 0; i < t->fields.n;) {
        unsigned lane = t->fields.items[i].kind / KINDS;
        struct tsm_lane_types *has = &l->all[lane]->types;
        struct tsm_queue_state state;
        pthread_mutex_lock(&has->mutex);
        tsm_queue_state(l->all[lane]->lane.queue, &state);
        if (has->newest <= state.spool_last - state.spool_parcels) {
            tsm_name_set_release(&has->fields);
            tsm_arena_release(&has->arena);
        }
        has->newest = state.spool_last;
        for (; i < t->fields.n && t->fields.items[i].kind / KINDS == lane; i++) {
            const struct tsm_name *f = &t->fields.items[i];
            size_t at = add_name(&has->fields, &has->arena, f->s, f->kind % KINDS);
            TSM_GROW(has->last, at + 1, has->cap);
            has->last[at] = has->newest;
        }
        pthread_mutex_unlock(&has->mutex);
    }
    tsm_name_set_release(&t->fields);
    tsm_arena_release(&t->arena);
}

bool tsm_spooled_types_change(const struct tsm_split_fields *s)
{
    for (size_t i = 0; i < s->n; i++) {
        const struct tsm_split_field *f = &s->items[i];
        struct tsm_type_span span = f->span;
        span.type = (uint8_t)__builtin_ctz(f->types);
        if (f->types != 1u << span.type ||
            tsm_types_other(f->placement->types, &span) != TSM_TYPE_FREE)
            return true;
    }
    return false;
}

/* Two types that the map has are in different shards. */
static void find_other(const struct tsm_lane_types *has, const struct tsm_split_field *f,
                       struct tsm_str key, uint64_t *last)
{
    for (unsigned kind = 0, end = is_agreed(f) ? AGREED : KINDS; kind < end; kind++) {
        if (f->types == 1u << kind % TSM_TYPES)
            continue;
        size_t at = tsm_name_set_find(&has->fields, key, kind);
        if (at != SIZE_MAX && has->last[at] > *last)
            *last = has->last[at];
    }
}

void tsm_spooled_types_find(struct tsm_group_lanes *l, const struct tsm_split_fields *s,
                            uint64_t after[TSM_PROXY_GROUPS_MOST])
{
    struct tsm_buf key = {0};
    for (size_t lane = 0; lane < atomic_load(&l->n); lane++) {
        struct tsm_lane_types *has = &l->all[lane]->types;
        after[lane] = 0;
        pthread_mutex_lock(&has->mutex);
        for (size_t i = 0; i < s->n && has->fields.n; i++)
            find_other(has, &s->items[i], key_of(&s->items[i], &key), &after[lane]);
        pthread_mutex_unlock(&has->mutex);
    }
    tsm_buf_release(&key);
}
