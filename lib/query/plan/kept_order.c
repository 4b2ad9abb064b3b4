/* query/plan/kept_order.c: finds and makes the notes that keep an order of series. */
#include "query/plan/kept_order.h"

#include "base/alloc.h"
#include "base/map.h"
#include "store/read/shard_cache.h"
#include "base/banned.h"

enum {
    LEAST_SERIES = 1024,
    MOST_NOTES = 16,
    BYTES_PER_SERIES = 512, /* of the list, for all its notes; three with ten tags fit */
};

/* NULL: no notes are kept for this unit. */
static struct tsm_series_list *list_of(const struct tsm_plan *p, const struct tsm_unit *u)
{
    struct tsm_series_list *l = u->choice ? u->choice->list : NULL;
    bool pays = l && l->account && p->ntags && u->choice->nseries >= LEAST_SERIES;
    return pays && p->may_keep_order && u->shard->table && !u->shard->table->base->tight ? l : NULL;
}

static struct tsm_buf names_of(const struct tsm_plan *p)
{
    struct tsm_buf names = {0};
    tsm_buf_add(&names, &p->ntags, sizeof p->ntags);
    for (size_t i = 0; i < p->ntags + p->ndimensions; i++) {
        struct tsm_str name = i < p->ntags ? p->tags[i] : p->dimensions[i - p->ntags];
        tsm_buf_add(&names, &name.n, sizeof name.n);
        tsm_buf_str(&names, name);
    }
    return names;
}

static struct tsm_str bytes_of(const struct tsm_shard_series *series, size_t n)
{
    return tsm_str((const char *)series, n * sizeof *series);
}

const struct tsm_kept_order *tsm_kept_order_find(const struct tsm_plan *p, const struct tsm_unit *u)
{
    struct tsm_series_list *l = list_of(p, u);
    const struct tsm_kept_order *k = l ? (struct tsm_kept_order *)atomic_load(&l->notes) : NULL;
    if (!k)
        return NULL;
    struct tsm_buf names = names_of(p);
    struct tsm_str chosen = bytes_of(u->choice->series, u->choice->nseries);
    while (k && !(tsm_str_eq(k->names, tsm_buf_view(&names)) &&
                  tsm_str_eq(bytes_of(k->chosen, k->nseries), chosen)))
        k = (const struct tsm_kept_order *)k->note.older;
    tsm_buf_release(&names);
    return k;
}

static void *copy_of(struct tsm_arena *a, const void *p, size_t size)
{
    return memcpy(tsm_arena_alloc(a, size), p, size);
}

static struct tsm_str *copy_values(struct tsm_arena *a, const struct tsm_str *values, size_t n)
{
    enum { AHEAD = 32 };
    struct tsm_str *copy = tsm_arena_alloc(a, n * sizeof *copy);
    struct tsm_name_set known = {0};
    for (size_t i = 0; i < n; i++) {
        if (i + AHEAD < n)
            __builtin_prefetch(values[i + AHEAD].p);
        size_t before = known.n, at = tsm_name_set_add(&known, values[i], 0);
        if (at == before)
            known.items[at].s = tsm_arena_str(a, values[i]);
        copy[i] = known.items[at].s;
    }
    tsm_name_set_release(&known);
    return copy;
}

static struct tsm_list_note *make_note(const struct tsm_plan *p, const struct tsm_unit *u,
                                       struct tsm_str names)
{
    struct tsm_arena a = {0};
    struct tsm_kept_order *k = tsm_arena_alloc(&a, sizeof *k);
    struct tsm_shard_series *series = tsm_arena_alloc(&a, u->nseries * sizeof *series);
    for (size_t i = 0; i < u->nseries; i++)
        series[i] = (struct tsm_shard_series){u->series[i].first, u->series[i].nkeys,
                                              u->series[i].key_len};
    *k = (struct tsm_kept_order){.nseries = u->nseries, .series = series, .nsets = u->nsets};
    k->names = tsm_arena_str(&a, names);
    k->chosen = copy_of(&a, u->choice->series, u->nseries * sizeof *series);
    k->values = copy_values(&a, u->values, u->nseries * p->ntags);
    k->sets = copy_of(&a, u->sets, u->nsets * sizeof *u->sets);
    k->note.arena = a;
    return &k->note;
}

static bool has_room(struct tsm_series_list *l, const struct tsm_plan *p, const struct tsm_unit *u)
{
    size_t n = 0, bytes = u->nseries * (2 * sizeof *l->series + p->ntags * sizeof *u->values);
    for (const struct tsm_list_note *x = atomic_load(&l->notes); x; x = x->older, n++)
        bytes += x->arena.bytes;
    return n < MOST_NOTES && bytes <= l->nseries * BYTES_PER_SERIES;
}

void tsm_kept_order_offer(const struct tsm_plan *p, const struct tsm_unit *u)
{
    struct tsm_series_list *l = list_of(p, u);
    if (!l || u->nseries != u->choice->nseries || !has_room(l, p, u))
        return;
    struct tsm_buf names = names_of(p);
    uint64_t hash = tsm_hash(tsm_buf_view(&names)) ^
                    tsm_hash(bytes_of(u->choice->series, u->nseries));
    _Atomic uint64_t *request = &l->requests[hash % TSM_LIST_REQUESTS];
    uint64_t before = hash;
    if (!atomic_compare_exchange_strong(request, &before, ~hash)) { /* ~hash: it is being made */
        if (before != ~hash)
            atomic_store(request, hash);
    } else {
        struct tsm_account *query = tsm_account_enter(l->account);
        struct tsm_list_note *note = make_note(p, u, tsm_buf_view(&names));
        tsm_account_enter(query);
        note->older = atomic_load(&l->notes);
        while (!atomic_compare_exchange_weak(&l->notes, &note->older, note))
            ;
    }
    tsm_buf_release(&names);
}
