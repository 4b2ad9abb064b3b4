/*
 * edit/apply.c: the half of an edit that changes the database.
 *
 * Each change begins with a new watch, and compares the database with the saved chunk. A value that
 * is already right is done, one that is as expected gets changed, and any other is somebody else's
 * and stays. So a step can be repeated. An undo swaps the sides, and takes the steps backwards.
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "edit/impl.h"
#include "edit/rule.h"
#include "base/banned.h"

enum { TRIES = 20 }; /* in a row that change nothing */

/* The marks of a cell. */
enum {
    SAME = 1,    /* the database has this value */
    OTHER = 2,   /* it has another one at this time */
    GAP = 4,     /* it has one between this cell and the one before */
    DUE = 8,     /* to be written or removed */
    BACKED = 16, /* its source is still there */
    SPARED = 32, /* left alone for the rest of the step, as its counterpart was deleted */
};

enum action { WRITE, REMOVE, FIND };

/* Neighbouring values that were gone before convert removed any. */
struct hole {
    const struct tsm_edit_entry *entry;
    size_t column;
    int64_t first, last;
};

struct step {
    struct tsm_editor *e;
    enum tsm_edit_side from, to;
    size_t begin, end;                  /* its chunks: one, or for convert those of a shard */
    int64_t first, last;                /* of their values */
    int64_t oldest;                     /* earlier values are left alone */
    const struct tsm_edit_entry *entry; /* of the loaded chunk */
    struct tsm_edit_chunk chunk;
    enum action action;
    bool begun;      /* by an earlier run */
    bool both_names; /* the comparison reads the sources and their targets */
    struct hole *holes;
    size_t nholes, capholes;
    uint64_t due, overwritten, expired; /* of the last comparison */
    uint64_t all_overwritten;
    uint64_t halves; /* for the progress: each value counts when written, and when removed */
};

static int load(struct step *s, size_t i, struct tsm_err *err)
{
    struct tsm_name_set types = {0};
    struct tsm_edit_rule rule = {.command = &s->e->command, .types = &types};
    if (s->entry && s->entry == &s->e->saved.entries[i])
        return TSM_OK;
    tsm_edit_chunk_release(&s->chunk);
    int rc = tsm_edit_saved_load(&s->e->saved, i, &types, &s->chunk, s->e->opt->jobs, err);
    if (rc == TSM_OK)
        rc = tsm_edit_derive(&rule, &s->chunk, err);
    if (rc == TSM_OK)
        tsm_edit_resolve(&rule, &s->chunk);
    s->entry = rc == TSM_OK ? &s->e->saved.entries[i] : NULL;
    tsm_name_set_release(&types);
    return rc;
}

/* ---- comparing ------------------------------------------------------------------------------- */

static void mark_run(struct tsm_edit_run *r, const struct tsm_edit_values *v)
{
    for (size_t i = 0, at = tsm_edit_run_find(r, *v->times); i < v->n && at < r->n; i++) {
        if (tsm_edit_seek(r, &at, v->times[i]))
            r->marks[at] |= tsm_edit_equals(r, at, v->cells.type, tsm_edit_row_value(&v->cells, i))
                                ? SAME
                                : OTHER;
        else if (at < r->n)
            r->marks[at] |= GAP;
    }
}

static void mark_column(void *step, struct tsm_edit_column *k, const struct tsm_edit_values *v)
{
    (void)step;
    mark_run(&k->side[TSM_BEFORE], v);
    mark_run(&k->side[TSM_AFTER], v);
}

/* Whether a new value takes the place of cell i, so that it needs no removal. */
static bool is_replaced(const struct tsm_edit_run *from, size_t i, const struct tsm_edit_run *to,
                        size_t *at)
{
    return from->type == to->type && tsm_edit_seek(to, at, from->cells[i].time);
}

