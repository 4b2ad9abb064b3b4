/* csv/known.h: the fields and tags that measurements have already. A column of such a name gets
 * the same role and type. */
#ifndef TSM_CSV_KNOWN_H
#define TSM_CSV_KNOWN_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/map.h"
#include "codec/values.h"

/* Bits of a name: 1 << type for each type that it has as a field, and this one. */
enum { TSM_CSV_KNOWN_TAG = 1 << TSM_TYPES };

/* Zeroed it knows nothing, and asks nobody. For one thread. */
struct tsm_csv_known {
    /* Calls tsm_csv_known_add() for each name in a measurement; if that is empty, in all. */
    void (*ask)(void *ctx, struct tsm_str measurement, struct tsm_csv_known *known);
    void *ctx;

    struct tsm_map places;
    struct tsm_csv_name {
        unsigned bits;
        struct tsm_str unit;
    } * names;
    size_t n, cap;
    size_t questions;
    struct tsm_buf key;
    struct tsm_arena keys;
};

void tsm_csv_known_add(struct tsm_csv_known *k, struct tsm_str measurement, struct tsm_str name,
                       unsigned bits);
/* Asks for the measurement, unless that was done. */
unsigned tsm_csv_known_get(struct tsm_csv_known *k, struct tsm_str measurement,
                           struct tsm_str name);
/* Notes the unit of a field, unless the load has given it one before. Returns the first. */
struct tsm_str tsm_csv_known_unit(struct tsm_csv_known *k, struct tsm_str measurement,
                                  struct tsm_str name, struct tsm_str unit);
void tsm_csv_known_release(struct tsm_csv_known *k); /* it forgets all, and may be used again */

#endif
