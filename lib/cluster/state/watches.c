/*
 * cluster/state/watches.c: a watch has a few ranges of time for each series that others have
 * written. Its size is fixed: ranges are joined, and surplus series share theirs. Both can only
 * cause false alarms, and so can equal hashes.
 */
#include "cluster/state/watches.h"

#include "base/alloc.h"
#include "base/map.h"
#include "base/names.h"
#include "influxql/parser.h"
#include "meta/meta_map.h"
#include "meta/portion.h"
#include "query/change/removal.h"
#include "query/change/canary.h"
#include "query/change/row_list.h"
#include "base/banned.h"

enum { SERIES = 8192, PROBES = 8, RANGES = 4 };

struct marks {
    uint64_t series;
    size_t n; /* 0: the place is free */
    struct range {
        int64_t first, last;
    } ranges[RANGES + 1]; /* ascending, and apart */
};

struct tsm_series_watch {
    uint64_t id, number; /* of the last request */
    int64_t used;        /* monotonic */
    struct tsm_edit_claim claim;
    bool invalidated; /* it admits nothing, but its claim holds */
    bool overtaken;   /* another edit has claimed one of its measurements */
    bool of_delete;   /* and not of an edit */
    bool placed;      /* A map edit has named one of the measurements. */
    struct tsm_str database;
    struct tsm_name_set measurements;
    struct tsm_arena arena;
    struct marks surplus, series[SERIES];
};

/* ---- marks ---- */

/* The same for all spellings of a key: neither the order of tags nor escapes count. */
static uint64_t hash_series(struct tsm_str key)
{
    uint64_t sum = 0, part = 0;
    for (size_t i = 0; i <= key.n; i++) {
        if (i == key.n || key.p[i] == ',') {
            sum += tsm_hash(tsm_str((const char *)&part, sizeof part));
            part = 0;
        } else if (key.p[i] != '\\') {
            part = part * 1000003 + (uint8_t)key.p[i];
        }
    }
    return sum;
}

static struct marks *marks_of(struct tsm_series_watch *w, struct tsm_str key)
{
    uint64_t series = hash_series(key);
    for (size_t i = 0; i < PROBES; i++) {
        struct marks *m = &w->series[(series + i) % SERIES];
        if (!m->n || m->series == series) {
            m->series = series;
            return m;
        }
    }
    return &w->surplus;
}

/* NULL: the measurement is not watched. */
static struct marks *find_marks(struct tsm_series_watch *w, struct tsm_str key, struct tsm_arena *a)
{
    bool watched = tsm_name_set_find(&w->measurements, tsm_line_measurement(key, a), 0) != SIZE_MAX;
    return watched ? marks_of(w, key) : NULL;
}

/* Between range i and the next. */
static uint64_t gap_after(const struct marks *m, size_t i)
{
    int64_t from = m->ranges[i].last, to = m->ranges[i + 1].first;
    return to > from ? (uint64_t)to - (uint64_t)from : 0;
}

static void add_range(struct marks *m, struct range r)
{
    size_t at = m->n++;
    for (; at && m->ranges[at - 1].first > r.first; at--)
        m->ranges[at] = m->ranges[at - 1];
    m->ranges[at] = r;
    while (m->n > 1) {
        size_t nearest = 0;
        for (size_t i = 1; i + 1 < m->n; i++)
            nearest = gap_after(m, i) < gap_after(m, nearest) ? i : nearest;
        if (m->n <= RANGES && gap_after(m, nearest))
            return;
        struct range *p = &m->ranges[nearest];
        p->last = p[1].last > p->last ? p[1].last : p->last;
        m->n--;
        memmove(p + 1, p + 2, (m->n - nearest - 1) * sizeof *p);
    }
}

/* ---- what an entry reaches ---- */

struct reach {
    const struct tsm_series_span *spans; /* NULL: they are not known */
    size_t n;
    struct tsm_buf unpacked;
    struct tsm_points points;
    struct tsm_arena arena;
};

static void find_reach(const struct tsm_raft_entry *e, struct reach *r)
{
    struct tsm_removal removal;
    if (e->kind == TSM_ENTRY_BATCH) {
        if (tsm_entry_points(e, &r->unpacked, &r->points, NULL) != TSM_OK)
            return;
        struct tsm_series_span *s = tsm_arena_alloc(&r->arena, (r->points.n + 1) * sizeof *s);
        tsm_points_settle(&r->points, e->now);
        for (r->spans = s; r->n < r->points.n; r->n++) {
            const struct tsm_point *p = &r->points.points[r->n];
            s[r->n] = (struct tsm_series_span){p->raw_key, p->time, p->time};
        }
    } else if (e->change.spans.n &&
               tsm_removal_decode(e->change.spans, &r->arena, &removal, NULL) == TSM_OK) {
        r->spans = removal.spans;
        r->n = removal.n;
    }
}

