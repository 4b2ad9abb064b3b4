/*
 * table/series/repeats.h: remembers records under keys of 64 bits, however many they are. A key may
 * have several records.
 *
 * Records are appended to a list, and a hash table of their places is made only when one is looked
 * for. So a file whose rows are in order needs no table. What outgrows the memory goes to temporary
 * files.
 */
#ifndef TSM_TABLE_SERIES_REPEATS_H
#define TSM_TABLE_SERIES_REPEATS_H

#include "base/buf.h"
#include "base/err.h"
#include "sys/paged.h"

struct tsm_csv_repeats {
    struct tsm_paged list, table;
    uint64_t size, n;         /* of the list, in bytes and in records */
    uint64_t indexed, nslots; /* the table has the records before this offset */
};

/* Every record begins with this. */
struct __attribute__((packed)) tsm_csv_seen {
    uint64_t key;
    uint32_t size; /* in bytes, with this head */
};

/* A search for the records of a key. The caller zeroes it and sets the key. */
struct tsm_csv_search {
    uint64_t key, probes;
    uint64_t at; /* the offset of the record that was found */
};

static inline uint64_t tsm_csv_mix(uint64_t a, uint64_t b)
{
    unsigned __int128 product = (unsigned __int128)(a ^ b) * UINT64_C(0x9e3779b97f4a7c15);
    return ((uint64_t)product ^ (uint64_t)(product >> 64)) + a;
}

void tsm_csv_repeats_init(struct tsm_csv_repeats *r, size_t memory);
void tsm_csv_repeats_add(struct tsm_csv_repeats *r, const struct tsm_csv_seen *record);
/* Copies the key's next record into the buffer, and returns it. NULL: there is no other. Nothing
 * may be added during a search. */
void *tsm_csv_repeats_next(struct tsm_csv_repeats *r, struct tsm_csv_search *s, struct tsm_buf *to);
/* Overwrites the record at an offset by one of the same key and size. */
void tsm_csv_repeats_put(struct tsm_csv_repeats *r, uint64_t at, const struct tsm_csv_seen *record);
/* Fails if a temporary file has failed, so that searches may have missed records. */
int tsm_csv_repeats_check(const struct tsm_csv_repeats *r, struct tsm_err *err);
/* Forgets all records, and frees their memory. */
void tsm_csv_repeats_clear(struct tsm_csv_repeats *r);

#endif
