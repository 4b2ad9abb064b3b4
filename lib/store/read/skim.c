/* store/read/skim.c: hands out the summaries of a file's key, and regular tails in memory. */
#include "store/read/skim.h"

#include "format/tsm_reader_end.h"
#include "store/read/live.h"
#include "base/banned.h"

static const struct tsm_span none = {INT64_MAX, INT64_MIN};

int tsm_skim_tail(const struct tsm_skim *skim, const struct tsm_column *c, struct tsm_span range,
                  bool *taken, struct tsm_err *err)
{
    uint64_t slots[TSM_BLOCK_POINTS], step = c->n > 1 ? c->step : 1;
    if (!skim->regular || c->n == 0 || c->n != c->slots || c->n > TSM_BLOCK_POINTS ||
        c->tail->times || !tsm_type_is_number(c->field->type) || range.tmin > c->newest ||
        range.tmax < c->first)
        return TSM_OK;
    size_t from = 0, to = c->n;
    if (range.tmin > c->first)
        from = ((uint64_t)range.tmin - (uint64_t)c->first - 1) / step + 1;
    if (range.tmax < c->newest)
        to = ((uint64_t)range.tmax - (uint64_t)c->first) / step + 1;
    if (from >= to)
        return TSM_OK;
    tsm_chunks_read_part(c->tail, from, to, slots);
    struct tsm_regular values = {c->field->type, (int64_t)((uint64_t)c->first + from * step), step,
                                 slots, to - from};
    return skim->regular(skim->ctx, &values, taken, err);
}

static int skim_file(const struct tsm_skim *skim, const struct tsm_reader *r, size_t key,
                     struct tsm_span *range, struct tsm_err *err)
{
    struct tsm_outline o;
    if (r->away || r->tombstones.n)
        return TSM_OK;
    size_t i = tsm_reader_first_at(r, key, range->tmin);
    if (i && i == tsm_reader_entries(r, key))
        *range = none;
    for (; range->tmin <= range->tmax; i++) {
        bool taken = false;
        tsm_reader_outline(r, key, i, &o);
        if (!o.summarized || o.tmin < range->tmin || o.tmax > range->tmax)
            break;
        int rc = skim->block(skim->ctx, o.tmin, o.tmax, &o.summary, &taken, err);
        if (rc || !taken)
            return rc;
        if (o.is_last || o.tmax == range->tmax)
            *range = none;
        else
            range->tmin = o.tmax + 1;
    }
    return TSM_OK;
}

int tsm_skim_key(const struct tsm_skim *skim, const struct tsm_shard *s, size_t key,
                 struct tsm_span *range, struct tsm_err *err)
{
    struct tsm_place single;
    size_t n;
    int rc = s->live ? tsm_live_check(s, err) : TSM_OK;
    if (rc || range->tmin > range->tmax)
        return rc;
    const struct tsm_place *p = tsm_stored_places(s, key, &single, &n);
    const struct tsm_key_view *v = s->live ? tsm_live_view(s, key) : NULL;
    if (n + (v ? v->n : 0) != 1)
        return TSM_OK;
    if (n)
        return p->file < s->nfiles ? skim_file(skim, s->files[p->file], p->position, range, err)
                                   : TSM_OK;
    const struct tsm_column *c = v->columns;
    bool taken = false;
    if (!c->side && (!c->blocks || c->blocks->tmax < range->tmin))
        rc = tsm_skim_tail(skim, c, *range, &taken, err);
    if (taken)
        *range = none;
    return rc;
}
