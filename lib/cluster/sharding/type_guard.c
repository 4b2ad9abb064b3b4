/*
 * cluster/sharding/type_guard.c: a field of a split measurement has one type in a shard, in all groups.
 *
 * A type that this group has stored needs no check. A write with another one is held before the
 * log, while a thread asks the groups of the measurement. If none has the field, the leader of the
 * first of them reserves the type, which decides between writes that come at the same time. A group
 * that does not answer is passed over; a query finds such conflicts (query/exec/conflict.h).
 */
#include "cluster/sharding/sharding.h"

#include <inttypes.h>

#include "base/alloc.h"
#include "base/time.h"
#include "cluster/sharding/type_answers.h"
#include "meta/split_fields.h"
#include "proxy/watch.h"
#include "store/memory/memtable.h"
#include "base/banned.h"

#define TIMEOUT (5 * TSM_SEC)
#define CACHED (60 * TSM_SEC) /* files may also be replaced by those of another member */

struct held {
    struct held *next;
    struct tsm_write *write;
    void (*go_on)(struct tsm_write *w);
    const struct tsm_meta *meta;
    struct tsm_split_fields fields;
    uint8_t *types;  /* for each field: the one that counts */
    uint8_t *wanted; /* the same, with what this write gives to the free ones */
};

struct tsm_type_guard {
    struct tsm_sharding *sharding;
    struct tsm_job thread;
    int64_t quiet_until; /* monotonic: nothing is logged before */
    pthread_mutex_t mutex;
    struct held *waiting, **last;
    struct tsm_name_set stored; /* keys of fields, with the bit of the type as their kind */
    struct tsm_arena arena;
    uint64_t changes; /* of the node, when they were read: each later one may be a delete */
    int64_t until;    /* monotonic */
};

/* ---- what this group has --------------------------------------------------------------------- */

static bool is_cached(struct tsm_type_guard *g, const struct tsm_split_fields *s)
{
    pthread_mutex_lock(&g->mutex);
    bool is = g->changes == atomic_load(g->sharding->statements) && tsm_monotonic() < g->until;
    for (size_t i = 0; i < s->n && is; i++)
        is = tsm_name_set_find(&g->stored, s->keys.items[i].s, s->items[i].types) != SIZE_MAX;
    pthread_mutex_unlock(&g->mutex);
    return is;
}

static void cache(struct tsm_type_guard *g, const struct held *h, uint64_t changes)
{
    pthread_mutex_lock(&g->mutex);
    if (changes != g->changes || tsm_monotonic() >= g->until) {
        tsm_name_set_release(&g->stored);
        tsm_arena_release(&g->arena);
        g->changes = changes;
        g->until = tsm_monotonic() + CACHED;
    }
    for (size_t i = 0; i < h->fields.n; i++) {
        struct tsm_str key = h->fields.keys.items[i].s;
        unsigned kind = h->fields.items[i].types;
        if (h->types[i] != TSM_TYPE_FREE && tsm_name_set_find(&g->stored, key, kind) == SIZE_MAX)
            tsm_name_set_add(&g->stored, tsm_arena_str(&g->arena, key), kind);
    }
    pthread_mutex_unlock(&g->mutex);
}

static void pack_question(struct tsm_buf *out, const struct held *h, size_t i)
{
    const struct tsm_split_field *f = &h->fields.items[i];
    const struct tsm_type_question q = {
        h->fields.db->name, h->fields.rp->name, f->placement->measurement, f->name, f->time,
        h->wanted[i]};
    tsm_type_question_pack(out, &q);
}

/* This member may be behind, so its data can confirm a type but not refuse one. What fails here is
 * left to the question to its group. */
static void confirm(struct tsm_type_guard *g, struct held *h)
{
    struct tsm_sharding *n = g->sharding;
    struct tsm_buf questions = {0}, types = {0};
    uint64_t changes = atomic_load(n->statements), index = atomic_load(n->index);
    bool settled = tsm_raft_wait(n->raft, index, TIMEOUT / TSM_MSEC, NULL) == TSM_OK &&
                   tsm_node_wait_removed(n->node, index, 0, NULL) == TSM_OK;
    for (size_t i = 0; i < h->fields.n; i++)
        pack_question(&questions, h, i);
    if (tsm_node_answer_types(n, NULL, tsm_buf_view(&questions), &types, NULL) == TSM_OK)
        for (size_t i = 0; i < h->fields.n; i++)
            if (types.data[i] != TSM_TYPE_FREE && h->fields.items[i].types == 1u << types.data[i])
                h->types[i] = types.data[i];
    if (settled)
        cache(g, h, changes);
    tsm_buf_release(&questions);
    tsm_buf_release(&types);
}

