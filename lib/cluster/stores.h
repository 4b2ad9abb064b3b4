/*
 * cluster/stores.h: looks after the stores of a pool (objects/objects.h), whose list is in
 * meta.db.
 *
 * All members of the group ask the stores how they are. The leader does the rest:
 * - A store that is silent for `timeout` is replaced: others get copies of its files. When it comes
 *   back, it is used again, and what is too much goes. Both are entries of the log.
 * - When a third of the stores fall silent within one timeout, and more than one, then the network
 *   is at fault, and nothing is copied. Those that were replaced before do not count.
 */
#ifndef TSM_CLUSTER_STORES_H
#define TSM_CLUSTER_STORES_H

#include "cluster/data_node_impl.h"

/* Starts a thread. Texts are copied. */
int tsm_stores_open(struct tsm_data_node *n, const struct tsm_stores_options *opt,
                    struct tsm_stores **s, struct tsm_err *err);
void tsm_stores_close(struct tsm_stores *s); /* NULL is allowed */

/* Appends members of a JSON object: "stores" and what is missing, each with a comma in front.
 * Nothing when there are no stores. False: a store has trouble, or copies are missing. */
bool tsm_stores_status(struct tsm_stores *s, struct tsm_buf *out);

struct tsm_stores_figures {
    uint64_t listed, silent;
    uint64_t missing; /* copies; 0 also when this node does not lead */
};
struct tsm_stores_figures tsm_stores_figures(struct tsm_stores *s); /* NULL is allowed */

/* Puts a store into the list, or takes it out, which first gives its files to others if it answers.
 * TSM_EQUERY: this is refused. */
int tsm_stores_add(struct tsm_stores *s, const char *url, struct tsm_err *err);
int tsm_stores_remove(struct tsm_stores *s, const char *url, struct tsm_err *err);

#endif
