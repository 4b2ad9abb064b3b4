/* table/choice.c: each further line of a message is MARK, its text, MARK, its options, MARK. */
#include "table/choice.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/banned.h"

#define MARK "\xff\n"

void tsm_csv_add_argument(struct tsm_buf *out, struct tsm_str value)
{
    static const char safe[] = "%+,-./:=@_";
    bool plain = value.n > 0;
    for (size_t i = 0; i < value.n; i++) {
        char c = value.p[i];
        plain &= ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || (c >= '0' && c <= '9') ||
                 memchr(safe, c, sizeof safe - 1);
    }
    tsm_buf_puts(out, plain ? " " : " '");
    for (size_t i = 0; i < value.n; i++) {
        if (value.p[i] == '\'')
            tsm_buf_puts(out, "'\\''");
        else
            tsm_buf_byte(out, (uint8_t)value.p[i]);
    }
    tsm_buf_puts(out, plain ? "" : "'");
}

void tsm_csv_add_option(struct tsm_buf *out, const char *name, struct tsm_str value)
{
    tsm_buf_printf(out, " --%s", name);
    tsm_csv_add_argument(out, value);
}

void tsm_csv_add_choice(struct tsm_buf *message, const char *when, const char *options)
{
    tsm_buf_printf(message, MARK "%s" MARK "%s" MARK, when, options);
}

void tsm_csv_add_option_choice(struct tsm_buf *message, const char *when, const char *option,
                               struct tsm_str value)
{
    struct tsm_buf options = {0};
    tsm_csv_add_option(&options, option, value);
    tsm_csv_add_choice(message, when, tsm_buf_cstr(&options));
    tsm_buf_release(&options);
}

void tsm_csv_add_pipe(struct tsm_buf *message, const char *command, const char *options)
{
    tsm_buf_printf(message, MARK "%s" MARK "|%s" MARK, command, options);
}

bool tsm_csv_take_pipe(struct tsm_str *options)
{
    const bool pipe = tsm_str_starts(*options, TSM_STR("|"));
    if (pipe)
        *options = tsm_str(options->p + 1, options->n - 1);
    return pipe;
}

void tsm_csv_add_detail(struct tsm_buf *message, const char *fmt, ...)
{
    char text[500];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    tsm_csv_add_choice(message, text, "");
}

/* Takes the text before the next mark, and that mark. */
static bool take_part(struct tsm_str *message, struct tsm_str *part)
{
    const char *mark = message->n ? memmem(message->p, message->n, MARK, strlen(MARK)) : NULL;
    if (!mark)
        return false;
    *part = tsm_str(message->p, (size_t)(mark - message->p));
    *message = tsm_str(mark + strlen(MARK), message->n - part->n - strlen(MARK));
    return true;
}

struct tsm_str tsm_csv_take_cause(struct tsm_str *message)
{
    struct tsm_str rest = *message, cause = *message;
    (void)take_part(&rest, &cause);
    *message = tsm_str(message->p + cause.n, message->n - cause.n);
    return cause;
}

bool tsm_csv_take_choice(struct tsm_str *message, struct tsm_str *text, struct tsm_str *options)
{
    struct tsm_str cause;
    return take_part(message, &cause) && take_part(message, text) && take_part(message, options);
}
