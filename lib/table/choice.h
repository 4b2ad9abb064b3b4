/*
 * table/choice.h: the commands that a refusal offers, one for each possible reading of a table.
 *
 * A reader knows the options that would settle a doubt, and only the program knows its command
 * line. So a message carries further lines behind its cause, and tsm_csv_complain() prints those
 * with options as whole commands. The marks between the parts are no valid UTF-8, so no cell of a
 * table can hold one.
 */
#ifndef TSM_TABLE_CHOICE_H
#define TSM_TABLE_CHOICE_H

#include "base/buf.h"

/* Appends a choice to a message. `when` completes "if ...", as "the day is first". `options` are
 * quoted for a shell, and each has a blank before it. They come after those of the user, so a list
 * must repeat what the user has given. */
void tsm_csv_add_choice(struct tsm_buf *message, const char *when, const char *options);
/* The same for a choice with one option, whose value it quotes. */
void tsm_csv_add_option_choice(struct tsm_buf *message, const char *when, const char *option,
                               struct tsm_str value);
/* Appends a command that writes JSON lines. The user's command follows it, with `options`, and
 * reads them instead of its files. */
void tsm_csv_add_pipe(struct tsm_buf *message, const char *command, const char *options);
/* Appends a line of its own that is no choice, such as a row. */
void tsm_csv_add_detail(struct tsm_buf *message, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/* Takes the cause off the beginning of a message. */
struct tsm_str tsm_csv_take_cause(struct tsm_str *message);
/* Then takes the next choice, or a detail, whose options are empty. False: no whole one is left. */
bool tsm_csv_take_choice(struct tsm_str *message, struct tsm_str *text, struct tsm_str *options);
/* Whether the choice with these options is a pipe, whose text is a command. Takes off the sign. */
bool tsm_csv_take_pipe(struct tsm_str *options);

/* Appends a blank and the value, quoted for a shell. */
void tsm_csv_add_argument(struct tsm_buf *out, struct tsm_str value);
/* Appends " --name value", quoted for a shell. */
void tsm_csv_add_option(struct tsm_buf *out, const char *name, struct tsm_str value);

#endif
