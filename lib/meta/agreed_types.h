/*
 * meta/agreed_types.h: the field types that the cluster map records for a split measurement.
 *
 * A span gives a field's type for a time range. A table is a sorted list of spans, searched in its
 * encoded form (docs/format/map.md). In the map, a field's spans do not overlap. Groups report the
 * types in their shards in the same form.
 */
#ifndef TSM_META_AGREED_TYPES_H
#define TSM_META_AGREED_TYPES_H

#include "meta/meta_db.h"

/* A type is stored as a byte: an enum tsm_type, or TSM_TYPE_FREE for "no type". */
enum { TSM_TYPE_FREE = 255 };

struct tsm_type_span {
    uint64_t policy;      /* the retention policy, identified by its `created` member */
    struct tsm_str field; /* the field's name, which the span does not own */
    int64_t tmin, tmax;   /* the time range, including both ends */
    uint8_t type;
};

struct tsm_type_spans { /* a list that is allocated in an arena */
    struct tsm_type_span *items;
    size_t n, cap;
};

void tsm_type_spans_add(struct tsm_type_spans *l, struct tsm_type_span span, struct tsm_arena *a);
/* Appends the spans of an encoded table to l. Returns false if the table is malformed. */
bool tsm_type_spans_decode(struct tsm_type_spans *l, struct tsm_str table, struct tsm_arena *a);
/* Sorts l, and returns it encoded as a table. */
struct tsm_str tsm_type_spans_encode(struct tsm_type_spans *l, struct tsm_arena *a);
/* Sorts and merges the field types that shards report, and returns them encoded for the cluster
 * map. Each type's time range is extended up to the field's next type, and the first type's also
 * into all the past. Times for which shards report different types get none. */
struct tsm_str tsm_type_spans_agree(struct tsm_type_spans *shards, struct tsm_arena *a);

/* Returns the type that `table` gives of->field throughout of's time range, or TSM_TYPE_FREE. */
uint8_t tsm_types_agreed(struct tsm_str table, const struct tsm_type_span *of);
/* Returns a type other than of->type that `table` gives the same field somewhere in of's time
 * range, or TSM_TYPE_FREE if there is no such conflict. */
uint8_t tsm_types_other(struct tsm_str table, const struct tsm_type_span *of);
bool tsm_types_have_field(struct tsm_str table, const struct tsm_type_span *of);

/* Returns true if the groups' feature versions let the map record this measurement's types. */
bool tsm_types_are_mapped(const struct tsm_group_map *map, const struct tsm_placement *p);
/* Replaces a measurement's field types in the cluster map with those in e. Returns TSM_EMOVED if e
 * is based on an outdated map, and TSM_EQUERY if its types are malformed or too large. */
int tsm_types_edit(struct tsm_meta *m, const struct tsm_map_edit *e, uint64_t index,
                   struct tsm_err *err);
/* These clear the cluster map's field types of one or all measurements, for when groups may hold
 * values that were not checked against them. The caller must have requests routed by older maps
 * refused. tsm_types_forget_all() returns true if any types were recorded. */
void tsm_types_forget(struct tsm_placement *p);
bool tsm_types_forget_all(struct tsm_meta *m);

#endif
