/* query/change/delete_count.c: one count for a statement, or for each measurement whose rows it
 * means. */
#include "query/change/delete_count.h"

#include "base/time.h"
#include "query/change/delete_check.h"
#include "base/banned.h"

/* The sources in each of n policies, unless they name one. None: everything. */
static void add_sources(struct tsm_buf *out, const struct tsm_show *what,
                        const struct tsm_str *policies, size_t n, bool apart)
{
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < what->nsources; k++) {
            struct tsm_source source = what->sources[k];
            if (source.rp.n && (apart ? !tsm_str_eq(source.rp, policies[i]) : i > 0))
                continue;
            source.rp = source.rp.n ? source.rp : policies[i];
            tsm_buf_puts(out, out->len ? ", " : "");
            tsm_source_print(out, &source);
        }
        if (what->nsources == 0) {
            tsm_buf_puts(out, i ? ", " : "");
            tsm_quote_ident(out, policies[i]);
            tsm_buf_puts(out, "./.*/");
        }
    }
}

/* One count would miss the shards with another type. Integers are read as floats. */
static void count_field(struct tsm_buf *out, struct tsm_str field)
{
    static const char *const types[] = {"float", "string", "boolean"};
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        tsm_buf_puts(out, i ? " + count(" : "count(");
        tsm_quote_ident(out, field);
        tsm_buf_printf(out, "::%s)", types[i]);
    }
    tsm_buf_puts(out, " AS count");
}

static void add_count(struct tsm_buf *out, const struct tsm_show *what, struct tsm_str sources)
{
    tsm_buf_puts(out, "SELECT ");
    if (what->field.n)
        count_field(out, what->field);
    tsm_buf_puts(out, what->field.n ? " FROM " : "count(*) FROM ");
    tsm_buf_str(out, sources);
    if (what->condition) {
        tsm_buf_puts(out, " WHERE ");
        tsm_expr_print_again(out, what->condition);
    }
    tsm_buf_puts(out, what->field.n ? " fill(0);" : ";");
}

static void add_counts(struct tsm_buf *out, const struct tsm_show *what,
                       const struct tsm_delete_schema *schema, bool apart)
{
    struct tsm_buf sources = {0};
    for (size_t i = 0; i < (apart ? schema->npolicies : 1); i++) {
        tsm_buf_reset(&sources);
        add_sources(&sources, what, &schema->policies[i], apart ? 1 : schema->npolicies, apart);
        if (sources.len || !apart)
            add_count(&out[i], what, tsm_buf_view(&sources));
    }
    tsm_buf_release(&sources);
}

/* named: CSV shows the measurement, as it does for several sources. The second one matches none. */
static void count_part(struct tsm_buf *out, const struct tsm_delete_part *p, bool named,
                       const struct tsm_delete_schema *schema, bool apart)
{
    struct tsm_expr none = {.kind = TSM_EXPR_REGEX, .u.regex.text = TSM_STR("^$")};
    struct tsm_source sources[] = {p->source, {.rp = p->source.rp, .regex = &none}};
    add_counts(
        out,
        &(struct tsm_show){.sources = sources, .nsources = 1u + named, .condition = p->condition},
        schema, apart);
}

int tsm_delete_count(const struct tsm_statement *st, const struct tsm_delete_schema *schema,
                     bool apart, struct tsm_buf *out, struct tsm_err *err)
{
    if (st->kind == TSM_STATEMENT_DROP_MEASUREMENT) {
        struct tsm_source source = {.name = st->u.ddl.name};
        add_counts(out, &(struct tsm_show){.sources = &source, .nsources = 1}, schema, apart);
        return TSM_OK;
    }
    struct tsm_delete_plan plan = {0};
    struct tsm_statement planned = *st;
    int rc = tsm_delete_check(st->u.show.condition, err);
    if (rc == TSM_OK)
        rc = tsm_delete_check_time(st, err);
    if (rc == TSM_OK)
        rc = tsm_delete_check_range(st, tsm_now(), err);
    planned.kind = TSM_STATEMENT_DELETE; /* which finds all fields, as the shards would */
    if (rc == TSM_OK)
        rc = tsm_delete_plan_make(&plan, &planned, schema, err);
    if (rc == TSM_OK && plan.by_rows && st->kind == TSM_STATEMENT_DROP_SERIES)
        rc = tsm_err_set(err, TSM_EQUERY, TSM_DELETE_NO_FIELDS);
    if (rc == TSM_OK && !plan.nparts)
        add_counts(out, &st->u.show, schema, apart);
    for (size_t i = 0; i < plan.nparts && rc == TSM_OK; i++)
        count_part(out, &plan.parts[i],
                   tsm_sources_several(st->u.show.sources, st->u.show.nsources) ||
                       !st->u.show.nsources,
                   schema, apart);
    tsm_delete_plan_release(&plan);
    return rc;
}
