/*
 * meta/split_fields.h: the fields of a write on whose type several groups have to agree: those of
 * split measurements, once for each shard.
 */
#ifndef TSM_META_SPLIT_FIELDS_H
#define TSM_META_SPLIT_FIELDS_H

#include "base/names.h"
#include "format/line.h"
#include "meta/agreed_types.h"

struct tsm_split_field {
    const struct tsm_placement *placement;
    struct tsm_type_span span; /* of its points; without a type */
    int64_t start, end;        /* of the shard */
    unsigned types;            /* a bit for each type that the write gives it */
};

/* It borrows from the map and the points. */
struct tsm_split_fields {
    const struct tsm_database *db;
    const struct tsm_rp *rp;
    struct tsm_split_field *items;
    size_t n, cap;
    struct tsm_name_set keys; /* of the items, by tsm_split_field_key() */
    uint32_t *of;             /* for each of tsm_points.fields its item, from 1; 0: none */
    struct tsm_arena arena;
};

/* db may be NULL. Points without a time count for `now`. */
void tsm_split_fields_find(const struct tsm_database *db, struct tsm_str rp,
                           const struct tsm_points *points, int64_t now,
                           struct tsm_split_fields *s);
void tsm_split_fields_release(struct tsm_split_fields *s);

/* The times of the shard that has t, or would be made for it. */
void tsm_split_fields_shard(const struct tsm_rp *rp, int64_t t, int64_t *start, int64_t *end);
/* Appends what identifies a field in the shard of a time. */
void tsm_split_field_key(struct tsm_buf *out, const struct tsm_rp *rp, struct tsm_str measurement,
                         struct tsm_str field, int64_t time);

/* The first type of a field wins. So a write with two types for one field is stored in rounds, each
 * of which brings at most one new type for it. Gives the point before which each round ends, and
 * returns their number. The last of `most` rounds takes the rest. */
size_t tsm_split_fields_rounds(const struct tsm_split_fields *s, const struct tsm_points *points,
                               size_t *ends, size_t most);

#endif