/* ---- what all groups have -------------------------------------------------------------------- */

static int post(struct tsm_type_guard *g, const struct tsm_group_map *map,
                const struct tsm_group_entry *to, const struct tsm_client_request *r,
                struct tsm_err *err)
{
    struct tsm_client_options client = g->sharding->client;
    struct tsm_target *t = NULL;
    struct tsm_client_request own = *r;
    own.otherwise = TSM_EBUSY;
    if (tsm_watch_group(g->sharding->watch, to->number).stalls)
        return tsm_err_set(err, TSM_EBUSY, "it does not answer");
    client.stop = &g->thread.stop;
    client.timeout = client.connect_timeout = TIMEOUT;
    int rc = tsm_target_of_group(map, to, &client, NULL, &t, err);
    if (rc == TSM_OK)
        rc = tsm_target_call(t, &own, NULL, err);
    tsm_target_free(t);
    return rc;
}

static bool is_asked(const struct held *h, size_t i, uint64_t group, bool reserve)
{
    return h->types[i] == TSM_TYPE_FREE && (!reserve || h->wanted[i] != TSM_TYPE_FREE) &&
           tsm_placement_has(h->fields.items[i].placement, group);
}

static void ask(struct tsm_type_guard *g, struct held *h, const struct tsm_group_entry *to,
                bool reserve)
{
    struct tsm_buf questions = {0}, types = {0};
    struct tsm_err err = {0};
    for (size_t i = 0; i < h->fields.n; i++)
        if (is_asked(h, i, to->number, reserve))
            pack_question(&questions, h, i);
    char map[TSM_MAP_VERSION_SIZE];
    tsm_map_version_print(&h->meta->map, map);
    const struct tsm_client_parameter p = {"reserve", tsm_str_of(map)};
    const struct tsm_client_request r = {.path = "/cluster/types",
                                         .parameters = &p,
                                         .nparameters = reserve,
                                         .body = tsm_buf_view(&questions),
                                         .take = tsm_client_collect,
                                         .ctx = &types};
    int rc = questions.len ? post(g, &h->meta->map, to, &r, &err) : TSM_OK;
    for (size_t i = 0, at = 0; i < h->fields.n && rc == TSM_OK; i++) {
        if (!is_asked(h, i, to->number, reserve))
            continue;
        if (at < types.len && (types.data[at] <= TSM_UNSIGNED || types.data[at] == TSM_TYPE_FREE))
            h->types[i] = types.data[at++];
        else
            rc = tsm_err_set(&err, TSM_ECORRUPT, "its answer cannot be read");
    }
    if (rc != TSM_OK && tsm_monotonic() >= g->quiet_until) {
        tsm_node_say(g->sharding->node,
                     "new fields are stored without asking group %" PRIu64 " for their types: %s",
                     to->number, err.msg);
        g->quiet_until = tsm_monotonic() + 60 * TSM_SEC;
    }
    tsm_buf_release(&questions);
    tsm_buf_release(&types);
}

/* ---- a write --------------------------------------------------------------------------------- */

/* The first field of a point that has another type than in the list; NULL: none. */
static const struct tsm_field *find_conflict(const struct held *h, const struct tsm_point *p,
                                             const uint8_t *types, enum tsm_type *known)
{
    const struct tsm_field *fields = h->write->points->fields;
    for (uint32_t k = p->first_field; k < p->first_field + p->nfields && h->fields.of[k]; k++) {
        uint8_t type = types[h->fields.of[k] - 1];
        if (type != TSM_TYPE_FREE && type != fields[k].type) {
            *known = (enum tsm_type)type;
            return &fields[k];
        }
    }
    return NULL;
}

