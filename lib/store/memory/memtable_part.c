/* store/memory/memtable_part.c: what a memtable has of some shards, as a memtable of its own. */
#include "store/memory/memtable_part.h"

#include "base/alloc.h"
#include "store/memory/column_cut.h"
#include "store/memory/memtable_impl.h"
#include "base/banned.h"

struct copying {
    struct tsm_memtable *from, *to;
    const struct tsm_memtable_choice *choice;
    struct tsm_memtable_shard shard;
    struct tsm_cutter cutter;
    struct tsm_values values;
};

static bool copy_column(struct copying *c, struct tsm_str series, const struct tsm_column *column)
{
    struct tsm_cut_output out = {0};
    bool done = tsm_column_cut(&c->cutter, column, INT64_MIN, &out, NULL) == TSM_OK;
    for (size_t i = 0; i < out.n && done; i++) {
        const struct tsm_cut_block *b = &out.blocks[i];
        const uint8_t *bytes = b->bytes ? b->bytes : out.bytes.data + b->offset;
        done = tsm_block_decode(bytes, b->len, &c->values, NULL) == TSM_OK &&
               tsm_memtable_add_block(c->to, &c->shard, series, column->field->name, &c->values,
                                      tsm_str((const char *)bytes, b->len), NULL) == TSM_OK &&
               tsm_memtable_bytes(c->to, 1) <= c->choice->limit;
    }
    tsm_cut_output_release(&out);
    return done;
}

/* Readers change columns only by emptying a stage. So after this they can be read without lock. */
static void settle_series(struct copying *c, struct tsm_mem_series *s)
{
    if (!c->choice->turn || !tsm_memtable_stage(c->from, s))
        return;
    tsm_turn_take(c->choice->turn);
    tsm_memtable_empty_stage(c->from, s);
    tsm_turn_give(c->choice->turn);
}

/* Copies the series if this is its first column. */
static bool copy_series(struct copying *c, const struct tsm_made_column *made)
{
    settle_series(c, made->series->same);
    struct tsm_slice slice = tsm_memtable_slice(made->series, c->shard.index);
    if (slice.columns[0].field != made->field)
        return true;
    for (uint32_t i = 0; i < slice.ncolumns; i++)
        if (!tsm_column_is_empty(&slice.columns[i]) &&
            !copy_column(c, tsm_mem_series_key(made->series), &slice.columns[i]))
            return false;
    return true;
}

static bool copy_shard(struct copying *c, uint32_t shard)
{
    size_t n, i = 0;
    const struct tsm_made_column *made = tsm_memtable_made(c->from, shard, &n);
    c->shard = (struct tsm_memtable_shard){.types = tsm_field_types_new(), .index = shard};
    while (i < n && copy_series(c, &made[i]))
        i++;
    tsm_field_types_free(c->shard.types); /* the memtable keeps them */
    return i == n;
}

struct tsm_memtable *tsm_memtable_part(struct tsm_memtable *m,
                                       const struct tsm_memtable_choice *choice)
{
    struct copying c = {.from = m, .to = tsm_memtable_new(), .choice = choice};
    bool done = true;
    tsm_memtable_watch(c.to);
    for (uint32_t i = 0; i < choice->nshards && done; i++)
        done = !choice->shards[i] || copy_shard(&c, i);
    tsm_cutter_release(&c.cutter);
    tsm_values_release(&c.values);
    if (done)
        return c.to;
    tsm_memtable_free(c.to);
    return NULL;
}
