/* edit/stale.c: deletes the results of edited points, for a sweep to fill them again. */
#include "base/alloc.h"
#include "edit/impl.h"
#include "format/line_fit.h"
#include "base/banned.h"

enum { TRIES = 20 };

/* Changed values of one measurement. */
struct touched {
    struct tsm_str rp, measurement;
    struct tsm_name_set fields;
    bool held; /* Each value counts until the present. */
    struct row {
        struct tsm_series names;
        const struct tsm_edit_cell *cells; /* for their times */
        size_t n;
    } * rows;
    size_t n, cap;
    struct tsm_series_span *spans; /* of results: the same times, as they are removed */
    size_t nspans, capspans;
    struct tsm_arena arena;
};

static void release(struct touched *t)
{
    tsm_name_set_release(&t->fields);
    tsm_free(t->rows);
    tsm_free(t->spans);
    tsm_arena_release(&t->arena);
}

/* The fields of a series mostly have the same times. */
static void add_row(struct touched *t, struct row r)
{
    const struct row *last = t->n ? &t->rows[t->n - 1] : &r;
    bool same = t->n && last->names.tags == r.names.tags && last->n == r.n;
    for (size_t i = 0; same && i < r.n; i++)
        same = last->cells[i].time == r.cells[i].time;
    if (same || !r.n)
        return;
    TSM_GROW(t->rows, t->n + 1, t->cap);
    t->rows[t->n++] = r;
}

static bool groups_by(const struct tsm_select *s, struct tsm_str tag)
{
    for (size_t i = 0; i < s->ndimensions; i++) {
        const struct tsm_expr *e = tsm_expr_bare(s->dimensions[i]);
        if (e->kind == TSM_EXPR_WILDCARD ||
            (e->kind == TSM_EXPR_VAR && tsm_str_eq(e->u.var.name, tag)) ||
            (e->kind == TSM_EXPR_REGEX && tsm_regex_match(e->u.regex.re, tag, NULL) > 0))
            return true;
    }
    return false;
}

/* Adds the intervals from `from` on that have a value of r. */
static void add_results(struct touched *out, const struct tsm_continuous_item *q,
                        const struct row *r, int64_t from, int64_t now)
{
    struct tsm_series names = {
        out->measurement, tsm_arena_alloc(&out->arena, (r->names.ntags + 1) * sizeof *names.tags),
        0};
    struct tsm_buf key = {0}, starts = {0};
    for (size_t i = 0; i < r->names.ntags; i++)
        if (groups_by(q->select, r->names.tags[i].key))
            names.tags[names.ntags++] = r->names.tags[i];
    const bool named = tsm_line_make_key(&key, &names); /* Otherwise q cannot have stored it. */
    const struct tsm_str series = tsm_arena_str(&out->arena, tsm_buf_view(&key));
    for (size_t i = 0; i < r->n && named; i++) {
        const int64_t t = r->cells[i].time;
        if (t < from)
            continue;
        struct tsm_edit_cell start = {.time = tsm_schedule_floor(&q->schedule, t)};
        const bool joins = starts.len && start.time == from;
        TSM_GROW(out->spans, out->nspans + 1, out->capspans);
        if (!joins)
            out->spans[out->nspans++] = (struct tsm_series_span){series, start.time, 0};
        tsm_buf_add(&starts, &start, sizeof start);
        from = tsm_schedule_next(&q->schedule, out->held && t < now ? now : start.time);
        out->spans[out->nspans - 1].last = from - 1;
    }
    void *cells = tsm_arena_alloc(&out->arena, starts.len + 1);
    if (starts.len)
        memcpy(cells, starts.data, starts.len);
    add_row(out, (struct row){names, cells, starts.len / sizeof *r->cells});
    tsm_buf_release(&key);
    tsm_buf_release(&starts);
}

static bool find_wildcard(void *found, const struct tsm_expr *e)
{
    if (e->kind == TSM_EXPR_WILDCARD || e->kind == TSM_EXPR_REGEX)
        *(const struct tsm_expr **)found = e;
    return true;
}