static bool is_concerned(void *step, const struct tsm_edit_column *k)
{
    const struct step *s = step;
    const struct tsm_edit_command *c = &s->e->command;
    const struct tsm_edit_run *from = &k->side[s->from], *to = &k->side[s->to];
    if (c->in_place && !tsm_str_eq(k->field, c->field[TSM_AFTER]))
        return false;
    if (s->action != REMOVE || s->both_names)
        return to->n || s->both_names;
    for (size_t i = 0, at = 0; i < from->n; i++)
        if (!is_replaced(from, i, to, &at))
            return true;
    return false;
}

static void choose(struct step *s, struct tsm_edit_run *r, size_t i)
{
    r->marks[i] |= DUE;
    s->due++;
}

/* Earlier values of the column are left alone. An undo restores those whose copy has expired. */
static int64_t oldest_in(const struct step *s, const struct tsm_edit_column *k)
{
    int64_t by = s->e->command.by;
    return tsm_edit_oldest_pair(s->oldest, k->side[TSM_AFTER].n ? -by
                                           : s->to == TSM_AFTER ? by
                                                                : 0);
}

/* A value that is missing is written, unless it is spared, or set-field would undo a delete. */
static void choose_writes(struct step *s, const struct tsm_edit_run *from, struct tsm_edit_run *to,
                          int64_t oldest)
{
    bool moves = s->to == TSM_AFTER && !s->e->command.in_place;
    for (size_t i = 0, at = 0; i < to->n; i++) {
        if (to->marks[i] & SAME)
            continue;
        bool replaces = tsm_edit_seek(from, &at, to->cells[i].time);
        if (replaces && !moves && tsm_edit_equals(from, at, to->type, tsm_edit_value(to, i)))
            continue;
        bool expected = to->marks[i] & OTHER ? replaces && (from->marks[at] & SAME)
                                             : !replaces || !s->e->command.expression;
        if (to->cells[i].time < oldest)
            s->expired++;
        else if (expected && !(to->marks[i] & SPARED))
            choose(s, to, i);
        else
            s->overwritten++;
    }
}

/* An expired value counts here only if it has no copy, which choose_writes() would count. */
static void choose_removals(struct step *s, struct tsm_edit_column *k, int64_t oldest)
{
    struct tsm_edit_run *from = &k->side[s->from];
    const struct tsm_edit_run *to = &k->side[s->to];
    bool drops = s->to == TSM_AFTER && (s->e->command.in_place ||
                                        (k->targets && tsm_str_eq(k->field, *s->e->command.tag)));
    bool all = s->e->command.verb == TSM_EDIT_CONVERT; /* or the old type would stay */
    for (size_t i = 0, at = 0; i < from->n; i++) {
        if ((from->marks[i] & SPARED) || is_replaced(from, i, to, &at))
            continue;
        if (!all && from->cells[i].time < oldest)
            s->expired += drops;
        else if (from->marks[i] & SAME)
            choose(s, from, i);
        else if (from->marks[i] & OTHER)
            s->overwritten += !tsm_edit_seek(to, &at, from->cells[i].time);
    }
}

/* Whether the database has a value of r; with `changed`, one that the other side lacks. */
static bool has_own_value(const struct tsm_edit_run *r, const struct tsm_edit_run *other,
                          bool changed)
{
    for (size_t i = 0, at = 0; i < r->n; i++)
        if ((r->marks[i] & SAME) &&
            !(changed && tsm_edit_seek(other, &at, r->cells[i].time) && (other->marks[at] & SAME)))
            return true;
    return false;
}

static void clear_marks(struct tsm_edit_chunk *c)
{
    for (size_t i = 0; i < c->fields.n; i++) {
        for (struct tsm_edit_run *r = c->columns[i]->side, *end = r + 2; r < end; r++) {
            r->marks = r->marks ? r->marks : tsm_arena_calloc(&c->arena, r->n);
            for (uint8_t *mark = r->marks, *last = mark + r->n; mark < last; mark++)
                *mark &= SPARED;
        }
    }
}

