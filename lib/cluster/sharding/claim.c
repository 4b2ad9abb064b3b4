/*
 * cluster/sharding/claim.c: a group tells the first one which measurements it has that are not in the map:
 * it had them before there was a map, or somebody wrote to it without a proxy.
 */
#include "base/alloc.h"
#include "base/time.h"
#include "cluster/sharding/sharding.h"
#include "query/context/row_sink.h"
#include "query/query.h"
#include "base/banned.h"

enum { MEMORY_MB = 64 };

struct names {
    const struct tsm_database *db;
    struct tsm_arena a;
    struct tsm_texts missing;
};

static void note_missing(void *ctx, const struct tsm_series_head *head,
                         const struct tsm_cells *columns, size_t row)
{
    struct names *n = ctx;
    struct tsm_texts *l = &n->missing;
    (void)head;
    if (tsm_placement_find(n->db, columns[0].v.s[row]))
        return;
    TSM_GROW(l->items, l->n + 1, l->cap);
    l->items[l->n++] = tsm_arena_str(&n->a, columns[0].v.s[row]);
}

int tsm_node_claim(struct tsm_sharding *n, uint64_t group,
                   int (*send)(void *ctx, const struct tsm_map_edit *e, struct tsm_err *err),
                   void *ctx, struct tsm_err *err)
{
    const struct tsm_meta *m;
    int rc = tsm_engine_meta(n->engine, &m, err);
    if (rc != TSM_OK)
        return rc;
    const struct tsm_group_entry *own = tsm_group_by_id(&m->map, group);
    if (!own)
        rc = tsm_err_set(err, TSM_EBUSY, "the map does not have this group yet");
    for (size_t i = 0; i < m->ndatabases && rc == TSM_OK; i++) {
        struct names names = {.db = &m->databases[i]};
        struct tsm_row_sink reader = tsm_row_sink(note_missing, &names);
        struct tsm_query_options o = {.fs = n->fs,
                                      .backend = n->backend,
                                      .database = m->databases[i].name,
                                      .now = tsm_now(),
                                      .jobs = 1,
                                      .reads_unfinished = true,
                                      .memory = (size_t)MEMORY_MB << 20,
                                      .control = n->control};
        rc = tsm_query_run(&o, TSM_STR("SHOW MEASUREMENTS"), &reader.sink, NULL, err);
        struct tsm_map_edit e = {.kind = TSM_MAP_PLACE,
                                 .group = group,
                                 .database = m->databases[i].name,
                                 .measurements = names.missing};
        if (rc == TSM_OK && names.missing.n)
            rc = send(ctx, &e, err);
        tsm_free(names.missing.items);
        tsm_arena_release(&names.a);
    }
    const struct tsm_map_edit all = {.kind = TSM_MAP_PLACE, .group = group};
    if (rc == TSM_OK && !own->told)
        rc = send(ctx, &all, err);
    tsm_meta_unref(m);
    return rc;
}
