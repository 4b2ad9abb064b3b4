/*
 * proxy/write_order.h: which points must not overtake each other on their way to a group.
 *
 * Points of one series keep their order. Series are compared by 64-bit hashes. A collision only
 * makes a request wait for another one.
 */
#ifndef TSM_PROXY_WRITE_ORDER_H
#define TSM_PROXY_WRITE_ORDER_H

#include "base/finder.h"
#include "format/line.h"

/* Returns a hash of each point's series; tsm_free(). Unlike the point's own hash, it depends
 * neither on the order of the tags nor on their escapes. */
uint64_t *tsm_order_hashes(const struct tsm_points *points);
/* Whether the points may give two types to a field. The first type wins, so the order of different
 * series matters then, too. */
bool tsm_order_mixes_types(const struct tsm_points *points);

/* The hashes of the points in flight, as a multiset. A zeroed struct is an empty set. */
struct tsm_in_flight {
    struct tsm_in_flight_entry *entries;
    size_t cap;
    size_t used; /* entries whose count is not 0 */
    struct tsm_finder finder;
};

bool tsm_in_flight_has(const struct tsm_in_flight *f, uint64_t hash);
void tsm_in_flight_add(struct tsm_in_flight *f, uint64_t hash);
void tsm_in_flight_remove(struct tsm_in_flight *f, uint64_t hash); /* which must be in the set */
void tsm_in_flight_release(struct tsm_in_flight *f);

#endif
