/* query/change/delete_typos.c: checks both sides of each comparison for a mistyped name. */
#include "query/change/delete_typos.h"

#include "base/similar.h"
#include "query/expr/reduce.h"
#include "query/plan/tag_filter.h"
#include "base/banned.h"

struct search {
    const struct tsm_typo_schema *schema; /* NULL: only sets `suspect` */
    bool suspect;
    struct tsm_name_set checked; /* unknown names */
    struct tsm_arena arena;
    struct tsm_err *err;
    int rc;
};

/* A comparison, and the side of it that is looked at. */
struct side {
    const struct tsm_expr *term, *own, *other;
    bool left;
};

bool tsm_delete_is_name(const struct tsm_expr *e)
{
    return e->kind == TSM_EXPR_VAR && !tsm_expr_is_time(e) &&
           !tsm_str_eq(e->u.var.name, TSM_STR("_name"));
}

bool tsm_delete_matches_all(const struct tsm_expr *term)
{
    static const struct tsm_listed_series bare;
    bool rows;
    return tsm_filter_series(term, TSM_STR(""), &bare, &tsm_filter_no_fields, &rows, NULL) && !rows;
}

/* ---- messages -------------------------------------------------------------------------------- */

static struct tsm_expr variable(struct tsm_str name, enum tsm_data_type type)
{
    return (struct tsm_expr){.kind = TSM_EXPR_VAR, .u.var = {name, type}};
}

static const char *text_of(struct search *s, struct tsm_expr e)
{
    struct tsm_buf text = {0};
    tsm_expr_print(&text, &e);
    const char *kept = tsm_arena_printf(&s->arena, "%.200s", tsm_buf_cstr(&text));
    tsm_buf_release(&text);
    return kept;
}

static const char *corrected(struct search *s, const struct side *side, struct tsm_expr meant)
{
    struct tsm_expr term = *side->term;
    *(side->left ? &term.u.binary.lhs : &term.u.binary.rhs) = &meant;
    return text_of(s, term);
}

static int refuse_name(struct search *s, const struct side *side, struct tsm_expr meant)
{
    return tsm_err_set(s->err, TSM_EQUERY,
                       "no field or tag is named %s, so all rows would match: write %s, or %s if "
                       "you mean an empty tag",
                       text_of(s, *side->own), corrected(s, side, meant),
                       text_of(s, variable(side->own->u.var.name, TSM_DATA_TAG)));
}

/* ---- the kinds of typos ---------------------------------------------------------------------- */

static bool has(const struct search *s, struct tsm_str name, enum tsm_data_type kind)
{
    return tsm_name_set_find(s->schema->keys, name, kind) != SIZE_MAX;
}

static bool is_known(const struct search *s, struct tsm_str name)
{
    return has(s, name, TSM_DATA_TAG) || has(s, name, TSM_DATA_ANY_FIELD) ||
           tsm_str_eq(name, TSM_STR("time"));
}

static int check_text(struct search *s, const struct side *side)
{
    struct tsm_str name = side->own->u.string;
    if (!is_known(s, name))
        return TSM_OK;
    return tsm_err_set(s->err, TSM_EQUERY, "%s in single quotes is a string, not a name: write %s",
                       text_of(s, *side->own),
                       corrected(s, side, variable(name, TSM_DATA_UNKNOWN)));
}

static int check_spelling(struct search *s, const struct side *side)
{
    const struct tsm_name_set *keys = s->schema->keys;
    for (size_t i = 0; keys->n && i <= keys->n; i++) {
        struct tsm_str known = i < keys->n ? keys->items[i].s : TSM_STR("time");
        if (tsm_is_misspelt(side->own->u.var.name, known))
            return refuse_name(s, side, variable(known, TSM_DATA_UNKNOWN));
    }
    return TSM_OK;
}

