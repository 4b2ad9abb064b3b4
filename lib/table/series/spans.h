/*
 * table/series/spans.h: the times at which each series of a load has rows. A row outside of them
 * needs no search for an earlier one. Stored rows are fetched when a row first comes near them.
 */
#ifndef TSM_TABLE_SERIES_SPANS_H
#define TSM_TABLE_SERIES_SPANS_H

#include "table/columns/known.h"

struct tsm_csv_span {
    uint64_t series;            /* a hash that does not depend on the order of the tags */
    struct tsm_csv_period rows; /* of those that were remembered */
    int64_t from, to;           /* no such row is between these */
    bool rising;                /* that gap is filled from its beginning */
    bool wanted;                /* its stored rows are being fetched */
    struct tsm_csv_period stored, fetched;
    struct tsm_csv_period own; /* the stored rows of these times are from this pipe */
};

/* A stored row. number: the value of the tag that numbers rows; 1 if it has none. */
typedef void tsm_csv_stored_fn(void *ctx, const struct tsm_csv_span *span, uint32_t number,
                               const struct tsm_csv_row *row);

/* The caller zeroes it and sets the first group of members. */
struct tsm_csv_spans {
    struct tsm_csv_known *known; /* NULL: nothing is stored */
    tsm_csv_stored_fn *take;
    void *ctx;
    const char *number_tag; /* NULL: rows are not numbered */
    bool pipe;              /* then a user who may not read is not refused */

    struct tsm_csv_span *all;
    size_t n, cap;
    uint32_t *of_point; /* for each point of the present batch, its place in `all` */
    size_t cappoints;
    struct tsm_csv_span_slot *slots; /* by the hashes of keys as written, and by span.series */
    size_t nslots, used;
    struct tsm_csv_period dropped; /* the times of spans for which there was no memory */
    bool forgot;
};

/* Sets s->of_point, and gives take() the stored rows that the points may meet, each only once. */
int tsm_csv_spans_find(struct tsm_csv_spans *s, const struct tsm_points *points,
                       struct tsm_err *err);
/* Adds a time to a span. Returns true if the span surely had no row at that time. */
bool tsm_csv_span_extend(struct tsm_csv_span *span, int64_t time);
/* Notes that the caller has forgotten all rows, so that they count as stored from now on. */
void tsm_csv_spans_forget_rows(struct tsm_csv_spans *s);
/* Drops all spans if they take more memory than this. Stored rows may then come again. */
void tsm_csv_spans_limit(struct tsm_csv_spans *s, size_t memory);
void tsm_csv_spans_release(struct tsm_csv_spans *s);

#endif
