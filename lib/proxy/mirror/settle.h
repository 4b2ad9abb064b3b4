/* proxy/mirror/settle.h: gives a query the meaning that it has at one moment, so that it does the same on
 * every server, and after waiting in the spool. */
#ifndef TSM_PROXY_SETTLE_H
#define TSM_PROXY_SETTLE_H

#include "influxql/parser.h"
#include "meta/meta_db.h"

struct tsm_settling {
    const struct tsm_bindings *bindings; /* may be NULL */
    enum tsm_dialect dialect;
    struct tsm_str database;     /* of the query */
    const struct tsm_meta *meta; /* has the default policies; NULL: they stay open */
    int64_t now;
};

/*
 * Appends the query with values in the place of its parameters, with IN and BETWEEN spelled out,
 * and in DELETE, DROP SERIES and SELECT with
 * - the time in the place of now(),
 * - that time as the end of a GROUP BY time() which has none,
 * - the names of the default policies, up to a statement that may change them.
 * A query that has none of these stays as it is. The text has the passwords. Errors are those of
 * tsm_parse_query().
 */
int tsm_settle_query(struct tsm_str text, const struct tsm_settling *s, struct tsm_buf *out,
                     struct tsm_err *err);
/* Appends a statement for a server: with its password. */
void tsm_settle_print(struct tsm_buf *out, const struct tsm_statement *st);
void tsm_settle_print_all(struct tsm_buf *out, const struct tsm_ast *ast);

#endif
