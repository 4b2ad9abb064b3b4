/*
 * meta/agreed_types.h: the types that the map gives to the fields of a split measurement.
 *
 * A table is a sorted list of spans, which is searched in its encoded form (docs/format/map.md). In
 * the map the spans of a field do not overlap. Groups report their shards in the same form.
 */
#ifndef TSM_META_AGREED_TYPES_H
#define TSM_META_AGREED_TYPES_H

#include "meta/meta_db.h"

/* Types are bytes here: an enum tsm_type, or this. */
enum { TSM_TYPE_FREE = 255 };

struct tsm_type_span {
    uint64_t policy;      /* its `created` */
    struct tsm_str field; /* borrowed */
    int64_t tmin, tmax;   /* inclusive */
    uint8_t type;
};

struct tsm_type_spans { /* in an arena */
    struct tsm_type_span *items;
    size_t n, cap;
};

void tsm_type_spans_add(struct tsm_type_spans *l, struct tsm_type_span span, struct tsm_arena *a);
/* Adds those of a table. False: it is malformed. */
bool tsm_type_spans_decode(struct tsm_type_spans *l, struct tsm_str table, struct tsm_arena *a);
/* Sorts the list. */
struct tsm_str tsm_type_spans_encode(struct tsm_type_spans *l, struct tsm_arena *a);
/* The table for these shards. A type holds up to the next one, and the first one also before it.
 * Times with two types get none. Sorts the list. */
struct tsm_str tsm_type_spans_agree(struct tsm_type_spans *shards, struct tsm_arena *a);

/* For a table of the map: the one type of all times of `of`. */
uint8_t tsm_types_agreed(struct tsm_str table, const struct tsm_type_span *of);
/* Another type than that of `of`, at one of its times. */
uint8_t tsm_types_other(struct tsm_str table, const struct tsm_type_span *of);
bool tsm_types_have_field(struct tsm_str table, const struct tsm_type_span *of);

/* Whether the levels of the groups let the map keep the types of this measurement. */
bool tsm_types_are_mapped(const struct tsm_group_map *map, const struct tsm_placement *p);
/* Applies an edit TSM_MAP_TYPES. TSM_EMOVED: it is outdated. TSM_EQUERY: the table is malformed or
 * too large. */
int tsm_types_edit(struct tsm_meta *m, const struct tsm_map_edit *e, uint64_t index,
                   struct tsm_err *err);
/* When groups may have values that the map has not admitted. The caller sets a fence. The second
 * one returns whether there were any types. */
void tsm_types_forget(struct tsm_placement *p);
bool tsm_types_forget_all(struct tsm_meta *m);

#endif
