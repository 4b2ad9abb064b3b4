/* cluster/trust.h: a node's own credential, and those that the first group lists. */
#ifndef TSM_CLUSTER_TRUST_H
#define TSM_CLUSTER_TRUST_H

#include "cluster/data_node.h"
#include "net/client/credential.h"
#include "net/client/target.h"

/* For a node of the first group, which is ctx. */
tsm_enrol_fn tsm_node_enrol;
/* TSM_EQUERY: no credential has this id. */
int tsm_node_revoke(struct tsm_data_node *n, struct tsm_str id, struct tsm_err *err);

/* Enrols this node when that is due. first NULL: it is of the first group, and needs no
 * password. */
void tsm_node_keep_credential(struct tsm_data_node *n, struct tsm_target *first);
/* Finds out, without a login, whether `group` is the first one. *is stays false if the member that
 * answers is of release 0.3.0. */
int tsm_node_find_first(struct tsm_data_node *n, uint64_t group, struct tsm_target *first, bool *is,
                        struct tsm_err *err);

#endif
