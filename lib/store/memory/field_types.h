/*
 * store/memory/field_types.h: the types of fields in one shard.
 *
 * As in InfluxDB, a field has one type for each measurement and shard, whatever the series.
 */
#ifndef TSM_STORE_FIELD_TYPES_H
#define TSM_STORE_FIELD_TYPES_H

#include <stdatomic.h>

#include "base/arena.h"
#include "base/map.h"
#include "codec/values.h"

struct tsm_field_def {
    struct tsm_str name;
    enum tsm_type type;
};

/* A zeroed struct is empty. Definitions stay in place until the release. */
struct tsm_field_types {
    atomic_uint shares; /* only used after tsm_field_types_new() */
    struct tsm_map map;
    struct tsm_field_def **defs;
    size_t n, cap;
    uint64_t digest; /* of all names and types, in any order */
    struct tsm_arena arena;
    struct tsm_buf key; /* scratch */
};

/* measurement is escaped as in the series key. NULL: the field is not known. */
struct tsm_field_def *tsm_field_types_find(struct tsm_field_types *t, struct tsm_str measurement,
                                           struct tsm_str field);
/* Returns the known definition, or adds one with this type. */
struct tsm_field_def *tsm_field_types_add(struct tsm_field_types *t, struct tsm_str measurement,
                                          struct tsm_str field, enum tsm_type type);
bool tsm_field_types_are_equal(const struct tsm_field_types *a, const struct tsm_field_types *b);
size_t tsm_field_types_bytes(const struct tsm_field_types *t);
void tsm_field_types_release(struct tsm_field_types *t);

/* These are on the heap and count their users. The last one to call free() frees them. */
struct tsm_field_types *tsm_field_types_new(void);
struct tsm_field_types *tsm_field_types_share(struct tsm_field_types *t);
void tsm_field_types_free(struct tsm_field_types *t); /* NULL is allowed */

#endif
