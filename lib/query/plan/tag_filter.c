/* query/plan/tag_filter.c: conditions on measurements, tags and tag keys. */
#include "query/plan/tag_filter.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/names.h"
#include "format/tag_list.h"

#include "base/banned.h"

#define NO_COMPARISON "invalid tag comparison: write one as in host = 'a'"

static bool is_name(struct tsm_str s, const char *name)
{
    return tsm_str_eq(s, tsm_str_of(name));
}

static bool is_system_name(struct tsm_str s)
{
    static const char *const names[] = {"_fieldKeys", "_measurements", "_name", "_series",
                                        "_tagKey",    "_tagKeys",      "_tags"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (is_name(s, names[i]))
            return true;
    return false;
}

static bool is_equality(enum tsm_token op)
{
    return op == TSM_TOK_EQ || op == TSM_TOK_NEQ || op == TSM_TOK_EQREGEX || op == TSM_TOK_NEQREGEX;
}

static bool is_regex_op(enum tsm_token op)
{
    return op == TSM_TOK_EQREGEX || op == TSM_TOK_NEQREGEX;
}

static bool is_negated(enum tsm_token op)
{
    return op == TSM_TOK_NEQ || op == TSM_TOK_NEQREGEX;
}

/* Whether text equals or matches the right side of a comparison. The caller handles negation. */
static int matches(const struct tsm_expr *value, struct tsm_str text, struct tsm_err *err)
{
    if (value->kind == TSM_EXPR_REGEX)
        return tsm_regex_match(value->u.regex.re, text, err);
    int rc = tsm_account_step(err);
    if (rc != TSM_OK)
        return rc;
    if (value->kind == TSM_EXPR_LIST)
        return tsm_names_find(value->u.list.items, value->u.list.n, text) != SIZE_MAX;
    return tsm_str_eq(value->u.string, text);
}

/* Checks that a variable is on the left, and a fitting constant on the right. */
static int check_comparison(const struct tsm_expr *e, struct tsm_err *err)
{
    const char *op = tsm_token_text(e->u.binary.op);
    if (e->u.binary.lhs->kind != TSM_EXPR_VAR)
        return tsm_err_set(err, TSM_EQUERY, "left side of '%s' must be a tag key", op);
    if (is_regex_op(e->u.binary.op) && e->u.binary.rhs->kind != TSM_EXPR_REGEX)
        return tsm_err_set(err, TSM_EQUERY, "right side of '%s' must be a regular expression", op);
    if (!is_regex_op(e->u.binary.op) && e->u.binary.rhs->kind != TSM_EXPR_STRING &&
        e->u.binary.rhs->kind != TSM_EXPR_LIST)
        return tsm_err_set(err, TSM_EQUERY, "right side of '%s' must be a tag value string", op);
    return TSM_OK;
}

/* ---- measurements ---------------------------------------------------------------------------- */

/* What a comparison finds in a measurement. When several machines have a part of the measurement,
 * the largest of their marks counts. */
enum mark {
    MARK_NO_TAG = '0', /* then it never passes, not even with != */
    MARK_NO_MATCH,
    MARK_MATCH,
};

static int mark_tag(const struct tsm_expr *e, const struct tsm_listed_measurement *m,
                    struct tsm_err *err)
{
    struct tsm_str key = e->u.binary.lhs->u.var.name, last = {0};
    struct tsm_tag_list tags = {0};
    struct tsm_arena a = {0};
    bool has_key = false;
    int rc = 0;
    for (size_t i = 0; i < m->nseries && rc == 0; i++) {
        rc = tsm_account_step(err);
        rc = rc ? rc : tsm_tag_list_parse(&tags, m->series[i], &a, err);
        for (size_t k = 0; k < tags.n && rc == 0; k++) {
            if (!tsm_str_eq(tags.items[k].key, key) ||
                (has_key && tsm_str_eq(tags.items[k].value, last)))
                continue;
            has_key = true;
            last = tags.items[k].value;
            rc = matches(e->u.binary.rhs, last, err);
        }
    }
    tsm_tag_list_release(&tags);
    tsm_arena_release(&a);
    return rc < 0 ? rc : rc > 0 ? MARK_MATCH : has_key ? MARK_NO_MATCH : MARK_NO_TAG;
}

/* Returns a mark, or an error. m NULL: only checks the comparison. */
static int mark_comparison(const struct tsm_expr *e, const struct tsm_listed_measurement *m,
                           struct tsm_err *err)
{
    int rc = check_comparison(e, err);
    if (rc != TSM_OK || !m)
        return rc < 0 ? rc : MARK_NO_TAG;
    struct tsm_str key = e->u.binary.lhs->u.var.name;
    if (is_name(key, "_name")) {
        rc = matches(e->u.binary.rhs, m->name, err);
        return rc < 0 ? rc : rc > 0 ? MARK_MATCH : MARK_NO_MATCH;
    }
    return is_system_name(key) ? MARK_NO_TAG : mark_tag(e, m, err);
}

int tsm_filter_mark(const struct tsm_expr *e, const struct tsm_listed_measurement *m,
                    struct tsm_buf *marks, struct tsm_err *err)
{
    if (e->kind == TSM_EXPR_PAREN)
        return tsm_filter_mark(e->u.paren, m, marks, err);
    if (e->kind != TSM_EXPR_BINARY)
        return tsm_err_set(err, TSM_EQUERY, NO_COMPARISON);
    enum tsm_token op = e->u.binary.op;
    if (is_equality(op)) {
        int mark = mark_comparison(e, m, err);
        if (mark < 0)
            return mark;
        tsm_buf_byte(marks, (uint8_t)mark);
        return TSM_OK;
    }
    if (op != TSM_TOK_AND && op != TSM_TOK_OR)
        return tsm_err_set(err, TSM_EQUERY, "invalid tag comparison operator");
    int rc = tsm_filter_mark(e->u.binary.lhs, m, marks, err);
    return rc == TSM_OK ? tsm_filter_mark(e->u.binary.rhs, m, marks, err) : rc;
}

bool tsm_filter_marked(const struct tsm_expr *e, struct tsm_str *marks)
{
    if (e->kind == TSM_EXPR_PAREN)
        return tsm_filter_marked(e->u.paren, marks);
    enum tsm_token op = e->u.binary.op;
    if (is_equality(op)) {
        char mark = marks->n ? marks->p[0] : MARK_NO_TAG;
        *marks = tsm_str(marks->p + (marks->n > 0), marks->n - (marks->n > 0));
        return mark != MARK_NO_TAG && (mark == MARK_MATCH) != is_negated(op);
    }
    bool lhs = tsm_filter_marked(e->u.binary.lhs, marks),
         rhs = tsm_filter_marked(e->u.binary.rhs, marks);
    return op == TSM_TOK_AND ? lhs && rhs : lhs || rhs;
}

int tsm_filter_measurement(const struct tsm_expr *e, const struct tsm_listed_measurement *m,
                           struct tsm_err *err)
{
    struct tsm_buf marks = {0};
    int rc = e ? tsm_filter_mark(e, m, &marks, err) : 1;
    if (e && rc == TSM_OK) {
        struct tsm_str left = tsm_buf_view(&marks);
        rc = tsm_filter_marked(e, &left);
    }
    tsm_buf_release(&marks);
    return rc;
}

/* ---- series ---------------------------------------------------------------------------------- */

static bool is_no_field(void *ctx, struct tsm_str name)
{
    (void)ctx, (void)name;
    return false;
}

const struct tsm_filter_fields tsm_filter_no_fields = {is_no_field, NULL};

/* What a condition is applied to. */
struct asked {
    struct tsm_str measurement;
    const struct tsm_listed_series *series;
    const struct tsm_filter_fields *fields;
};

/* Whether a name is a field: the condition says so, or the measurement has such a field. */
static bool is_field(const struct tsm_expr *var, const struct tsm_filter_fields *fields)
{
    struct tsm_str name = var->u.var.name;
    if (var->u.var.type != TSM_DATA_UNKNOWN)
        return var->u.var.type != TSM_DATA_TAG;
    return fields->is_field(fields->ctx, name);
}

/* Finds the two sides of a comparison that depends only on the series' tags. False: it depends on
 * the values in the rows. */
static bool find_tag(const struct tsm_expr *e, const struct tsm_filter_fields *fields,
                     const struct tsm_expr **key, const struct tsm_expr **value)
{
    *key = e->u.binary.lhs;
    *value = e->u.binary.rhs;
    if ((*key)->kind == TSM_EXPR_BINARY || (*value)->kind == TSM_EXPR_BINARY)
        return false;
    if ((*key)->kind != TSM_EXPR_VAR) {
        *key = e->u.binary.rhs;
        *value = e->u.binary.lhs;
    }
    if ((*key)->kind != TSM_EXPR_VAR)
        return false;
    if (!is_name((*key)->u.var.name, "_name") && is_field(*key, fields))
        return false;
    if ((*value)->kind == TSM_EXPR_VAR)
        return is_name((*value)->u.var.name, "_name") || !is_field(*value, fields);
    return (*value)->kind == TSM_EXPR_STRING || (*value)->kind == TSM_EXPR_REGEX ||
           (*value)->kind == TSM_EXPR_LIST;
}

/* A comparison with a field is true for every series. So is any other that depends on the values in
 * the rows. */
static int series_by_comparison(const struct tsm_expr *e, const struct asked *a, bool *rows,
                                struct tsm_err *err)
{
    const struct tsm_expr *key, *value;
    enum tsm_token op = e->u.binary.op;
    *rows = !find_tag(e, a->fields, &key, &value);
    if (*rows)
        return 1;
    struct tsm_str name = key->u.var.name;
    if (value->kind == TSM_EXPR_VAR) {
        bool first = tsm_tag_value(a->series->tags, a->series->ntags, name).n > 0;
        bool second = tsm_tag_value(a->series->tags, a->series->ntags, value->u.var.name).n > 0;
        return first && (op == TSM_TOK_EQ ? second : !second);
    }
    bool is_measurement = is_name(name, "_name");
    int rc = matches(value,
                     is_measurement ? a->measurement
                                    : tsm_tag_value(a->series->tags, a->series->ntags, name),
                     err);
    if (rc < 0)
        return rc;
    if (is_equality(op))
        return (rc > 0) != is_negated(op);
    return rc == 0 && !is_measurement; /* influxd reads < and > as != */
}

static int ask_series(const struct tsm_expr *e, const struct asked *a, bool *rows,
                      struct tsm_err *err)
{
    *rows = false;
    if (!e)
        return 1;
    if (e->kind == TSM_EXPR_PAREN)
        return ask_series(e->u.paren, a, rows, err);
    if (e->kind == TSM_EXPR_BOOLEAN)
        return e->u.boolean;
    if (e->kind != TSM_EXPR_BINARY)
        return 0;
    enum tsm_token op = e->u.binary.op;
    if (op != TSM_TOK_AND && op != TSM_TOK_OR)
        return series_by_comparison(e, a, rows, err);
    bool left = false, right;
    int lhs = tsm_account_step(err);
    lhs = lhs ? lhs : ask_series(e->u.binary.lhs, a, &left, err);
    if (lhs < 0 || (op == TSM_TOK_AND && lhs == 0) || (op == TSM_TOK_OR && lhs > 0 && !left))
        return lhs;
    int rhs = ask_series(e->u.binary.rhs, a, &right, err);
    if (rhs < 0 || (op == TSM_TOK_AND && rhs == 0))
        return rhs;
    if (op == TSM_TOK_AND)
        *rows = left || right;
    else
        *rows = lhs && rhs ? left && right : lhs ? left : right;
    return lhs || rhs;
}

int tsm_filter_series(const struct tsm_expr *e, struct tsm_str measurement,
                      const struct tsm_listed_series *s, const struct tsm_filter_fields *fields,
                      bool *rows, struct tsm_err *err)
{
    struct asked a = {measurement, s, fields};
    return ask_series(e, &a, rows, err);
}

/* Whether the value of a tag passes a comparison. */
static int passes(const void *ctx, struct tsm_str value, struct tsm_err *err)
{
    const struct tsm_expr *e = ctx, *rhs = e->u.binary.rhs;
    int rc = matches(rhs->kind == TSM_EXPR_VAR ? e->u.binary.lhs : rhs, value, err);
    return rc < 0 ? rc : (rc > 0) != is_negated(e->u.binary.op);
}

static void want_tag(const struct tsm_expr *e, const struct tsm_filter_fields *fields,
                     struct tsm_wanted *w)
{
    const struct tsm_expr *key, *value;
    if (!is_equality(e->u.binary.op) || !find_tag(e, fields, &key, &value) ||
        value->kind == TSM_EXPR_VAR || is_name(key->u.var.name, "_name"))
        return;
    *w = (struct tsm_wanted){
        .kind = TSM_WANT_MATCH, .tag = key->u.var.name, .match = passes, .ctx = e};
    if (value->kind == TSM_EXPR_REGEX) {
        w->words = tsm_regex_whole_words(value->u.regex.re, &w->nwords);
    } else if (value->kind == TSM_EXPR_STRING && value->u.string.n) {
        w->kind = is_negated(e->u.binary.op) ? TSM_WANT_UNEQUAL : TSM_WANT_EQUAL;
        w->value = value->u.string;
    }
}

const struct tsm_wanted *tsm_filter_wanted(const struct tsm_expr *e,
                                           const struct tsm_filter_fields *fields,
                                           struct tsm_arena *a)
{
    struct tsm_wanted *w = tsm_arena_calloc(a, sizeof *w); /* all */
    while (e && e->kind == TSM_EXPR_PAREN)
        e = e->u.paren;
    if (!e || e->kind != TSM_EXPR_BINARY)
        return w;
    if (e->u.binary.op != TSM_TOK_AND && e->u.binary.op != TSM_TOK_OR) {
        want_tag(e, fields, w);
        return w;
    }
    w->kind = e->u.binary.op == TSM_TOK_AND ? TSM_WANT_AND : TSM_WANT_OR;
    w->lhs = tsm_filter_wanted(e->u.binary.lhs, fields, a);
    w->rhs = tsm_filter_wanted(e->u.binary.rhs, fields, a);
    return w;
}

bool tsm_filter_asks_rows(const struct tsm_expr *e, const struct tsm_filter_fields *fields)
{
    const struct tsm_expr *key, *value;
    if (!e)
        return false;
    if (e->kind == TSM_EXPR_PAREN)
        return tsm_filter_asks_rows(e->u.paren, fields);
    if (e->kind != TSM_EXPR_BINARY)
        return false;
    if (e->u.binary.op == TSM_TOK_AND || e->u.binary.op == TSM_TOK_OR)
        return tsm_filter_asks_rows(e->u.binary.lhs, fields) ||
               tsm_filter_asks_rows(e->u.binary.rhs, fields);
    return !find_tag(e, fields, &key, &value);
}

/* ---- values of tags -------------------------------------------------------------------------- */

/* Only text can be compared. With anything else on the right, the result is false, even with !=. */
static int value_by_comparison(const struct tsm_expr *e, struct tsm_str value, struct tsm_err *err)
{
    enum tsm_token op = e->u.binary.op;
    const struct tsm_expr *rhs = e->u.binary.rhs;
    while (rhs->kind == TSM_EXPR_PAREN)
        rhs = rhs->u.paren;
    if (rhs->kind == TSM_EXPR_VAR && is_name(rhs->u.var.name, "value"))
        return op == TSM_TOK_EQ;
    if (rhs->kind != (is_regex_op(op) ? TSM_EXPR_REGEX : TSM_EXPR_STRING))
        return 0;
    int rc = matches(rhs, value, err);
    return rc < 0 ? rc : (rc > 0) != is_negated(op);
}

int tsm_filter_value(const struct tsm_expr *e, struct tsm_str value, struct tsm_err *err)
{
    if (!e)
        return 1;
    if (e->kind == TSM_EXPR_PAREN)
        return tsm_filter_value(e->u.paren, value, err);
    if (e->kind != TSM_EXPR_BINARY)
        return e->kind == TSM_EXPR_BOOLEAN && e->u.boolean;
    if (is_equality(e->u.binary.op))
        return value_by_comparison(e, value, err);
    int lhs = tsm_filter_value(e->u.binary.lhs, value, err);
    if (lhs < 0 || (lhs == 0) == (e->u.binary.op == TSM_TOK_AND))
        return lhs;
    return tsm_filter_value(e->u.binary.rhs, value, err);
}

/* ---- tag keys -------------------------------------------------------------------------------- */

/* For a condition that does not mention tag keys. In an AND or OR, only the other side counts
 * then. */
enum { NEUTRAL = 2 };

static int tag_keys_by_comparison(const struct tsm_expr *e, const struct tsm_listed_measurement *m,
                                  uint8_t *wanted, struct tsm_err *err)
{
    const struct tsm_expr *lhs = e->u.binary.lhs;
    if (lhs->kind == TSM_EXPR_VAR && !is_name(lhs->u.var.name, "_tagKey"))
        return NEUTRAL;
    int rc = check_comparison(e, err);
    if (rc != TSM_OK)
        return rc;
    for (size_t i = 0; i < m->ntag_keys; i++) {
        rc = matches(e->u.binary.rhs, m->tag_keys[i], err);
        if (rc < 0)
            return rc;
        wanted[i] = (rc > 0) != is_negated(e->u.binary.op);
    }
    return TSM_OK;
}

/* Returns TSM_OK when wanted has been filled, NEUTRAL, or an error. */
static int tag_keys(const struct tsm_expr *e, const struct tsm_listed_measurement *m,
                    uint8_t *wanted, struct tsm_err *err)
{
    if (e->kind == TSM_EXPR_PAREN)
        return tag_keys(e->u.paren, m, wanted, err);
    if (e->kind != TSM_EXPR_BINARY)
        return tsm_err_set(err, TSM_EQUERY, NO_COMPARISON);
    enum tsm_token op = e->u.binary.op;
    if (is_equality(op))
        return tag_keys_by_comparison(e, m, wanted, err);
    if (op != TSM_TOK_AND && op != TSM_TOK_OR)
        return tsm_err_set(err, TSM_EQUERY, "invalid operator");
    int lhs = tag_keys(e->u.binary.lhs, m, wanted, err);
    if (lhs < 0)
        return lhs;
    uint8_t *other = tsm_calloc(m->ntag_keys, 1);
    int rhs = tag_keys(e->u.binary.rhs, m, other, err);
    for (size_t i = 0; i < m->ntag_keys && rhs == TSM_OK; i++)
        wanted[i] = lhs == NEUTRAL      ? other[i]
                    : op == TSM_TOK_AND ? wanted[i] & other[i]
                                        : wanted[i] | other[i];
    tsm_free(other);
    return rhs < 0 ? rhs : lhs == NEUTRAL ? rhs : TSM_OK;
}

int tsm_filter_tag_keys(const struct tsm_expr *e, const struct tsm_listed_measurement *m,
                        uint8_t *wanted, struct tsm_err *err)
{
    memset(wanted, e ? 0 : 1, m->ntag_keys);
    int rc = e ? tag_keys(e, m, wanted, err) : TSM_OK;
    if (rc == NEUTRAL)
        memset(wanted, 0, m->ntag_keys);
    return rc < 0 ? rc : TSM_OK;
}

/* ---- parts of a condition -------------------------------------------------------------------- */

static struct tsm_expr *keep(struct tsm_arena *a, const struct tsm_expr *e,
                             bool (*wanted)(const struct tsm_expr *lhs))
{
    if (!e)
        return NULL;
    struct tsm_expr *copy = tsm_arena_alloc(a, sizeof *copy);
    *copy = *e;
    if (e->kind == TSM_EXPR_PAREN) {
        copy->u.paren = keep(a, e->u.paren, wanted);
        return copy->u.paren ? copy : NULL;
    }
    if (e->kind != TSM_EXPR_BINARY)
        return copy;
    if (is_equality(e->u.binary.op))
        return wanted(e->u.binary.lhs) ? copy : NULL;
    copy->u.binary.lhs = keep(a, e->u.binary.lhs, wanted);
    copy->u.binary.rhs = keep(a, e->u.binary.rhs, wanted);
    if (copy->u.binary.lhs && copy->u.binary.rhs)
        return copy;
    return copy->u.binary.lhs ? copy->u.binary.lhs : copy->u.binary.rhs;
}

static bool wants_name(const struct tsm_expr *lhs)
{
    return lhs->kind == TSM_EXPR_VAR && is_name(lhs->u.var.name, "_name");
}

static bool wants_tag(const struct tsm_expr *lhs)
{
    return lhs->kind == TSM_EXPR_VAR && !is_system_name(lhs->u.var.name);
}

static bool wants_value(const struct tsm_expr *lhs)
{
    return lhs->kind == TSM_EXPR_VAR && is_name(lhs->u.var.name, "value");
}

struct tsm_expr *tsm_filter_only_names(struct tsm_arena *a, const struct tsm_expr *e)
{
    return keep(a, e, wants_name);
}

struct tsm_expr *tsm_filter_only_tags(struct tsm_arena *a, const struct tsm_expr *e)
{
    return keep(a, e, wants_tag);
}

struct tsm_expr *tsm_filter_only_values(struct tsm_arena *a, const struct tsm_expr *e)
{
    return keep(a, e, wants_value);
}

static bool find_other_operator(void *ctx, const struct tsm_expr *e)
{
    if (e->kind == TSM_EXPR_BINARY && !is_equality(e->u.binary.op) &&
        e->u.binary.op != TSM_TOK_AND && e->u.binary.op != TSM_TOK_OR)
        *(bool *)ctx = true;
    return true;
}

int tsm_filter_check_operators(const struct tsm_expr *e, struct tsm_err *err)
{
    bool found = false;
    tsm_expr_walk(e, find_other_operator, &found);
    return found ? tsm_err_set(err, TSM_EQUERY, "invalid tag comparison operator") : TSM_OK;
}
