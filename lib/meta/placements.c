/* meta/placements.c: a sorted array with a hashed tail. */
#include "meta/placements.h"

#include "base/alloc.h"
#include "base/map.h"
#include "base/names.h"
#include "base/sort.h"
#include "meta/meta_rules.h"
#include "base/banned.h"

enum { FRAME_BYTES = 7 }; /* tags and lengths of an encoded placement */

/* ---- finding --------------------------------------------------------------------------------- */

static const struct tsm_placement *find_appended(const struct tsm_database *db, struct tsm_str name)
{
    const struct tsm_placement_index *x = &db->placed;
    uint64_t hash = tsm_hash(name);
    for (size_t at = hash;; at++) {
        uint64_t cell = atomic_load_explicit(&x->cells[at & (x->ncells - 1)], memory_order_relaxed);
        size_t n = (uint32_t)cell;
        if (!n || n > db->nplacements) /* the cell was empty when this copy was made */
            return NULL;
        if (cell >> 32 == hash >> 32 && tsm_str_eq(db->placements[n - 1].measurement, name))
            return &db->placements[n - 1];
    }
}

const struct tsm_placement *tsm_placement_find(const struct tsm_database *db,
                                               struct tsm_str measurement)
{
    size_t lo = 0, hi = db->nplacements - db->placed.appended;
    while (lo < hi) {
        size_t middle = lo + (hi - lo) / 2;
        int order = tsm_str_cmp(db->placements[middle].measurement, measurement);
        if (order == 0)
            return &db->placements[middle];
        if (order < 0)
            lo = middle + 1;
        else
            hi = middle;
    }
    return db->placed.appended ? find_appended(db, measurement) : NULL;
}

static int compare(const void *x, const void *y)
{
    const struct tsm_placement *const *a = x, *const *b = y;
    return tsm_str_cmp((*a)->measurement, (*b)->measurement);
}

const struct tsm_placement **tsm_placements_sorted(const struct tsm_database *db, size_t from)
{
    size_t n = db->nplacements - from;
    const struct tsm_placement **list = tsm_calloc(n + 1, sizeof(void *));
    for (size_t i = 0; i < n; i++)
        list[i] = &db->placements[from + i];
    if (db->placed.appended)
        tsm_sort(list, n, sizeof(void *), compare);
    return list;
}

/* ---- counting -------------------------------------------------------------------------------- */

bool tsm_placements_are_many(const struct tsm_meta *m)
{
    size_t n = 0;
    for (size_t i = 0; i < m->ndatabases; i++)
        n += m->databases[i].nplacements;
    return n >= TSM_PLACEMENTS_MANY;
}

int tsm_placements_check_room(const struct tsm_meta *m, const struct tsm_texts *more,
                              struct tsm_err *err)
{
    enum { MOST_MB = 48 }; /* a meta.db of more than 64 MiB is not read */
    size_t bytes = 0;
    for (size_t i = 0; i < m->ndatabases; i++)
        bytes += m->databases[i].placed.bytes;
    for (size_t i = 0; i < more->n; i++)
        bytes += more->items[i].n + FRAME_BYTES;
    if (bytes > (size_t)MOST_MB << 20)
        return tsm_err_set(err, TSM_EQUERY,
                           "the map is full: the names of all measurements may take %d MiB",
                           MOST_MB);
    return TSM_OK;
}

static struct tsm_placement_tally *find_tally(const struct tsm_placement_index *x, uint64_t group)
{
    for (size_t i = 0; i < x->ntallies; i++)
        if (x->tallies[i].group == group)
            return &x->tallies[i];
    return NULL;
}

size_t tsm_placements_count(const struct tsm_database *db, uint64_t group)
{
    const struct tsm_placement_tally *t = find_tally(&db->placed, group);
    return t ? t->measurements : 0;
}

size_t tsm_placements_count_all(const struct tsm_meta *m, uint64_t group)
{
    size_t n = 0;
    for (size_t i = 0; i < m->ndatabases; i++)
        n += tsm_placements_count(&m->databases[i], group);
    return n;
}

bool tsm_meta_moves(const struct tsm_meta *m)
{
    for (size_t i = 0; i < m->ndatabases; i++)
        if (m->databases[i].placed.closed)
            return true;
    return false;
}

static void count(struct tsm_arena *a, struct tsm_placement_index *x, const struct tsm_placement *p)
{
    uint64_t counted = 0;
    x->closed += p->closed != 0;
    x->moving += p->move || p->transit.to;
    x->bytes += p->measurement.n + p->tag.n + 2 * p->slots.n + FRAME_BYTES;
    x->split += p->tag.n != 0;
    for (size_t i = 0; i < p->slots.n && p->measurement.n; i++) {
        uint64_t group = p->slots.items[i];
        if (counted >> i & 1)
            continue;
        counted |= tsm_placement_slots(p, group);
        struct tsm_placement_tally *t = find_tally(x, group);
        if (!t) {
            TSM_META_ROOM(a, x->tallies, x->ntallies, x->captallies);
            t = &x->tallies[x->ntallies++];
            *t = (struct tsm_placement_tally){.group = group};
        }
        t->measurements++;
    }
}

