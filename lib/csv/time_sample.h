/*
 * csv/time_sample.h: what the files share that decide about a table's times, in this order: the
 * columns, how their text is read, and its zone.
 */
#ifndef TSM_CSV_TIME_SAMPLE_H
#define TSM_CSV_TIME_SAMPLE_H

#include "csv/table.h"

/* What the first rows have in a column. */
struct tsm_csv_candidate {
    size_t forms[TSM_CSV_TIME_FORMS];
    size_t filled, resembling, formatted, ranges, longest;
    bool padded;                        /* some number is as 0930 */
    bool repeats;                       /* it has the cell of the row before somewhere */
    struct tsm_str first, second, last; /* that are not empty */
};

struct tsm_csv_time_sample {
    struct tsm_csv *csv;
    struct tsm_csv_table *t;
    struct tsm_str rows;
    size_t nrows;                  /* of the first rows */
    struct tsm_csv_candidate *all; /* for each column */
    unsigned trials;               /* of formats */
    struct tsm_arena arena;
};

/* Texts of all rows of the sample that have one. They live in its arena. */
struct tsm_csv_texts {
    struct tsm_str *text;
    size_t n;
};

static inline bool tsm_csv_mostly(const struct tsm_csv_candidate *c, size_t n)
{
    return n && 2 * n >= c->filled;
}

/* ---- time_sample.c ---- */

void tsm_csv_look_at_columns(struct tsm_csv_time_sample *s);
/* TSM_CSV_NO_COLUMN: the columns that were chosen for the time, joined. */
struct tsm_csv_texts tsm_csv_texts_of(struct tsm_csv_time_sample *s, size_t column);
/* Whether the options, annotations or the measurement's tags have another use for the column. */
bool tsm_csv_is_taken(struct tsm_csv_time_sample *s, size_t column);
/* Whether the measurement has other columns of the table already, but not this one. */
bool tsm_csv_was_left_out(const struct tsm_csv_time_sample *s, size_t column);
bool tsm_csv_is_time_part(const struct tsm_csv_table *t, size_t column);
/* Whether some word of the text is one of `words`, which are in lower case, between spaces. */
bool tsm_csv_has_word(struct tsm_str text, const char *words);
/* Whether all of them are, or are fillers, up to a bracket. */
bool tsm_csv_has_only(struct tsm_str text, const char *words, const char *fillers);
bool tsm_csv_is_local(struct tsm_str name); /* it says that its times are */
int tsm_csv_this_year(const struct tsm_csv_time_sample *s);
/* " --NAME VALUE" for a shell, in the arena. */
const char *tsm_csv_time_option(struct tsm_csv_time_sample *s, const char *name,
                                struct tsm_str value);

/* ---- time_parts.c ---- */

/* Chooses a column that needs a format, such as years. False: there is none. */
bool tsm_csv_choose_by_format(struct tsm_csv_time_sample *s);
/* Finds the format of t->time, if it needs one. Unless --time is given, adds the columns that
 * continue it. TSM_EUSAGE: the given ones make no time. */
int tsm_csv_complete_time(struct tsm_csv_time_sample *s, struct tsm_err *err);
/* Options that would read the column, though nothing proves them right; NULL: there are none. */
const char *tsm_csv_guess_format(struct tsm_csv_time_sample *s, size_t column);
/* The same for columns that are a time without its year. */
const char *tsm_csv_guess_parts(struct tsm_csv_time_sample *s);

/* ---- time_dates.c, time_numbers.c, time_zone.c; TSM_EUSAGE: the sample leaves a doubt ---- */

/* The order of day, month and year, and the century. */
int tsm_csv_decide_dates(struct tsm_csv_time_sample *s, struct tsm_csv_texts times,
                         struct tsm_err *err);
/* named: the options or the usual name say that it is the column. */
int tsm_csv_decide_unit(struct tsm_csv_time_sample *s, struct tsm_csv_texts times, bool named,
                        struct tsm_err *err);
/* Options that would read a column of numbers. */
const char *tsm_csv_guess_unit(struct tsm_csv_time_sample *s, size_t column);
int tsm_csv_decide_zone(struct tsm_csv_time_sample *s, struct tsm_csv_texts times,
                        struct tsm_err *err);

#endif
