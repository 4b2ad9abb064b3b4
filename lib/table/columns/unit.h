/* table/columns/unit.h: numbers with a unit behind them or a currency before them: 31.25 W, 5%,
 * -$12.50. */
#ifndef TSM_TABLE_COLUMNS_UNIT_H
#define TSM_TABLE_COLUMNS_UNIT_H

#include "base/num.h"

/* This pseudo-unit stands for plain numbers, so that 1.2K, 3M and 4B can be scaled to it. */
#define TSM_CSV_ONE TSM_STR("1")

struct tsm_csv_amount {
    char number[TSM_NUM_MAX]; /* the number as written, with its sign */
    size_t n;
    struct tsm_str unit; /* the unit's text, which points into the cell */
    bool joined;         /* true if a letter directly follows the digits, as in 5W or an id */
};

/* A factor of 10^tens * 2^twos. */
struct tsm_csv_scale {
    int tens, twos;
};

/* Splits a trimmed cell into a number and a unit (any short word), or returns false. */
bool tsm_csv_amount(struct tsm_str cell, struct tsm_csv_amount *out);
/* Rewrites an accounting negative, (30) or 30-, as -30 in `text`. Returns "" for other cells. */
struct tsm_str tsm_csv_debit(struct tsm_str cell, char text[TSM_NUM_MAX]);
/* Returns a known unit without its prefix, such as W for kW, or "" for an unknown unit. */
struct tsm_str tsm_csv_base_unit(struct tsm_str unit);
/* Returns true for a unit that can change its prefix, such as W or kW. */
bool tsm_csv_is_scalable(struct tsm_str unit);
/* Gets the factor from unit `from` to `to`. Returns false if they differ by more than a prefix. */
bool tsm_csv_unit_scale(struct tsm_str from, struct tsm_str to, struct tsm_csv_scale *scale);
/* Sets *v to the float nearest to `plain` times `scale`. Returns false if invalid or infinite. */
bool tsm_csv_scaled(struct tsm_str plain, struct tsm_csv_scale scale, double *v);

#endif
