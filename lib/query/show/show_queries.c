/*
 * query/show/show_queries.c: SHOW QUERIES and KILL QUERY. They use the table of running queries
 * (query/context/tasks.h).
 */
#include "base/alloc.h"
#include "base/time.h"
#include "query/show/show_impl.h"

#include "base/banned.h"

struct task {
    uint64_t id;
    struct tsm_str query, database, duration, user;
    bool killed;
};

struct list { /* a copy of the table, so that a slow reader does not block it */
    struct tsm_arena arena;
    struct task *tasks;
    size_t n, cap;
    int64_t now;
    const struct tsm_str *user; /* only the queries of this user; NULL: those of all users */
};

/* Rounded as in influxd: to whole seconds, milliseconds or microseconds. */
static struct tsm_str print_duration(struct tsm_arena *a, int64_t d)
{
    char text[TSM_TIME_TEXT_MAX];
    d = d < 0 ? 0 : d;
    d -= d % (d >= TSM_SEC ? TSM_SEC : d >= TSM_MSEC ? TSM_MSEC : d >= TSM_USEC ? TSM_USEC : 1);
    return tsm_arena_str(a, tsm_str(text, tsm_format_duration_go(text, d)));
}

static void copy(void *ctx, const struct tsm_task_view *v)
{
    struct list *l = ctx;
    if (l->user && !tsm_str_eq(*l->user, v->user))
        return;
    TSM_GROW(l->tasks, l->n + 1, l->cap);
    l->tasks[l->n++] = (struct task){.id = v->id,
                                     .query = tsm_arena_str(&l->arena, v->query),
                                     .database = tsm_arena_str(&l->arena, v->database),
                                     .duration = print_duration(&l->arena, l->now - v->started),
                                     .user = tsm_arena_str(&l->arena, v->user),
                                     .killed = v->killed};
}

static int give(struct tsm_sink *sink, const struct task *t, struct tsm_err *err)
{
    struct tsm_str status = t->killed ? TSM_STR("killed") : TSM_STR("running");
    struct tsm_cells cells[] = {
        {.type = TSM_UNSIGNED, .v.u = &t->id},     {.type = TSM_STRING, .v.s = &t->query},
        {.type = TSM_STRING, .v.s = &t->database}, {.type = TSM_STRING, .v.s = &t->duration},
        {.type = TSM_STRING, .v.s = &status},      {.type = TSM_STRING, .v.s = &t->user},
    };
    return sink->rows(sink, &(struct tsm_rows){1, cells}, err);
}

int tsm_show_queries(struct tsm_query_ctx *q, struct tsm_sink *sink, struct tsm_err *err)
{
    static const struct tsm_column_head columns[] = {
        {{"qid", 3}, TSM_ROLE_OTHER},      {{"query", 5}, TSM_ROLE_OTHER},
        {{"database", 8}, TSM_ROLE_OTHER}, {{"duration", 8}, TSM_ROLE_OTHER},
        {{"status", 6}, TSM_ROLE_OTHER},   {{"user", 4}, TSM_ROLE_OTHER},
    };
    struct tsm_series_head head = {.columns = columns,
                                   .ncolumns = sizeof columns / sizeof *columns};
    if (q->opt->dialect == TSM_DIALECT_1_8) /* it has no user */
        head.ncolumns--;
    struct list l = {.now = tsm_monotonic()};
    int rc = q->opt->authenticate ? tsm_query_ctx_meta(q, err) : TSM_OK;
    if (rc != TSM_OK)
        return rc;
    if (!tsm_query_ctx_is_admin(q)) /* queries of other users would tell about their databases */
        l.user = &q->opt->user;
    if (q->opt->tasks)
        tsm_tasks_each(q->opt->tasks, copy, &l);
    rc = tsm_sink_series_begin(sink, &head, err);
    for (size_t i = 0; i < l.n && rc == TSM_OK; i++)
        rc = give(sink, &l.tasks[i], err);
    tsm_free(l.tasks);
    tsm_arena_release(&l.arena);
    return rc == TSM_OK ? tsm_sink_series_end(sink, err) : rc;
}

int tsm_kill_query(struct tsm_query_ctx *q, uint64_t id, struct tsm_err *err)
{
    if (q->opt->tasks)
        return tsm_tasks_kill(q->opt->tasks, id, err);
    return tsm_err_set(err, TSM_EQUERY, "no such query id: %llu", (unsigned long long)id);
}
