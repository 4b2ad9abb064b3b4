/*
 * query/expr/rank.h: finds the number of a given rank without keeping all numbers.
 *
 * The caller passes the same numbers several times, in any order and from several threads. Each
 * pass counts them in the buckets of a range. The bucket with the rank is the next range. Once that
 * has few numbers, a last pass collects them.
 */
#ifndef TSM_QUERY_RANK_H
#define TSM_QUERY_RANK_H

#include "query/expr/functions.h"

struct tsm_rank_found {
    union tsm_num v;
    union tsm_num before; /* the number of the rank below, if there is one */
    /* A sort may put another point at the rank: there are equal numbers, or NaN. */
    bool ambiguous;
    bool located; /* the next two are set: the earliest point with v; of those, the first series */
    int64_t t;
    size_t series;
};

/* Takes about `memory` bytes at most. With less, more passes are needed. */
struct tsm_rank *tsm_rank_new(enum tsm_type type, unsigned threads, size_t memory);
void tsm_rank_free(struct tsm_rank *r);
/* May save a pass: takes the first range from a sample, which is changed. fraction: of the numbers
 * that are below the rank. The first pass must then skip no block. */
void tsm_rank_guess(struct tsm_rank *r, union tsm_num *sample, size_t n, double fraction);

/* Passes n numbers of a series. t may be NULL. */
void tsm_rank_add(struct tsm_rank *r, unsigned thread, size_t series, const int64_t *t,
                  const union tsm_num *v, size_t n);
/* Whether this pass can do without a block. */
bool tsm_rank_skips(const struct tsm_rank *r, const struct tsm_summary *s);
/* How many numbers this pass has had in its range. Without a guess the first range has all. */
uint64_t tsm_rank_count(const struct tsm_rank *r);
/* Ends a pass. at: the rank, from 0; the same each time. False: there is no such rank, or the
 * numbers were not those of the pass before. */
bool tsm_rank_narrow(struct tsm_rank *r, uint64_t at);
/* False: another pass is needed. One more locates the point, if that has not happened yet. */
bool tsm_rank_result(const struct tsm_rank *r, struct tsm_rank_found *found);

/* The position of a percentile in n sorted values. False: there is none. */
bool tsm_percentile_at(size_t n, double percentile, size_t *at);
/* The least number of values that have this percentile if, and only if, n values have it. */
size_t tsm_percentile_copies(size_t n, double percentile);

#endif