static int compare(struct step *s, struct tsm_err *err)
{
    const struct tsm_edit_command *c = &s->e->command;
    const struct tsm_edit_entry *x = s->entry;
    const struct tsm_edit_match m = {&s->chunk, is_concerned, mark_column, s};
    int rc = TSM_OK;
    clear_marks(&s->chunk);
    s->due = s->overwritten = s->expired = 0;
    enum tsm_edit_side side = c->in_place || c->tag[TSM_AFTER].n ? TSM_AFTER : TSM_BEFORE;
    for (; side <= TSM_AFTER && rc == TSM_OK; side++) {
        int64_t by = side == TSM_AFTER ? c->by : 0;
        struct tsm_copier_part part = tsm_edit_part(c, side, x->rp, x->first + by, x->last + by);
        rc = tsm_edit_match(&s->e->reader, part, &m, err);
    }
    for (size_t i = 0; i < s->chunk.fields.n && rc == TSM_OK; i++) {
        struct tsm_edit_column *k = s->chunk.columns[i];
        if (!is_concerned(s, k))
            continue;
        if (s->action == WRITE)
            choose_writes(s, &k->side[s->from], &k->side[s->to], oldest_in(s, k));
        else if (s->action == REMOVE)
            choose_removals(s, k, oldest_in(s, k));
        else
            s->due += has_own_value(&k->side[s->to], &k->side[s->from],
                                    c->in_place || s->e->saved.phase == TSM_EDIT_UNDONE);
    }
    return rc;
}

/* ---- values that somebody has deleted -------------------------------------------------------- */

static void spare(struct step *s, uint8_t *mark)
{
    if ((*mark & (DUE | BACKED)) != DUE)
        return;
    *mark ^= DUE | SPARED;
    s->due--;
    s->overwritten++;
}

/* The first source of a time decides, as it has given the value. If that is not written, no source
 * of its time may be removed: neither one that has lost against it, nor one that comes back. */
static void follow_source(struct step *s, struct tsm_edit_run *from, struct tsm_edit_run *to)
{
    const int64_t by = s->e->command.by;
    size_t at = from->n ? tsm_edit_run_find(to, from->cells->time + by) : 0;
    for (size_t i = 0; i < from->n; i++) {
        if (!tsm_edit_seek(to, &at, from->cells[i].time + by))
            continue;
        to->marks[at] |= from->marks[i] & (SAME | OTHER) ? BACKED : 0;
        spare(s, &to->marks[at]);
        from->marks[i] |= to->marks[at] & SPARED;
    }
}

/* A value stays if its copy is gone: an opposite rename may have removed that. */
static void follow_copy(struct step *s, struct tsm_edit_run *from, const struct tsm_edit_run *copy)
{
    if (!from->n || !copy->n)
        return;
    const int64_t by = s->to == TSM_AFTER ? s->e->command.by : -s->e->command.by;
    size_t at = tsm_edit_run_find(copy, from->cells->time + by);
    for (size_t i = tsm_edit_run_find(from, copy->cells->time - by); i < from->n && at < copy->n;
         i++)
        if (tsm_edit_seek(copy, &at, from->cells[i].time + by) &&
            !(copy->marks[at] & (SAME | OTHER)))
            spare(s, &from->marks[i]);
}

/* A rename writes before it removes. So a value that has neither name was deleted. */
static void follow_move(struct step *s, struct tsm_edit_run *old, struct tsm_edit_column *target)
{
    struct tsm_edit_run *sides[] = {old, &target->side[TSM_AFTER]};
    if (s->action == WRITE)
        follow_source(s, sides[s->from], sides[s->to]);
    else
        follow_copy(s, sides[s->from], sides[s->to]);
}

/* The field that becomes a tag has no copy. It stays with its row, but backs no other value. */
static void follow_column(struct step *s, struct tsm_edit_column *k)
{
    struct tsm_edit_run *old = &k->side[TSM_BEFORE];
    if (k->target)
        follow_move(s, old, k->target);
    if (!k->targets ||
        (tsm_str_eq(k->field, *s->e->command.tag) && (s->action != REMOVE || s->to != TSM_AFTER)))
        return;
    for (size_t i = 0; i < old->n; i++) {
        struct tsm_edit_run one = {old->cells + i, 1, 0, old->type, old->marks + i};
        if (k->targets[i])
            follow_move(s, &one, k->targets[i]);
    }
}

