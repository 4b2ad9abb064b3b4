/* store/compact/alignment.c: estimates what further blocks would add to a key or a series. */
#include "store/compact/alignment.h"

#include <math.h>
#include <stdckdint.h>

#include "base/time.h"
#include "codec/dense.h"
#include "format/series_key.h"
#include "store/compact/size_as.h"
#include "store/memory/column.h"
#include "base/banned.h"

enum {
    GROWTH = 11,        /* a key may grow by one part in so many */
    LEAST_POINTS = 350, /* in a period, on average: shorter blocks slow scans down */
    BLOCK_HEAD = 36,    /* bytes of a TSM block with one float */
    CRC_SIZE = 4,
    WIDER_ENTRY = 6, /* bytes more in a dense index, once regular blocks differ in their length */
    TIMES_HEAD = 24, /* about what a dense block's irregular times cost beside their steps */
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

int tsm_key_extent_of(const struct tsm_shard *s, size_t key, struct tsm_key_extent *x,
                      uint64_t *blocks, uint64_t *points, struct tsm_err *err)
{
    struct tsm_place single;
    size_t nplaces;
    const struct tsm_place *places = tsm_shard_places(s, key, &single, &nplaces);
    for (size_t i = 0; i < nplaces; i++) {
        const struct tsm_reader *r = s->files[places[i].file];
        size_t entries = tsm_reader_entries(r, places[i].position);
        for (size_t k = 0, n; k < entries; k++) {
            struct tsm_entry e = tsm_reader_entry(r, places[i].position, k);
            int rc = tsm_reader_count(r, &e, &n, err);
            if (rc != TSM_OK)
                return rc;
            *points += n;
            tsm_key_extent_add(x, &e, n);
        }
        *blocks += entries;
    }
    return TSM_OK;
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

static bool suits(const struct tsm_key_extent *x, int64_t period)
{
    /* Hourly cuts would enlarge a dense file, unless the conversion undoes them. */
    return (period != TSM_HOUR || tsm_alignment_refills(x)) &&
           (double)x->points / periods_of(x, period) >= LEAST_POINTS;
}

static bool is_affordable(const struct tsm_key_extent *x, enum tsm_type type, int64_t period,
                          bool dense)
{
    /* Each period adds at most one block. Strings would also compress worse. */
    uint64_t block = (dense ? 0 : BLOCK_HEAD) + tsm_block_overhead(type, dense);
    double added = ceil(periods_of(x, period)) * (double)block;
    return suits(x, period) && type != TSM_STRING && added * GROWTH <= (double)x->bytes;
}

int64_t tsm_alignment_period(const struct tsm_key_extent *x, enum tsm_type type)
{
    return is_affordable(x, type, TSM_HOUR, false)  ? TSM_HOUR
           : is_affordable(x, type, TSM_DAY, false) ? TSM_DAY
                                                    : 0;
}

/* ---- dense files ---- */

struct dense_size { /* in bytes */
    double values, times;
};

struct series_size {
    struct dense_size bytes; /* the times count once, as fields share them */
    double added[2];         /* by hours, and by days */
    struct tsm_values sample;
    struct tsm_buf block;
};

static struct dense_size encoded_size(struct series_size *z, size_t from, size_t to)
{
    struct tsm_block_parts b;
    tsm_buf_reset(&z->block);
    if (tsm_dense_encode(&z->block, &z->sample, from, to, NULL) != TSM_OK ||
        tsm_dense_split(z->block.data, z->block.len, &b, NULL) != TSM_OK)
        return (struct dense_size){0}; /* the merge reports it */
    return (struct dense_size){(double)b.value_bytes, (double)b.time_bytes};
}

/* The sizes of the inputs say little, as they may be TSM blocks. So the key's first values are
 * encoded: as one block for their size, and as two for the cost of a cut. */
static int add_key_size(struct series_size *z, const struct tsm_shard *s, size_t key,
                        const struct tsm_key_extent *x, struct tsm_scan *scan, struct tsm_err *err)
{
    enum tsm_type type = tsm_shard_key_type(s, key);
    const struct tsm_values *batch = &z->sample;
    tsm_values_reset(&z->sample, type, LEAST_POINTS);
    int rc = tsm_scan_start(scan, s, key, INT64_MIN, INT64_MAX, err);
    for (size_t text = 0; rc == TSM_OK && z->sample.n < LEAST_POINTS && text < TSM_BLOCK_TEXT;) {
        rc = tsm_scan_next(scan, &batch, err);
        if (rc != TSM_OK || !batch || batch->type != type)
            break;
        size_t n = batch->n < LEAST_POINTS - z->sample.n ? batch->n : LEAST_POINTS - z->sample.n;
        tsm_values_append(&z->sample, batch, 0, n);
        for (size_t i = 0; i < n && type == TSM_STRING; i++)
            text += batch->v.s[i].n;
    }
    size_t n = z->sample.n;
    if (rc != TSM_OK || n < 2)
        return rc;
    struct dense_size whole = encoded_size(z, 0, n), left = encoded_size(z, 0, n / 2),
                      right = encoded_size(z, n / 2, n);
    double head = fmin(fmax(left.values + right.values - whole.values, 0), whole.values);
    double block = head + CRC_SIZE + (double)tsm_block_overhead(type, true);
    double samples = (double)x->points / (double)n, blocks = (double)x->points / TSM_BLOCK_POINTS;
    z->bytes.values += (whole.values - head) * samples + block * blocks;
    z->bytes.times = fmax(z->bytes.times, whole.times * samples);
    double step = (double)((uint64_t)z->sample.t[n - 1] - (uint64_t)z->sample.t[0]) / (double)n;
    double wider = whole.times > 0 ? 0 : WIDER_ENTRY;
    block += whole.times > 0 ? TIMES_HEAD : 0;
    for (size_t i = 0; i < 2; i++) {
        int64_t period = i ? TSM_DAY : TSM_HOUR;
        double periods = ceil(periods_of(x, period));
        /* A period adds a block, or replaces them if one holds it. Gaps lower the average rate. */
        bool fits = blocks < periods && (double)period / step < TSM_BLOCK_POINTS;
        if (suits(x, period))
            z->added[i] += block * (fits ? periods - blocks : periods) + wider * blocks;
    }
    return TSM_OK;
}

static int judge_series(struct tsm_series_alignment *a, const struct tsm_shard *s, size_t key,
                        struct tsm_scan *scan, struct tsm_err *err)
{
    struct tsm_key_room own = {0}, other = {0};
    struct tsm_str series = {0}, field;
    struct series_size z = {0};
    int rc = TSM_OK;
    tsm_key_split(tsm_shard_key_in(s, key, &own), &series, &field);
    for (a->from = key; a->from && tsm_key_is_of(tsm_shard_key_in(s, a->from - 1, &other), series);)
        a->from--;
    for (a->to = key + 1;
         a->to < s->nkeys && tsm_key_is_of(tsm_shard_key_in(s, a->to, &other), series);)
        a->to++;
    for (size_t k = a->from; k < a->to && rc == TSM_OK; k++) {
        struct tsm_key_extent x = {0};
        uint64_t blocks = 0, points = 0;
        rc = tsm_key_extent_of(s, k, &x, &blocks, &points, err);
        if (rc == TSM_OK && (suits(&x, TSM_HOUR) || suits(&x, TSM_DAY)))
            rc = add_key_size(&z, s, k, &x, scan, err);
    }
    a->hours = z.added[0] * GROWTH <= z.bytes.values + z.bytes.times;
    a->days = z.added[1] * GROWTH <= z.bytes.values + z.bytes.times;
    tsm_values_release(&z.sample);
    tsm_buf_release(&z.block);
    tsm_key_room_release(&own);
    tsm_key_room_release(&other);
    return rc;
}

int tsm_alignment_dense_period(struct tsm_series_alignment *a, const struct tsm_shard *s,
                               size_t key, const struct tsm_key_extent *x, struct tsm_scan *scan,
                               int64_t *period, struct tsm_err *err)
{
    int64_t next;
    bool hours = suits(x, TSM_HOUR), days = suits(x, TSM_DAY);
    bool spans = tsm_alignment_next(hours ? TSM_HOUR : TSM_DAY, x->tmin, &next) && next <= x->tmax;
    *period = 0;
    if (!(hours || days) || !spans || x->points < LEAST_POINTS)
        return TSM_OK;
    int rc = key >= a->from && key < a->to ? TSM_OK : judge_series(a, s, key, scan, err);
    *period = hours && a->hours ? TSM_HOUR : days && a->days ? TSM_DAY : 0;
    return rc;
}

/* ---- both formats ---- */

bool tsm_alignment_next(int64_t period, int64_t t, int64_t *next)
{
    return period && !ckd_add(next, t, period - (t % period + period) % period);
}

bool tsm_alignment_pays(const struct tsm_reader *r)
{
    enum { LEAST_SIZE = 256 << 10, SAMPLE = 16, LEAST_DAYS = 4 };
    size_t n = r->nkeys < SAMPLE ? r->nkeys : SAMPLE;
    uint64_t all = 0, aligned = 0;
    for (size_t i = 0; i < n && r->size >= (r->dense ? LEAST_SIZE / 4 : LEAST_SIZE); i++) {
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
            is_affordable(&x, tsm_reader_type(r, key), TSM_DAY, r->dense != NULL))
            aligned += x.bytes;
    }
    tsm_reader_forget(r, 0, r->nkeys, true);
    return aligned > all / 2;
}