static int check_value(struct search *s, const struct side *side)
{
    const struct tsm_name_set *keys = s->schema->keys;
    struct tsm_str name = side->own->u.var.name;
    for (size_t i = 0; i < keys->n && name.n; i++) {
        if (keys->items[i].kind != TSM_DATA_TAG)
            continue;
        int found = s->schema->has_value(s->schema->ctx, keys->items[i].s, name, s->err);
        if (found < 0)
            return found;
        if (!found)
            continue;
        /* Two strings would match all rows again. */
        return refuse_name(s, side,
                           side->other->kind == TSM_EXPR_VAR
                               ? (struct tsm_expr){.kind = TSM_EXPR_STRING, .u.string = name}
                               : variable(keys->items[i].s, TSM_DATA_UNKNOWN));
    }
    return TSM_OK;
}

/* No row matches if a field is compared with an unknown name. */
static bool is_field(const struct search *s, const struct tsm_expr *e)
{
    return e->kind == TSM_EXPR_VAR && e->u.var.type != TSM_DATA_TAG &&
           has(s, e->u.var.name, TSM_DATA_ANY_FIELD) && !has(s, e->u.var.name, TSM_DATA_TAG);
}

static int check_name(struct search *s, const struct side *side)
{
    struct tsm_str name = side->own->u.var.name;
    size_t n = s->checked.n;
    if (is_known(s, name) || is_field(s, side->other) || tsm_name_set_add(&s->checked, name, 0) < n)
        return TSM_OK;
    /* In host != "host1" the quotes are wrong, not the spelling. */
    bool value_first = side->other->kind == TSM_EXPR_VAR;
    int rc = (value_first ? check_value : check_spelling)(s, side);
    return rc == TSM_OK ? (value_first ? check_spelling : check_value)(s, side) : rc;
}

/* ---- the condition --------------------------------------------------------------------------- */

static bool find_variable(void *found, const struct tsm_expr *e)
{
    *(bool *)found |= e->kind == TSM_EXPR_VAR;
    return true;
}

static bool is_literal(const struct tsm_expr *e)
{
    bool found = false;
    tsm_expr_walk(e, find_variable, &found);
    return !found;
}

/* Whether the side is a name that, as an empty tag, makes the comparison true for all rows. */
static bool widens(struct search *s, const struct side *side)
{
    if (!tsm_delete_is_name(side->own) || side->own->u.var.type != TSM_DATA_UNKNOWN)
        return false;
    if (tsm_delete_is_name(side->other))
        return side->term->u.binary.op != TSM_TOK_EQ;
    return tsm_delete_matches_all(tsm_reduce(&s->arena, side->term, NULL));
}

static int check_side(struct search *s, const struct side *side)
{
    bool text = side->own->kind == TSM_EXPR_STRING;
    if (text ? !is_literal(side->other) : !widens(s, side))
        return TSM_OK;
    s->suspect = true;
    return !s->schema ? TSM_OK : text ? check_text(s, side) : check_name(s, side);
}

static bool check_term(void *search, const struct tsm_expr *e)
{
    struct search *s = search;
    if (s->rc != TSM_OK || e->kind != TSM_EXPR_BINARY || e->u.binary.op < TSM_TOK_EQ ||
        e->u.binary.op > TSM_TOK_GTE)
        return s->rc == TSM_OK;
    const struct tsm_expr *l = tsm_expr_bare(e->u.binary.lhs), *r = tsm_expr_bare(e->u.binary.rhs);
    s->rc = check_side(s, &(struct side){e, l, r, true});
    if (s->rc == TSM_OK)
        s->rc = check_side(s, &(struct side){e, r, l, false});
    return s->rc == TSM_OK;
}

static void run(struct search *s, const struct tsm_expr *condition)
{
    tsm_expr_walk(condition, check_term, s);
    tsm_name_set_release(&s->checked);
    tsm_arena_release(&s->arena);
}

bool tsm_delete_may_have_typo(const struct tsm_expr *condition)
{
    struct search s = {0};
    run(&s, condition);
    return s.suspect;
}

int tsm_delete_check_typos(const struct tsm_expr *condition, const struct tsm_typo_schema *schema,
                           struct tsm_err *err)
{
    struct search s = {.schema = schema, .err = err};
    run(&s, condition);
    return s.rc;
}
