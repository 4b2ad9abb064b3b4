/* query/exec/series/series_table.c: series and their numbers. */
#include "query/exec/series/series_table.h"

#include "base/alloc.h"
#include "base/buf.h"
#include "base/banned.h"

void tsm_series_table_release(struct tsm_series_table *t)
{
    tsm_map_release(&t->numbers);
    tsm_map_release(&t->outers);
    tsm_arena_release(&t->keys);
    tsm_free(t->all);
    *t = (struct tsm_series_table){0};
}

/* Makes a key from the name and the values. Only the marked dimensions are used. */
static struct tsm_str make_key(struct tsm_buf *out, struct tsm_str name,
                               const struct tsm_str *values, size_t n, const bool *marks)
{
    tsm_buf_reset(out);
    tsm_buf_str(out, name);
    for (size_t i = 0; i < n; i++) {
        if (marks && !marks[i])
            continue;
        tsm_buf_byte(out, 0);
        tsm_buf_str(out, values[i]);
    }
    return tsm_buf_view(out);
}

static uint32_t number_of(struct tsm_arena *a, struct tsm_map *map, struct tsm_str key,
                          uint32_t next)
{
    uint64_t hash = tsm_hash(key);
    uint32_t at = tsm_map_get(map, key, hash);
    if (at != TSM_MAP_NONE)
        return at;
    tsm_map_put(map, tsm_arena_str(a, key), hash, next);
    return next;
}

uint32_t tsm_series_number(struct tsm_series_table *t, struct tsm_str name,
                           const struct tsm_str *values)
{
    struct tsm_buf key = {0};
    uint32_t at = number_of(&t->keys, &t->numbers, make_key(&key, name, values, t->ndims, NULL),
                            (uint32_t)t->n);
    if (at == t->n) {
        TSM_GROW(t->all, t->n + 1, t->cap);
        struct tsm_table_series *s = &t->all[t->n++];
        struct tsm_str *copy = tsm_arena_alloc(&t->keys, (t->ndims + 1) * sizeof *copy);
        for (size_t i = 0; i < t->ndims; i++)
            copy[i] = tsm_arena_str(&t->keys, values[i]);
        s->name = at && tsm_str_eq(s[-1].name, name) ? s[-1].name : tsm_arena_str(&t->keys, name);
        s->values = copy;
        s->outer = at;
        if (t->outer && memchr(t->outer, 0, t->ndims)) /* else each series is an answer */
            s->outer = number_of(&t->keys, &t->outers,
                                 make_key(&key, name, values, t->ndims, t->outer), t->nouters);
        t->nouters += s->outer == t->nouters;
    }
    tsm_buf_release(&key);
    return at;
}

uint32_t tsm_series_number_of(struct tsm_series_table *t, const struct tsm_series_head *head)
{
    size_t n = t->ndims;
    struct tsm_str few[16] = {{0}},
                   *values = n > 16 ? tsm_realloc_array(NULL, n, sizeof *values) : few;
    for (size_t i = 0; i < n; i++)
        values[i] = head->tags[i].value;
    uint32_t number = tsm_series_number(t, head->name, values);
    if (values != few)
        tsm_free(values);
    return number;
}

int tsm_series_compare_answers(const struct tsm_series_table *t, uint32_t x, uint32_t y)
{
    const struct tsm_table_series *a = &t->all[x], *b = &t->all[y];
    if (a->outer == b->outer)
        return 0;
    int c = tsm_str_cmp(a->name, b->name);
    for (size_t i = 0; i < t->ndims && !c; i++)
        c = t->outer[i] ? tsm_str_cmp(a->values[i], b->values[i]) : 0;
    return c;
}
