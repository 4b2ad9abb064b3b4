/* store/memory/memtable_delete.c: removing the values of a key or a shard from a memtable. */
#include "store/memory/memtable_impl.h"

#include "base/assert.h"
#include "base/map.h"
#include "store/memory/column_cut.h"
#include "base/banned.h"

/* Cuts the column into blocks, and adds the values that are left to a new column. */
static int remove_range(struct tsm_memtable *m, struct tsm_column *c, int64_t tmin, int64_t tmax,
                        struct tsm_err *err)
{
    struct tsm_cutter cutter = {0};
    struct tsm_cut_output out = {0};
    struct tsm_values v = {0};
    int rc = tsm_column_cut(&cutter, c, INT64_MIN, &out, err);
    if (rc == TSM_OK) {
        m->memory.gaps -= (size_t)(c->slots - c->n);
        *c = (struct tsm_column){.field = c->field, .newest = INT64_MIN, .number = c->number};
    }
    for (size_t i = 0; i < out.n && rc == TSM_OK; i++) {
        const struct tsm_cut_block *b = &out.blocks[i];
        rc = tsm_block_decode(b->bytes ? b->bytes : out.bytes.data + b->offset, b->len, &v, err);
        if (rc != TSM_OK)
            break;
        tsm_values_delete(&v, tmin, tmax);
        for (size_t k = 0; k < v.n; k++)
            tsm_column_add(&m->memory, c, v.t[k], tsm_values_get(&v, k));
    }
    tsm_values_release(&v);
    tsm_cut_output_release(&out);
    tsm_cutter_release(&cutter);
    return rc;
}

int tsm_memtable_remove(struct tsm_memtable *m, const struct tsm_memtable_shard *shard,
                        struct tsm_str tsm_key, int64_t tmin, int64_t tmax, struct tsm_err *err)
{
    struct tsm_str key, field;
    if (!tsm_key_split(tsm_key, &key, &field))
        return TSM_OK;
    struct tsm_mem_series *s = tsm_memtable_spelling(m, key, tsm_hash(key));
    if (!s)
        return TSM_OK;
    s = s->same;
    tsm_memtable_open_slice(m, s, shard->index);
    uint32_t column = tsm_memtable_search_column(m, &s->slice, field);
    int rc = column == TSM_NO_COLUMN ? TSM_OK
                                     : remove_range(m, &s->slice.columns[column], tmin, tmax, err);
    tsm_memtable_note_sizes(m);
    return rc;
}

static void clear_series(struct tsm_memtable *m, struct tsm_mem_series *s, uint32_t shard)
{
    struct tsm_stage *stage = tsm_memtable_stage(m, s);
    struct tsm_slice *sl = &s->slice;
    tsm_memtable_open_slice(m, s, shard);
    if (sl->ncolumns == 0)
        return;
    if (tsm_slab_is_held(&m->memory.slab))
        tsm_memtable_keep_before(m, s);
    for (const struct tsm_column *c = sl->columns; c < sl->columns + sl->ncolumns; c++) {
        m->memory.gaps -= (size_t)(c->slots - c->n);
        m->key_bytes -= tsm_mem_series_key(s).n + c->field->name.n;
    }
    if (stage && stage->shard == shard) /* the next columns may have other fields */
        stage->shard = UINT32_MAX;
    if (sl->finder) {
        m->finder_bytes -= tsm_finder_bytes(&m->finders[sl->finder - 1]);
        tsm_finder_release(&m->finders[sl->finder - 1]);
    }
    TSM_ASSERT(m->slices > 0 && m->unused + sl->ncolumns <= m->columns);
    m->unused += sl->ncolumns;
    m->slices--;
    sl->ncolumns = 0;
}

void tsm_memtable_clear(struct tsm_memtable *m, uint32_t shard)
{
    if (shard >= m->nmade)
        return;
    for (struct tsm_memtable_made *made = &m->made[shard]; made->cleared < made->n; made->cleared++)
        clear_series(m, made->columns[made->cleared].series->same, shard);
    /* Skipping a number hides from later readers what was kept for earlier ones. */
    m->columns++;
    m->unused++;
    tsm_memtable_note_sizes(m);
}
