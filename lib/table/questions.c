/* table/questions.c: combines the readings of several questions into the choices of one refusal. */
#include "table/questions.h"

#include <stdarg.h>
#include <stdio.h>

#include "table/choice.h"
#include "base/banned.h"

void tsm_csv_offer(struct tsm_csv_questions *q, const char *when, const char *options,
                   const char *types)
{
    struct tsm_csv_question *next = &q->all[q->n];
    if (next->n < TSM_CSV_READINGS)
        next->readings[next->n++] = (struct tsm_csv_reading){
            tsm_arena_printf(&q->arena, "%s", when), tsm_arena_printf(&q->arena, "%s", options),
            tsm_arena_printf(&q->arena, "%s", types)};
}

void tsm_csv_question(struct tsm_csv_questions *q, const char *fmt, ...)
{
    char text[600];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    q->all[q->n].cause = tsm_arena_printf(&q->arena, "%s", text);
    q->n += q->n < TSM_CSV_QUESTIONS;
    q->all[q->n].n = 0;
}

/* The digits of `number` choose a reading for each question. Of many combinations only those are
 * added that differ from the likeliest in one reading. */
static void add_combination(const struct tsm_csv_questions *q, size_t number, bool many,
                            struct tsm_str given, struct tsm_buf *message)
{
    struct tsm_buf when = {0}, options = {0}, types = {0};
    size_t unlikely = 0;
    tsm_buf_str(&types, given);
    for (const struct tsm_csv_question *at = q->all; at < q->all + q->n; number /= at++->n) {
        const struct tsm_csv_reading *r = &at->readings[number % at->n];
        unlikely += r != at->readings;
        tsm_buf_printf(&when, "%s%s", when.len ? ", and " : "", r->when);
        tsm_buf_puts(&options, r->options);
        tsm_buf_printf(&types, "%s%s", types.len && *r->types ? "," : "", r->types);
    }
    if (types.len > given.n)
        tsm_csv_add_option(&options, "types", tsm_buf_view(&types));
    if (!many || unlikely <= 1)
        tsm_csv_add_choice(message, tsm_buf_cstr(&when), tsm_buf_cstr(&options));
    tsm_buf_release(&when);
    tsm_buf_release(&options);
    tsm_buf_release(&types);
}

int tsm_csv_ask(struct tsm_csv_questions *q, struct tsm_str types, int rc, struct tsm_err *err)
{
    struct tsm_buf message = {0};
    size_t combinations = 1;
    if (!q->n)
        return rc;
    for (size_t i = 0; i < q->n; i++) {
        tsm_buf_printf(&message, "%s%s", i ? "; " : "", q->all[i].cause);
        combinations *= q->all[i].n;
    }
    for (size_t i = 0; i < combinations; i++)
        add_combination(q, i, combinations > TSM_CSV_READINGS, types, &message);
    rc = tsm_err_set(err, TSM_EUSAGE, "csv: %s", tsm_buf_cstr(&message));
    tsm_buf_release(&message);
    tsm_arena_release(&q->arena);
    *q = (struct tsm_csv_questions){0};
    return rc;
}

void tsm_csv_add_as_line(struct tsm_buf *out, struct tsm_str refusal)
{
    struct tsm_str when, options;
    tsm_buf_str(out, tsm_csv_take_cause(&refusal));
    for (size_t n = 0; tsm_csv_take_choice(&refusal, &when, &options);) {
        tsm_buf_puts(out, !options.n ? "" : n++ ? " or" : ": give");
        tsm_buf_str(out, options);
    }
}