static void follow_moves(struct step *s)
{
    for (size_t i = 0; i < s->chunk.keys.n; i++)
        for (struct tsm_edit_column *k = s->chunk.series[i]->first; k; k = k->next)
            follow_column(s, k);
}

/* Notes what is missing before the first removal from a chunk. */
static void find_holes(struct step *s, size_t column)
{
    const struct tsm_edit_column *k = s->chunk.columns[column];
    const struct tsm_edit_run *r = &k->side[s->from];
    for (size_t i = 0, at = 0; i < r->n; i++) {
        int64_t time = r->cells[i].time;
        if ((r->marks[i] & (SAME | OTHER)) || is_replaced(r, i, &k->side[s->to], &at))
            continue;
        s->e->result->revived += s->to == TSM_BEFORE && time >= oldest_in(s, k);
        if (s->e->command.verb != TSM_EDIT_CONVERT)
            continue;
        if (!i || !s->nholes || (r->marks[i - 1] & (SAME | OTHER))) {
            TSM_GROW(s->holes, s->nholes + 1, s->capholes);
            s->holes[s->nholes++] = (struct hole){s->entry, column, time, time};
        }
        s->holes[s->nholes - 1].last = time;
    }
}

static void spare_hole(struct step *s, const struct hole *h)
{
    struct tsm_edit_run *r = &s->chunk.columns[h->column]->side[TSM_AFTER];
    for (size_t i = tsm_edit_run_find(r, h->first); i < r->n && r->cells[i].time <= h->last; i++)
        spare(s, &r->marks[i]);
}

/* Compares, and lets the deletes of others hold. first: this action has changed nothing yet. */
static int plan(struct step *s, bool first, struct tsm_err *err)
{
    bool edits = s->action == WRITE && s->to == TSM_AFTER;
    s->both_names = !s->e->command.in_place &&
                    (s->action == REMOVE ? s->e->opt->shared : edits && !s->e->alone);
    int rc = compare(s, err);
    if (rc == TSM_OK && s->both_names)
        follow_moves(s);
    s->both_names = false;
    if (rc != TSM_OK || s->begun || s->e->alone || s->e->command.expression)
        return rc;
    for (size_t i = 0; first && s->action == REMOVE && i < s->chunk.fields.n; i++)
        find_holes(s, i);
    for (size_t i = 0; edits && i < s->nholes; i++)
        if (s->holes[i].entry == s->entry)
            spare_hole(s, &s->holes[i]);
    return TSM_OK;
}

/* ---- writing and removing -------------------------------------------------------------------- */

static int write_due(const struct step *s, struct tsm_err *err)
{
    const struct tsm_edit_store *store = s->e->store;
    const struct tsm_edit_lines due = {s->to, DUE, s->e->opt->jobs, NULL};
    struct tsm_buf *lines = &s->e->saved.text;
    tsm_buf_reset(lines);
    int rc = tsm_edit_chunk_print(&s->chunk, due, lines, err);
    return rc == TSM_OK ? store->write(store->ctx, s->entry->rp, tsm_buf_view(lines), err) : rc;
}

/* The spans of each field. The empty name stands for all fields. */
struct removals {
    struct tsm_name_set fields;
    struct spans {
        struct tsm_series_span *items;
        size_t n, cap;
    } * lists;
    size_t cap;
};

static struct tsm_series_span *add_span(struct removals *r, struct tsm_str field,
                                        struct tsm_series_span span)
{
    size_t known = r->fields.n, i = tsm_name_set_add(&r->fields, field, 0);
    TSM_GROW(r->lists, i + 1, r->cap);
    struct spans *l = &r->lists[i];
    if (i == known)
        *l = (struct spans){0};
    TSM_GROW(l->items, l->n + 1, l->cap);
    l->items[l->n] = span;
    return &l->items[l->n++];
}

