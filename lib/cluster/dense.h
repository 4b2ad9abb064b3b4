/*
 * cluster/dense.h: which files of a group are dense (meta/dense_guard.h).
 *
 * The choice is in meta.db, and changes by an entry of the log. So all members flush and compact
 * alike. Each group of a cluster has its own.
 */
#ifndef TSM_CLUSTER_DENSE_H
#define TSM_CLUSTER_DENSE_H

#include "cluster/data_node_impl.h"

/* Proposes a choice, and waits until it holds here. TSM_EQUERY: a member or a store does not know
 * dense files, or there still are some for TSM_DENSE_OFF. */
int tsm_node_choose_dense(struct tsm_data_node *n, enum tsm_dense choice, struct tsm_err *err);

/* What the keeper remembers between two calls. A zeroed struct is the start. */
struct tsm_dense_keeping {
    bool chosen;
    struct tsm_err told;
    int64_t due;          /* monotonic: the next try, or the next search for dense files */
    int64_t pause;        /* after the last search */
    struct tsm_buf found; /* by the last search: the path of a dense file, or nothing */
    enum tsm_dense seen;
};
void tsm_dense_keeping_release(struct tsm_dense_keeping *k);
/* Makes the choice of --dense, once. Lifts the guard when the last dense file has gone. */
void tsm_node_keep_dense(struct tsm_data_node *n, struct tsm_dense_keeping *k);

#endif
