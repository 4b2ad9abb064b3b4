/*
 * meta/placements_encoded.h: the placements of a database as meta.db has them, ascending by name.
 *
 * A growing map is saved with each flush and each snapshot. So a table that copies share keeps its
 * bytes, and each placement is sorted and encoded only once.
 */
#ifndef TSM_META_PLACEMENTS_ENCODED_H
#define TSM_META_PLACEMENTS_ENCODED_H

#include "meta/placements.h"

enum { TSM_DATABASE_PLACEMENT = 30 }; /* the number of their field */

/* Appends a field for each placement that this copy has. By any thread. */
void tsm_placements_encode(const struct tsm_database *db, struct tsm_buf *out);

/* Returns the place for the bytes of one more table. It lives as long as s. */
struct tsm_encoded_placements *tsm_encoded_placements_add(struct tsm_shared_placements *s);
void tsm_placements_unref(struct tsm_shared_placements *s); /* NULL is allowed */

#endif
