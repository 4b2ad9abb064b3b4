/* query/expr/bare_date.c: refuses dates without quotes. */
#include "query/expr/bare_date.h"

#include "base/account.h"
#include "base/banned.h"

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

int tsm_bare_date_refuse(const struct tsm_expr *e, struct tsm_err *err)
{
    int rc = tsm_account_work(e->height, err);
    if (rc != TSM_OK || e->kind != TSM_EXPR_BINARY || !is_date(e))
        return rc;
    struct tsm_buf text = {0};
    tsm_expr_print(&text, e);
    tsm_err_set(err, TSM_EQUERY,
                "%.200s: this is computed; a date needs quotes, as in '2026-12-07'",
                tsm_buf_cstr(&text));
    tsm_buf_release(&text);
    return TSM_EQUERY;
}

struct search {
    struct tsm_err *err;
    int rc;
};

/* A factor or an argument is a number, as in now() - 1d * (7 - 1). */
static bool visit_bound(void *search, const struct tsm_expr *e)
{
    struct search *s = search;
    s->rc = s->rc ? s->rc : tsm_bare_date_refuse(e, s->err);
    return s->rc == TSM_OK && e->kind != TSM_EXPR_CALL &&
           (e->kind != TSM_EXPR_BINARY || e->u.binary.op != TSM_TOK_MUL);
}

static bool visit_condition(void *search, const struct tsm_expr *e)
{
    const int comparison = tsm_token_precedence(TSM_TOK_EQ);
    if (e->kind == TSM_EXPR_BINARY && tsm_token_precedence(e->u.binary.op) == comparison &&
        (tsm_expr_is_time(e->u.binary.lhs) || tsm_expr_is_time(e->u.binary.rhs)))
        tsm_expr_walk(e, visit_bound, search);
    return true;
}

int tsm_bare_date_check(const struct tsm_expr *condition, struct tsm_err *err)
{
    struct search s = {.err = err};
    tsm_expr_walk(condition, visit_condition, &s);
    return s.rc;
}
