/* meta/agreed_types.c: encodes and searches tables of field types. A table begins with the offsets
 * of its spans, which allows a binary search. */
#include "meta/agreed_types.h"

#include "base/pack.h"
#include "base/sort.h"
#include "codec/values.h"
#include "meta/level.h"
#include "meta/meta_rules.h"
#include "base/banned.h"

enum {
    OFFSET = 4,
    TABLES_MOST = 2 << 20, /* bytes in the map, which other groups take over as one entry */
};

/* ---- tables ---------------------------------------------------------------------------------- */

static size_t offset_of(struct tsm_str table, size_t i)
{
    return tsm_get_be32((const uint8_t *)table.p + i * OFFSET);
}

static size_t count(struct tsm_str table)
{
    return table.n >= OFFSET && offset_of(table, 0) < table.n ? offset_of(table, 0) / OFFSET : 0;
}

static bool get(struct tsm_str table, size_t i, struct tsm_type_span *s)
{
    uint64_t from = 0, to = 0;
    if (i >= count(table) || offset_of(table, i) > table.n)
        return false;
    const uint8_t *p = (const uint8_t *)table.p;
    struct tsm_unpacker u = {p + offset_of(table, i), p + table.n};
    bool whole = tsm_unpack_number(&u, UINT64_MAX, &s->policy) && tsm_unpack_text(&u, &s->field) &&
                 tsm_unpack_number(&u, UINT64_MAX, &from) &&
                 tsm_unpack_number(&u, UINT64_MAX, &to) && tsm_unpack_byte(&u, &s->type);
    s->tmin = (int64_t)from ^ INT64_MIN;
    s->tmax = (int64_t)to ^ INT64_MAX;
    return whole && s->type < TSM_TYPES && s->tmin <= s->tmax;
}

static int compare_fields(const struct tsm_type_span *a, const struct tsm_type_span *b)
{
    if (a->policy != b->policy)
        return a->policy < b->policy ? -1 : 1;
    return tsm_str_cmp(a->field, b->field);
}

static int compare(const void *x, const void *y)
{
    const struct tsm_type_span *a = x, *b = y;
    int order = compare_fields(a, b);
    return order ? order : (a->tmin > b->tmin) - (a->tmin < b->tmin);
}

void tsm_type_spans_add(struct tsm_type_spans *l, struct tsm_type_span span, struct tsm_arena *a)
{
    if (!l->items)
        l->n = l->cap = 0;
    TSM_META_ROOM(a, l->items, l->n, l->cap);
    l->items[l->n++] = span;
}

bool tsm_type_spans_decode(struct tsm_type_spans *l, struct tsm_str table, struct tsm_arena *a)
{
    size_t n = 0;
    for (struct tsm_type_span s; get(table, n, &s); n++)
        tsm_type_spans_add(l, s, a);
    return n == count(table) && (n || !table.n);
}

struct tsm_str tsm_type_spans_encode(struct tsm_type_spans *l, struct tsm_arena *a)
{
    struct tsm_buf offsets = {0}, out = {0};
    if (!l->n)
        return TSM_STR("");
    tsm_sort(l->items, l->n, sizeof *l->items, compare);
    for (size_t i = 0; i < l->n; i++) {
        const struct tsm_type_span *s = &l->items[i];
        tsm_pack_be32(&offsets, (uint32_t)(l->n * OFFSET + out.len));
        tsm_pack_number(&out, s->policy);
        tsm_pack_text(&out, s->field);
        tsm_pack_number(&out, (uint64_t)(s->tmin ^ INT64_MIN));
        tsm_pack_number(&out, (uint64_t)(s->tmax ^ INT64_MAX));
        tsm_buf_byte(&out, s->type);
    }
    tsm_buf_str(&offsets, tsm_buf_view(&out));
    struct tsm_str table = tsm_arena_str(a, tsm_buf_view(&offsets));
    tsm_buf_release(&offsets);
    tsm_buf_release(&out);
    return table;
}

