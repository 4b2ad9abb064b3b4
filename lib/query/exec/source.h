/*
 * query/exec/source.h: where the points of a measurement come from. The shards of this machine are
 * one source (shards.c). Another machine is one, too (remote.c): it gets a description of what a
 * SELECT reads (question.h), and answers from its own shards (serve.c).
 *
 * The executor itself does the rest, once and where the query arrived: fill(), LIMIT, transforms
 * and arithmetic.
 */
#ifndef TSM_QUERY_SOURCE_H
#define TSM_QUERY_SOURCE_H

#include "query/exec/operator.h"

struct tsm_remote_source;
struct tsm_run;
struct tsm_select;

struct tsm_select_source {
    /* Adds the measurements that the SELECT names to its plan, with their fields and tags.
     * Wildcards and types need them. TSM_EQUERY: there is no such database or retention policy. */
    int (*open)(const struct tsm_select_source *s, struct tsm_run *r, struct tsm_err *err);
    /*
     * Gives the rows of a SELECT without functions to next, in the order of the answer: by what
     * the outermost SELECT groups by, then by time. The columns of the batches are the fields of
     * the plan, then its tags; those that the select list does not show have no type.
     *
     * A source may end a group when LIMIT and OFFSET have enough; it need not.
     */
    int (*rows)(const struct tsm_select_source *s, struct tsm_run *r, struct tsm_operator *next,
                struct tsm_err *err);
    /* Computes the functions of a SELECT and gives their results to its output. */
    int (*fold)(const struct tsm_select_source *s, struct tsm_run *r, struct tsm_err *err);
    /* For another machine or an outer SELECT, in place of fold(): gives the states of the functions
     * to next, group by group, as batches with `state` set. */
    int (*states)(const struct tsm_select_source *s, struct tsm_run *r, struct tsm_operator *next,
                  struct tsm_err *err);
    /* Is called once for a statement, before all others; may be NULL. */
    int (*begin)(const struct tsm_select_source *s, const struct tsm_select *outermost,
                 struct tsm_err *err);
    /* After begin(): the machine that can run the whole statement (remote/whole.h), or NULL. May
     * be NULL. */
    const struct tsm_remote_source *(*sole)(const struct tsm_select_source *s,
                                            const struct tsm_select *outermost);
    /* Functions are to read the measurement as a subquery that is folded by row (formulas.h). */
    bool by_row;
};

/* The shards that the query's backend opens. */
const struct tsm_select_source *tsm_source_shards(void);

/* ---- another machine ------------------------------------------------------------------------- */

struct tsm_remote_source {
    struct tsm_select_source source; /* first */
    void *ctx;
    /* Sends a question to the machine that has the points. That machine calls tsm_source_answer();
     * all that this gives to its sink must be given to `answer` here. query/context/rows_stream.h
     * carries these calls as bytes. Returns the error of either side. */
    int (*ask)(void *ctx, struct tsm_str question, struct tsm_sink *answer, struct tsm_err *err);
};

/* Sets the functions in s->source. The caller sets ctx and ask. */
void tsm_remote_source_init(struct tsm_remote_source *s);

/* ---- several machines (machines.c) ----------------------------------------------------------- */

/* Machines that together have all points. Each series is on one of them. */
struct tsm_machines {
    struct tsm_select_source source; /* first */
    struct tsm_remote_source *const *all;
    size_t n;
    /* As in the source. When a machine answers TSM_EMOVED, others have to be asked, and the whole
     * statement begins anew. */
    int (*begin)(void *ctx, const struct tsm_select *outermost, struct tsm_err *err);
    /* Whether a machine may have something that the SELECT or one of its subqueries reads. Others
     * are not asked, and may be down. NULL: each may. */
    bool (*may_have)(void *ctx, size_t machine, const struct tsm_select *s);
    void *ctx;
    /* No interval of the SELECT has values on several machines. */
    bool whole;
    /* NULL: if the answers for a split measurement do not fit into memory, the machines are asked
     * again for slices of time. Otherwise this is set with TSM_ELIMIT, before anything is given. */
    bool *overflow;
};

/* Sets the functions in m->source. The caller sets the rest. states() is for a SELECT of one
 * measurement: it gives them as if one machine had all series. */
void tsm_machines_init(struct tsm_machines *m);

/* ---- the other side -------------------------------------------------------------------------- */

struct tsm_query_options;

/* Answers a question from opt->source; without one from the shards of opt->backend, or from loose
 * files. TSM_ECORRUPT: the question cannot be read. Other errors are those of tsm_select_run(). */
int tsm_source_answer(const struct tsm_query_options *opt, struct tsm_str question,
                      struct tsm_sink *sink, struct tsm_err *err);

struct tsm_query_ctx;

/* The same from the shards that q opens, without those with these numbers. */
int tsm_source_answer_rest(struct tsm_query_ctx *q, const uint64_t *without, size_t n,
                           struct tsm_str question, struct tsm_sink *sink, struct tsm_err *err);

#endif
