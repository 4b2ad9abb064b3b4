/* store/memory/memtable_prefetch.h: fetches what memtable.c will soon need for a point. */
#ifndef TSM_STORE_MEMTABLE_PREFETCH_H
#define TSM_STORE_MEMTABLE_PREFETCH_H

#include "store/memory/memtable_impl.h"

enum {
    PREFETCH_COLUMNS = 16,
    PREFETCH_STEP = 2,                 /* points between two steps for a series */
    PREFETCH_LEAD = 3 * PREFETCH_STEP, /* from its first step to its use */
};

/* GCC takes a function that only prefetches for one without effect, and drops its calls. */
#define PREFETCH static inline __attribute__((always_inline))

PREFETCH void prefetch_bytes(const void *p, size_t n)
{
    enum { LINE = 64, MOST = 24 * LINE };
    for (size_t at = 0; at < n && at < MOST; at += LINE)
        __builtin_prefetch((const char *)p + at);
}

PREFETCH void prefetch_keys(const struct tsm_memtable *m, const struct tsm_point *points, size_t n)
{
    for (size_t i = 0; i < n; i++)
        tsm_series_index_prefetch(&m->index, points[i].hash);
    for (size_t i = 0; i < n; i++) {
        __builtin_prefetch(tsm_series_index_guess(&m->index, points[i].hash));
        prefetch_bytes(points[i].raw_key.p, points[i].raw_key.n);
    }
    for (size_t i = 0; i < n; i++) {
        const struct tsm_mem_series *guess = (struct tsm_mem_series *)tsm_series_index_guess(
            &m->index, points[i].hash);
        if (!guess)
            continue;
        prefetch_bytes(guess->raw.p, guess->raw.n);
        __builtin_prefetch(guess->same);
    }
}

PREFETCH void prefetch_columns(const struct tsm_memtable *m, const struct tsm_mem_series *s)
{
    struct tsm_stage *stage = tsm_memtable_stage(m, s);
    if (stage)
        __builtin_prefetch(stage, 1);
    for (uint32_t k = 0; !stage && k < s->slice.ncolumns && k < PREFETCH_COLUMNS; k++)
        __builtin_prefetch(&s->slice.columns[k]);
}

PREFETCH void prefetch_tails(const struct tsm_memtable *m, const struct tsm_mem_series *s)
{
    struct tsm_stage *stage = tsm_memtable_stage(m, s);
    if (stage)
        prefetch_bytes(tsm_stage_next(stage), (stage->form->n + 8) * sizeof *stage->cells);
    if (stage && stage->n == TSM_STAGE_ROWS - 1) {
        prefetch_bytes(s->slice.columns, stage->form->n * sizeof *s->slice.columns);
        prefetch_bytes(stage, (size_t)((char *)tsm_stage_next(stage) - (char *)stage));
    }
    for (uint32_t k = 0; !stage && k < s->slice.ncolumns && k < PREFETCH_COLUMNS; k++)
        tsm_column_prefetch(&s->slice.columns[k]);
}

/* One step for each of three series, so that memory works while earlier points are added. */
PREFETCH void prefetch_series(const struct tsm_memtable *m, struct tsm_mem_series *const *series,
                              size_t n, size_t i)
{
    if (i < n && series[i])
        prefetch_columns(m, series[i]);
    if (i - PREFETCH_STEP < n && series[i - PREFETCH_STEP])
        prefetch_tails(m, series[i - PREFETCH_STEP]);
    const size_t last = i - PREFETCH_STEP - PREFETCH_STEP;
    const struct tsm_mem_series *s = last < n ? series[last] : NULL;
    for (uint32_t k = 0; s && !s->raw.note && k < s->slice.ncolumns && k < PREFETCH_COLUMNS; k++)
        tsm_column_prefetch_slot(&s->slice.columns[k]);
}

#endif
