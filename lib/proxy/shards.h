/*
 * proxy/shards.h: SHOW SHARDS and SHOW SHARD GROUPS of several groups as one answer.
 *
 * Each group numbers its own shards. In the cluster, shard N of group G has the number
 * G * TSM_SHARDS_PER_GROUP + N. So no number means one shard in a group and another in the cluster.
 */
#ifndef TSM_PROXY_SHARDS_H
#define TSM_PROXY_SHARDS_H

#include "query/context/sink.h"

enum { TSM_SHARDS_PER_GROUP = 1000000000 };

struct tsm_shard_list;

struct tsm_shard_list *tsm_shard_list_new(void);
void tsm_shard_list_free(struct tsm_shard_list *l);
/* Takes the answer of one group. group 0: its numbers stay as they are. */
struct tsm_sink *tsm_shard_list_sink(struct tsm_shard_list *l, uint64_t group);
/* Series of one name are joined. */
int tsm_shard_list_give(const struct tsm_shard_list *l, struct tsm_sink *sink, struct tsm_err *err);

#endif
