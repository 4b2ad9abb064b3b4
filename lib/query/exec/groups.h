/*
 * query/exec/groups.h: the groups that an operator makes from the rows of subqueries. They are kept
 * until their answer is complete. An answer is what the outermost SELECT shows as one series. The
 * rows of an answer come one after the other.
 */
#ifndef TSM_QUERY_GROUPS_H
#define TSM_QUERY_GROUPS_H

#include "query/exec/run.h"

/* Each operator has a struct of its own for a group. It begins with this one. */
struct tsm_group {
    uint32_t series;            /* in r->groups */
    struct tsm_plan_group head; /* its name and tags */
};

struct tsm_groups {
    const struct tsm_run *r;
    struct tsm_group **all; /* in the order in which they came */
    size_t n, cap;
    struct tsm_group **of; /* per series of r->groups; NULL: it has no group yet */
    size_t nof;
    uint32_t answer;        /* of the last row */
    struct tsm_arena arena; /* has the groups; operators may add what lives as long */
};

/* Whether a row of this series begins a new answer, so that the present groups are complete. */
static inline bool tsm_groups_complete(const struct tsm_groups *g, uint32_t series)
{
    return g->n && g->r->groups.all[series].outer != g->answer;
}

/* Finds the group of a series, or adds one. *fresh: the group is new. It then has `size` bytes
 * after struct tsm_group, all zero. */
struct tsm_group *tsm_groups_get(struct tsm_groups *g, uint32_t series, size_t size, bool *fresh);
/* Lists the groups in the order of the answer. The list is valid until they change. */
struct tsm_group **tsm_groups_sorted(struct tsm_groups *g);
/* Removes all groups. release() must free what their own structs hold. */
void tsm_groups_drop(struct tsm_groups *g, void (*release)(void *ctx, struct tsm_group *group),
                     void *ctx);
void tsm_groups_release(struct tsm_groups *g); /* after that */

#endif
