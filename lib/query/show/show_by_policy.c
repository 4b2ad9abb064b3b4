/*
 * query/show/show_by_policy.c: SHOW MEASUREMENTS ON db.rp, db.* and *.*. The rows are given when
 * all policies have been listed, so the statement can begin anew if a measurement moves meanwhile.
 */
#include "base/alloc.h"
#include "query/show/show_impl.h"

#include "base/banned.h"

struct row {
    struct tsm_str name, database, rp;
};

struct listing {
    struct tsm_sink sink;     /* first */
    struct tsm_statement one; /* for the policy that is being listed */
    int64_t skip, limit;      /* OFFSET and LIMIT, over all policies */
    struct row *rows;
    size_t n, cap;
    struct tsm_arena arena;
};

static bool is_full(const struct listing *l)
{
    return l->limit > 0 && l->n == (uint64_t)l->limit;
}

static int on_rows(struct tsm_sink *s, const struct tsm_rows *rows, struct tsm_err *err)
{
    struct listing *l = (struct listing *)s;
    for (size_t i = 0; i < rows->n && !is_full(l); i++) {
        if (l->skip > 0) {
            l->skip--;
            continue;
        }
        TSM_GROW(l->rows, l->n + 1, l->cap);
        l->rows[l->n++] = (struct row){tsm_arena_str(&l->arena, rows->columns[0].v.s[i]),
                                       l->one.u.show.database, l->one.u.show.rp};
    }
    return tsm_account_check(err);
}

static int give(const struct listing *l, struct tsm_sink *sink, struct tsm_err *err)
{
    const struct tsm_column_head columns[] = {{TSM_STR("name"), TSM_ROLE_OTHER},
                                              {TSM_STR("database"), TSM_ROLE_OTHER},
                                              {TSM_STR("retention policy"), TSM_ROLE_OTHER}};
    struct tsm_series_head head = {
        .name = TSM_STR("measurements"), .columns = columns, .ncolumns = 3};
    int rc = tsm_sink_series_begin(sink, &head, err);
    for (size_t i = 0; i < l->n && rc == TSM_OK; i++) {
        struct tsm_cells cells[] = {{.type = TSM_STRING, .v.s = &l->rows[i].name},
                                    {.type = TSM_STRING, .v.s = &l->rows[i].database},
                                    {.type = TSM_STRING, .v.s = &l->rows[i].rp}};
        rc = sink->rows(sink, &(struct tsm_rows){1, cells}, err);
    }
    return rc == TSM_OK ? tsm_sink_series_end(sink, err) : rc;
}

/* Checks what follows ON. *database is set unless all are wanted. */
static int check_on(struct tsm_query_ctx *q, const struct tsm_show *s, struct tsm_str *database,
                    struct tsm_err *err)
{
    if (q->loose)
        return tsm_err_set(err, TSM_EQUERY, "SHOW MEASUREMENTS ON needs a data directory");
    if (s->all_databases && !s->all_rps)
        return tsm_err_set(
            err, TSM_EQUERY,
            "query 'SHOW MEASUREMENTS ON *%s' not supported. use 'ON *.*' or specify a database",
            s->rp.n ? ".rp" : "");
    int rc = tsm_query_ctx_meta(q, err);
    if (rc != TSM_OK || s->all_databases)
        return rc;
    rc = tsm_query_ctx_database(q, s->database, database, err);
    if (rc == TSM_OK && s->all_rps && !tsm_meta_database(q->meta, *database))
        return tsm_err_set(err, TSM_EQUERY, "unknown database %.*s", (int)database->n, database->p);
    return rc;
}

int tsm_show_by_policy(struct tsm_query_ctx *q, const struct tsm_statement *st, tsm_show_fn *list,
                       struct tsm_sink *sink, struct tsm_err *err)
{
    const struct tsm_show *s = &st->u.show;
    struct listing l = {
        .sink = {.rows = on_rows}, .one = *st, .skip = s->offset, .limit = s->limit};
    struct tsm_show *one = &l.one.u.show;
    struct tsm_str database = TSM_STR("");
    one->all_databases = one->all_rps = false;
    one->limit = one->offset = 0;
    int rc = check_on(q, s, &database, err);
    for (size_t i = 0; rc == TSM_OK && i < q->meta->ndatabases; i++) {
        const struct tsm_database *db = &q->meta->databases[i];
        bool wanted = s->all_databases ? tsm_query_ctx_may(q, TSM_PRIVILEGE_READ, db->name)
                                       : tsm_str_eq(db->name, database);
        for (size_t k = 0; wanted && k < db->nrps && rc == TSM_OK && !is_full(&l); k++) {
            one->database = db->name;
            one->rp = db->rps[k].name;
            if (s->all_rps || tsm_str_eq(one->rp, s->rp))
                rc = list(q, &l.one, &l.sink, err);
        }
    }
    if (rc == TSM_OK && l.n)
        rc = give(&l, sink, err);
    tsm_free(l.rows);
    tsm_arena_release(&l.arena);
    return rc;
}
