/* cluster/tap.c: a list of measurements with their points. There is mostly none. */
#include "cluster/tap.h"

#include <pthread.h>

#include "base/alloc.h"
#include "base/pack.h"
#include "base/time.h"
#include "influxql/parser.h"
#include "query/change/change.h"
#include "base/banned.h"

enum { MOST_MB = 256 };
#define FORGET (5 * TSM_MINUTE) /* nobody takes anything any more */

struct tap {
    struct tap *next;
    char *names;
    struct tsm_str database, measurement; /* the latter as in a key, with escapes */
    int64_t used;                         /* monotonic */
    struct part {
        char *rp;
        struct tsm_buf lines;
    } * parts; /* in the order of their first points */
    size_t n, cap, bytes;
};

struct tsm_taps {
    pthread_mutex_t mutex;
    atomic_bool any;
    struct tap *all;
};

struct tsm_taps *tsm_taps_new(void)
{
    struct tsm_taps *t = tsm_calloc(1, sizeof *t);
    pthread_mutex_init(&t->mutex, NULL);
    return t;
}

static void clear(struct tap *t)
{
    for (size_t i = 0; i < t->n; i++) {
        tsm_free(t->parts[i].rp);
        tsm_buf_release(&t->parts[i].lines);
    }
    t->n = t->bytes = 0;
}

static void remove_tap(struct tsm_taps *t, struct tap **at)
{
    struct tap *gone = *at;
    *at = gone->next;
    clear(gone);
    tsm_free(gone->parts);
    tsm_free(gone->names);
    tsm_free(gone);
    atomic_store(&t->any, t->all != NULL);
}

void tsm_taps_free(struct tsm_taps *t)
{
    if (!t)
        return;
    while (t->all)
        remove_tap(t, &t->all);
    pthread_mutex_destroy(&t->mutex);
    tsm_free(t);
}

/* With the mutex. NULL: there is none. */
static struct tap **find(struct tsm_taps *t, struct tsm_str database, struct tsm_str measurement)
{
    for (struct tap **at = &t->all; *at; at = &(*at)->next)
        if (tsm_str_eq((*at)->database, database) && tsm_str_eq((*at)->measurement, measurement))
            return at;
    return NULL;
}

static struct tsm_str escaped(struct tsm_buf *out, struct tsm_str measurement)
{
    tsm_escape_measurement(out, measurement);
    return tsm_buf_view(out);
}

void tsm_taps_begin(struct tsm_taps *t, struct tsm_str database, struct tsm_str measurement)
{
    struct tsm_account *account = tsm_account_enter(NULL);
    struct tsm_buf names = {0}, name = {0};
    struct tsm_str key = escaped(&name, measurement);
    pthread_mutex_lock(&t->mutex);
    struct tap **old = find(t, database, key);
    if (old)
        remove_tap(t, old);
    struct tap *new = tsm_calloc(1, sizeof *new);
    tsm_buf_str(&names, database);
    tsm_buf_str(&names, key);
    new->names = tsm_buf_detach(&names, NULL);
    new->database = tsm_str(new->names, database.n);
    new->measurement = tsm_str(new->names + database.n, key.n);
    new->used = tsm_monotonic();
    new->next = t->all;
    t->all = new;
    atomic_store(&t->any, true);
    pthread_mutex_unlock(&t->mutex);
    tsm_buf_release(&name);
    tsm_account_enter(account);
}

int tsm_taps_take(struct tsm_taps *t, struct tsm_str database, struct tsm_str measurement, bool end,
                  struct tsm_buf *out, struct tsm_err *err)
{
    struct tsm_buf name = {0};
    pthread_mutex_lock(&t->mutex);
    struct tap **at = find(t, database, escaped(&name, measurement));
    for (size_t i = 0; at && i < (*at)->n; i++) {
        tsm_pack_text(out, tsm_str_of((*at)->parts[i].rp));
        tsm_pack_text(out, tsm_buf_view(&(*at)->parts[i].lines));
    }
    struct tsm_account *account = tsm_account_enter(NULL);
    if (at) {
        clear(*at);
        (*at)->used = tsm_monotonic();
    }
    if (at && end)
        remove_tap(t, at);
    tsm_account_enter(account);
    pthread_mutex_unlock(&t->mutex);
    tsm_buf_release(&name);
    return at ? TSM_OK
              : tsm_err_set(err, TSM_ENOTFOUND,
                            "points were deleted, or this node was started again: begin anew");
}

/* ---- what is applied ------------------------------------------------------------------------- */

static struct tsm_buf *lines_of(struct tap *t, struct tsm_str rp)
{
    for (size_t i = 0; i < t->n; i++)
        if (tsm_str_eq(tsm_str_of(t->parts[i].rp), rp))
            return &t->parts[i].lines;
    TSM_GROW(t->parts, t->n + 1, t->cap);
    t->parts[t->n] = (struct part){.rp = tsm_strndup(rp.n ? rp.p : "", rp.n)};
    return &t->parts[t->n++].lines;
}

static bool is_of(struct tsm_str key, struct tsm_str measurement)
{
    return tsm_str_starts(key, measurement) &&
           (key.n == measurement.n || key.p[measurement.n] == ',');
}

void tsm_taps_written(struct tsm_taps *t, struct tsm_str database, struct tsm_str rp,
                      const struct tsm_points *points, struct tsm_write_limits limits, int64_t now)
{
    if (!atomic_load_explicit(&t->any, memory_order_relaxed))
        return;
    pthread_mutex_lock(&t->mutex);
    for (struct tap **at = &t->all; *at;) {
        struct tap *tap = *at;
        struct tsm_buf *lines = NULL;
        for (size_t i = 0; i < points->n && tsm_str_eq(tap->database, database); i++) {
            if (!is_of(points->points[i].raw_key, tap->measurement) ||
                tsm_write_limits_check(&limits, now, points->points[i].time))
                continue;
            lines = lines ? lines : lines_of(tap, rp);
            size_t before = lines->len;
            tsm_line_point(lines, &points->points[i], points->fields);
            tsm_buf_byte(lines, '\n');
            tap->bytes += lines->len - before;
        }
        if (tap->bytes > (size_t)MOST_MB << 20 || tsm_monotonic() - tap->used > FORGET)
            remove_tap(t, at);
        else
            at = &tap->next;
    }
    pthread_mutex_unlock(&t->mutex);
}

static bool may_delete(const struct tsm_change *c)
{
    struct tsm_ast ast;
    bool deletes = tsm_parse_query(c->text, &ast, NULL) != TSM_OK || ast.nstatements != 1 ||
                   tsm_statement_deletes(&ast.statements[0]) ||
                   ast.statements[0].kind == TSM_STATEMENT_DROP_SHARD;
    tsm_ast_release(&ast);
    return deletes;
}

void tsm_taps_changed(struct tsm_taps *t, const struct tsm_change *c)
{
    if (!atomic_load(&t->any) || !may_delete(c))
        return;
    pthread_mutex_lock(&t->mutex);
    while (t->all)
        remove_tap(t, &t->all);
    pthread_mutex_unlock(&t->mutex);
}
