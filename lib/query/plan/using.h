/*
 * query/plan/using.h: the list in JOIN … USING (time, site). A side with such a list is shared: it
 * is grouped and paired by the listed tags alone, so one of its rows may serve many groups.
 */
#ifndef TSM_QUERY_USING_H
#define TSM_QUERY_USING_H

#include "query/plan/compile.h"

bool tsm_using_has_time(const struct tsm_expr *list);
/* The *n other names of the list, ascending and each once. The array is in the arena. */
struct tsm_str *tsm_using_tags(const struct tsm_expr *list, struct tsm_arena *a, size_t *n);
/* Groups a join by the dimensions of the SELECT that reads it, and by the tags of all its lists. */
void tsm_using_group(struct tsm_compiled *join, const struct tsm_compiled *reader);

#endif
