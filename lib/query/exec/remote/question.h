/*
 * query/exec/remote/question.h: a question asks another machine for the points that a SELECT reads.
 * It has the measurements, time range, condition, fields and tags, the functions with their
 * intervals, and the tags to group by. It is not a text that must be parsed again: names, types and
 * the tree of the condition are packed as they are (base/pack.h).
 */
#ifndef TSM_QUERY_QUESTION_H
#define TSM_QUERY_QUESTION_H

#include "query/exec/run.h"

enum tsm_question {
    TSM_ASK_NAMES,  /* the measurements with their fields and tags */
    TSM_ASK_ROWS,   /* the rows */
    TSM_ASK_STATES, /* the states of the functions (state.h) */
};

#define TSM_UNREADABLE_QUESTION "a question of another machine cannot be read"

/* Appends the question of a prepared SELECT to out. */
void tsm_question_write(struct tsm_buf *out, enum tsm_question kind, struct tsm_run *r);

/* Makes a SELECT from a question. It has what a source needs, but no output, and its plan has no
 * measurements yet. TSM_ECORRUPT: the bytes are no question, or one of a later version. The caller
 * frees *r with tsm_question_free(), also after an error. */
int tsm_question_read(struct tsm_str bytes, struct tsm_query_ctx *q, enum tsm_question *kind,
                      struct tsm_run **r, struct tsm_err *err);
void tsm_question_free(struct tsm_run *r); /* NULL is allowed */

#endif
