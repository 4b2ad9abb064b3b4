/*
 * store/read/share.h: what a query may see of a shard, in a cluster of several groups.
 *
 * A group may hold points of others: the copies of a move, or strays. It shows only the series that
 * the map (meta/meta_map.h) gives to it, so no point is read twice. A measurement that the map
 * lacks is shown: the group is about to claim it, or to learn that it has got it.
 */
#ifndef TSM_STORE_SHARE_H
#define TSM_STORE_SHARE_H

#include "format/tag_index.h"
#include "meta/meta_map.h"

struct tsm_reader;

struct tsm_share {
    const struct tsm_database *db; /* of the shard; NULL: all is seen */
    uint64_t group;                /* that is asked */
};

/* The share of one measurement. */
struct tsm_share_rule {
    const struct tsm_placement *place; /* NULL: all series are seen */
    uint64_t own;                      /* a bit for each slot that is seen */
};

struct tsm_share_rule tsm_share_rule(const struct tsm_share *s, struct tsm_str measurement);
bool tsm_share_is_split(const struct tsm_share *s, struct tsm_str measurement);
/* The bit of the slot of a series, if that is not seen; else 0. */
uint64_t tsm_share_hides(const struct tsm_share_rule *rule, const struct tsm_tag_list *tags);
/* Whether the index of a file tells that all series of m are seen. tags: those of m. */
bool tsm_share_has_all(const struct tsm_share_rule *rule, const struct tsm_reader *r,
                       const struct tsm_index_measurement *m, const struct tsm_index_tag *tags,
                       size_t ntags);

#endif
