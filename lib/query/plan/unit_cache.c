/* query/plan/unit_cache.c: looks up cache entries by shard, measurement, condition and period. */
#include "query/plan/unit_cache.h"

#include "base/alloc.h"
#include "base/banned.h"

struct key {                     /* without padding */
    uint64_t shard, measurement; /* their addresses */
    uint64_t condition;          /* its number plus 1; 0 for the fields */
    struct tsm_period period;
};

struct entry {
    struct tsm_unit_field *fields;
    struct tsm_choice *choice;
};

struct tsm_unit_cache {
    struct tsm_name_set keys, conditions;
    struct entry *entries; /* per key */
    size_t cap;
    struct tsm_arena arena;
};

struct tsm_unit_cache *tsm_unit_cache_new(void)
{
    return tsm_calloc(1, sizeof(struct tsm_unit_cache));
}

void tsm_unit_cache_free(struct tsm_unit_cache *c)
{
    if (!c)
        return;
    for (size_t i = 0; i < c->keys.n; i++) {
        tsm_free(c->entries[i].fields);
        tsm_choice_free(c->entries[i].choice);
    }
    tsm_free(c->entries);
    tsm_name_set_release(&c->keys);
    tsm_name_set_release(&c->conditions);
    tsm_arena_release(&c->arena);
    tsm_free(c);
}

static size_t number_in(struct tsm_unit_cache *c, struct tsm_name_set *set, struct tsm_str text)
{
    size_t i = tsm_name_set_find(set, text, 0);
    return i != SIZE_MAX ? i : tsm_name_set_add(set, tsm_arena_str(&c->arena, text), 0);
}

static struct entry *entry_of(struct tsm_unit_cache *c, const struct tsm_unit *u, size_t condition,
                              struct tsm_period period)
{
    struct key key = {(uintptr_t)u->shard, (uintptr_t)u->measurement, condition, period};
    TSM_GROW(c->entries, c->keys.n + 1, c->cap);
    c->entries[c->keys.n] = (struct entry){0};
    return &c->entries[number_in(c, &c->keys, tsm_str((const char *)&key, sizeof key))];
}

struct tsm_unit_field **tsm_unit_cache_fields(struct tsm_unit_cache *c, const struct tsm_unit *u)
{
    return &entry_of(c, u, 0, TSM_ALWAYS)->fields;
}

struct tsm_choice **tsm_unit_cache_choice(struct tsm_unit_cache *c, const struct tsm_unit *u,
                                          struct tsm_str condition, struct tsm_period period)
{
    return &entry_of(c, u, number_in(c, &c->conditions, condition) + 1, period)->choice;
}