static bool begins_series(const struct reach *r, size_t i)
{
    return !i || !tsm_str_eq(r->spans[i].series, r->spans[i - 1].series);
}

static void mark(struct tsm_series_watch *w, struct reach *r)
{
    struct marks *m = NULL;
    for (size_t i = 0; i < r->n; i++) {
        m = begins_series(r, i) ? find_marks(w, r->spans[i].series, &r->arena) : m;
        if (m)
            add_range(m, (struct range){r->spans[i].first, r->spans[i].last});
    }
}

static bool is_unmarked(struct tsm_series_watch *w, struct reach *r)
{
    const struct marks *m = NULL;
    for (size_t i = 0; i < r->n; i++) {
        m = begins_series(r, i) ? find_marks(w, r->spans[i].series, &r->arena) : m;
        if (!m)
            return false;
        for (size_t k = 0; k < m->n; k++)
            if (m->ranges[k].first <= r->spans[i].last && r->spans[i].first <= m->ranges[k].last)
                return false;
    }
    return r->spans != NULL;
}

/* The same for a list of rows of the watch's one measurement. */
static bool are_rows_unmarked(struct tsm_series_watch *w, struct tsm_str rows)
{
    struct tsm_row_index x;
    struct tsm_buf key = {0};
    bool unmarked = tsm_row_index_read(&x, rows);
    for (size_t i = 0; unmarked && i < x.series.n; i++) {
        struct tsm_unpacker tags = tsm_portion_bytes(x.series.items[i].s);
        struct tsm_str text;
        tsm_buf_reset(&key);
        tsm_buf_str(&key, w->measurements.items[0].s);
        for (size_t k = 0; tsm_unpack_text(&tags, &text); k++) {
            tsm_buf_byte(&key, k % 2 ? '=' : ',');
            tsm_buf_str(&key, text);
        }
        const struct marks *m = marks_of(w, tsm_buf_view(&key));
        for (size_t k = 0; k < m->n; k++)
            unmarked &= !tsm_row_times_within(x.times[i], m->ranges[k].first, m->ranges[k].last).n;
    }
    tsm_buf_release(&key);
    tsm_row_index_release(&x);
    return unmarked;
}

/* Whether a change may move or remove any watched value. st is its statement, or NULL. */
static bool may_reach(const struct tsm_series_watch *w, const struct tsm_change *c,
                      const struct tsm_statement *st)
{
    for (size_t i = 0; i < w->measurements.n; i++)
        if (tsm_change_may_remove(c, st, w->database, w->measurements.items[i].s))
            return true;
    return false;
}

/* ---- watches ---- */

static void free_watch(struct tsm_series_watch *w)
{
    tsm_name_set_release(&w->measurements);
    tsm_arena_release(&w->arena);
    tsm_free(w);
}

/* The last one takes its place. */
static void end_watch(struct tsm_watches *ws, size_t i)
{
    free_watch(ws->all[i]);
    ws->all[i] = ws->all[--ws->n];
}

void tsm_watches_release(struct tsm_watches *ws)
{
    while (ws->n)
        end_watch(ws, ws->n - 1);
}

uint8_t *tsm_watches_entry(uint64_t ends, uint64_t id, struct tsm_edit_claim claim,
                           struct tsm_str database, const struct tsm_str *measurements, size_t n,
                           size_t *len)
{
    struct tsm_buf body = {0};
    tsm_pack_number(&body, ends);
    tsm_pack_number(&body, id);
    tsm_pack_number(&body, claim.edit);
    tsm_pack_number(&body, claim.blocks);
    tsm_pack_text(&body, database);
    for (size_t i = 0; i < n; i++)
        tsm_pack_text(&body, measurements[i]);
    if (claim.canary)
        tsm_pack_number(&body, claim.canary);
    uint8_t *p = tsm_entry_body(TSM_ENTRY_WATCH, tsm_buf_view(&body), len);
    tsm_buf_release(&body);
    return p;
}

static bool share_measurement(const struct tsm_series_watch *a, const struct tsm_series_watch *b)
{
    for (size_t i = 0; i < a->measurements.n; i++)
        if (tsm_name_set_find(&b->measurements, a->measurements.items[i].s, 0) != SIZE_MAX)
            return tsm_str_eq(a->database, b->database);
    return false;
}