/* One span does for all fields, if the series has nothing else in the chunk's time. */
static bool add_whole(const struct step *s, const struct tsm_edit_series *series,
                      struct removals *r)
{
    struct tsm_series_span all = {series->key, INT64_MAX, INT64_MIN};
    size_t due = 0;
    for (const struct tsm_edit_column *k = series->first; k; k = k->next) {
        const struct tsm_edit_run *run = &k->side[s->from];
        for (size_t i = 0; i < run->n; i++) {
            if (!(run->marks[i] & DUE))
                continue;
            all.first = run->cells[i].time < all.first ? run->cells[i].time : all.first;
            all.last = run->cells[i].time > all.last ? run->cells[i].time : all.last;
            due++;
        }
    }
    if (due && due == series->stored)
        add_span(r, TSM_STR(""), all);
    return !due || due == series->stored;
}

static void add_spans(const struct step *s, const struct tsm_edit_series *series,
                      struct removals *r)
{
    for (const struct tsm_edit_column *k = series->first; k; k = k->next) {
        const struct tsm_edit_run *run = &k->side[s->from];
        struct tsm_series_span *open = NULL;
        for (size_t i = 0; i < run->n; i++) {
            int64_t time = run->cells[i].time;
            if (!(run->marks[i] & DUE))
                open = NULL;
            else if (open && !(run->marks[i] & GAP))
                open->last = time;
            else
                open = add_span(r, k->field, (struct tsm_series_span){series->key, time, time});
        }
    }
}

static int remove_due(const struct step *s, struct tsm_err *err)
{
    const struct tsm_edit_command *c = &s->e->command;
    struct removals r = {0};
    int rc = TSM_OK;
    for (size_t i = 0; i < s->chunk.keys.n; i++)
        if (c->field[s->from].n || !add_whole(s, s->chunk.series[i], &r))
            add_spans(s, s->chunk.series[i], &r);
    for (size_t i = 0; i < r.fields.n; i++) {
        const struct tsm_removal removal = {s->entry->rp, c->measurement[s->from],
                                            r.fields.items[i].s, r.lists[i].items, r.lists[i].n};
        if (rc == TSM_OK)
            rc = s->e->store->remove(s->e->store->ctx, &removal, err);
        tsm_free(r.lists[i].items);
    }
    tsm_free(r.lists);
    tsm_name_set_release(&r.fields);
    return rc;
}

/* Reads back what was written. In place, a value that is old again was written by somebody else. */
static int confirm(struct step *s, struct tsm_err *err)
{
    int rc = compare(s, err);
    if (rc != TSM_OK || !s->due)
        return rc;
    s->overwritten += s->due;
    if (s->e->command.in_place && s->e->opt->shared)
        return TSM_OK;
    return tsm_err_set(err, s->e->opt->shared ? TSM_EDIT_DISTURBED : TSM_EIO,
                       "values that were written are not read back");
}

/* Whether a missing value may as well have been deleted as removed by an earlier run. */
static bool is_blind(const struct step *s)
{
    return s->begun && s->action == WRITE && s->to == TSM_AFTER &&
           s->e->command.verb == TSM_EDIT_CONVERT;
}

/* A directory is locked during a run. So it needs the canary only if values are missing in the
 * shard that an earlier run has begun; find_holes() sees all other deletes. */
static int check_missing(const struct step *s, struct tsm_err *err)
{
    if (!s->e->guarded || s->e->opt->shared || !s->begun || s->action != REMOVE)
        return TSM_OK;
    for (size_t k = 0; k < s->chunk.fields.n; k++) {
        const struct tsm_edit_run *r = &s->chunk.columns[k]->side[TSM_BEFORE];
        for (size_t i = 0; i < r->n; i++)
            if (!(r->marks[i] & (SAME | OTHER)))
                return tsm_edit_watch_canary(s->e, TSM_CANARY_CHECK, err);
    }
    return TSM_OK;
}

