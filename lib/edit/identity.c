/* edit/identity.c: hashes parsed expressions. Parentheses, the form of a number and the order of
 * commutative operands do not count. */
#include "edit/identity.h"

#include "base/map.h"
#include "edit/cast.h"
#include "edit/chunk.h"
#include "base/banned.h"

#define SOME_NOW INT64_C(1234567890987654321) /* a time that nobody types */

static uint64_t mix(uint64_t a, uint64_t b)
{
    const uint64_t both[] = {a, b};
    return tsm_hash(tsm_str((const char *)both, sizeof both));
}

static bool is_number(const struct tsm_expr *e)
{
    e = tsm_expr_bare(e);
    return e->kind == TSM_EXPR_INTEGER || e->kind == TSM_EXPR_NUMBER;
}

/* + also joins strings. */
static bool commutes(const struct tsm_expr *e)
{
    enum tsm_token op = e->u.binary.op;
    if (op == TSM_TOK_ADD)
        return is_number(e->u.binary.lhs) || is_number(e->u.binary.rhs);
    return op == TSM_TOK_MUL || op == TSM_TOK_AND || op == TSM_TOK_OR || op == TSM_TOK_EQ ||
           op == TSM_TOK_NEQ;
}

static uint64_t hash_literal(struct tsm_expr e)
{
    struct tsm_buf text = {0};
    char unused[TSM_NUM_MAX];
    union tsm_value v = {.f = e.u.number};
    if (e.kind == TSM_EXPR_NUMBER && tsm_edit_cast(TSM_FLOAT, TSM_INTEGER, &v, unused))
        e = (struct tsm_expr){.kind = TSM_EXPR_INTEGER, .u.integer = v.i};
    tsm_expr_print_again(&text, &e);
    uint64_t hash = tsm_hash(tsm_buf_view(&text));
    tsm_buf_release(&text);
    return hash;
}

/* The field `own`, unless that is NULL, gets the same hash whatever its name is. */
static uint64_t hash_expr(const struct tsm_expr *e, bool in_where, const struct tsm_str *own);

/* Of a chain such as a AND b AND c. */
static uint64_t sum_terms(const struct tsm_expr *e, enum tsm_token op, bool in_where,
                          const struct tsm_str *own)
{
    e = tsm_expr_bare(e);
    if (e->kind != TSM_EXPR_BINARY || e->u.binary.op != op ||
        (op != TSM_TOK_AND && op != TSM_TOK_OR))
        return hash_expr(e, in_where, own);
    return sum_terms(e->u.binary.lhs, op, in_where, own) +
           sum_terms(e->u.binary.rhs, op, in_where, own);
}

static uint64_t hash_expr(const struct tsm_expr *e, bool in_where, const struct tsm_str *own)
{
    if (!e)
        return 0;
    e = tsm_expr_bare(e);
    if (e->kind == TSM_EXPR_VAR && own && e->u.var.type != TSM_DATA_TAG &&
        tsm_str_eq(e->u.var.name, *own))
        return mix(0, 0);
    if (e->kind == TSM_EXPR_VAR)
        return mix(tsm_hash(e->u.var.name), e->u.var.type == TSM_DATA_TAG ||
                                                (in_where && e->u.var.type == TSM_DATA_UNKNOWN));
    if (e->kind == TSM_EXPR_BINARY) {
        uint64_t l = sum_terms(e->u.binary.lhs, e->u.binary.op, in_where, own);
        uint64_t r = sum_terms(e->u.binary.rhs, e->u.binary.op, in_where, own);
        return mix(e->u.binary.op, commutes(e) ? l + r : mix(l, r));
    }
    if (e->kind != TSM_EXPR_CALL)
        return hash_literal(*e);
    uint64_t hash = tsm_hash(e->u.call.name);
    for (size_t i = 0; i < e->u.call.nargs; i++)
        hash = mix(hash, hash_expr(e->u.call.args[i], in_where, own));
    return hash;
}

static uint64_t hash_operands(const struct tsm_edit_command *c)
{
    uint64_t hash = mix(mix(c->verb, c->type), tsm_hash(c->tag_value));
    for (enum tsm_edit_side s = TSM_BEFORE; s <= TSM_AFTER; s++)
        hash = mix(mix(hash, tsm_hash(c->measurement[s])),
                   mix(tsm_hash(c->field[s]), tsm_hash(c->tag[s])));
    return mix(hash, hash_expr(c->expression, false, NULL) + (uint64_t)c->by);
}

uint64_t tsm_edit_identity(const struct tsm_edit_arguments *r)
{
    struct tsm_edit_command c;
    uint64_t hash = 0;
    if (tsm_edit_command_parse(&c, r, SOME_NOW, &(struct tsm_err){0}) == TSM_OK) {
        uint64_t policy = mix(tsm_hash(tsm_str_of(r->database)), tsm_hash(tsm_str_of(r->rp)));
        uint64_t where = mix(hash_expr(c.filter, true, NULL),
                             mix((uint64_t)c.from, (uint64_t)c.to));
        hash = mix(hash_operands(&c), mix(policy, where));
    }
    tsm_edit_command_release(&c);
    return hash;
}

bool tsm_edit_assign_alike(const struct tsm_edit_command *a, const struct tsm_edit_command *b)
{
    return hash_expr(a->expression, false, &a->field[TSM_AFTER]) ==
           hash_expr(b->expression, false, &b->field[TSM_AFTER]);
}
