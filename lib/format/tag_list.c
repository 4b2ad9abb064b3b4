/* format/tag_list.c: splitting series keys. */
#include "format/tag_list.h"

#include "base/alloc.h"
#include "base/sort.h"
#include "format/scan_bytes.h"
#include "base/banned.h"

void tsm_tag_list_release(struct tsm_tag_list *l)
{
    tsm_free(l->items);
    *l = (struct tsm_tag_list){0};
}

static int compare_tags(const void *x, const void *y)
{
    const struct tsm_tag *a = x, *b = y;
    return tsm_str_cmp(a->key, b->key);
}

struct tsm_str tsm_tag_value(const struct tsm_tag *tags, size_t n, struct tsm_str key)
{
    const struct tsm_tag wanted = {.key = key};
    const struct tsm_tag *t = n ? bsearch(&wanted, tags, n, sizeof *tags, compare_tags) : NULL;
    return t ? t->value : tsm_str("", 0);
}

static int parse_escaped(struct tsm_tag_list *l, struct tsm_str key, struct tsm_arena *a,
                         struct tsm_err *err)
{
    struct tsm_series s;
    int code = tsm_series_parse(key, a, &s, err);
    if (code)
        return code;
    TSM_GROW(l->items, s.ntags, l->cap);
    l->n = s.ntags;
    if (s.ntags)
        memcpy(l->items, s.tags, s.ntags * sizeof *l->items);
    tsm_sort(l->items, l->n, sizeof *l->items,
             compare_tags); /* the key has them in the order of their escaped names */
    return TSM_OK;
}

/* The next comma or backslash. */
static inline const char *find_stop(const char *p, const char *end)
{
    return tsm_find_any(p, end, ',', '\\', '\\', '\\', '\\');
}

/* Reads the tag after the stop at *p, and moves to the next stop. False: the key has an escape or
 * is damaged, which parse_escaped() knows how to read. */
static inline bool next_tag(const char **p, const char *end, struct tsm_tag *tag)
{
    const char *name = *p + 1, *equals = tsm_find_any(name, end, '=', ',', '\\', '\\', '\\');
    if (**p != ',' || equals == end || *equals != '=' || equals == name)
        return false;
    *p = find_stop(equals + 1, end);
    *tag = (struct tsm_tag){tsm_str(name, (size_t)(equals - name)),
                            tsm_str(equals + 1, (size_t)(*p - equals - 1))};
    return *p == end || **p == ',';
}

int tsm_tag_list_parse(struct tsm_tag_list *l, struct tsm_str key, struct tsm_arena *a,
                       struct tsm_err *err)
{
    l->n = 0;
    for (const char *end = key.p + key.n, *p = find_stop(key.p, end); p < end;) {
        TSM_GROW(l->items, l->n + 1, l->cap);
        if (!next_tag(&p, end, &l->items[l->n]))
            return parse_escaped(l, key, a, err);
        l->n += l->items[l->n].value.n > 0;
    }
    return TSM_OK;
}

struct tsm_str tsm_tag_value_in(struct tsm_str series, struct tsm_str key, struct tsm_arena *a)
{
    struct tsm_tag tag;
    struct tsm_tag_list all = {0};
    for (const char *end = series.p + series.n, *p = find_stop(series.p, end); p < end;) {
        if (!next_tag(&p, end, &tag)) {
            (void)parse_escaped(&all, series, a, NULL); /* without a measurement it has no tags */
            break;
        }
        if (tag.value.n && tsm_str_eq(tag.key, key))
            return tag.value;
    }
    struct tsm_str value = tsm_tag_value(all.items, all.n, key);
    tsm_tag_list_release(&all);
    return value;
}

bool tsm_tag_list_fits(const struct tsm_tag_list *l, struct tsm_str series)
{
    const char *end = series.p + series.n, *p = find_stop(series.p, end);
    struct tsm_tag tag;
    for (size_t i = 0; i < l->n; i++)
        if (p == end || !next_tag(&p, end, &tag) || tag.value.n == 0 ||
            !tsm_str_eq(tag.key, l->items[i].key))
            return false;
    return p == end;
}