/* Other queries may write to the same points, so only the columns of this one go. */
static void add_columns(struct touched *out, const struct tsm_select *s,
                        const struct tsm_name_set *fields)
{
    struct tsm_arena *a = &out->arena;
    for (const struct tsm_select_field *f = s->fields; f < s->fields + s->nfields; f++) {
        const struct tsm_str own = tsm_field_name(a, f);
        const struct tsm_expr *all = NULL;
        struct tsm_str name = own;
        tsm_expr_walk(f->expr, find_wildcard, &all);
        for (int i = 1; !all && !f->alias.n && tsm_name_set_find(&out->fields, name, 0) != SIZE_MAX;
             i++)
            name = tsm_str_of(tsm_arena_printf(a, "%.*s_%d", (int)own.n, own.p, i));
        if (!all && !f->keeps_names && name.n)
            tsm_name_set_add(&out->fields, name, 0);
        for (size_t i = 0; (all || f->keeps_names) && i < fields->n; i++) {
            name = fields->items[i].s;
            if (all && all->kind == TSM_EXPR_REGEX &&
                tsm_regex_match(all->u.regex.re, name, NULL) <= 0)
                continue;
            if (!f->keeps_names)
                name = tsm_str_of(
                    tsm_arena_printf(a, "%.*s_%.*s", (int)own.n, own.p, (int)name.n, name.p));
            tsm_name_set_add(&out->fields, name, 0);
        }
    }
}

/* A sweep may be writing the same results. */
static int remove_field(const struct tsm_editor *e, const struct touched *t, struct tsm_str field,
                        struct tsm_err *err)
{
    const struct tsm_edit_claim claim = {(uint64_t)e->start, TSM_BLOCKS_EDITS, TSM_CANARY_NONE};
    const struct tsm_removal r = {t->rp, t->measurement, field, t->spans, t->nspans};
    int rc = TSM_EDIT_DISTURBED;
    for (int i = 0; i < TRIES && rc == TSM_EDIT_DISTURBED; i++)
        if ((rc = e->store->watch(e->store->ctx, &t->measurement, 1, claim, err)) == TSM_OK)
            rc = e->store->remove(e->store->ctx, &r, err);
    return rc == TSM_EDIT_DISTURBED ? tsm_err_wrap(err, TSM_EBUSY, "gave up after %d tries", TRIES)
                                    : rc;
}

/* Also removes what other queries have made of those results. */
static int remove_results(struct tsm_editor *e, const struct touched *t, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < e->queries.n && t->n && rc == TSM_OK; i++) {
        const struct tsm_continuous_item *q = &e->queries.items[i];
        const int64_t from = tsm_edit_refilled_from(e, q, t->rp, t->measurement);
        if (from == INT64_MAX)
            continue;
        const struct tsm_str name = q->select->target->name;
        struct touched out = {.rp = q->target->name, .measurement = name.n ? name : t->measurement};
        out.held = t->held || q->looks_back;
        for (size_t k = 0; k < t->n; k++)
            add_results(&out, q, &t->rows[k], from, e->opt->now());
        for (size_t k = 0; k < out.nspans; k++)
            e->stale = tsm_period_hull(e->stale,
                                       (struct tsm_period){out.spans[k].first, out.spans[k].last});
        if (q->downsamples && out.nspans)
            rc = remove_field(e, &out, TSM_STR(""), err);
        if (!q->downsamples)
            add_columns(&out, q->select, &t->fields);
        for (size_t k = 0; k < out.fields.n && out.nspans && rc == TSM_OK; k++)
            rc = remove_field(e, &out, out.fields.items[k].s, err);
        if (rc == TSM_OK)
            rc = remove_results(e, &out, err);
        release(&out);
    }
    return rc;
}

int tsm_edit_remove_stale(struct tsm_editor *e, struct tsm_str rp, const struct tsm_edit_chunk *c,
                          struct tsm_err *err)
{
    const struct tsm_edit_command *command = &e->command;
    int rc = TSM_OK;
    for (int side = 0; side <= tsm_edit_changes_measurement(command) && rc == TSM_OK; side++) {
        struct touched t = {.rp = rp, .measurement = command->measurement[side]};
        for (size_t i = 0; i < c->keys.n; i++) {
            const struct tsm_edit_series *s = c->series[i];
            for (const struct tsm_edit_column *k = s->first; k; k = k->next) {
                if (!tsm_str_eq(s->names.measurement, t.measurement) ||
                    (command->in_place && !tsm_str_eq(k->field, command->field[TSM_AFTER])))
                    continue;
                tsm_name_set_add(&t.fields, k->field, 0);
                for (const struct tsm_edit_run *r = k->side; r < k->side + 2; r++)
                    add_row(&t, (struct row){s->names, r->cells, r->n});
            }
        }
        rc = remove_results(e, &t, err);
        release(&t);
    }
    return rc;
}
