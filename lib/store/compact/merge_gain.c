/*
 * store/compact/merge_gain.c: the profit of a merge is its gain less the price of its output. The
 * merges with the highest sum of profits are found by dynamic programming. So a large file is an
 * input only if its own part of the gain pays for it.
 */
#include "store/compact/merge_gain.h"

#include "base/alloc.h"
#include "codec/block.h"
#include "store/compact/compaction_key.h"
#include "store/compact/size_as.h"
#include "base/banned.h"

enum {
    BLOCK_WEIGHT = 512,
    LEAST_GAIN = 64 << 10,
    SAMPLE = 64, /* keys of a file */
};

struct candidate {
    double weight;
    double key, block; /* the weight of one, without values */
    /* Means over the keys: */
    double room; /* the empty part of the first block, if that can be joined */
    double open; /* 1 if the last block can be joined */
    /* The best choice among the files before this one: */
    double profit;
    size_t inputs; /* of the merge that ends here; 0: none does */
};

/* A block that cannot be counted is left to the merge, which reports it. */
static double room_in(const struct tsm_reader *r, size_t key, size_t entry)
{
    struct tsm_entry e = tsm_reader_entry(r, key, entry);
    size_t n;
    if (tsm_reader_count(r, &e, &n, NULL) != TSM_OK || !tsm_block_is_small(n, e.size))
        return 0;
    return 1 - (double)n / TSM_BLOCK_POINTS;
}

static struct candidate sample_file(const struct tsm_reader *r, uint64_t blocks)
{
    struct candidate c = {.weight = (double)(r->size + blocks * BLOCK_WEIGHT)};
    size_t n = r->nkeys < SAMPLE ? r->nkeys : SAMPLE;
    double block = 0;
    for (size_t i = 0; i < n; i++) {
        size_t key = i * r->nkeys / n + tsm_sample_place(i, r->nkeys / n);
        c.room += room_in(r, key, 0) / (double)n;
        c.open += (room_in(r, key, tsm_reader_entries(r, key) - 1) > 0) / (double)n;
        block += (double)tsm_block_overhead(tsm_reader_type(r, key), r->dense != NULL) / (double)n;
    }
    if (!r->summaries && !r->dense)
        block = TSM_ENTRY_SIZE;
    double keys = (double)(r->size - r->blocks_end) - block * (double)blocks;
    c.key = n && keys > 0 ? keys / (double)r->nkeys : 0;
    c.block = block + BLOCK_WEIGHT;
    tsm_reader_forget(r, 0, r->nkeys, true);
    return c;
}

/* Whether no generation has files on both sides of the place before file i. */
static bool is_boundary(const struct tsm_file_set *s, size_t i)
{
    return i == 0 || i == s->n || s->files[i - 1].name.generation != s->files[i].name.generation;
}

/* What file i adds to the gain of a merge of the files between it and `end`. */
static double gain_of(const struct tsm_overlaps *o, const struct candidate *c, size_t i, size_t end)
{
    double gain = 0;
    for (size_t j = i + 1; j < end && j - i <= TSM_SHARED_REACH; j++)
        gain += o->shared[i][j - i - 1] * (c[j].key + c[i].open * c[j].room * c[j].block);
    return gain;
}

/* Tries the merges that end before file `end`. */
static void try_merges(const struct tsm_compaction_view *v, const struct tsm_gain_rule *rule,
                       struct candidate *c, size_t from, size_t end)
{
    double weight = 0, gain = 0;
    uint64_t bytes = 0;
    unsigned generations = 0;
    for (size_t i = end; i-- > from && end - i <= rule->max_files;) {
        bytes += v->set.files[i].size;
        if (bytes > rule->max_bytes)
            break;
        weight += c[i].weight;
        gain += gain_of(&v->overlaps, c, i, end);
        if (!is_boundary(&v->set, i) || ++generations < rule->generations || gain < LEAST_GAIN)
            continue;
        double profit = c[i].profit + gain - (weight - gain) / rule->price;
        if (profit > c[end].profit) {
            c[end].profit = profit;
            c[end].inputs = end - i;
        }
    }
}

void tsm_merges_by_gain(const struct tsm_compaction_view *v, size_t from, size_t to,
                        const struct tsm_gain_rule *rule, size_t *ends)
{
    if (to - from < rule->generations)
        return;
    struct candidate *c = tsm_calloc(to + 1, sizeof *c);
    for (size_t i = from; i < to; i++)
        c[i] = sample_file(v->readers[i], v->overlaps.blocks[i]);
    for (size_t end = from + 1; end <= to; end++) {
        c[end].profit = c[end - 1].profit;
        if (is_boundary(&v->set, end))
            try_merges(v, rule, c, from, end);
    }
    for (size_t end = to; end > from; end -= c[end].inputs ? c[end].inputs : 1)
        if (c[end].inputs)
            ends[end - c[end].inputs] = end;
    tsm_free(c);
}