static int act(struct step *s, struct tsm_err *err)
{
    uint64_t least = UINT64_MAX;
    enum tsm_canary_step canary = s->e->guarded && s->e->opt->shared ? TSM_CANARY_CHECK
                                                                     : TSM_CANARY_NONE;
    int rc = TSM_EDIT_DISTURBED;
    for (int tries = 0; rc == TSM_EDIT_DISTURBED && tries < TRIES; tries++) {
        if ((rc = tsm_edit_watch_canary(s->e, canary, err)) != TSM_OK ||
            (rc = plan(s, least == UINT64_MAX, err)) != TSM_OK ||
            (rc = check_missing(s, err)) != TSM_OK || !s->due)
            continue;
        if (least == UINT64_MAX && is_blind(s))
            s->e->result->blind += s->due;
        tries = s->due < least ? 0 : tries;
        least = s->due < least ? s->due : least;
        rc = s->action == REMOVE ? remove_due(s, err) : write_due(s, err);
        s->e->rejected = rc == TSM_EQUERY || rc == TSM_ECONFLICT || rc == TSM_ELIMIT ||
                         rc == TSM_EACCESS;
        if (rc == TSM_OK && s->action == WRITE)
            rc = confirm(s, err);
    }
    s->all_overwritten += s->overwritten;
    s->e->result->expired += s->expired;
    return rc == TSM_EDIT_DISTURBED ? tsm_err_wrap(err, TSM_EBUSY, "gave up after %d tries", TRIES)
                                    : rc;
}

/* ---- steps ----------------------------------------------------------------------------------- */

static int act_on_all(struct step *s, enum action action, struct tsm_err *err)
{
    int rc = TSM_OK;
    s->action = action;
    for (size_t i = s->begin; i < s->end && rc == TSM_OK; i++) {
        uint64_t total = s->e->result->values, done = s->halves / 2;
        s->e->opt->progress(s->e->opt->ctx, s->to == TSM_AFTER ? "editing" : "undoing",
                            done < total ? done : total, total);
        if ((rc = load(s, i, err)) == TSM_OK)
            rc = act(s, err);
        s->halves += s->e->saved.entries[i].values;
    }
    return rc;
}

/* A shard takes a new type only when the last value of the old one is gone. A server refuses
 * to remove what the write limits would not let the user write again. */
static int execute(struct step *s, struct tsm_err *err)
{
    bool converts = s->e->command.verb == TSM_EDIT_CONVERT;
    int rc = act_on_all(s, converts ? REMOVE : WRITE, err);
    return rc == TSM_OK ? act_on_all(s, converts ? WRITE : REMOVE, err) : rc;
}

static bool share_shard(const struct tsm_edit_entry *a, const struct tsm_edit_entry *b)
{
    return a->shard_from == b->shard_from && a->part == b->part && tsm_str_eq(a->rp, b->rp);
}

static struct step step_of(struct tsm_editor *e, size_t i, bool shard, enum tsm_edit_side to)
{
    const struct tsm_edit_entry *x = e->saved.entries;
    struct step s = {e,         to == TSM_AFTER ? TSM_BEFORE : TSM_AFTER,
                     to,        i,
                     i + 1,     x[i].first,
                     x[i].last, .oldest = INT64_MAX}; /* if the policy was dropped */
    tsm_edit_command_enter(&e->command, x[i].part);
    while (shard && s.begin > 0 && share_shard(&x[s.begin - 1], &x[i]))
        s.begin--;
    while (shard && s.end < e->saved.n && share_shard(&x[s.end], &x[i]))
        s.end++;
    for (size_t k = s.begin; k < s.end; k++) {
        s.first = x[k].first < s.first ? x[k].first : s.first;
        s.last = x[k].last > s.last ? x[k].last : s.last;
    }
    for (size_t k = 0; k < e->reader.npolicies; k++)
        if (tsm_str_eq(e->reader.policies[k].name, x[i].rp))
            s.oldest = tsm_edit_oldest(e, &e->reader.policies[k], TSM_MINUTE);
    s.begun = e->saved.done == s.begin && e->saved.reach == s.end;
    return s;
}

