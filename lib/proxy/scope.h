/*
 * proxy/scope.h: what a query of a proxy reads: the groups of a cluster. The executor runs here. It
 * asks the groups for points (query/exec/source.h), and merges their answers to SHOW
 * (query/show/show_merge.h). A SELECT that needs only one group goes there as a whole.
 *
 * Only groups that have a measurement of the query are asked. When one of them does not answer, the
 * statement fails and names it; others are not concerned.
 */
#ifndef TSM_PROXY_SCOPE_H
#define TSM_PROXY_SCOPE_H

#include "api/service.h"
#include "client/target.h"

struct tsm_scope_group {
    uint64_t number;
    struct tsm_target *target;
};

/* Gives the newest meta.db that the caller knows. strong: with all that was acknowledged before. */
typedef int tsm_scope_meta_fn(void *ctx, bool strong, const struct tsm_meta **m,
                              struct tsm_err *err);

/* database: of the query. */
struct tsm_query_scope *tsm_scope_new(tsm_scope_meta_fn *meta, void *ctx,
                                      const struct tsm_scope_group *groups, size_t n,
                                      struct tsm_str database, struct tsm_query_control *control);
void tsm_scope_free(struct tsm_query_scope *s);
/* Whether the map gives the group a part of a SELECT's sources, or of its target. */
bool tsm_scope_needs(const struct tsm_meta *m, const struct tsm_select *s, struct tsm_str database,
                     uint64_t group);

/* Whether the map has every measurement that a delete can mean. */
bool tsm_scope_knows(const struct tsm_meta *meta, const struct tsm_statement *st,
                     struct tsm_str database);
/* Whether a delete concerns a group. */
bool tsm_scope_may_lose(const struct tsm_database *db, const struct tsm_statement *st,
                        uint64_t group);
/* Carries out a DELETE, DROP SERIES or DROP MEASUREMENT in all groups that have something of its
 * sources. TSM_EMOVED: the map has changed, or something is moving: to be done again later. */
int tsm_scope_delete(const struct tsm_meta *meta, const struct tsm_scope_group *groups, size_t n,
                     const struct tsm_statement *st, const struct tsm_change *c,
                     struct tsm_err *err);
/* Has a group carry out a change. map: by which the group was chosen; NULL: it is the first one.
 * TSM_EQUERY: it refuses. */
int tsm_scope_change(struct tsm_target *t, const struct tsm_group_map *map,
                     const struct tsm_change *c, struct tsm_err *err);

#endif