/* A point that is rejected gives no type to its other fields. */
static void find_wanted(struct held *h)
{
    const struct tsm_points *points = h->write->points;
    enum tsm_type known;
    memcpy(h->wanted, h->types, h->fields.n);
    for (size_t i = 0; i < points->n; i++) {
        const struct tsm_point *p = &points->points[i];
        if (find_conflict(h, p, h->wanted, &known))
            continue;
        for (uint32_t k = p->first_field; k < p->first_field + p->nfields && h->fields.of[k]; k++)
            h->wanted[h->fields.of[k] - 1] = (uint8_t)points->fields[k].type;
    }
}

static void mark_conflicts(const struct held *h)
{
    struct tsm_write *w = h->write;
    struct tsm_buf cause = {0};
    struct tsm_str last = {0};
    w->conflicts = tsm_arena_calloc(&w->causes, w->points->n * sizeof *w->conflicts);
    for (size_t i = 0; i < w->points->n; i++) {
        enum tsm_type known;
        const struct tsm_field *f = find_conflict(h, &w->points->points[i], h->types, &known);
        if (!f)
            continue;
        tsm_buf_reset(&cause);
        tsm_memtable_type_conflict(&cause, f, w->points->points[i].raw_key, known);
        if (!tsm_str_eq(last, tsm_buf_view(&cause)))
            last = tsm_arena_str(&w->causes, tsm_buf_view(&cause));
        w->conflicts[i] = last.p;
    }
    tsm_buf_release(&cause);
}

static void settle(struct tsm_type_guard *g, struct held *h)
{
    const struct tsm_group_map *map = &h->meta->map;
    h->types = tsm_arena_bytes(&h->fields.arena, 2 * h->fields.n);
    h->wanted = h->types + h->fields.n;
    memset(h->types, TSM_TYPE_FREE, 2 * h->fields.n);
    confirm(g, h);
    for (size_t i = 0; i < map->ngroups; i++)
        ask(g, h, &map->groups[i], false);
    find_wanted(h);
    for (size_t i = 0; i < map->ngroups; i++)
        ask(g, h, &map->groups[i], true);
    mark_conflicts(h);
}

static void let_go(struct held *h)
{
    tsm_split_fields_release(&h->fields);
    tsm_meta_unref(h->meta);
    h->go_on(h->write);
}

static void *run(void *guard)
{
    struct tsm_type_guard *g = guard;
    while (tsm_job_wait(&g->thread, INT64_MAX)) {
        pthread_mutex_lock(&g->mutex);
        struct held *list = g->waiting;
        g->waiting = NULL;
        g->last = &g->waiting;
        pthread_mutex_unlock(&g->mutex);
        for (struct held *h; (h = list); tsm_free(h)) {
            list = h->next;
            if (!is_cached(g, &h->fields))
                settle(g, h);
            let_go(h);
        }
    }
    return NULL;
}

void tsm_type_guard_check(struct tsm_type_guard *g, struct tsm_write *w,
                          void (*go_on)(struct tsm_write *w))
{
    struct tsm_account *account = tsm_account_enter(NULL);
    struct held h = {.write = w, .go_on = go_on};
    if (g && tsm_engine_meta(g->sharding->engine, &h.meta, NULL) == TSM_OK &&
        h.meta->map.ngroups > 1)
        tsm_split_fields_find(tsm_meta_database(h.meta, w->db), w->rp, w->points, tsm_now(),
                              &h.fields);
    if (!g || !h.fields.n || is_cached(g, &h.fields)) {
        let_go(&h);
    } else {
        struct held *kept = tsm_alloc(sizeof *kept);
        *kept = h;
        pthread_mutex_lock(&g->mutex);
        *g->last = kept;
        g->last = &kept->next;
        tsm_job_wake(&g->thread);
        pthread_mutex_unlock(&g->mutex);
    }
    tsm_account_enter(account);
}

int tsm_type_guard_open(struct tsm_sharding *n, struct tsm_type_guard **out, struct tsm_err *err)
{
    struct tsm_type_guard *g = *out = tsm_calloc(1, sizeof *g);
    g->sharding = n;
    g->last = &g->waiting;
    pthread_mutex_init(&g->mutex, NULL);
    return tsm_job_start(&g->thread, run, g, err);
}

void tsm_type_guard_close(struct tsm_type_guard *g)
{
    if (!g)
        return;
    tsm_job_stop(&g->thread);
    tsm_name_set_release(&g->stored);
    tsm_arena_release(&g->arena);
    pthread_mutex_destroy(&g->mutex);
    tsm_free(g);
}
