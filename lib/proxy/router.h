/*
 * proxy/router.h: which group of a cluster gets which points, by the map (meta/meta_map.h).
 */
#ifndef TSM_PROXY_ROUTER_H
#define TSM_PROXY_ROUTER_H

#include "format/line.h"
#include "meta/meta_db.h"

struct tsm_routing {  /* of a write; zeroed at first, reusable */
    uint64_t *groups; /* per point: the number of its group; 0: none */
    size_t cap;
    struct tsm_texts missing; /* measurements that no group has yet, each once */
    bool closed;              /* points of a slot that is moving: they have to wait */
    struct tsm_arena arena;
};

/* Finds the group of each point. */
void tsm_route(const struct tsm_database *db, const struct tsm_points *points,
               struct tsm_routing *out);
void tsm_routing_release(struct tsm_routing *r);

#endif