/* NULL: the body is malformed. */
static struct tsm_series_watch *read_watch(struct tsm_str body, uint64_t *ends)
{
    struct tsm_unpacker u = tsm_portion_bytes(body);
    struct tsm_str name;
    uint64_t id, edit, blocks, canary;
    if (!tsm_unpack_number(&u, UINT64_MAX, ends) || !tsm_unpack_number(&u, UINT64_MAX, &id) ||
        !tsm_unpack_number(&u, UINT64_MAX, &edit) ||
        !tsm_unpack_number(&u, TSM_BLOCKS_EDITS_AND_DELETES, &blocks) ||
        !tsm_unpack_text(&u, &name))
        return NULL;
    struct tsm_series_watch *w = tsm_calloc(1, sizeof *w);
    w->id = id;
    w->of_delete = edit == TSM_WATCH_OF_DELETE;
    if (!w->of_delete)
        w->claim = (struct tsm_edit_claim){edit, (enum tsm_edit_blocks)blocks, TSM_CANARY_NONE};
    w->used = tsm_monotonic();
    w->database = tsm_arena_str(&w->arena, name);
    struct tsm_unpacker rest = u;
    for (; tsm_unpack_text(&u, &name); rest = u)
        tsm_name_set_add(&w->measurements, tsm_arena_str(&w->arena, name), 0);
    if (tsm_unpack_number(&rest, TSM_CANARY_REMOVE, &canary))
        w->claim.canary = (enum tsm_canary_step)canary;
    return w;
}

bool tsm_watches_apply_canary(const struct tsm_fs *fs, const char *dir, struct tsm_str body)
{
    uint64_t ends;
    struct tsm_series_watch *w = read_watch(body, &ends);
    if (!w)
        return false;
    bool sets = w->claim.canary == TSM_CANARY_SET && w->measurements.n;
    struct tsm_err harmless; /* the edit's check reports a missing canary */
    if (sets || w->claim.canary == TSM_CANARY_REMOVE)
        (void)tsm_canary_apply(fs, dir, w->claim, w->database,
                               sets ? w->measurements.items[0].s : TSM_STR(""), &harmless);
    free_watch(w);
    return sets;
}

/* The ids are equal if the log has refused the entry before. */
static bool succeeds(const struct tsm_series_watch *w, uint64_t ends,
                     const struct tsm_series_watch *old)
{
    return old->id == ends || old->id == w->id ||
           (w->claim.edit && old->claim.edit == w->claim.edit);
}

/* An edit without a claim is still reading. If it is overtaken, it may have read edited values. */
static bool may_begin(const struct tsm_watches *ws, const struct tsm_series_watch *w, uint64_t ends)
{
    for (size_t i = 0; i < ws->n; i++) {
        const struct tsm_series_watch *old = ws->all[i];
        bool blocks = succeeds(w, ends, old) ? old->id == ends && old->overtaken && !w->claim.blocks
                                             : old->claim.blocks != TSM_BLOCKS_NOTHING;
        if (w->of_delete)
            blocks = old->claim.blocks == TSM_BLOCKS_EDITS_AND_DELETES;
        if (blocks && share_measurement(old, w))
            return false;
    }
    return true;
}

/* Only the newest watch of a measurement admits anything. */
static void add_watch(struct tsm_watches *ws, struct tsm_series_watch *w)
{
    size_t oldest = 0;
    for (size_t i = 0; i < ws->n; i++) {
        struct tsm_series_watch *old = ws->all[i];
        oldest = old->used < ws->all[oldest]->used ? i : oldest;
        if (!w->of_delete && share_measurement(old, w)) {
            old->invalidated = true;
            old->overtaken |= w->claim.blocks != TSM_BLOCKS_NOTHING;
        }
    }
    if (ws->n == TSM_WATCHES_MOST)
        end_watch(ws, oldest);
    ws->all[ws->n++] = w;
}

static bool admit_watch(struct tsm_watches *ws, struct tsm_str body)
{
    uint64_t ends;
    struct tsm_series_watch *w = read_watch(body, &ends);
    if (!w)
        return false;
    bool passes = !ws->term || may_begin(ws, w, ends);
    for (size_t i = ws->n; passes && i--;)
        if (succeeds(w, ends, ws->all[i]))
            end_watch(ws, i);
    if (passes && w->measurements.n)
        add_watch(ws, w);
    else
        free_watch(w);
    return passes;
}

/* A conditional Set has the id of its watch in `node`, and passes unless another edit of the
 * map has named its measurement since. */
static bool admit_map_edit(struct tsm_watches *ws, struct tsm_str bytes)
{
    struct tsm_arena a = {0};
    struct tsm_map_edit e;
    bool valid = tsm_map_edit_decode(bytes, &a, &e, NULL) == TSM_OK;
    bool passes = !valid || e.kind != TSM_MAP_SET || !e.node;
    for (size_t i = 0; valid && i < ws->n; i++) {
        struct tsm_series_watch *w = ws->all[i];
        passes |= w->id == e.node && !w->placed;
        for (size_t k = 0; k < e.measurements.n && tsm_str_eq(e.database, w->database); k++)
            w->placed |= tsm_name_set_find(&w->measurements, e.measurements.items[k], 0) !=
                         SIZE_MAX;
    }
    tsm_arena_release(&a);
    return passes;
}

