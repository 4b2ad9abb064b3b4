/*
 * cluster/sharding/type_answers.h: a group tells others which types its fields have (cluster/sharding/type_guard.c).
 * docs/format/node-requests.md has the bytes.
 */
#ifndef TSM_CLUSTER_TYPE_ANSWERS_H
#define TSM_CLUSTER_TYPE_ANSWERS_H

#include "cluster/sharding/sharding.h"

/* Types are bytes here: an enum tsm_type, or this. */
enum { TSM_TYPE_FREE = 255 };

struct tsm_type_question {
    struct tsm_str database, rp, measurement, field;
    int64_t time; /* in the shard */
    uint8_t type; /* to reserve, unless the field has one */
};
void tsm_type_question_pack(struct tsm_buf *out, const struct tsm_type_question *q);

/* Types that were promised to writes which are still on their way. They are only in memory. */
struct tsm_reservations;
struct tsm_reservations *tsm_reservations_new(void);
void tsm_reservations_free(struct tsm_reservations *r); /* NULL is allowed */

/* Appends a type for each question. r NULL: only stored values count. TSM_EQUERY: malformed. */
int tsm_node_answer_types(struct tsm_sharding *n, struct tsm_reservations *r,
                          struct tsm_str questions, struct tsm_buf *types, struct tsm_err *err);

#endif