void tsm_placements_tally(struct tsm_meta *m)
{
    for (size_t i = 0; i < m->ndatabases; i++) {
        struct tsm_database *db = &m->databases[i];
        db->placed.ntallies = db->placed.closed = db->placed.split = db->placed.moving = 0;
        db->placed.bytes = 0;
        for (size_t k = 0; k < db->nplacements; k++)
            count(&m->arena, &db->placed, &db->placements[k]);
    }
}

/* ---- choosing -------------------------------------------------------------------------------- */

struct candidate {
    uint64_t group;
    uint64_t free;   /* bytes on its fullest disk */
    uint64_t shares; /* of that room, so that a batch of new measurements is spread */
    unsigned rank;   /* a lower one comes first */
};

static struct candidate candidate_of(const struct tsm_meta *m, const struct tsm_group_entry *g,
                                     bool down)
{
    struct candidate c = {.group = g->number,
                          .free = g->nmembers ? UINT64_MAX : 0,
                          .shares = 1 + tsm_placements_count_all(m, g->number),
                          .rank = tsm_group_is_copy(&m->map, g) ? 3
                                  : g->draining                 ? 2
                                                                : down};
    for (size_t i = 0; i < g->nmembers; i++)
        c.free = g->members[i].free < c.free ? g->members[i].free : c.free;
    for (size_t i = 0; i < m->ndatabases; i++) {
        const struct tsm_placement *rule = tsm_placement_find(&m->databases[i], TSM_STR(""));
        c.shares += rule && tsm_placement_has(rule, g->number);
    }
    return c;
}

static bool is_better(const struct candidate *x, const struct candidate *y)
{
    if (x->rank != y->rank)
        return x->rank < y->rank;
    return (double)x->free / (double)x->shares > (double)y->free / (double)y->shares;
}

/* Members of release 0.3.0 make this choice as they apply an entry. It must not differ. */
struct tsm_numbers tsm_placements_choose(const struct tsm_meta *m, const struct tsm_database *db,
                                         const struct tsm_texts *measurements, const bool *down,
                                         struct tsm_arena *a)
{
    const struct tsm_placement *rule = tsm_placement_find(db, TSM_STR(""));
    struct candidate *all = tsm_arena_alloc(a, m->map.ngroups * sizeof *all);
    uint64_t *owners = tsm_arena_alloc(a, (measurements->n + 1) * sizeof *owners);
    struct tsm_name_set seen = {0};
    for (size_t i = 0; i < m->map.ngroups; i++)
        all[i] = candidate_of(m, &m->map.groups[i], down && down[i]);
    for (size_t i = 0; i < measurements->n; i++) {
        const struct tsm_placement *p = tsm_placement_find(db, measurements->items[i]);
        if (p || rule) {
            owners[i] = (p ? p : rule)->slots.items[0];
            continue;
        }
        struct candidate *best = all;
        for (size_t k = 1; k < m->map.ngroups; k++)
            best = is_better(&all[k], best) ? &all[k] : best;
        size_t before = seen.n;
        best->shares += tsm_name_set_add(&seen, measurements->items[i], 0) == before;
        owners[i] = best->group;
    }
    tsm_name_set_release(&seen);
    return (struct tsm_numbers){owners, measurements->n, measurements->n};
}

/* ---- adding ---------------------------------------------------------------------------------- */

static void index_last(struct tsm_arena *a, struct tsm_database *db)
{
    enum { FIRST_CELLS = 16 };
    struct tsm_placement_index *x = &db->placed;
    size_t from = db->nplacements - 1;
    if (++x->appended > x->ncells / 2) { /* older copies keep the old cells */
        x->ncells = x->ncells ? 2 * x->ncells : FIRST_CELLS;
        x->cells = tsm_arena_calloc(a, x->ncells * sizeof *x->cells);
        from = db->nplacements - x->appended;
    }
    for (size_t i = from; i < db->nplacements; i++) {
        uint64_t hash = tsm_hash(db->placements[i].measurement);
        size_t at = hash & (x->ncells - 1);
        while (atomic_load_explicit(&x->cells[at], memory_order_relaxed))
            at = (at + 1) & (x->ncells - 1);
        atomic_store_explicit(&x->cells[at], hash >> 32 << 32 | (i + 1), memory_order_relaxed);
    }
}

struct tsm_placement *tsm_placements_add(struct tsm_meta *m, struct tsm_database *db,
                                         struct tsm_str measurement, uint64_t group)
{
    struct tsm_arena *a = m->shared ? &m->shared->arena : &m->arena;
    struct tsm_placement *p = (struct tsm_placement *)tsm_placement_find(db, measurement);
    if (p)
        return p;
    TSM_META_ROOM(a, db->placements, db->nplacements, db->capplacements);
    p = &db->placements[db->nplacements++];
    *p = (struct tsm_placement){.measurement = tsm_arena_str(a, measurement),
                                .slots = {tsm_arena_alloc(a, sizeof group), 1, 1},
                                .added_to = m->map.version};
    p->slots.items[0] = group;
    index_last(a, db);
    count(&m->arena, &db->placed, p);
    return p;
}
