/*
 * table/series/repeats.h: finds rows that replace values of an earlier row: they have the same
 * series and time, and a field in common.
 *
 * A row that is later or earlier than all others of its series repeats none, nor does one in the
 * gap that such a row has left. As long as all are so, rows are only listed. The first other one
 * turns the list into a hash table. When the memory is used up, rows are forgotten. Some from the
 * beginning stay, where the second series of a sorted file begins, and so do the latest rows.
 */
#ifndef TSM_TABLE_SERIES_REPEATS_H
#define TSM_TABLE_SERIES_REPEATS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What the rows of one series and time have had. */
struct __attribute__((packed, aligned(4))) tsm_csv_seen {
    uint64_t row;    /* a hash of series and time; 0: free */
    uint64_t fields; /* a bit for each */
    uint32_t values; /* a hash of those of the last row; if counting, the number of repeats */
};

/* Zeroed and with `memory` it is ready. */
struct tsm_csv_repeats {
    size_t memory;
    bool counting;
    bool forgot;

    struct tsm_csv_span {
        uint64_t series; /* 0: free */
        int64_t first, last;
        int64_t from, to;           /* no row is between these */
        struct tsm_csv_seen latest; /* once the rows are hashed */
        bool rising;
    } * spans;
    size_t nspans, span_slots;
    struct tsm_csv_seen *rows;
    size_t nrows, row_slots;
    bool hashed;
};

static inline uint64_t tsm_csv_mix(uint64_t a, uint64_t b)
{
    unsigned __int128 product = (unsigned __int128)(a ^ b) * UINT64_C(0x9e3779b97f4a7c15);
    return ((uint64_t)product ^ (uint64_t)(product >> 64)) + a;
}

enum tsm_csv_repeat {
    TSM_CSV_NEW,
    TSM_CSV_REPEAT,
    TSM_CSV_UNCHECKED, /* it may repeat a row that is forgotten */
};

/* series: its hash. Of a repeat, *before is what the earlier rows have had. */
enum tsm_csv_repeat tsm_csv_note_row(struct tsm_csv_repeats *r, uint64_t series, int64_t time,
                                     uint64_t fields, uint32_t values, struct tsm_csv_seen *before);
/* Undoes the call that noted a new row or, if counting, a repeat. */
void tsm_csv_retract_row(struct tsm_csv_repeats *r, uint64_t series, int64_t time);
void tsm_csv_repeats_release(struct tsm_csv_repeats *r);

#endif
