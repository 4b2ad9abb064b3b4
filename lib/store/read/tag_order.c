/* store/read/tag_order.c: sorts series by a tag's values. Only distinct ones are compared. */
#include "store/read/tag_order.h"

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/map.h"
#include "base/sort.h"
#include "format/tag_list.h"
#include "base/banned.h"

struct value {
    struct tsm_str text;
    uint32_t number, nseries; /* number: in the order in which they were found */
};

struct finding {
    struct value *values;
    size_t n, cap;
    struct tsm_map numbers;
};

static int by_text(const void *x, const void *y)
{
    return tsm_str_cmp(((const struct value *)x)->text, ((const struct value *)y)->text);
}

/* Counts a series with this value, and returns the value's number. texts NULL: it stays. */
static uint32_t count_value(struct finding *f, struct tsm_str text, struct tsm_arena *texts)
{
    uint64_t hash = tsm_hash(text);
    uint32_t number = tsm_map_get(&f->numbers, text, hash);
    if (number >= f->n) { /* TSM_MAP_NONE */
        number = (uint32_t)f->n;
        TSM_GROW(f->values, f->n + 1, f->cap);
        f->values[f->n++] = (struct value){texts ? tsm_arena_str(texts, text) : text, number, 0};
        tsm_map_put(&f->numbers, f->values[number].text, hash, number);
    }
    f->values[number].nseries++;
    return number;
}

/* of: for each series the number of its value, or TSM_MAP_NONE. */
static void arrange(struct tsm_tag_order *o, struct finding *f, const uint32_t *of, size_t n)
{
    uint32_t *next = tsm_realloc_array(NULL, f->n + 1, sizeof *next);
    tsm_sort(f->values, f->n, sizeof *f->values, by_text);
    o->nvalues = (uint32_t)f->n;
    o->values = tsm_realloc_array(NULL, f->n + 1, sizeof *o->values);
    o->starts = tsm_calloc(f->n + 1, sizeof *o->starts);
    for (size_t v = 0; v < f->n; v++) {
        o->values[v] = f->values[v].text;
        next[f->values[v].number] = o->starts[v];
        o->starts[v + 1] = o->starts[v] + f->values[v].nseries;
    }
    o->series = tsm_realloc_array(NULL, (size_t)o->starts[f->n] + 1, sizeof(uint32_t));
    for (size_t i = 0; i < n; i++)
        if (of[i] != TSM_MAP_NONE)
            tsm_put_be32(o->series + sizeof(uint32_t) * next[of[i]]++, (uint32_t)i);
    tsm_free(next);
}

struct tsm_tag_order *tsm_tag_order_new(struct tsm_str tag, size_t n,
                                        struct tsm_str (*key)(const void *ctx, size_t series),
                                        const void *ctx)
{
    struct tsm_tag_order *o = tsm_calloc(1, sizeof *o);
    uint32_t *of = tsm_realloc_array(NULL, n + 1, sizeof *of);
    struct finding f = {0};
    struct tsm_tag_list parsed = {0};
    for (size_t i = 0; i < n; i++) {
        struct tsm_arena unescaped = {0};
        struct tsm_str text = {0};
        if (tsm_tag_list_parse(&parsed, key(ctx, i), &unescaped, NULL) == TSM_OK)
            text = tsm_tag_value(parsed.items, parsed.n, tag);
        of[i] = text.n ? count_value(&f, text, unescaped.bytes ? &o->texts : NULL) : TSM_MAP_NONE;
        tsm_arena_release(&unescaped);
    }
    arrange(o, &f, of, n);
    tsm_tag_list_release(&parsed);
    tsm_map_release(&f.numbers);
    tsm_free(f.values);
    tsm_free(of);
    return o;
}

void tsm_tag_order_free(struct tsm_tag_order *o)
{
    if (!o)
        return;
    tsm_free(o->values);
    tsm_free(o->starts);
    tsm_free(o->series);
    tsm_arena_release(&o->texts);
    tsm_free(o);
}

size_t tsm_tag_order_bytes(const struct tsm_tag_order *o)
{
    return sizeof *o + o->nvalues * (sizeof *o->values + sizeof *o->starts) +
           o->starts[o->nvalues] * sizeof(uint32_t) + o->texts.bytes;
}
