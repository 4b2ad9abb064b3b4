/* cluster/sharding/type_change.h: brings a new or changed field type of a write into the map. */
#ifndef TSM_CLUSTER_TYPE_CHANGE_H
#define TSM_CLUSTER_TYPE_CHANGE_H

#include "cluster/sharding/sharding.h"
#include "meta/split_fields.h"

/* The fields of one write, by one map. */
struct tsm_type_check {
    struct tsm_sharding *sharding;
    const struct tsm_client_options *client;
    const struct tsm_meta *meta;
    struct tsm_split_fields fields;
    uint8_t *types;  /* for each field: the one that it has, or TSM_TYPE_FREE */
    uint8_t *wanted; /* the same, with what this write gives to the free ones */
    /* For each field a table of the other types in shorter shards that overlap this group's, as
     * after a change of the shard duration. p NULL: the owners have not told. */
    struct tsm_str *rivals;
    bool has_waited; /* so long that it may take back a type that was just agreed */
};

/* TSM_ENOTFOUND: the group lacks the route. Any other failure is TSM_EBUSY. */
int tsm_types_ask(const struct tsm_type_check *c, const struct tsm_group_map *map,
                  const struct tsm_group_entry *to, const struct tsm_client_request *r,
                  struct tsm_err *err);
/* The newest map; tsm_meta_unref(). */
int tsm_types_newest_map(const struct tsm_type_check *c, const struct tsm_meta **m,
                         struct tsm_err *err);
/* Whether the write would store field i with a type that the map should have, and has not. */
bool tsm_type_is_due(const struct tsm_type_check *c, size_t i);

/*
 * Records the due fields of one measurement.
 * TSM_ECONFLICT: one has values of another type, which is in c->types now.
 * TSM_EMOVED: another change was first, or its points may still be on their way.
 * TSM_EQUERY: the first group cannot keep types.
 */
int tsm_types_record(struct tsm_type_check *c, const struct tsm_placement *p, struct tsm_err *err);

#endif
