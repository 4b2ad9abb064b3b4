/*
 * edit/results.c: finds the results of an earlier set-field, also where later edits have put them.
 *
 * The saved file of each later edit tells which values it took, and where they went. So a value
 * that merely equals a result is never taken for one.
 */
#include <fcntl.h>

#include "edit/impl.h"
#include "edit/rule.h"
#include "base/banned.h"

/* A chunk of a saved file. Those of its new values that are results have a mark. */
struct stage {
    const struct tsm_editor *edit;
    struct tsm_edit_chunk chunk;
    struct tsm_copier_part part; /* contains the results, which are in one field */
    bool marked, stored;         /* whether the chunk has a result, and whether the database does */
};

int tsm_edit_open_earlier(struct tsm_edit_earlier *x, struct tsm_err *err)
{
    if (x->edit.saved.fs)
        return TSM_OK;
    int rc = tsm_edit_saved_open(&x->edit.saved, x->edit.opt->fs, x->path, O_RDONLY, err);
    return rc == TSM_OK ? tsm_edit_adopt_file(&x->edit, err) : rc;
}

static void mark(struct stage *s, struct tsm_edit_run *r, size_t i)
{
    r->marks = r->marks ? r->marks : tsm_arena_calloc(&s->chunk.arena, r->n);
    r->marks[i] = s->marked = true;
}

static bool has_results(void *stage, const struct tsm_edit_column *k)
{
    (void)stage;
    return k->side[TSM_AFTER].marks;
}

static bool is_result(const struct tsm_edit_column *k, int64_t time, enum tsm_type type,
                      union tsm_value v)
{
    const struct tsm_edit_run *r = &k->side[TSM_AFTER];
    size_t at = tsm_edit_run_find(r, time);
    return r->marks && tsm_edit_seek(r, &at, time) && r->marks[at] &&
           tsm_edit_equals(r, at, type, v);
}

/* A value that the expression has left as it was, such as a divided zero, is no result. */
static void mark_changed(struct stage *s, struct tsm_edit_column *k)
{
    struct tsm_edit_run *old = &k->side[TSM_BEFORE], *r = &k->side[TSM_AFTER];
    for (size_t i = 0, at = 0; i < r->n; i++)
        if (!tsm_edit_seek(old, &at, r->cells[i].time) ||
            !tsm_edit_equals(old, at, r->type, tsm_edit_value(r, i)))
            mark(s, r, i);
}

/* Marks the copies of those old values of k that are results in the column `earlier`. */
static void mark_moved(struct stage *s, const struct tsm_edit_column *k,
                       const struct tsm_edit_column *earlier)
{
    const struct tsm_edit_run *old = &k->side[TSM_BEFORE];
    for (size_t i = 0; earlier && i < old->n; i++) {
        struct tsm_edit_column *to = k->targets ? k->targets[i] : k->target;
        union tsm_value v = tsm_edit_value(old, i);
        if (!to || !is_result(earlier, old->cells[i].time, old->type, v))
            continue;
        struct tsm_edit_run *r = &to->side[TSM_AFTER];
        int64_t time = old->cells[i].time + s->edit->command.by;
        size_t at = tsm_edit_run_find(r, time);
        if (tsm_edit_seek(r, &at, time) &&
            (r->type != old->type || tsm_edit_equals(r, at, old->type, v)))
            mark(s, r, at);
    }
}

/* Loads chunk i of e, and marks its results. from is NULL for the set-field itself. */
static int load(struct stage *s, struct tsm_editor *e, size_t i, const struct stage *from,
                struct tsm_err *err)
{
    struct tsm_name_set types = {0};
    struct tsm_edit_rule rule = {.command = &e->command, .types = &types};
    const struct tsm_str *field = from ? from->part.fields : &e->command.field[TSM_AFTER];
    s->part.fields = s->part.nfields ? s->part.fields : field;
    s->part.nfields = 1;
    int rc = tsm_edit_saved_load(&e->saved, i, &types, &s->chunk, e->opt->jobs, err);
    if (rc == TSM_OK)
        rc = tsm_edit_derive(&rule, &s->chunk, err);
    for (size_t n = 0; n < s->chunk.keys.n && rc == TSM_OK; n++) {
        const struct tsm_edit_series *series = s->chunk.series[n];
        struct tsm_edit_column *k = tsm_edit_column_find(&s->chunk, series, *field);
        if (k && !from)
            mark_changed(s, k);
        else if (k && (series = tsm_edit_series_find(&from->chunk, series->key)))
            mark_moved(s, k, tsm_edit_column_find(&from->chunk, series, *field));
    }
    tsm_name_set_release(&types);
    return rc;
}

static void compare(void *stage, struct tsm_edit_column *k, const struct tsm_edit_values *v)
{
    struct stage *s = stage;
    for (size_t i = 0; i < v->n && !s->stored; i++)
        s->stored = is_result(k, v->times[i], v->cells.type, tsm_edit_row_value(&v->cells, i));
}

/* Returns 1 if the database has a result of this stage in the selection; else 0 or an error. */
static int is_stored(const struct tsm_edit_search *q, struct stage *s, struct tsm_err *err)
{
    const struct tsm_edit_command *c = q->selection;
    const struct tsm_edit_match m = {&s->chunk, has_results, compare, s};
    struct tsm_copier_part p = s->part;
    int rc = TSM_OK;
    if (c) {
        p.condition = c->condition;
        p.from = c->from > p.from ? c->from : p.from;
        p.to = c->to < p.to ? c->to : p.to;
        if (p.from > p.to || !tsm_str_eq(p.measurement, c->measurement[TSM_AFTER]) ||
            !tsm_str_eq(*p.fields, c->field[TSM_AFTER]))
            return 0;
    }
    for (size_t i = 0; i < q->reader->npolicies; i++)
        if (tsm_str_eq(q->reader->policies[i].name, p.rp))
            rc = tsm_edit_match(q->reader, p, &m, err);
    return rc == TSM_OK ? s->stored : rc;
}

/* Looks for the results in each chunk of e, and follows them into the later edits. */
static int search(const struct tsm_edit_search *q, struct tsm_editor *e, const struct stage *from,
                  struct tsm_err *err)
{
    const struct tsm_edit_command *c = &e->command;
    int rc = 0;
    for (size_t i = e->saved.n; i-- && rc == 0;) {
        const struct tsm_edit_entry *x = &e->saved.entries[i];
        if (from && (!tsm_str_eq(x->rp, from->part.rp) || x->first > from->part.to ||
                     x->last < from->part.from))
            continue;
        struct stage s = {
            e, .part = tsm_edit_part(c, TSM_AFTER, x->rp, x->first + c->by, x->last + c->by)};
        rc = load(&s, e, i, from, err);
        if (rc == 0 && s.marked && tsm_edit_leaves_values(&e->saved))
            rc = is_stored(q, &s, err);
        for (struct tsm_edit_earlier *m = q->moves; m && s.marked && rc == 0; m = m->next)
            if (tsm_edit_may_move(m, e->start, s.part.measurement, *s.part.fields) &&
                (rc = tsm_edit_open_earlier(m, err)) == TSM_OK)
                rc = search(q, &m->edit, &s, err);
        tsm_edit_chunk_release(&s.chunk);
    }
    return rc;
}

int tsm_edit_find_results(const struct tsm_edit_search *q, struct tsm_editor *e,
                          struct tsm_err *err)
{
    return search(q, e, NULL, err);
}
