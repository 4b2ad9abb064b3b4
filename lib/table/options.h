/* table/options.h: what the user says about CSV files. What is zero or empty is decided. */
#ifndef TSM_TABLE_OPTIONS_H
#define TSM_TABLE_OPTIONS_H

#include "table/time/time.h"

/* Lines below the header that are no full rows. */
enum tsm_csv_odd {
    TSM_CSV_EMPTY = 1,
    TSM_CSV_NOTE,    /* totals, a comment, or a rule */
    TSM_CSV_FOOTER,  /* prose below the last row */
    TSM_CSV_UNTIMED, /* anything else without a time */
    TSM_CSV_SHORT,
    TSM_CSV_CUT, /* short, and without a line end */
    TSM_CSV_LONG,
    TSM_CSV_ODD_KINDS, /* none of these */
};

/* As --skip-rows names the first four. */
static inline const char *tsm_csv_skip_name(enum tsm_csv_odd kind)
{
    static const char *const names[] = {"empty", "totals", "footer", "untimed"};
    return names[kind - TSM_CSV_EMPTY];
}

/* Lists are as tsm_csv_take_name() takes them. */
struct tsm_csv_options {
    const char *encoding; /* of any input, as iconv(3) names it; NULL: UTF-8 */
    char line_end;        /* '\n' or '\r' */
    char separator;
    char trim; /* 'y' or 'n': whether text loses the blanks around it */
    bool has_skip;
    uint64_t skip;              /* lines before the header */
    struct tsm_str columns;     /* their names; the file has no header */
    char short_rows, long_rows; /* 'k': they are kept; 'r': rejected */
    enum tsm_csv_odd skip_rows; /* lines up to this kind are passed over */

    struct tsm_str rows; /* the path of the rows in a JSON document */
    /* The error for an input that turns out to be line protocol, if other options exclude that. */
    const char *unless_json;

    /* A name; with measurement_column, that of the column which has it. */
    struct tsm_str measurement;
    bool measurement_column;
    struct tsm_str tags;
    struct tsm_str file_tag; /* the name of a further tag, for tsm_csv_context.tag */

    struct tsm_str fields; /* each with an optional type, temp:integer. Empty: all other columns */
    struct tsm_str types;  /* the same, but other columns stay fields */
    struct tsm_str units;  /* of the numbers in some columns: power:W */
    char decimal;          /* '.' or ',' */
    bool accounting;       /* (30) and 30- are -30 */
    struct tsm_str nulls;  /* words for "no value"; beside the usual ones */
    /* Of rows with the same series and time. Either choice ends the search for tags. */
    enum { TSM_CSV_KEEP_ALL = 1, TSM_CSV_KEEP_LAST } duplicates;

    /* A column; several, as a date and a clock; or "now", unless a column has that name. */
    struct tsm_str time;
    struct tsm_str zone_column;
    struct tsm_csv_time times;

    struct tsm_csv_needs *needs; /* table/needs.h; NULL unless the input is read for a query */
};

#endif
