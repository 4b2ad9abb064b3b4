/*
 * query/context/tasks.h: the table of running queries, for SHOW QUERIES and KILL QUERY. It also
 * limits how many may run. Any thread may call. Programs such as tsm-query have no table: there
 * SHOW QUERIES is empty.
 */
#ifndef TSM_QUERY_TASKS_H
#define TSM_QUERY_TASKS_H

#include "query/context/control.h"

struct tsm_tasks;

/* max: how many queries may run at a time; 0: any number. */
struct tsm_tasks *tsm_tasks_new(uint64_t max);
void tsm_tasks_free(struct tsm_tasks *t);

struct tsm_task_view {
    uint64_t id;
    struct tsm_str user; /* who has logged in, or empty */
    struct tsm_str query, database;
    int64_t started; /* monotonic nanoseconds */
    bool killed;
};

/* Adds a query. Texts are copied; of a long query only the beginning. *id is its number, from 1 on.
 * control must stay in place until tsm_tasks_remove(). TSM_EQUERY: "max-concurrent-queries limit
 * exceeded(%d, %d)". */
int tsm_tasks_add(struct tsm_tasks *t, struct tsm_str user, struct tsm_str query,
                  struct tsm_str database, struct tsm_query_control *control, uint64_t *id,
                  struct tsm_err *err);
/* Replaces the text of a query. For a query that was added before it was parsed. */
void tsm_tasks_name(struct tsm_tasks *t, uint64_t id, struct tsm_str query);
void tsm_tasks_remove(struct tsm_tasks *t, uint64_t id);
/* TSM_EQUERY: "no such query id: %d", "already killed". */
int tsm_tasks_kill(struct tsm_tasks *t, uint64_t id, struct tsm_err *err);
/* Calls each() for every query, ascending by id. The table is locked meanwhile. */
void tsm_tasks_each(struct tsm_tasks *t, void (*each)(void *ctx, const struct tsm_task_view *v),
                    void *ctx);
uint64_t tsm_tasks_count(struct tsm_tasks *t);

struct tsm_task_totals {
    uint64_t begun, ended;
    uint64_t nanoseconds; /* of those that have ended */
};

struct tsm_task_totals tsm_tasks_totals(struct tsm_tasks *t);

#endif
