/*
 * meta/used_fields.h: the names that a DELETE has used as fields of a measurement. They stay fields
 * for later deletes: as an empty tag, a field without values would match all rows.
 *
 * A list has a measurement and a field in turn, as texts of base/pack.h.
 */
#ifndef TSM_META_USED_FIELDS_H
#define TSM_META_USED_FIELDS_H

#include "meta/meta_db.h"

void tsm_used_fields_put(struct tsm_buf *list, struct tsm_str measurement, struct tsm_str field);
/* Takes the first pair off *list. False: the list is empty, or malformed if bytes are left. */
bool tsm_used_fields_next(struct tsm_str *list, struct tsm_str *measurement, struct tsm_str *field);
/* Appends the pairs of `list` that `known` lacks, each once. False: `list` is malformed. */
bool tsm_used_fields_missing(struct tsm_str known, struct tsm_str list, struct tsm_buf *out);
/* Adds a list to that of a database. TSM_EQUERY: no such database, or a malformed list. */
int tsm_meta_use_fields(struct tsm_meta *m, struct tsm_str database, struct tsm_str list,
                        struct tsm_err *err);

#endif
