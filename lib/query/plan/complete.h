/*
 * query/plan/complete.h: gives each measurement in a SELECT its database and retention policy, as
 * influxd's NormalizeStatement() does.
 */
#ifndef TSM_QUERY_COMPLETE_H
#define TSM_QUERY_COMPLETE_H

#include "meta/meta_db.h"
#include "influxql/ast.h"

/* Makes a copy of s in the arena, with complete names in INTO, FROM and subqueries. Parts without
 * names are shared with s. database and rp are used where the statement names none; rp may be
 * empty: then the database's default is used. TSM_EQUERY with influxd's text: "database not found:
 * x", … */
int tsm_select_complete(const struct tsm_meta *m, struct tsm_str database, struct tsm_str rp,
                        struct tsm_arena *a, const struct tsm_select *s, struct tsm_select **out,
                        struct tsm_err *err);

#endif
