/* csv/unit.h: numbers with a unit behind them or a currency before them: 31.25 W, 5%, -$12.50. */
#ifndef TSM_CSV_UNIT_H
#define TSM_CSV_UNIT_H

#include "base/num.h"

/* The unit of plain numbers: 1.2K, 3M and 4B can be scaled to it. It is no usual one. */
#define TSM_CSV_ONE TSM_STR("1")

struct tsm_csv_amount {
    char number[TSM_NUM_MAX]; /* as written, with its sign */
    size_t n;
    struct tsm_str unit; /* in the cell */
    bool joined;         /* a letter follows the last digit, as it does in many names */
};

/* A factor of 10^tens * 2^twos. */
struct tsm_csv_scale {
    int tens, twos;
};

/* cell has no blanks around it. Any short word counts as a unit here. */
bool tsm_csv_amount(struct tsm_str cell, struct tsm_csv_amount *out);
/* Rewrites (30), 30- or (5%) with a leading minus, into text. Empty: the cell is none of these. */
struct tsm_str tsm_csv_debit(struct tsm_str cell, char text[TSM_NUM_MAX]);
/* A usual unit without its prefix: W of kW. Empty: the word is no usual unit. */
struct tsm_str tsm_csv_base_unit(struct tsm_str unit);
/* What turns a number in `from` into one in `to`. False: they differ by more than a prefix. */
bool tsm_csv_unit_scale(struct tsm_str from, struct tsm_str to, struct tsm_csv_scale *scale);
/* The float that is nearest to the product. plain is as tsm_parse_float() takes it. */
bool tsm_csv_scaled(struct tsm_str plain, struct tsm_csv_scale scale, double *v);

#endif
