/*
 * table/questions.h: collects the doubts about a table, so that one refusal settles them together.
 *
 * A step that meets a doubt offers each possible reading, the likeliest first, and then states its
 * question. It goes on with any reading, so that the next steps can add theirs.
 */
#ifndef TSM_TABLE_QUESTIONS_H
#define TSM_TABLE_QUESTIONS_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"

enum { TSM_CSV_QUESTIONS = 5, TSM_CSV_READINGS = 6 }; /* further ones are left out */

/* A zeroed struct is ready. */
struct tsm_csv_questions {
    struct tsm_csv_question {
        const char *cause;
        struct tsm_csv_reading {
            const char *when, *options, *types;
        } readings[TSM_CSV_READINGS];
        size_t n;
    } all[TSM_CSV_QUESTIONS + 1]; /* all[n] takes the offers for the next question */
    size_t n;
    struct tsm_arena arena;
};

/* `when` and `options` are as for tsm_csv_add_choice(). `types` has items for --types, which
 * several questions may need at once. The texts are copied. */
void tsm_csv_offer(struct tsm_csv_questions *q, const char *when, const char *options,
                   const char *types);
/* The number of readings that were offered since the last question. */
static inline size_t tsm_csv_offers(const struct tsm_csv_questions *q)
{
    return q->all[q->n].n;
}
void tsm_csv_question(struct tsm_csv_questions *q, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns TSM_EUSAGE with all questions, and forgets them. Without any it returns rc, and leaves
 * err alone. `types` is the user's --types. */
int tsm_csv_ask(struct tsm_csv_questions *q, struct tsm_str types, int rc, struct tsm_err *err);
/* Appends a refusal as one line with the options of its choices, for a row that is rejected. */
void tsm_csv_add_as_line(struct tsm_buf *out, struct tsm_str refusal);

#endif