/* The position behind the last span of the field that begins at this time or before. */
static size_t seek(struct tsm_str table, const struct tsm_type_span *of, int64_t time)
{
    struct tsm_type_span key = *of, s;
    size_t from = 0, to = count(table);
    key.tmin = time;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        if (get(table, middle, &s) && compare(&s, &key) <= 0)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

static bool get_before(struct tsm_str table, size_t at, const struct tsm_type_span *of,
                       struct tsm_type_span *s)
{
    return at && get(table, at - 1, s) && compare_fields(s, of) == 0;
}

uint8_t tsm_types_agreed(struct tsm_str table, const struct tsm_type_span *of)
{
    struct tsm_type_span s;
    bool has = get_before(table, seek(table, of, of->tmin), of, &s) && s.tmax >= of->tmax;
    return has ? s.type : TSM_TYPE_FREE;
}

uint8_t tsm_types_other(struct tsm_str table, const struct tsm_type_span *of)
{
    struct tsm_type_span s;
    for (size_t at = seek(table, of, of->tmax); get_before(table, at, of, &s); at--)
        if (s.tmax >= of->tmin && s.type != of->type)
            return s.type;
    return TSM_TYPE_FREE;
}

bool tsm_types_have_field(struct tsm_str table, const struct tsm_type_span *of)
{
    struct tsm_type_span s;
    return get_before(table, seek(table, of, INT64_MAX), of, &s);
}

/* ---- from shards to a table ------------------------------------------------------------------ */

static void extend(struct tsm_type_spans *l, struct tsm_type_span s, struct tsm_arena *a)
{
    struct tsm_type_span *last = l->n ? &l->items[l->n - 1] : NULL;
    if (last && compare_fields(last, &s) == 0 && last->type == s.type && last->tmax + 1 == s.tmin)
        last->tmax = s.tmax;
    else
        tsm_type_spans_add(l, s, a);
}

/* Goes through time from one beginning or end of the field's shards to the next. */
static void agree_field(const struct tsm_type_span *next, const struct tsm_type_span *end,
                        struct tsm_type_spans *out, struct tsm_arena *a)
{
    const struct tsm_type_span *longest[TSM_TYPES] = {0};
    struct tsm_type_span s = *next;
    for (s.tmin = INT64_MIN;; s.tmin = s.tmax + 1) {
        unsigned types = 0;
        for (; next < end && next->tmin <= s.tmin; next++)
            if (!longest[next->type] || longest[next->type]->tmax < next->tmax)
                longest[next->type] = next;
        s.tmax = next < end ? next->tmin - 1 : INT64_MAX;
        for (size_t type = 0; type < TSM_TYPES; type++) {
            if (!longest[type] || longest[type]->tmax < s.tmin)
                continue;
            s.type = types++ ? s.type : (uint8_t)type;
            s.tmax = longest[type]->tmax < s.tmax ? longest[type]->tmax : s.tmax;
        }
        if (types <= 1)
            extend(out, s, a);
        if (s.tmax == INT64_MAX)
            return;
    }
}

struct tsm_str tsm_type_spans_agree(struct tsm_type_spans *shards, struct tsm_arena *a)
{
    struct tsm_type_spans out = {0};
    tsm_sort(shards->items, shards->n, sizeof *shards->items, compare);
    for (size_t from = 0, to = 0; from < shards->n; from = to) {
        while (to < shards->n && compare_fields(&shards->items[from], &shards->items[to]) == 0)
            to++;
        agree_field(shards->items + from, shards->items + to, &out, a);
    }
    return tsm_type_spans_encode(&out, a);
}

/* ---- the map --------------------------------------------------------------------------------- */

/* Once the map has types, only the owners count: a new group has reported no feature version. */
bool tsm_types_are_mapped(const struct tsm_group_map *map, const struct tsm_placement *p)
{
    for (size_t i = 0; i < map->ngroups; i++)
        if (!tsm_rules_at(map->groups[i].level).maps_types &&
            (!p->typed || tsm_placement_has(p, map->groups[i].number)))
            return false;
    return true;
}

static size_t bytes_of_all(const struct tsm_meta *m)
{
    size_t bytes = 0;
    for (size_t i = 0; i < m->ndatabases; i++)
        for (size_t k = 0; k < m->databases[i].nplacements; k++)
            bytes += m->databases[i].placements[k].types.n;
    return bytes;
}

int tsm_types_edit(struct tsm_meta *m, const struct tsm_map_edit *e, uint64_t index,
                   struct tsm_err *err)
{
    const struct tsm_map_version seen = {true, e->seen_epoch, e->seen_version};
    const struct tsm_database *db = tsm_meta_database(m, e->database);
    struct tsm_arena a = {0};
    bool whole = tsm_type_spans_decode(&(struct tsm_type_spans){0}, e->types, &a);
    tsm_arena_release(&a);
    if (!whole || e->measurements.n != 1 || e->typed == e->after)
        return tsm_err_set(err, TSM_EQUERY, "the field types are malformed");
    struct tsm_placement *p =
        db ? (struct tsm_placement *)tsm_placement_find(db, e->measurements.items[0]) : NULL;
    if (!p || !p->tag.n || p->typed != e->after || m->map.succession ||
        tsm_map_version_was_old(&m->map, &seen, index))
        return tsm_err_set(err, TSM_EMOVED, "the map has changed meanwhile");
    if (bytes_of_all(m) - p->types.n + e->types.n > TABLES_MOST)
        return tsm_err_set(err, TSM_EQUERY, "the map has no room for more field types");
    p->types = tsm_arena_str(&m->arena, e->types);
    p->typed = e->typed;
    return TSM_OK;
}

void tsm_types_forget(struct tsm_placement *p)
{
    p->types.n = 0;
    p->typed += p->typed != 0;
}

bool tsm_types_forget_all(struct tsm_meta *m)
{
    bool any = bytes_of_all(m) > 0;
    for (size_t i = 0; i < m->ndatabases && any; i++)
        for (size_t k = 0; k < m->databases[i].nplacements; k++)
            tsm_types_forget(&m->databases[i].placements[k]);
    return any;
}
