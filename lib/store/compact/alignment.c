/* store/compact/alignment.c: estimates what further blocks would add to a key of a TSM file. */
#include "store/compact/alignment.h"

#include <math.h>

#include "base/time.h"
#include "codec/block.h"
#include "store/compact/size_as.h"
#include "base/banned.h"

enum {
    GROWTH = 11,        /* a key may grow by one part in so many */
    LEAST_POINTS = 350, /* in a period, on average: shorter blocks slow scans down */
    BLOCK_HEAD = 36,    /* bytes of a TSM block with one float */
    /* Values a day from which a flush every ten minutes makes blocks that merges do not join. */
    FAST_POINTS = 24 * 6 * TSM_BLOCK_POINTS / 2,
};

void tsm_key_extent_add(struct tsm_key_extent *x, const struct tsm_entry *e, size_t points)
{
    if (x->points && e->tmin >= x->tmin && e->tmax <= x->tmax)
        return;
    x->tmin = x->points && x->tmin < e->tmin ? x->tmin : e->tmin;
    x->tmax = x->points && x->tmax > e->tmax ? x->tmax : e->tmax;
    x->points += points;
    x->bytes += e->size > BLOCK_HEAD ? e->size - BLOCK_HEAD : 0;
}

static double periods_of(const struct tsm_key_extent *x, int64_t period)
{
    return ((double)((uint64_t)x->tmax - (uint64_t)x->tmin) + 1) / (double)period;
}

bool tsm_alignment_refills(const struct tsm_key_extent *x)
{
    double points = (double)x->points / periods_of(x, TSM_DAY);
    return points >= LEAST_POINTS && points < FAST_POINTS;
}

static bool is_affordable(const struct tsm_key_extent *x, enum tsm_type type, int64_t period)
{
    double periods = periods_of(x, period);
    double points = (double)x->points / periods;
    if (points < LEAST_POINTS)
        return false;
    /* Each period adds at most one block. Strings would also compress worse. */
    double added = ceil(periods) * (double)(BLOCK_HEAD + tsm_block_overhead(type, false));
    return type != TSM_STRING && added * GROWTH <= (double)x->bytes;
}

int64_t tsm_alignment_period(const struct tsm_key_extent *x, enum tsm_type type)
{
    /* Hourly cuts would enlarge a dense file, unless the conversion undoes them. */
    if (tsm_alignment_refills(x) && is_affordable(x, type, TSM_HOUR))
        return TSM_HOUR;
    return is_affordable(x, type, TSM_DAY) ? TSM_DAY : 0;
}

bool tsm_alignment_next(int64_t period, int64_t t, int64_t *next)
{
    return period && !__builtin_add_overflow(t, period - (t % period + period) % period, next);
}

bool tsm_alignment_pays(const struct tsm_reader *r)
{
    enum { LEAST_SIZE = 256 << 10, SAMPLE = 16, LEAST_DAYS = 4 };
    size_t n = r->nkeys < SAMPLE ? r->nkeys : SAMPLE;
    uint64_t all = 0, aligned = 0;
    for (size_t i = 0; i < n && !r->dense && r->size >= LEAST_SIZE; i++) {
        size_t key = i * r->nkeys / n + tsm_sample_place(i, r->nkeys / n), points;
        struct tsm_key_extent x = {0};
        for (size_t k = 0; k < tsm_reader_entries(r, key); k++) {
            struct tsm_entry e = tsm_reader_entry(r, key, k);
            if (tsm_reader_count(r, &e, &points, NULL) != TSM_OK)
                return true; /* the merge reports the damage */
            tsm_key_extent_add(&x, &e, points);
        }
        all += x.bytes;
        if (x.tmax / TSM_DAY - x.tmin / TSM_DAY >= LEAST_DAYS &&
            tsm_alignment_period(&x, tsm_reader_type(r, key)))
            aligned += x.bytes;
    }
    tsm_reader_forget(r, 0, r->nkeys, true);
    return aligned > all / 2;
}
