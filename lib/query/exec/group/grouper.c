/* query/exec/group/grouper.c: only the first row of each group makes the text of its value. */
#include "query/exec/group/grouper.h"

#include <math.h>

#include "base/alloc.h"
#include "base/num.h"
#include "base/banned.h"

/* ---- the hash table -------------------------------------------------------------------------- */

static inline size_t first_slot(unsigned bits, uint32_t from, uint64_t word)
{
    const uint64_t odd = 0x9E3779B97F4A7C15U;
    return ((word ^ word >> 32) + ((uint64_t)from << 20)) * odd >> (64 - bits);
}

static struct tsm_pair_slot *probe(const struct tsm_pair_map *m, uint32_t from, uint64_t word)
{
    size_t i = first_slot(m->bits, from, word);
    while (m->slots[i].to && (m->slots[i].word != word || m->slots[i].from != from))
        i = (i + 1) & (((size_t)1 << m->bits) - 1);
    return &m->slots[i];
}

struct tsm_pair_slot *tsm_pair_map_get(struct tsm_pair_map *m, uint32_t from, uint64_t word)
{
    enum { FIRST_BITS = 8, SPARSE_BITS = 12 }; /* a small table is kept nearly empty, for speed */
    if (!m->slots || m->used << (m->bits < SPARSE_BITS ? 4 : 1) >> m->bits) {
        struct tsm_pair_map old = *m;
        m->bits = m->slots ? m->bits + 1 : FIRST_BITS;
        m->slots = tsm_calloc((size_t)1 << m->bits, sizeof *m->slots);
        for (size_t i = 0; old.slots && i < (size_t)1 << old.bits; i++)
            if (old.slots[i].to)
                *probe(m, old.slots[i].from, old.slots[i].word) = old.slots[i];
        tsm_free(old.slots);
    }
    struct tsm_pair_slot *s = probe(m, from, word);
    m->used += !s->to;
    *s = (struct tsm_pair_slot){word, from, s->to};
    return s;
}

/* ---- texts ----------------------------------------------------------------------------------- */

static struct tsm_str text_of(const struct tsm_cells *v, size_t i, char room[TSM_NUM_MAX])
{
    switch (v->type) {
    case TSM_STRING:
        return v->v.s[i];
    case TSM_BOOLEAN:
        return v->v.b[i] ? TSM_STR("true") : TSM_STR("false");
    case TSM_INTEGER:
        return tsm_str(room, tsm_format_int(room, v->v.i[i]));
    case TSM_UNSIGNED:
        return tsm_str(room, tsm_format_uint(room, v->v.u[i]));
    default: /* What an answer shows as null is the group of nulls. -0 is 0. */
        return tsm_str(room,
                       isfinite(v->v.f[i]) ? tsm_format_float_json(room, v->v.f[i] + 0.0) : 0);
    }
}

struct tsm_cells tsm_group_values(struct tsm_arena *a, enum tsm_type type,
                                  const struct tsm_str *texts, size_t n)
{
    union {
        double f;
        int64_t i;
        uint64_t u;
    } *numbers = tsm_arena_calloc(a, (n + 1) * sizeof *numbers);
    uint8_t *nulls = tsm_arena_alloc(a, n + 1);
    for (size_t i = 0; i < n; i++) {
        struct tsm_str s = texts[i];
        if (type == TSM_BOOLEAN)
            ((uint8_t *)numbers)[i] = tsm_str_eq(s, TSM_STR("true"));
        nulls[i] = !s.n || (type == TSM_FLOAT && !tsm_parse_float(s, &numbers[i].f)) ||
                   (type == TSM_INTEGER && !tsm_parse_int(s, &numbers[i].i)) ||
                   (type == TSM_UNSIGNED && !tsm_parse_uint(s, &numbers[i].u));
    }
    return (struct tsm_cells){.type = type,
                              .v.p = type == TSM_STRING ? (const void *)texts : numbers,
                              .nulls = memchr(nulls, 1, n) ? nulls : NULL};
}

/* ---- rows ------------------------------------------------------------------------------------ */

enum { SMALL = 1024 };

struct key {
    const struct tsm_expr_program *program;
    size_t dimension;
    struct tsm_pair_map next; /* from a series without this key, and a value, to that with it */
    uint32_t small[SMALL], small_from; /* its `to` for the integers below SMALL in one series */
};

struct tsm_grouper {
    const struct tsm_run *r;
    struct tsm_series_table *table;
    struct key *keys;
    size_t nkeys;
    struct tsm_str *values; /* of the dimensions */
    struct tsm_program_space *space;
    struct tsm_arena arena;
};

struct tsm_grouper *tsm_grouper_new(const struct tsm_run *r, struct tsm_series_table *table)
{
    struct tsm_grouper *g = tsm_calloc(1, sizeof *g);
    *g = (struct tsm_grouper){.r = r, .table = table, .space = tsm_program_space_new()};
    g->keys = tsm_arena_calloc(&g->arena, (r->nkeys + 1) * sizeof *g->keys);
    g->values = tsm_arena_calloc(&g->arena, (table->ndims + 1) * sizeof *g->values);
    for (size_t i = 0; i < r->nkeys; i++, g->nkeys++) {
        g->keys[i].program = tsm_program_new(&g->arena, r->keys[i].expr, TSM_RULES_SQL,
                                             tsm_row_input, r->plan);
        while (!tsm_str_eq(table->dims[g->keys[i].dimension], r->keys[i].name))
            g->keys[i].dimension++;
    }
    return g;
}

