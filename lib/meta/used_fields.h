/*
 * meta/used_fields.h: records the names that a DELETE has used as fields. Later deletes still treat
 * them as fields: mistaken for an empty tag, a field without values would match all rows.
 *
 * A list is a sequence of (measurement, field) pairs, encoded as strings of base/pack.h.
 */
#ifndef TSM_META_USED_FIELDS_H
#define TSM_META_USED_FIELDS_H

#include "meta/meta_db.h"

void tsm_used_fields_put(struct tsm_buf *list, struct tsm_str measurement, struct tsm_str field);
/* Pops the first pair of *list. Returns false if the list is empty or malformed (list->n > 0). */
bool tsm_used_fields_next(struct tsm_str *list, struct tsm_str *measurement, struct tsm_str *field);
/* Appends each pair of `list` that `known` lacks, once. Returns false if `list` is malformed. */
bool tsm_used_fields_missing(struct tsm_str known, struct tsm_str list, struct tsm_buf *out);
/* Records in the catalog that deletes have used the (measurement, field) pairs in `list`. Returns
 * TSM_EQUERY for an unknown database or a malformed list. */
int tsm_meta_use_fields(struct tsm_meta *m, struct tsm_str database, struct tsm_str list,
                        struct tsm_err *err);

#endif
