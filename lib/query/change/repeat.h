/*
 * query/change/repeat.h: whether CREATE CONTINUOUS QUERY repeats a stored query. Scripts run it at
 * each start, and each version of influxd and tsmkit has stored another text for it.
 */
#ifndef TSM_QUERY_REPEAT_H
#define TSM_QUERY_REPEAT_H

#include "meta/meta_db.h"
#include "influxql/ast.h"

/* The stored query that c repeats, or NULL. text is c with complete names. *rounded: the stored
 * query is what an older version made of it, with three decimals and a / -1 * b for a / -b. */
const struct tsm_continuous *tsm_continuous_repeated(const struct tsm_meta *m,
                                                     const struct tsm_continuous_clauses *c,
                                                     struct tsm_str text, bool *rounded);

#endif
