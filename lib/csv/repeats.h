/*
 * csv/repeats.h: finds rows that replace values of an earlier row: they have the same series and
 * time, and a field in common.
 *
 * A row that is later or earlier than all others of its series repeats none. As long as all are,
 * rows are only listed. The first one that is not turns the list into a hash table. When the memory
 * is used up, older rows are forgotten.
 */
#ifndef TSM_CSV_REPEATS_H
#define TSM_CSV_REPEATS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Zeroed and with `memory` it is ready. */
struct tsm_csv_repeats {
    size_t memory;
    bool forgot;

    struct tsm_csv_span {
        uint64_t series; /* 0: free */
        int64_t first, last;
    } * spans;
    size_t nspans, span_slots;
    struct tsm_csv_seen {
        uint64_t row; /* a hash of series and time; 0: free */
        uint64_t fields;
    } * rows;
    size_t nrows, row_slots;
    bool hashed;
};

/* series: its hash. fields: a bit for each. */
bool tsm_csv_is_repeat(struct tsm_csv_repeats *r, uint64_t series, int64_t time, uint64_t fields);
void tsm_csv_repeats_release(struct tsm_csv_repeats *r);

#endif
