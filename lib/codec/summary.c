/* codec/summary.c: what is known of a block without reading it. */
#include "codec/summary.h"

#include <math.h>

#include "base/exact.h"
#include "codec/block.h"
#include "codec/extreme.h"
#include "codec/vector.h"
#include "base/banned.h"

static void sum_floats(const double *v, size_t n, struct tsm_summary *s)
{
    struct tsm_exact sum = {0};
    struct tsm_arena a = {0};
    tsm_exact_add(&sum, v, n, &a);
    if (tsm_exact_parts(&sum, s->sum.parts, TSM_SUMMARY_PARTS) == SIZE_MAX) {
        memset(&s->sum, 0, sizeof s->sum);
        s->sum.parts[0] = NAN;
    }
    tsm_arena_release(&a);
}

void tsm_sum_integers(const uint64_t *v, size_t n, bool is_signed, int64_t *high, uint64_t *low)
{
    __int128 sum = 0;
    if (tsm_vector_pays(n))
        sum = tsm_vector_sum(v, n, is_signed);
    else if (is_signed)
        for (size_t i = 0; i < n; i++)
            sum += (int64_t)v[i];
    else
        for (size_t i = 0; i < n; i++)
            sum += v[i];
    *low = (uint64_t)sum;
    *high = (int64_t)(sum >> 64);
}

static uint64_t word_at(const struct tsm_values *v, size_t i)
{
    return v->type == TSM_BOOLEAN ? v->v.b[i] : v->v.u[i];
}

void tsm_summarize(const struct tsm_values *v, size_t from, size_t to, struct tsm_summary *s)
{
    const void *first = (const uint8_t *)v->v.p + from * tsm_value_size(v->type);
    size_t n = to - from;
    *s = (struct tsm_summary){.n = n};
    if (v->type == TSM_STRING)
        return;
    if (v->type == TSM_FLOAT)
        sum_floats(first, n, s);
    else if (v->type != TSM_BOOLEAN)
        tsm_sum_integers(first, n, v->type == TSM_INTEGER, &s->sum.whole.high, &s->sum.whole.low);
    size_t min = from + tsm_find_min(v->type, first, n),
           max = from + tsm_find_max(v->type, first, n);
    s->first = word_at(v, from);
    s->last = word_at(v, to - 1);
    s->min = word_at(v, min);
    s->max = word_at(v, max);
    s->min_time = v->t[min];
    s->max_time = v->t[max];
}

int tsm_summarize_block(const uint8_t *block, size_t len, struct tsm_values *scratch,
                        struct tsm_summary *s, struct tsm_err *err)
{
    *s = (struct tsm_summary){0};
    int rc = tsm_block_decode(block, len, scratch, err);
    if (rc == TSM_OK && scratch->n)
        tsm_summarize(scratch, 0, scratch->n, s);
    return rc;
}