void tsm_grouper_free(struct tsm_grouper *g)
{
    if (!g)
        return;
    for (size_t i = 0; i < g->nkeys; i++)
        tsm_free(g->keys[i].next.slots);
    tsm_program_space_free(g->space);
    tsm_arena_release(&g->arena);
    tsm_free(g);
}

/* Row i has the value `word`, or a string with that hash. */
static uint32_t find_group(struct tsm_grouper *g, struct key *k, uint32_t from, uint64_t word,
                           const struct tsm_cells *v, size_t i)
{
    char room[TSM_NUM_MAX];
    struct tsm_pair_slot *slot = tsm_pair_map_get(&k->next, from, word);
    const struct tsm_table_series *all = g->table->all;
    if (slot->to &&
        (v->type != TSM_STRING || tsm_str_eq(all[slot->to - 1].values[k->dimension], v->v.s[i])))
        return slot->to - 1;
    memcpy(g->values, all[from].values, g->table->ndims * sizeof *g->values);
    g->values[k->dimension] = text_of(v, i, room);
    slot->to = tsm_series_number(g->table, all[from].name, g->values) + 1;
    g->values[k->dimension] = TSM_STR("");
    return slot->to - 1;
}

/* The usual case: a number in each row. Returns the first row from i on that needs find_group(). */
static size_t follow_known(const struct tsm_pair_map *m, const uint64_t *words, size_t i, size_t n,
                           uint32_t *series)
{
    const struct tsm_pair_slot *slots = m->slots;
    for (unsigned bits = m->bits; slots && i < n; i++) {
        const struct tsm_pair_slot *s = &slots[first_slot(bits, series[i], words[i])];
        if (s->word != words[i] || s->from != series[i] || !s->to)
            break;
        series[i] = s->to - 1;
    }
    return i;
}

/* The same without a hash, for codes such as a status. */
static size_t follow_small(const struct key *k, const uint64_t *words, size_t i, size_t n,
                           uint32_t *series)
{
    const uint32_t from = k->small_from;
#pragma GCC unroll 4
    for (; i < n; i++) {
        if (words[i] >= SMALL || !k->small[words[i]] || series[i] != from)
            break;
        series[i] = k->small[words[i]] - 1;
    }
    return i;
}

static void apply(struct tsm_grouper *g, struct key *k, const struct tsm_cells *v, size_t n,
                  const uint8_t *mask, uint32_t *series)
{
    bool dense = tsm_type_is_number(v->type) && !v->constant && !v->nulls && !mask;
    size_t i = 0;
    if (dense && n >= SMALL / 4 && series[0] != k->small_from) {
        memset(k->small, 0, sizeof k->small);
        k->small_from = series[0];
    }
    for (; dense && (i = follow_small(k, v->v.u, i, n, series)) < n; i++) {
        if (v->v.u[i] >= SMALL || series[i] != k->small_from)
            break;
        series[i] = find_group(g, k, series[i], v->v.u[i], v, i);
        k->small[v->v.u[i]] = series[i] + 1;
    }
    for (; i < n && v->type != TSM_NONE; i++) {
        if (dense && (i = follow_known(&k->next, v->v.u, i, n, series)) == n)
            break;
        size_t at = v->constant ? 0 : i;
        if ((mask && !mask[i]) || (v->nulls && v->nulls[at]))
            continue;
        uint64_t word = v->type == TSM_STRING    ? tsm_hash(v->v.s[at])
                        : v->type == TSM_BOOLEAN ? v->v.b[at]
                                                 : v->v.u[at];
        series[i] = find_group(g, k, series[i], word, v, at);
    }
}

int tsm_grouper_run(struct tsm_grouper *g, const struct tsm_batch *b, const uint8_t *mask,
                    uint32_t *series, struct tsm_err *err)
{
    enum { GROUP_BYTES = 1024, CALL_BYTES = 512 }; /* with what the later operators keep of it */
    const struct tsm_run *r = g->r;
    for (size_t i = 0; i < r->nkeys; i++) {
        struct tsm_cells v;
        int code = tsm_program_run(g->keys[i].program, g->space, b->t, b->columns, b->n, &v, err);
        if (code)
            return code;
        apply(g, &g->keys[i], &v, b->n, mask, series);
    }
    size_t bytes = g->table->n * (GROUP_BYTES + CALL_BYTES * r->shape->ncalls);
    if (!r->nkeys || bytes + g->table->keys.bytes <= r->q->opt->memory)
        return TSM_OK;
    return tsm_err_set(err, TSM_ELIMIT,
                       "GROUP BY %.*s gives too many groups for the memory limit of %zu bytes (a "
                       "server's --query-memory, a tool's --memory): group by ranges, as in "
                       "floor(x / 10) * 10",
                       (int)r->keys->name.n, r->keys->name.p, r->q->opt->memory);
}