/* convert does not begin a shard that it cannot write again in full. */
static bool has_expired(const struct step *s)
{
    return (s->e->command.verb == TSM_EDIT_CONVERT && !s->begun ? s->first : s->last) < s->oldest;
}

uint64_t tsm_edit_count(const struct tsm_editor *e, size_t begin, size_t end)
{
    uint64_t n = 0;
    while (begin < end)
        n += e->saved.entries[begin++].values;
    return n;
}

/* An undo of convert that cannot write the old type puts the new values back. */
static int roll_forward(struct step *s, int rc, struct tsm_err *err)
{
    struct tsm_err second;
    s->from = TSM_BEFORE;
    s->to = TSM_AFTER;
    return execute(s, &second) == TSM_OK ? rc
                                         : tsm_err_wrap(err, rc, "%.400s; before that", second.msg);
}

static int take_step(struct step *s, struct tsm_err *err)
{
    struct tsm_edit_saved *f = &s->e->saved;
    if (has_expired(s)) {
        s->e->result->expired += tsm_edit_count(s->e, s->begin, s->end);
        return TSM_OK;
    }
    f->done = s->begin;
    f->reach = s->end;
    int rc = tsm_edit_saved_sync(f, err);
    if (rc == TSM_OK && s->to == TSM_AFTER)
        tsm_edit_record(s->e, true);
    if (rc == TSM_OK)
        rc = execute(s, err);
    if (s->e->rejected && s->to == TSM_BEFORE && s->e->command.verb == TSM_EDIT_CONVERT)
        rc = roll_forward(s, rc, err);
    f->overwritten += s->all_overwritten;
    tsm_free(s->holes);
    tsm_edit_chunk_release(&s->chunk);
    return rc;
}

/* It comes last, as a sweep would fill results again from points that are not edited yet. */
static int remove_stale(struct tsm_editor *e, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < e->saved.n && rc == TSM_OK; i++) {
        struct step s = step_of(e, i, false, TSM_AFTER);
        const struct tsm_rp *rp = tsm_meta_rp(e->catalog.databases, e->saved.entries[i].rp);
        bool read = false;
        for (size_t k = 0; k < e->queries.n; k++)
            read |= rp && tsm_sweep_reads(&e->queries.items[k], rp);
        if (read && (rc = load(&s, i, err)) == TSM_OK)
            rc = tsm_edit_remove_stale(e, rp->name, &s.chunk, err);
        tsm_edit_chunk_release(&s.chunk);
    }
    return rc;
}

int tsm_edit_apply(struct tsm_editor *e, enum tsm_edit_side to, struct tsm_err *err)
{
    struct tsm_edit_saved *f = &e->saved;
    bool forward = to == TSM_AFTER;
    enum tsm_edit_phase phase = forward ? TSM_EDIT_EDITING : TSM_EDIT_UNDOING;
    uint64_t done = forward ? tsm_edit_count(e, 0, f->done) : 0;
    f->overwritten = f->phase == phase ? f->overwritten : 0;
    f->phase = phase;
    e->rejected = false;
    e->guarded = forward && !e->opt->ignore_deletes && tsm_edit_saved_get(f, "canary");
    e->result->unfinished = true;
    while (forward ? f->done < f->n : f->reach > 0) {
        struct step s = step_of(e, forward ? f->done : f->reach - 1,
                                e->command.verb == TSM_EDIT_CONVERT, to);
        s.halves = 2 * done;
        int rc = take_step(&s, err);
        if (rc != TSM_OK)
            return rc;
        f->done = f->reach = forward ? s.end : s.begin;
        done += tsm_edit_count(e, s.begin, s.end);
    }
    /* Without the canary, the next run could not repeat the last step. */
    int rc = e->guarded ? tsm_edit_saved_sync(f, err) : TSM_OK;
    if (rc != TSM_OK || (rc = remove_stale(e, err)) != TSM_OK ||
        (rc = tsm_edit_end_watch(e, err)) != TSM_OK)
        return rc;
    f->phase = forward ? TSM_EDIT_EDITED : TSM_EDIT_UNDONE;
    rc = tsm_edit_saved_sync(f, err);
    e->result->overwritten = f->overwritten;
    e->result->unfinished = rc != TSM_OK;
    return rc;
}

