/*
 * query/change/delete_plan.h: decides whether a DELETE is about series or about rows.
 *
 * A name in its condition is a field if any shard has such a field in the measurement, whatever its
 * policy, time or group. A shard that lacks it would take it for a tag, and `s != 'ok'` would be
 * true for all of its series. So is a name that an earlier DELETE has used as a field there.
 */
#ifndef TSM_QUERY_DELETE_PLAN_H
#define TSM_QUERY_DELETE_PLAN_H

#include "base/names.h"
#include "influxql/ast.h"
#include "query/context/sink.h"

struct tsm_delete_schema {
    const struct tsm_str *policies; /* all of the database */
    size_t npolicies;
    /* Answers SHOW FIELD KEYS, with the used fields (meta/used_fields.h), and SHOW TAG KEYS. */
    int (*show)(void *ctx, const struct tsm_statement *st, struct tsm_sink *sink,
                struct tsm_err *err);
    void *ctx;
};

/* The rows that SELECT * gives from the source with this condition. */
struct tsm_delete_part {
    struct tsm_source source;   /* a policy and a name */
    struct tsm_expr *condition; /* its fields are marked as such */
    int64_t rows;               /* for the caller: how many it has found */
};

struct tsm_delete_plan {
    bool by_rows; /* else there are no parts: the statement is carried out as it is */
    struct tsm_delete_part *parts;
    size_t nparts, capparts;
    const char *warning; /* or NULL */
    struct tsm_buf used; /* the fields of the condition, as in meta/used_fields.h */
    bool unmarked;       /* one of them lacks ::field */
    /* Those whose comparison would be true for all rows if they were tags. */
    struct tsm_name_set fragile;
    const char *why_no_fields; /* without by_rows: for a refusal of fields; or NULL */
    struct tsm_arena arena;
};

/* Whether the plan of a statement depends on the schema. */
bool tsm_delete_plan_asks(const struct tsm_statement *st);
/* st: any statement that deletes; the plan borrows from it. Release the plan also after an error.
 * TSM_EQUERY: the statement is refused. */
int tsm_delete_plan_make(struct tsm_delete_plan *p, const struct tsm_statement *st,
                         const struct tsm_delete_schema *schema, struct tsm_err *err);
void tsm_delete_plan_release(struct tsm_delete_plan *p);

#endif