/* Ends the watch of a delete by values, and returns whether its rows are as they were checked. */
static bool admit_rows(struct tsm_watches *ws, const struct tsm_change *c)
{
    for (size_t i = 0; i < ws->n; i++) {
        if (ws->all[i]->id != c->watch)
            continue;
        bool passes = !ws->all[i]->invalidated && are_rows_unmarked(ws->all[i], c->rows);
        end_watch(ws, i);
        return passes;
    }
    return false;
}

/* A claim outlives deletes and expiry, but not a move or the drop of a database or policy. */
static bool admit_change(struct tsm_watches *ws, const struct tsm_change *c)
{
    if (c->map.n)
        return admit_map_edit(ws, c->map);
    if (c->watch && ws->term && !admit_rows(ws, c))
        return false;
    struct tsm_ast ast = {0};
    bool one = ws->n && c->text.n && tsm_parse_query(c->text, &ast, NULL) == TSM_OK &&
               ast.nstatements == 1;
    const struct tsm_statement *st = one ? ast.statements : NULL;
    bool deletes = st && !c->portion.n && tsm_statement_deletes(st), passes = true;
    for (size_t i = 0; deletes && passes && i < ws->n; i++)
        passes = ws->all[i]->claim.blocks != TSM_BLOCKS_EDITS_AND_DELETES ||
                 !may_reach(ws->all[i], c, st);
    for (size_t i = ws->n; passes && i--;) {
        if (!may_reach(ws->all[i], c, st))
            continue;
        if (deletes || (st && st->kind == TSM_STATEMENT_DROP_SHARD && !c->portion.n))
            ws->all[i]->invalidated = true;
        else
            end_watch(ws, i);
    }
    tsm_ast_release(&ast);
    return passes;
}

/* A batch or spans. Returns whether the entry is to take effect, and then marks other watches. */
static bool admit(struct tsm_watches *ws, const struct tsm_raft_entry *e)
{
    struct tsm_str database = e->kind == TSM_ENTRY_BATCH ? e->db : e->change.database;
    struct tsm_series_watch *own = NULL, *others[TSM_WATCHES_MOST];
    struct reach r = {0};
    size_t n = 0;
    for (size_t i = 0; i < ws->n; i++) {
        if (ws->all[i]->invalidated || !tsm_str_eq(ws->all[i]->database, database))
            continue;
        if (e->id.watched && ws->all[i]->id == e->id.sender)
            own = ws->all[i];
        else
            others[n++] = ws->all[i];
    }
    if (own || n)
        find_reach(e, &r);
    bool passes = !e->id.watched;
    if (own && e->id.number > own->number) {
        own->number = e->id.number;
        own->used = tsm_monotonic();
        passes = is_unmarked(own, &r);
    }
    for (size_t i = 0; passes && i < n; i++)
        mark(others[i], &r);
    tsm_points_release(&r.points);
    tsm_buf_release(&r.unpacked);
    tsm_arena_release(&r.arena);
    return passes;
}

void tsm_watches_check(struct tsm_watches *ws, uint64_t term, uint8_t *p, size_t len)
{
    enum tsm_entry_guard guard = tsm_entry_guard(p, len);
    struct tsm_raft_entry e;
    if (atomic_exchange(&ws->skipped, false))
        tsm_watches_release(ws);
    for (size_t i = ws->n; i--;) {
        struct tsm_series_watch *w = ws->all[i];
        bool lost = !term || term != ws->term;
        w->invalidated |= lost;
        if ((lost && !w->claim.blocks) || tsm_monotonic() - w->used > TSM_WATCH_IDLE)
            end_watch(ws, i);
    }
    ws->term = term;
    bool is_change = len > 1 && p[1] == TSM_ENTRY_CHANGE;
    if ((!ws->n && guard == TSM_GUARD_NONE && !is_change && !tsm_entry_is_watch(p, len)) ||
        guard == TSM_GUARD_VOID || tsm_entry_decode(p, len, &e, NULL) != TSM_OK)
        return;
    bool exact = e.kind == TSM_ENTRY_BATCH || (e.change.spans.n && !e.change.portion.n);
    bool passes = e.kind == TSM_ENTRY_WATCH           ? admit_watch(ws, e.body)
                  : !exact && guard == TSM_GUARD_NONE ? admit_change(ws, &e.change)
                                                      : admit(ws, &e);
    if (!passes && term)
        tsm_entry_make_void(p);
}
