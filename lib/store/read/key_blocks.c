/* store/read/key_blocks.c: the times of blocks, from indexes and the heads of columns. */
#include "store/read/key_blocks.h"

#include "codec/extreme.h"
#include "format/tsm_reader_end.h"
#include "store/disk/log.h"
#include "store/read/live.h"
#include "base/banned.h"

/* The values of a column that are not encoded count as two blocks: the tail, and the late ones. */
static size_t raw_parts(const struct tsm_column *c, struct tsm_span parts[2])
{
    size_t n = 0;
    if (c->n)
        parts[n++] = (struct tsm_span){c->first, c->newest};
    if (c->side && c->side->n)
        parts[n++] = (struct tsm_span){c->side->oldest, c->side->newest};
    return n;
}

/* ---- the last one ---------------------------------------------------------------------------- */

static void raise_last(struct tsm_span *last, struct tsm_span block, int64_t t)
{
    bool first = last->tmin > last->tmax;
    if (block.tmin > t)
        return;
    if (first || block.tmin > last->tmin)
        last->tmin = block.tmin;
    if (first || block.tmax > last->tmax)
        last->tmax = block.tmax;
}

static void last_in_file(const struct tsm_reader *r, size_t key, int64_t t, struct tsm_span *last)
{
    size_t at = tsm_reader_entries(r, key) - 1;
    struct tsm_entry e = tsm_reader_entry(r, key, at);
    if (e.tmin > t) {
        at = tsm_reader_entry_at(r, key, 0, t);
        e = tsm_reader_entry(r, key, at);
    }
    if (e.tmin > t && at > 0)
        e = tsm_reader_entry(r, key, at - 1);
    raise_last(last, (struct tsm_span){e.tmin, e.tmax}, t);
}

static void last_in_log(const struct tsm_values *v, int64_t t, struct tsm_span *last)
{
    size_t end = t == INT64_MAX ? v->n : tsm_values_lower_bound(v, t + 1);
    size_t from = end > TSM_BLOCK_POINTS ? end - TSM_BLOCK_POINTS : 0;
    if (end)
        raise_last(last, (struct tsm_span){v->t[from], v->t[end - 1]}, t);
}

static void last_in_memory(const struct tsm_column *c, int64_t t, struct tsm_span *last)
{
    struct tsm_span parts[2];
    for (size_t i = raw_parts(c, parts); i-- > 0;)
        raise_last(last, parts[i], t);
    if (c->n && c->first <= t)
        return;
    const struct tsm_encoded *b = c->blocks;
    while (b && b->tmin > t)
        b = b->older;
    if (b)
        raise_last(last, (struct tsm_span){b->tmin, b->tmax}, t);
}

void tsm_key_last_block(const struct tsm_shard *s, size_t key, int64_t t, struct tsm_span *last)
{
    struct tsm_place single;
    size_t n;
    const struct tsm_place *p = tsm_stored_places(s, key, &single, &n);
    for (size_t i = 0; i < n; i++) {
        if (p[i].file < s->nfiles)
            last_in_file(s->files[p[i].file], p[i].position, t, last);
        else
            last_in_log(&s->log->items[p[i].position].values, t, last);
    }
    const struct tsm_key_view *v = s->live ? tsm_live_view(s, key) : NULL;
    for (size_t i = 0; v && i < v->n; i++)
        last_in_memory(&v->columns[i], t, last);
}

/* ---- all of them ----------------------------------------------------------------------------- */

struct visit {
    struct tsm_span range;
    void (*each)(void *ctx, struct tsm_span block, const struct tsm_summary *summary);
    void *ctx;
};

static void visit(const struct visit *v, struct tsm_span block, const struct tsm_summary *summary)
{
    if (block.tmin <= v->range.tmax && block.tmax >= v->range.tmin)
        v->each(v->ctx, block, summary);
}

static void visit_file(const struct visit *v, const struct tsm_reader *r, size_t key)
{
    size_t i = tsm_reader_first_at(r, key, v->range.tmin);
    struct tsm_outline o;
    for (bool more = i == 0 || i < tsm_reader_entries(r, key); more; i++) {
        tsm_reader_outline(r, key, i, &o);
        visit(v, (struct tsm_span){o.tmin, o.tmax}, o.summarized ? &o.summary : NULL);
        more = !o.is_last && o.tmax < v->range.tmax;
    }
}

/* Sets only n, min and max. False: the tail has gaps, or no numbers. */
static bool measure_tail(const struct tsm_column *c, struct tsm_summary *s)
{
    uint64_t slots[TSM_BLOCK_POINTS];
    enum tsm_type type = c->field->type;
    if (!c->n || c->n != c->slots || c->n > TSM_BLOCK_POINTS || !tsm_type_is_number(type))
        return false;
    tsm_chunks_read_part(c->tail, 0, c->n, slots);
    s->n = c->n;
    s->min = slots[tsm_find_min(type, slots, c->n)];
    s->max = slots[tsm_find_max(type, slots, c->n)];
    return true;
}

static void visit_memory(const struct visit *v, const struct tsm_column *c, bool measure)
{
    struct tsm_span parts[2];
    struct tsm_summary tail;
    measure = measure && c->first <= v->range.tmax && c->newest >= v->range.tmin;
    for (size_t i = raw_parts(c, parts); i-- > 0;)
        visit(v, parts[i], i == 0 && measure && measure_tail(c, &tail) ? &tail : NULL);
    for (const struct tsm_encoded *b = c->blocks; b && b->tmax >= v->range.tmin; b = b->older)
        visit(v, (struct tsm_span){b->tmin, b->tmax}, b->summary.n ? &b->summary : NULL);
}

void tsm_key_each_block(const struct tsm_shard *s, size_t key, struct tsm_span range,
                        void (*each)(void *ctx, struct tsm_span block,
                                     const struct tsm_summary *summary),
                        void *ctx)
{
    const struct visit v = {range, each, ctx};
    struct tsm_place single;
    size_t n;
    const struct tsm_place *p = tsm_stored_places(s, key, &single, &n);
    for (size_t i = 0; i < n; i++) {
        if (p[i].file < s->nfiles) {
            visit_file(&v, s->files[p[i].file], p[i].position);
        } else {
            const struct tsm_values *log = &s->log->items[p[i].position].values;
            visit(&v, (struct tsm_span){log->t[0], log->t[log->n - 1]}, NULL);
        }
    }
    const struct tsm_key_view *view = s->live ? tsm_live_view(s, key) : NULL;
    for (size_t i = 0; view && i < view->n; i++)
        visit_memory(&v, &view->columns[i], s->views->is_glance);
}
