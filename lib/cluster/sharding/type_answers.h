/*
 * cluster/sharding/type_answers.h: a group tells others which types its fields have (cluster/sharding/type_guard.c).
 * docs/format/node-requests.md has the bytes.
 */
#ifndef TSM_CLUSTER_TYPE_ANSWERS_H
#define TSM_CLUSTER_TYPE_ANSWERS_H

#include "cluster/sharding/sharding.h"
#include "meta/agreed_types.h"

struct tsm_type_question {
    struct tsm_str database, rp, measurement, field;
    int64_t time; /* in the shard */
    uint8_t type; /* to reserve, unless the field has one */
};
void tsm_type_question_pack(struct tsm_buf *out, const struct tsm_type_question *q);

/* Types that were promised to writes which are still on their way, where the map cannot keep them.
 * They are only in memory. */
struct tsm_reservations;
struct tsm_reservations *tsm_reservations_new(void);
void tsm_reservations_free(struct tsm_reservations *r); /* NULL is allowed */

/* Appends a type for each question. r NULL: only stored values count. copies: also those of series
 * that the group does not own. TSM_EQUERY: malformed. */
int tsm_node_answer_types(struct tsm_sharding *n, struct tsm_reservations *r, bool copies,
                          struct tsm_str questions, struct tsm_buf *types, struct tsm_err *err);
/* Appends a table of the measurement's types in all shards. During a move copies count, too. */
int tsm_node_shard_types(struct tsm_sharding *n, struct tsm_str database, struct tsm_str policy,
                         struct tsm_str measurement, struct tsm_buf *table, struct tsm_err *err);

#endif
