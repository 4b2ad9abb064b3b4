/* meta/split_fields.c: most points have the measurement, shard and fields of the one before. */
#include "meta/split_fields.h"

#include <stdckdint.h>

#include "base/alloc.h"
#include "base/pack.h"
#include "base/time.h"
#include "base/banned.h"

void tsm_split_fields_shard(const struct tsm_rp *rp, int64_t t, int64_t *start, int64_t *end)
{
    const struct tsm_shard_group *g = tsm_rp_group_at(rp, t);
    *start = g ? g->start : tsm_time_truncate(t, rp->shard_group_duration);
    if (g)
        *end = g->end;
    else if (ckd_add(end, *start, rp->shard_group_duration))
        *end = INT64_MAX;
    tsm_rp_group_range(rp, t, start, end);
}

static void pack_key(struct tsm_buf *out, const struct tsm_rp *rp, struct tsm_str measurement,
                     struct tsm_str field, int64_t start)
{
    tsm_pack_number(out, rp->created);
    tsm_pack_number(out, (uint64_t)start);
    tsm_pack_text(out, measurement);
    tsm_pack_text(out, field);
}

void tsm_split_field_key(struct tsm_buf *out, const struct tsm_rp *rp, struct tsm_str measurement,
                         struct tsm_str field, int64_t time)
{
    int64_t start, end;
    tsm_split_fields_shard(rp, time, &start, &end);
    pack_key(out, rp, measurement, field, start);
}

struct walk {
    const struct tsm_placement *placement;
    int64_t time, start, end;
    const struct tsm_point *before; /* of the same measurement and shard; or NULL */
    struct tsm_buf key;
};

static uint32_t find_item(struct tsm_split_fields *s, struct walk *w, struct tsm_str name)
{
    tsm_buf_reset(&w->key);
    pack_key(&w->key, s->rp, w->placement->measurement, name, w->start);
    size_t at = tsm_name_set_find(&s->keys, tsm_buf_view(&w->key), 0);
    if (at == SIZE_MAX) {
        at = tsm_name_set_add(&s->keys, tsm_arena_str(&s->arena, tsm_buf_view(&w->key)), 0);
        TSM_GROW(s->items, s->n + 1, s->cap);
        s->items[s->n++] = (struct tsm_split_field){
            w->placement, {s->rp->created, name, w->time, w->time, 0}, w->start, w->end, 0};
    }
    return (uint32_t)at + 1;
}

static void add_point(struct tsm_split_fields *s, struct walk *w, const struct tsm_points *points,
                      const struct tsm_point *p)
{
    if (!s->of)
        s->of = tsm_calloc(points->nfields + 1, sizeof *s->of);
    if (w->time < w->start || w->time >= w->end) {
        tsm_split_fields_shard(s->rp, w->time, &w->start, &w->end);
        w->before = NULL;
    }
    for (uint32_t i = 0; i < p->nfields; i++) {
        const struct tsm_field *f = &points->fields[p->first_field + i];
        uint32_t item = w->before && i < w->before->nfields ? s->of[w->before->first_field + i] : 0;
        if (!item || !tsm_str_eq(s->items[item - 1].span.field, f->name))
            item = find_item(s, w, f->name);
        struct tsm_split_field *found = &s->items[item - 1];
        found->types |= 1u << f->type;
        found->span.tmin = w->time < found->span.tmin ? w->time : found->span.tmin;
        found->span.tmax = w->time > found->span.tmax ? w->time : found->span.tmax;
        s->of[p->first_field + i] = item;
    }
    w->before = p;
}

void tsm_split_fields_find(const struct tsm_database *db, struct tsm_str rp,
                           const struct tsm_points *points, int64_t now, struct tsm_split_fields *s)
{
    struct walk w = {0};
    struct tsm_str last = {0};
    *s = (struct tsm_split_fields){.db = db,
                                   .rp = db && db->placed.split ? tsm_meta_rp(db, rp) : NULL};
    for (size_t i = 0; i < points->n && s->rp; i++) {
        const struct tsm_point *p = &points->points[i];
        struct tsm_str name = tsm_series_measurement(p->raw_key);
        if (!last.p || !tsm_str_eq(name, last)) {
            w.placement = tsm_placement_find(db, tsm_line_measurement(p->raw_key, &s->arena));
            w.before = NULL;
            last = name;
        }
        w.time = p->time == TSM_TIME_OPEN ? now : p->time;
        if (w.placement && w.placement->tag.n)
            add_point(s, &w, points, p);
    }
    tsm_buf_release(&w.key);
}

void tsm_split_fields_release(struct tsm_split_fields *s)
{
    tsm_free(s->items);
    tsm_free(s->of);
    tsm_name_set_release(&s->keys);
    tsm_arena_release(&s->arena);
    *s = (struct tsm_split_fields){0};
}

size_t tsm_split_fields_rounds(const struct tsm_split_fields *s, const struct tsm_points *points,
                               size_t *ends, size_t most)
{
    size_t n = 0, start = 0;
    bool mixed = false;
    for (size_t i = 0; i < s->n; i++)
        mixed = mixed || __builtin_popcount(s->items[i].types) > 1;
    struct seen {
        unsigned types;
        size_t point; /* that has brought the last of them */
    } *all = mixed ? tsm_calloc(s->n + 1, sizeof *all) : NULL;
    for (size_t i = 0; i < points->n && mixed && n + 1 < most; i++) {
        const struct tsm_point *p = &points->points[i];
        for (uint32_t k = p->first_field; k < p->first_field + p->nfields && s->of[k]; k++) {
            struct seen *seen = &all[s->of[k]];
            unsigned type = 1u << points->fields[k].type;
            if (seen->types & type)
                continue;
            if (seen->types && seen->point >= start && i > start)
                ends[n++] = start = i;
            *seen = (struct seen){seen->types | type, i};
        }
    }
    tsm_free(all);
    ends[n++] = points->n;
    return n;
}
