/*
 * query/exec/formulas.h: the columns of a subquery, computed from the aligned fields of one series
 * while its blocks are folded (subquery_fold.h).
 */
#ifndef TSM_QUERY_FORMULAS_H
#define TSM_QUERY_FORMULAS_H

#include "query/exec/run.h"

struct tsm_formula {
    struct tsm_str name;   /* by which the condition reads it */
    struct tsm_expr *expr; /* over the fields and tags of the plan */
    enum tsm_type type;    /* to which its numbers are converted */
};

struct tsm_formulas {
    struct tsm_formula *items;
    size_t n;
    struct tsm_expr *condition; /* of the outer SELECT; or NULL */
    size_t nnamed;              /* it reads the first so many items */
    /* Per call: the item that it reads, at the times of its field; SIZE_MAX: that field itself. */
    size_t *of_call;
};

/* The formula of a call; SIZE_MAX: it has none. */
static inline size_t tsm_formula_of(const struct tsm_run *r, size_t call)
{
    return r->formulas ? r->formulas->of_call[call] : SIZE_MAX;
}

/* Whether the functions need more than a field's values in each interval. */
static inline bool tsm_has_formulas_or_parts(const struct tsm_run *r)
{
    return r->formulas && (r->formulas->n || r->c->nparts);
}

/* TSM_ELIMIT: the outer SELECT has to read rows. */
static inline int tsm_needs_rows(struct tsm_err *err)
{
    return tsm_err_set(err, TSM_ELIMIT, "these functions need the rows of their subquery");
}

/* Whether a formula, or the condition, reads a field of the plan. SIZE_MAX reads none. */
bool tsm_formula_reads(const struct tsm_run *r, size_t formula, size_t field);

struct tsm_calculator; /* one per thread */

/* The series of r must have been listed. */
struct tsm_calculator *tsm_calculator_new(const struct tsm_run *r);
void tsm_calculator_free(struct tsm_calculator *c); /* NULL is allowed */
/* The fields that a formula needs, for tsm_row_reader_start(). */
const bool *tsm_calculator_wanted(const struct tsm_calculator *c, size_t formula);
/* Computes a formula for a batch of that reader. b->t and b->n become those of the rows that pass
 * and have a value; there may be none. They and *values are valid until the next call.
 * tsm_needs_rows() for a NaN, whose effect depends on the order of the rows. */
int tsm_calculate(struct tsm_calculator *c, size_t formula, struct tsm_batch *b,
                  const void **values, struct tsm_err *err);

#endif
