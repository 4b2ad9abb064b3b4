/* cluster/health/ingress.c: a table of counts that only grows. */
#include "cluster/health/ingress.h"

#include <pthread.h>

#include "base/alloc.h"
#include "base/map.h"
#include "query/context/process_stats.h"

#include "base/banned.h"

enum { BYTES_MOST = 4 << 20 };

struct count {
    struct tsm_tag tags[3];
    int64_t points, values;
};

struct tsm_ingress {
    pthread_mutex_t mutex;
    struct count *counts; /* the first is for all that found no room */
    size_t n, cap, bytes;
    struct tsm_map numbers; /* of counts, by their three names */
    struct tsm_buf key;
    struct tsm_arena names;
};

/* measurement: as in a series key. */
static struct count *find(struct tsm_ingress *g, struct tsm_str database, struct tsm_str rp,
                          struct tsm_str measurement)
{
    struct tsm_arena *a = &g->names;
    tsm_buf_reset(&g->key);
    tsm_buf_str(&g->key, database);
    tsm_buf_byte(&g->key, 0);
    tsm_buf_str(&g->key, rp);
    tsm_buf_byte(&g->key, 0);
    tsm_buf_str(&g->key, measurement);
    struct tsm_str key = tsm_buf_view(&g->key);
    uint64_t hash = tsm_hash(key);
    uint32_t at = tsm_map_get(&g->numbers, key, hash);
    if (at != TSM_MAP_NONE)
        return &g->counts[at];
    if (g->bytes > BYTES_MOST)
        return g->counts;
    g->bytes += 2 * key.n + sizeof *g->counts;
    tsm_map_put(&g->numbers, tsm_arena_str(a, key), hash, (uint32_t)g->n);
    TSM_GROW(g->counts, g->n + 1, g->cap);
    struct tsm_str name = tsm_unescape(tsm_arena_str(a, measurement), TSM_MEASUREMENT_SPECIALS, a);
    g->counts[g->n] = (struct count){.tags = {{TSM_STR("db"), tsm_arena_str(a, database)},
                                              {TSM_STR("measurement"), name},
                                              {TSM_STR("rp"), tsm_arena_str(a, rp)}}};
    return &g->counts[g->n++];
}

struct tsm_ingress *tsm_ingress_new(void)
{
    struct tsm_ingress *g = tsm_calloc(1, sizeof *g);
    pthread_mutex_init(&g->mutex, NULL);
    (void)find(g, TSM_STR(""), TSM_STR(""), TSM_STR(""));
    return g;
}

void tsm_ingress_free(struct tsm_ingress *g)
{
    if (!g)
        return;
    pthread_mutex_destroy(&g->mutex);
    tsm_map_release(&g->numbers);
    tsm_buf_release(&g->key);
    tsm_arena_release(&g->names);
    tsm_free(g->counts);
    tsm_free(g);
}

void tsm_ingress_add(struct tsm_ingress *g, struct tsm_str database, struct tsm_str rp,
                     const struct tsm_points *points, const bool *rejected)
{
    struct count *c = NULL;
    struct tsm_str last = {0};
    pthread_mutex_lock(&g->mutex);
    for (size_t i = 0; i < points->n; i++) {
        if (rejected && rejected[i])
            continue;
        struct tsm_str name = tsm_series_measurement(points->points[i].raw_key);
        if (!c || !tsm_str_eq(name, last))
            c = find(g, database, rp, name);
        last = name;
        c->points++;
        c->values += points->points[i].nfields;
    }
    pthread_mutex_unlock(&g->mutex);
}

/* A copy, so that a slow reader does not block writes. False: there are no more. */
static bool count_at(struct tsm_ingress *g, size_t i, struct count *c)
{
    pthread_mutex_lock(&g->mutex);
    bool is = i < g->n;
    if (is)
        *c = g->counts[i];
    pthread_mutex_unlock(&g->mutex);
    return is;
}

int tsm_ingress_give(struct tsm_ingress *g, struct tsm_sink *sink, struct tsm_err *err)
{
    const struct tsm_column_head columns[] = {{TSM_STR("pointsWritten"), TSM_ROLE_OTHER},
                                              {TSM_STR("valuesWritten"), TSM_ROLE_OTHER}};
    struct count c = {0};
    struct tsm_series_head head = {
        .name = TSM_STR("ingress"), .tags = c.tags, .ntags = 3, .columns = columns, .ncolumns = 2};
    struct tsm_cells cells[] = {{.type = TSM_INTEGER, .v.i = &c.points},
                                {.type = TSM_INTEGER, .v.i = &c.values}};
    int rc = TSM_OK;
    for (size_t i = 0; rc == TSM_OK && count_at(g, i, &c); i++)
        if (c.points)
            rc = tsm_stats_row(sink, &head, cells, err);
    return rc;
}
