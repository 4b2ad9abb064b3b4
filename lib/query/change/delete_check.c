/* query/change/delete_check.c: finds conditions that would delete far more than they seem to. */
#include "query/change/delete_check.h"

#include "base/time.h"
#include "influxql/extension.h"
#include "query/expr/calendar_call.h"
#include "query/expr/reduce.h"

#include "base/banned.h"

struct check {
    struct tsm_arena arena;
    struct tsm_err *err;
    int rc;
};

/* Refuses the statement because of a part of its condition. */
static void refuse(struct check *c, const struct tsm_expr *part, const char *why)
{
    struct tsm_buf text = {0};
    tsm_expr_print(&text, part);
    c->rc = tsm_err_set(c->err, TSM_EQUERY, "%.*s: %s", text.len < 200 ? (int)text.len : 200,
                        (const char *)text.data, why);
    tsm_buf_release(&text);
}

/* A date without quotes is arithmetic: 2026-12-07 is a subtraction, 7/12/2026 a division. */
static bool is_date(const struct tsm_expr *e)
{
    const int64_t last_year = 9999;
    e = tsm_expr_bare(e);
    if (e->kind == TSM_EXPR_INTEGER)
        return e->u.integer >= 0 && e->u.integer <= last_year;
    return e->kind == TSM_EXPR_BINARY &&
           (e->u.binary.op == TSM_TOK_SUB || e->u.binary.op == TSM_TOK_DIV) &&
           is_date(e->u.binary.lhs) && is_date(e->u.binary.rhs);
}

/* Whether a number of nanoseconds would be a present-day time if it were in another unit. Whole
 * seconds after 1970 are accepted. */
static bool is_other_unit(int64_t t)
{
    static const struct {
        int64_t first, last;
    } meant[] = {
        {19700101, 21001231},                /* a date without dashes */
        {978307200, 4102444800},             /* 2001 to 2100 in seconds, */
        {978307200000, 4102444800000},       /* milliseconds */
        {978307200000000, 4102444800000000}, /* and microseconds */
    };
    for (size_t i = 0; i < sizeof meant / sizeof *meant; i++)
        if (t >= meant[i].first && t <= meant[i].last && t % TSM_SEC != 0)
            return true;
    return false;
}

static bool find_other_unit(void *ctx, const struct tsm_expr *e)
{
    if (e->kind == TSM_EXPR_INTEGER && is_other_unit(e->u.integer))
        *(const struct tsm_expr **)ctx = e;
    return true;
}

/* Nearly all data is later than a time close to 1970. */
static void check_start(struct check *c, const struct tsm_expr *comparison,
                        const struct tsm_expr *start)
{
    const int64_t minute = 60 * TSM_SEC, years = 3650 * 24 * 60 * minute;
    const struct tsm_expr *value = tsm_reduce(&c->arena, start, NULL);
    /* 1700000000 - 30d is a time, and so is date_trunc() of it. */
    if (value->kind == TSM_EXPR_TIME && value->u.integer < years && value->u.integer > -years) {
        const struct tsm_expr *number = NULL;
        tsm_expr_walk(start, find_other_unit, &number);
        value = number ? number : value;
    }
    if (value->kind == TSM_EXPR_DURATION && value->u.integer && value->u.integer % minute == 0 &&
        value->u.integer < years && value->u.integer > -years)
        refuse(c, comparison, "a duration without now() counts from 1970");
    else if (value->kind == TSM_EXPR_INTEGER && is_other_unit(value->u.integer))
        refuse(c, comparison, "a number without a unit counts nanoseconds from 1970");
}

static void check_order(struct check *c, const struct tsm_expr *comparison,
                        const struct tsm_expr *less, const struct tsm_expr *more)
{
    if (tsm_expr_is_time(more))
        check_start(c, comparison, less);
    else if (!tsm_expr_is_time(less) && !tsm_date_part_text(comparison) &&
             (less->kind == TSM_EXPR_STRING || more->kind == TSM_EXPR_STRING))
        refuse(c, comparison,
               less->kind == TSM_EXPR_VAR || more->kind == TSM_EXPR_VAR
                   ? "tags have no order, only time has"
                   : "strings have no order; a name takes double quotes, as in \"v\" > 100");
}

static bool check(void *ctx, const struct tsm_expr *e)
{
    struct check *c = ctx;
    if (e->kind != TSM_EXPR_BINARY || c->rc != TSM_OK)
        return c->rc == TSM_OK;
    const struct tsm_expr *l = tsm_expr_bare(e->u.binary.lhs), *r = tsm_expr_bare(e->u.binary.rhs);
    enum tsm_token op = e->u.binary.op;
    if (is_date(e))
        refuse(c, e, "this is computed; a date needs quotes, as in '2026-12-07'");
    else if (op == TSM_TOK_LT || op == TSM_TOK_LTE)
        check_order(c, e, l, r);
    else if (op == TSM_TOK_GT || op == TSM_TOK_GTE)
        check_order(c, e, r, l);
    return c->rc == TSM_OK;
}

int tsm_delete_check_computed(const struct tsm_expr *condition, struct tsm_err *err)
{
    struct tsm_arena a = {0};
    const int64_t now = 0;
    int rc = TSM_OK;
    if (tsm_expr_extension(condition))
        rc = tsm_calendar_check(tsm_reduce(&a, condition, &now), err);
    if (rc == TSM_OK && tsm_expr_extension(condition))
        rc = tsm_err_set(err, TSM_EQUERY,
                         "only DELETE takes date_part(), and months and date_trunc() are for its "
                         "range, as in WHERE time < date_trunc('month', now()) - 1y");
    tsm_arena_release(&a);
    return rc;
}

int tsm_delete_check(const struct tsm_expr *condition, struct tsm_err *err)
{
    struct check c = {.err = err};
    tsm_expr_walk(condition, check, &c);
    tsm_arena_release(&c.arena);
    return c.rc;
}

int tsm_delete_check_time(const struct tsm_statement *st, struct tsm_err *err)
{
    if (st->kind == TSM_STATEMENT_DROP_SERIES && tsm_expr_has_time(st->u.show.condition))
        return tsm_err_set(err, TSM_EQUERY, "DROP SERIES doesn't support time in WHERE clause");
    return TSM_OK;
}
