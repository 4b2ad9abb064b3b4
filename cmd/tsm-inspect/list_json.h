/*
 * tsm-inspect/list_json.h: prints lists (tsm-inspect/rowset.h) as one JSON object: "name": [object,
 * …]. A list that always has one row may be an object instead. Times are RFC 3339.
 */
#ifndef TSM_CMD_INSPECT_LIST_JSON_H
#define TSM_CMD_INSPECT_LIST_JSON_H

#include "sys/output.h"
#include "query/context/sink.h"

/* single: the name of the list that becomes an object. The writer borrows out, and the caller
 * frees it with tsm_free(). */
struct tsm_sink *tsm_list_json_new(struct tsm_output *out, const char *single);
int tsm_list_json_finish(struct tsm_sink *s, struct tsm_err *err); /* ends the document */

#endif
