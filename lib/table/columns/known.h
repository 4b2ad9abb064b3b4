/* table/columns/known.h: what measurements have already. A column with the name of a stored field
 * or tag gets the same role and type. Stored rows are read only so that none is replaced. */
#ifndef TSM_TABLE_COLUMNS_KNOWN_H
#define TSM_TABLE_COLUMNS_KNOWN_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/map.h"
#include "codec/values.h"
#include "format/line.h"

/* Bits of a name: 1 << type for each type that it has as a field, and this one. */
enum { TSM_CSV_KNOWN_TAG = 1 << TSM_TYPES };

/* A stored field keeps its type. It may have several, in different shards. */
static inline enum tsm_type tsm_csv_known_type(enum tsm_type written, unsigned known)
{
    for (enum tsm_type t = TSM_FLOAT; t < TSM_TYPES && !(known >> written & 1); t++)
        if (known >> t & 1)
            return t;
    return written;
}

/* A range of times that includes both ends. It is empty unless `any` is true. */
struct tsm_csv_period {
    bool any;
    int64_t first, last;
};

static inline bool tsm_csv_includes(struct tsm_csv_period p, int64_t time)
{
    return p.any && time >= p.first && time <= p.last;
}

/* Widens a range so that it includes another. */
static inline void tsm_csv_join(struct tsm_csv_period *p, struct tsm_csv_period more)
{
    if (p->any && more.any) {
        more.first = p->first < more.first ? p->first : more.first;
        more.last = p->last > more.last ? p->last : more.last;
    }
    *p = more.any ? more : *p;
}

/* A stored row; it is valid during the call that gets it. Tags may have empty values. */
struct tsm_csv_row {
    struct tsm_series series;
    int64_t time;
    const struct tsm_field *fields;
    size_t nfields;
};

/* A request for the rows of a measurement in `times`, of all series that have the tags of one of
 * `series`. Without times it is for the oldest and the newest row. */
struct tsm_csv_request {
    struct tsm_str measurement;
    struct tsm_csv_period times;
    const struct tsm_series *series;
    size_t nseries;
    bool flush; /* the rows that this run has written must be made visible first */
    void (*take)(void *ctx, const struct tsm_csv_row *row);
    void *ctx;
};

/* Zeroed it knows nothing, and asks nobody. For one thread. */
struct tsm_csv_known {
    /* Calls tsm_csv_known_add() for each name in a measurement; if that is empty, in all. */
    void (*ask)(void *ctx, struct tsm_str measurement, struct tsm_csv_known *known);
    /* Answers a request. TSM_EACCESS: the user may not read. It is set if ask() is. */
    int (*fetch)(void *ctx, const struct tsm_csv_request *request, struct tsm_err *err);
    void *ctx;
    struct tsm_buf location; /* ask() may put the options here that lead a tool to the database */
    bool unsure;             /* ask() sets this if it gets no answer */
    bool written;            /* the run has stored rows */

    struct tsm_map places;
    struct tsm_csv_name {
        unsigned bits, stored; /* the second are those that ask() has added */
        struct tsm_str unit;
        /* These describe the measurement, in its entry with the empty name. */
        bool asked, probed, begun;
        struct tsm_csv_period times;
    } * names;
    size_t n, cap;
    size_t questions;
    bool asking;
    struct tsm_err denied; /* what fetch() has said with TSM_EACCESS; it is not called again */
    struct tsm_buf key;
    struct tsm_arena keys;
};

void tsm_csv_known_add(struct tsm_csv_known *k, struct tsm_str measurement, struct tsm_str name,
                       unsigned bits);
/* Returns the entry of a name, and adds it if needed. It is valid until the next call on `k`. */
struct tsm_csv_name *tsm_csv_known_name(struct tsm_csv_known *k, struct tsm_str measurement,
                                        struct tsm_str name);
/* Asks for the measurement, unless that was done. */
unsigned tsm_csv_known_get(struct tsm_csv_known *k, struct tsm_str measurement,
                           struct tsm_str name);
/* Returns the bits that a name had before this run; for the empty name, those of all names. */
unsigned tsm_csv_known_stored(struct tsm_csv_known *k, struct tsm_str measurement,
                              struct tsm_str name);
/* Notes the unit of a field, unless the load has given it one before. Returns the first. */
struct tsm_str tsm_csv_known_unit(struct tsm_csv_known *k, struct tsm_str measurement,
                                  struct tsm_str name, struct tsm_str unit);
/* Calls fetch(). The message of a failure offers the option that needs no stored rows. */
int tsm_csv_known_rows(struct tsm_csv_known *k, const struct tsm_csv_request *request,
                       struct tsm_err *err);
/* Gets the times of the rows that a measurement had when this was first called for it. */
int tsm_csv_known_times(struct tsm_csv_known *k, struct tsm_str measurement,
                        struct tsm_csv_period *times, struct tsm_err *err);
void tsm_csv_known_release(struct tsm_csv_known *k); /* it forgets all, and may be used again */

#endif
