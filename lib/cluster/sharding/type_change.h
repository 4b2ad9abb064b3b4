/* cluster/sharding/type_change.h: brings a new or changed field type of a write into the map. */
#ifndef TSM_CLUSTER_TYPE_CHANGE_H
#define TSM_CLUSTER_TYPE_CHANGE_H

#include "cluster/sharding/sharding.h"
#include "meta/split_fields.h"

/* The state of checking one write's field types against one version of the cluster map. */
struct tsm_type_check {
    struct tsm_sharding *sharding;
    const struct tsm_client_options *client;
    const struct tsm_meta *meta;
    struct tsm_split_fields fields;
    uint8_t *types;  /* each field's existing type, or TSM_TYPE_FREE if it has none yet */
    uint8_t *wanted; /* each field's existing type, or else the type that this write gives it */
    /* For each field, the encoded time ranges within this group's shard in which other groups store
     * another type. This occurs if their shards are shorter, as after a change of the shard
     * duration. An element's p is NULL until the groups that own the measurement have responded. */
    struct tsm_str *rivals;
    /* True if this write has been retried so often that it may remove a conflicting field type from
     * the cluster map, even one that another write has only just recorded. */
    bool has_waited;
};

/* Sends the HTTP request r to the group `to`. Any failure is TSM_EBUSY. */
int tsm_types_ask(const struct tsm_type_check *c, const struct tsm_group_map *map,
                  const struct tsm_group_entry *to, const struct tsm_client_request *r,
                  struct tsm_err *err);
/* Fetches the catalog with the newest cluster map. Release *m with tsm_meta_unref(). */
int tsm_types_newest_map(const struct tsm_type_check *c, const struct tsm_meta **m,
                         struct tsm_err *err);
/* Returns true if the write gives field i a type that still has to be recorded in the map. */
bool tsm_type_is_due(const struct tsm_type_check *c, size_t i);

/* Records in the cluster map the new field types that a write brings to measurement p. Returns
 * TSM_ECONFLICT if a field has values of another type, which is then in c->types. Returns
 * TSM_EMOVED (retry later) if another type change came first or its points may be in flight, and
 * TSM_EQUERY if the metadata group cannot store types. */
int tsm_types_record(struct tsm_type_check *c, const struct tsm_placement *p, struct tsm_err *err);

#endif
