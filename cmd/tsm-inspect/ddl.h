/* tsm-inspect/ddl.h: the statements at the start of the output of export and diff. */
#ifndef TSM_INSPECT_DDL_H
#define TSM_INSPECT_DDL_H

#include "meta/meta_db.h"

/* Adds the line that creates the database with this policy. */
void tsm_ddl_add(struct tsm_buf *out, struct tsm_str db, struct tsm_str rp);
/* Appends the statement that creates rp with an infinite duration, after "# DDL" if out is empty.
 * `present` is the target's database; if it is NULL, the default policy gets CREATE DATABASE. */
void tsm_ddl_add_policy(struct tsm_buf *out, const struct tsm_database *db, const struct tsm_rp *rp,
                        const struct tsm_database *present);

#endif
