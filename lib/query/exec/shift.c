/* query/exec/shift.c: replaces the time column of each batch. No other column is copied. */
#include "query/exec/shift.h"

#include "base/alloc.h"
#include "query/exec/shift_plan.h"
#include "base/banned.h"

struct stage {
    struct tsm_select_output output; /* first */
    struct tsm_select_output *next;
    const struct tsm_run *r;
    bool moves;
    bool stamps; /* the rows are totals, whose time only stands for the start of the range */
    int64_t *t;
    size_t cap, ncolumns;
    struct tsm_cells columns[];
};

static int64_t move_start(const struct tsm_compiled *c, int64_t t)
{
    if (!c->shift || (t == 0 && c->shown_tmin <= TSM_TIME_MIN))
        return t;
    if (t == c->tmin || (t == 0 && c->tmin <= TSM_TIME_MIN))
        return c->shown_tmin;
    tsm_shift_row(c->shift, &t);
    return t;
}

int64_t tsm_shown_start(const struct tsm_run *r)
{
    int64_t own = r->c->tmin > TSM_TIME_MIN ? r->c->tmin : 0;
    return move_start(r->c, r->shape->ncalls ? own : tsm_shown_start(r->inner[0]));
}

/* Whether totals have the times of selected points. */
static bool selects_points(const struct tsm_run *r)
{
    while (!r->shape->ncalls && !r->c->stmt->joins && r->inner[0])
        r = r->inner[0];
    return r->shape->selector;
}

static bool move(const struct stage *k, int64_t *t)
{
    if (!k->stamps)
        return tsm_shift_row(k->r->c->shift, t);
    *t = move_start(k->r->c, *t);
    return true;
}

/* Passes on the rows [from, to). */
static int give(struct stage *k, const struct tsm_batch *b, size_t from, size_t to,
                struct tsm_err *err)
{
    struct tsm_batch part = {.n = to - from,
                             .t = (k->moves ? k->t : b->t) + from,
                             .columns = k->columns,
                             .series = b->series ? b->series + from : NULL};
    for (size_t c = 0; c < k->ncolumns; c++)
        k->columns[c] = tsm_cells_from(b->columns[c], from);
    k->columns[0].v.i = part.t;
    return k->next->take(k->next, &part, err);
}

static int take(struct tsm_select_output *o, const struct tsm_batch *b, struct tsm_err *err)
{
    struct stage *k = (struct stage *)o;
    int code = TSM_OK;
    TSM_GROW(k->t, b->n, k->cap);
    for (size_t from = 0, to; from < b->n && !code; from = to + 1) {
        for (to = from; to < b->n; to++) {
            bool same = to > from && b->t[to] == b->t[to - 1];
            k->t[to] = same ? k->t[to - 1] : b->t[to];
            if (!same && !move(k, &k->t[to]))
                break;
        }
        code = from < to ? give(k, b, from, to, err) : TSM_OK;
    }
    return code;
}

static uint32_t begin_series(struct tsm_select_output *o, const struct tsm_series_head *head)
{
    struct tsm_select_output *next = ((struct stage *)o)->next;
    return next->series(next, head);
}

static int end_series(struct tsm_select_output *o, struct tsm_err *err)
{
    struct tsm_select_output *next = ((struct stage *)o)->next;
    return next->end_series(next, err);
}

static void stage_free(struct tsm_select_output *o)
{
    struct stage *k = (struct stage *)o;
    k->next->free(k->next);
    tsm_free(k->t);
    tsm_free(k);
}

static struct tsm_select_output *stage_new(const struct tsm_run *r, bool moves,
                                           struct tsm_select_output *next)
{
    size_t ncolumns = moves ? r->shape->nshown : r->shape->ncolumns;
    struct stage *k = tsm_calloc(1, sizeof *k + ncolumns * sizeof *k->columns);
    k->output = (struct tsm_select_output){.series = begin_series,
                                           .take = take,
                                           .end_series = end_series,
                                           .free = stage_free,
                                           .mixed = next->mixed};
    k->next = next;
    k->r = r;
    k->moves = moves;
    k->stamps = r->c->shift->rows == TSM_SHIFT_TOTALS && !selects_points(r);
    k->ncolumns = ncolumns;
    return &k->output;
}

struct tsm_select_output *tsm_shift_mover(const struct tsm_run *r, struct tsm_select_output *next)
{
    return r->c->shift ? stage_new(r, true, next) : next;
}

struct tsm_select_output *tsm_shift_filter(const struct tsm_run *r, struct tsm_select_output *next)
{
    return r->c->shift && r->c->shift->drops ? stage_new(r, false, next) : next;
}