int tsm_edit_find(struct tsm_editor *e, enum tsm_edit_side side, struct tsm_err *err)
{
    int rc = 0;
    for (size_t i = e->saved.n; i-- && rc == 0;) {
        struct step s = step_of(e, i, false, side);
        s.action = FIND;
        if (s.last >= s.oldest && (rc = load(&s, i, err)) == TSM_OK &&
            (rc = compare(&s, err)) == TSM_OK)
            rc = s.due > 0;
        tsm_edit_chunk_release(&s.chunk);
    }
    return rc;
}

/* ---- the types for an undo ------------------------------------------------------------------- */

static void tally_sources(const struct step *s, struct tsm_edit_tally *t)
{
    const struct tsm_edit_command *c = &s->e->command;
    for (size_t i = 0; i < s->chunk.keys.n; i++) {
        const struct tsm_edit_series *series = s->chunk.series[i];
        for (const struct tsm_edit_column *k = series->first; k; k = k->next)
            if (k->side[TSM_BEFORE].n &&
                tsm_str_eq(series->names.measurement, c->measurement[TSM_BEFORE]))
                tsm_edit_tally_add(t, k->field, k->side[TSM_BEFORE].type, 0);
    }
}

static int check_shard(struct step *s, struct tsm_err *err)
{
    const struct tsm_edit_command *c = &s->e->command;
    const struct tsm_edit_entry *x = &s->e->saved.entries[s->begin];
    struct tsm_edit_tally now = {0}, old = {0};
    uint64_t removed = 0;
    s->action = REMOVE;
    int rc = tsm_edit_tally(
        &s->e->reader, tsm_edit_part(c, TSM_BEFORE, x->rp, x->shard_from, x->shard_to), &now, err);
    for (size_t i = s->begin; i < s->end && now.types.n && rc == TSM_OK; i++) {
        if ((rc = load(s, i, err)) == TSM_OK && c->verb == TSM_EDIT_CONVERT)
            rc = compare(s, err);
        tally_sources(s, &old);
        removed += s->due;
    }
    for (size_t i = 0; i < now.types.n && rc == TSM_OK; i++) {
        const struct tsm_name *field = &now.types.items[i];
        enum tsm_type type = tsm_edit_type_in(&old.types, field->s);
        char from[TSM_TIME_TEXT_MAX] = {0};
        tsm_format_rfc3339(from, x->shard_from);
        if (type != TSM_NONE && type != field->kind && now.counts[i] > removed)
            rc = tsm_err_set(err, TSM_ECONFLICT,
                             "field %.200s has newer values of type %s in the shard of policy %s "
                             "that begins at %s: first convert it to %s, or undo later edits",
                             field->s.p, tsm_type_name(field->kind), x->rp.p, from,
                             tsm_type_name(type));
    }
    for (size_t i = s->begin; i < s->end && s->e->opt->dry_run && rc == TSM_OK; i++)
        if ((rc = load(s, i, err)) == TSM_OK)
            rc = plan(s, true, err); /* counts the deleted values that would come back */
    tsm_free(s->holes);
    tsm_edit_tally_release(&now);
    tsm_edit_tally_release(&old);
    tsm_edit_chunk_release(&s->chunk);
    return rc;
}

int tsm_edit_check_undo(struct tsm_editor *e, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < e->saved.reach && rc == TSM_OK;) {
        struct step s = step_of(e, i, true, TSM_BEFORE);
        e->opt->progress(e->opt->ctx, "checking", tsm_edit_count(e, 0, i), e->result->values);
        rc = has_expired(&s) ? TSM_OK : check_shard(&s, err);
        i = s.end;
    }
    return rc;
}
