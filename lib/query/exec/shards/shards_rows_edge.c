/* query/exec/shards/shards_rows_edge.c: rows from the ends of keys. */
#include "query/exec/shards/shards_rows_edge.h"

#include "base/alloc.h"
#include "base/banned.h"

enum { MANY_KEYS = 512 }; /* a writer waits while they are copied from memory */

void tsm_raw_edges_begin(struct tsm_raw_edges *e, const struct tsm_raw_loader *l)
{
    e->l = l;
    e->ninputs = e->next = e->nkeys = 0;
}

/* Plans that share their copies of memory must see the same rows. */
static bool may_peek(const struct tsm_raw_edges *e)
{
    return e->l->r->c->descending && !e->unit->cached;
}

bool tsm_raw_edges_add(struct tsm_raw_edges *e, const struct tsm_raw_segment *seg,
                       const struct tsm_raw_input *in)
{
    const struct tsm_plan *p = e->l->r->plan;
    const struct tsm_unit *u = in->unit;
    if (e->ninputs && (u != e->unit || e->ninputs == TSM_EDGE_INPUTS || e->nkeys >= MANY_KEYS))
        return false;
    e->unit = u;
    e->first[e->ninputs++] = SIZE_MAX;
    if (seg->merge || in->only || u->series[in->series].filter != TSM_NO_FILTER || !e->l->nwanted)
        return true;
    size_t n = e->nkeys;
    TSM_GROW(e->keys, n + p->nfields, e->capkeys);
    for (size_t f = 0; f < p->nfields; f++) {
        uint32_t key = u->keys[(size_t)in->series * p->nfields + f];
        if (!e->l->wanted[f])
            continue;
        if (key == TSM_NO_KEY || p->fields[f].type == TSM_DATA_STRING)
            return true;
        e->keys[n++] = key;
    }
    if (!may_peek(e))
        tsm_unit_copy_ahead(p, u, in->series, 0, e->l->r->c->descending);
    e->first[e->ninputs - 1] = e->nkeys;
    e->nkeys = n;
    return true;
}

void tsm_raw_edges_find(struct tsm_raw_edges *e)
{
    TSM_GROW(e->ends, e->nkeys, e->capends);
    if (e->nkeys)
        tsm_keys_ends(e->unit->shard, e->keys, e->nkeys, e->l->r->c->descending, may_peek(e),
                      e->ends);
}

const struct tsm_key_edge *tsm_raw_edges_row(struct tsm_raw_edges *e,
                                             const struct tsm_raw_segment *seg)
{
    const struct tsm_plan *p = e->l->r->plan;
    size_t first = e->first[e->next++];
    if (first == SIZE_MAX)
        return NULL;
    const struct tsm_key_edge *row = &e->ends[first], *end = row;
    for (size_t f = 0; f < p->nfields; f++) {
        if (!e->l->wanted[f])
            continue;
        if (end->type == TSM_NONE || end->type != tsm_type_of(p->fields[f].type) ||
            end->t != row->t)
            return NULL;
        end++;
    }
    return row->t >= seg->tmin && row->t <= seg->tmax ? row : NULL;
}

void tsm_raw_edges_release(struct tsm_raw_edges *e)
{
    tsm_free(e->keys);
    tsm_free(e->ends);
}
