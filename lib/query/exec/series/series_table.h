/*
 * query/exec/series/series_table.h: numbers the series that the rows of a SELECT belong to. Several
 * of them may be the same series in the answer, because the answer only shows the tags that the
 * outermost SELECT groups by.
 */
#ifndef TSM_QUERY_SERIES_TABLE_H
#define TSM_QUERY_SERIES_TABLE_H

#include "base/arena.h"
#include "base/map.h"
#include "base/str.h"
#include "query/context/sink.h"

struct tsm_table_series {
    struct tsm_str name;          /* of the measurement */
    const struct tsm_str *values; /* of the dimensions */
    uint32_t outer;               /* number of the series in the answer */
};

struct tsm_series_table {
    struct tsm_str *dims; /* dimensions: names of tags, ascending */
    size_t ndims;
    bool *outer; /* per dimension: whether the outermost SELECT groups by it */
    struct tsm_table_series *all;
    size_t n, cap;
    struct tsm_map numbers, outers;
    uint32_t nouters;
    struct tsm_arena keys;
};

void tsm_series_table_release(struct tsm_series_table *t);
/* Returns the number of a series. A new one is added. */
uint32_t tsm_series_number(struct tsm_series_table *t, struct tsm_str name,
                           const struct tsm_str *values);
/* The same for a head whose tags are the dimensions. */
uint32_t tsm_series_number_of(struct tsm_series_table *t, const struct tsm_series_head *head);

/* The ascending order of the answers that two series belong to. */
int tsm_series_compare_answers(const struct tsm_series_table *t, uint32_t x, uint32_t y);

#endif
