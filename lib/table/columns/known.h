/* table/columns/known.h: the fields and tags that measurements have already. A column of such a
 * name gets the same role and type. Stored rows can be fetched, too, as evidence for
 * table/series/history.h. */
#ifndef TSM_TABLE_COLUMNS_KNOWN_H
#define TSM_TABLE_COLUMNS_KNOWN_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/map.h"
#include "codec/values.h"
#include "format/line.h"

/* Bits of a name: 1 << type for each type that it has as a field, and this one. */
enum { TSM_CSV_KNOWN_TAG = 1 << TSM_TYPES };

/* A range of times that includes both ends. It is empty unless `any` is true. */
struct tsm_csv_period {
    bool any;
    int64_t first, last;
};

/* A request for the first `limit` rows of a measurement in order of time, over all its series. */
struct tsm_csv_request {
    struct tsm_str measurement;
    struct tsm_csv_period times; /* if this is empty, all times are searched */
    bool backward;
    size_t limit;
    bool flush; /* the rows that this run has written must be made visible first */
};

/* A summary of a field's absolute values, without zeros. */
struct tsm_csv_magnitude {
    size_t n;
    double largest, smallest, mean; /* of their decimal logarithms */
    bool fractions, three_decimals; /* some value needs at least one, or three, decimal places */
    bool ungrouped;                 /* some value cannot be misread thousands, as 0.5 or 1.2345 */
    bool has_unit;                  /* the unit of the values is known */
};

/* Zeroed it knows nothing, and asks nobody. For one thread. */
struct tsm_csv_known {
    /* Calls tsm_csv_known_add() for each name in a measurement; if that is empty, in all. */
    void (*ask)(void *ctx, struct tsm_str measurement, struct tsm_csv_known *known);
    /* Appends stored rows, without keys and with their tags as string fields. Returns false if they
     * cannot be read, and is not called again then. May be NULL. */
    bool (*fetch)(void *ctx, const struct tsm_csv_request *request, struct tsm_points *rows);
    void *ctx;
    struct tsm_buf location; /* ask() may put the options here that lead a tool to the database */

    struct tsm_map places;
    struct tsm_csv_name {
        unsigned bits;
        struct tsm_str unit;
        struct tsm_csv_magnitude magnitude; /* in the last file of the run that had the field */
        /* These describe the measurement, in its entry with the empty name. */
        bool asked, stored;
        struct tsm_csv_period period;
    } * names;
    size_t n, cap;
    /* Each CSV file of the run has the range of its times, series hashes and label hashes here. */
    struct tsm_csv_bounds {
        struct tsm_csv_period times, series, labels;
        bool overlaps; /* it may replace rows of an earlier file with other labels */
    } * files;
    size_t nfiles, capfiles;
    size_t questions;
    bool asking, unreadable;
    struct tsm_buf key;
    struct tsm_arena keys;
};

void tsm_csv_known_add(struct tsm_csv_known *k, struct tsm_str measurement, struct tsm_str name,
                       unsigned bits);
/* Returns the entry of a name, and adds it if needed. It is valid until the next call on `k`. */
struct tsm_csv_name *tsm_csv_known_name(struct tsm_csv_known *k, struct tsm_str measurement,
                                        struct tsm_str name);
/* Returns the times that this run has loaded into a measurement. The same lifetime applies. */
struct tsm_csv_period *tsm_csv_known_period(struct tsm_csv_known *k, struct tsm_str measurement);
/* Calls fetch(), unless the measurement is known to be new. After a failure `rows` is empty. */
void tsm_csv_known_rows(struct tsm_csv_known *k, const struct tsm_csv_request *request,
                        struct tsm_points *rows);
/* Asks for the measurement, unless that was done. */
unsigned tsm_csv_known_get(struct tsm_csv_known *k, struct tsm_str measurement,
                           struct tsm_str name);
/* Notes the unit of a field, unless the load has given it one before. Returns the first. */
struct tsm_str tsm_csv_known_unit(struct tsm_csv_known *k, struct tsm_str measurement,
                                  struct tsm_str name, struct tsm_str unit);
void tsm_csv_known_release(struct tsm_csv_known *k); /* it forgets all, and may be used again */

#endif
