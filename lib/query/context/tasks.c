/* query/context/tasks.c: the table of running queries, ascending by id. */
#include "query/context/tasks.h"

#include <inttypes.h>
#include <pthread.h>

#include "base/alloc.h"
#include "base/time.h"

#include "base/banned.h"

/* so many bytes of a query's text are kept, as many queries may run, and SHOW QUERIES copies all
 * texts */
enum { TEXT_MOST = 16 << 10 };

struct task {
    uint64_t id;
    char *texts; /* the memory of: */
    struct tsm_str user, database;
    struct tsm_str query; /* has memory of its own */
    int64_t started;
    struct tsm_query_control *control;
};

struct tsm_tasks {
    pthread_mutex_t mutex;
    struct task *tasks;
    size_t n, cap;
    uint64_t max, last, nanoseconds;
};

struct tsm_tasks *tsm_tasks_new(uint64_t max)
{
    struct tsm_tasks *t = tsm_calloc(1, sizeof *t);
    pthread_mutex_init(&t->mutex, NULL);
    t->max = max;
    return t;
}

static void free_texts(struct task *task)
{
    tsm_free(task->texts);
    tsm_free((char *)(uintptr_t)task->query.p);
}

void tsm_tasks_free(struct tsm_tasks *t)
{
    if (!t)
        return;
    for (size_t i = 0; i < t->n; i++)
        free_texts(&t->tasks[i]);
    tsm_free(t->tasks);
    pthread_mutex_destroy(&t->mutex);
    tsm_free(t);
}

/* The caller holds the mutex. */
static int refuse(const struct tsm_tasks *t, const struct tsm_query_control *control,
                  struct tsm_err *err)
{
    size_t n = 0;
    for (size_t i = 0; t->max && i < t->n; i++)
        n += t->tasks[i].control->part == control->part;
    if (t->max && n >= t->max && !control->operation)
        return tsm_err_set(err, TSM_EQUERY,
                           "max-concurrent-queries limit exceeded(%zu, %" PRIu64 ")", n, t->max);
    return TSM_OK;
}

/* Copies a text to *at, and moves *at behind the copy. */
static struct tsm_str keep(char **at, struct tsm_str text)
{
    struct tsm_str copy = tsm_str(*at, text.n);
    if (text.n)
        memcpy(*at, text.p, text.n);
    *at += text.n;
    return copy;
}

/* Copies the beginning of a query. A mark shows that there was more. */
static struct tsm_str keep_query(struct tsm_str query)
{
    static const char more[] = "…";
    if (query.n <= TEXT_MOST)
        return tsm_str(tsm_strndup(query.p, query.n), query.n);
    size_t n = TEXT_MOST;
    while (n && ((uint8_t)query.p[n] & 0xc0) == 0x80) /* do not cut a character in two */
        n--;
    char *text = tsm_alloc(n + sizeof more);
    memcpy(text, query.p, n);
    memcpy(text + n, more, sizeof more);
    return tsm_str(text, n + sizeof more - 1);
}

int tsm_tasks_add(struct tsm_tasks *t, struct tsm_str user, struct tsm_str query,
                  struct tsm_str database, struct tsm_query_control *control, uint64_t *id,
                  struct tsm_err *err)
{
    struct task task = {
        .texts = tsm_alloc(user.n + database.n + 1),
        .query = keep_query(query),
        .started = tsm_monotonic(),
        .control = control,
    };
    char *at = task.texts;
    task.user = keep(&at, user);
    task.database = keep(&at, database);
    pthread_mutex_lock(&t->mutex);
    int rc = refuse(t, control, err);
    if (rc == TSM_OK) {
        task.id = *id = ++t->last;
        TSM_GROW(t->tasks, t->n + 1, t->cap);
        t->tasks[t->n++] = task;
    }
    pthread_mutex_unlock(&t->mutex);
    if (rc != TSM_OK)
        free_texts(&task);
    return rc;
}

/* The position of a query; t->n: it is not there. The caller holds the mutex. */
static size_t find(const struct tsm_tasks *t, uint64_t id)
{
    size_t i = 0;
    while (i < t->n && t->tasks[i].id != id)
        i++;
    return i;
}

void tsm_tasks_remove(struct tsm_tasks *t, uint64_t id)
{
    struct task removed = {0};
    pthread_mutex_lock(&t->mutex);
    size_t i = find(t, id);
    if (i < t->n) {
        removed = t->tasks[i];
        t->nanoseconds += (uint64_t)(tsm_monotonic() - removed.started);
        memmove(t->tasks + i, t->tasks + i + 1, (--t->n - i) * sizeof *t->tasks);
    }
    pthread_mutex_unlock(&t->mutex);
    free_texts(&removed);
}

void tsm_tasks_name(struct tsm_tasks *t, uint64_t id, struct tsm_str query)
{
    struct tsm_str text = keep_query(query);
    pthread_mutex_lock(&t->mutex);
    size_t i = find(t, id);
    if (i < t->n) {
        struct tsm_str before = t->tasks[i].query;
        t->tasks[i].query = text;
        text = before;
    }
    pthread_mutex_unlock(&t->mutex);
    tsm_free((char *)(uintptr_t)text.p);
}

int tsm_tasks_kill(struct tsm_tasks *t, uint64_t id, struct tsm_err *err)
{
    int rc = TSM_OK;
    pthread_mutex_lock(&t->mutex);
    size_t i = find(t, id);
    if (i == t->n)
        rc = tsm_err_set(err, TSM_EQUERY, "no such query id: %" PRIu64, id);
    else if (!tsm_control_end(t->tasks[i].control, TSM_END_KILLED))
        rc = tsm_err_set(err, TSM_EQUERY, "already killed");
    pthread_mutex_unlock(&t->mutex);
    return rc;
}

void tsm_tasks_each(struct tsm_tasks *t, void (*each)(void *ctx, const struct tsm_task_view *v),
                    void *ctx)
{
    pthread_mutex_lock(&t->mutex);
    for (size_t i = 0; i < t->n; i++) {
        const struct task *task = &t->tasks[i];
        struct tsm_task_view view = {
            .id = task->id,
            .user = task->user,
            .query = task->query,
            .database = task->database,
            .started = task->started,
            .killed = atomic_load(&task->control->end) != TSM_END_NONE,
        };
        each(ctx, &view);
    }
    pthread_mutex_unlock(&t->mutex);
}

uint64_t tsm_tasks_count(struct tsm_tasks *t)
{
    pthread_mutex_lock(&t->mutex);
    uint64_t n = t->n;
    pthread_mutex_unlock(&t->mutex);
    return n;
}

struct tsm_task_totals tsm_tasks_totals(struct tsm_tasks *t)
{
    pthread_mutex_lock(&t->mutex);
    struct tsm_task_totals totals = {t->last, t->last - t->n, t->nanoseconds};
    pthread_mutex_unlock(&t->mutex);
    return totals;
}
