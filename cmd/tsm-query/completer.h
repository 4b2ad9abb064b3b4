/* tsm-query/completer.h: what Tab does in the shell: keywords, and names with the quotes that they
 * need. */
#ifndef TSM_CMD_QUERY_COMPLETER_H
#define TSM_CMD_QUERY_COMPLETER_H

#include "base/names.h"
#include "cli/asker.h"
#include "tsm-query/line_editor.h"

/* Zeroed, but for the asker. */
struct tsm_completer {
    struct tsm_asker *asker;
    bool known; /* names have been asked for */
    struct tsm_name_set
        names; /* databases, and the measurements, fields and tags of the present one */
    struct tsm_arena texts;
};

/* A tsm_complete_fn, whose context is a completer. */
void tsm_complete(void *completer, const char *text, struct tsm_completion *out);
/* Frees the names. The next completion asks for them again. */
void tsm_completer_forget(struct tsm_completer *c);

/* Appends the text between the quote at p and the next one, without its escapes. Returns what
 * follows that quote; NULL: there is none. */
const char *tsm_name_unquote(const char *p, struct tsm_buf *name);

#endif
