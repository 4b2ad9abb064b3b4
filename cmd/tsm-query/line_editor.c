/* tsm-query/line_editor.c: libedit's functions, found when they are needed. */
#include "tsm-query/line_editor.h"

#include <dlfcn.h>
#include <histedit.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/sort.h"
#include "result/cell_text.h"
#include "sys/dlopen_note.h"
#include "sys/ruler.h"
#include "base/banned.h"

#define SONAME "libedit.so.2"
TSM_DLOPEN_NOTE("shell", "editing and history in a shell", SONAME);

#define FUNCTIONS(X) \
    X(el_deletestr)  \
    X(el_end)        \
    X(el_gets)       \
    X(el_init)       \
    X(el_insertstr)  \
    X(el_line)       \
    X(el_set)        \
    X(el_source)     \
    X(history)       \
    X(history_end)   \
    X(history_init)

enum { HISTORY_LINES = 1000 };

struct tsm_line_editor {
#define X(name) __typeof__(name) *name;
    FUNCTIONS(X)
#undef X
    EditLine *line; /* NULL: without libedit */
    History *past;
    char *file;
    const char *prompt;
    tsm_complete_fn *complete;
    void *ctx;
    bool interrupted;
};

static bool load(struct tsm_line_editor *e)
{
    void *library = dlopen(SONAME, RTLD_NOW | RTLD_NODELETE);
    if (!library)
        return false;
    bool complete = true;
    void *function;
#define X(name)                       \
    function = dlsym(library, #name); \
    complete = complete && function;  \
    memcpy(&e->name, &function, sizeof function);
    FUNCTIONS(X)
#undef X
    dlclose(library);
    return complete;
}

/* ---- what libedit calls ---------------------------------------------------------------------- */

/* libedit gives its callbacks no context: the editor that reads on this thread. */
static _Thread_local struct tsm_line_editor *reading;

static char *give_prompt(EditLine *line)
{
    (void)line;
    return (char *)reading->prompt;
}

static unsigned char interrupt(EditLine *line, int key)
{
    (void)line, (void)key;
    reading->interrupted = true;
    return CC_NEWLINE;
}

static int compare_words(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Sets `shown`, and returns its width. */
static size_t show_word(struct tsm_ruler *ruler, const char *word, struct tsm_buf *shown)
{
    tsm_buf_reset(shown);
    tsm_printable(shown, tsm_str_of(word));
    return tsm_ruler_width(ruler, tsm_buf_view(shown));
}

/* The choices in columns, as wide as the terminal. */
static void list_choices(struct tsm_completion *c)
{
    struct winsize size = {0};
    struct tsm_ruler ruler = {0};
    struct tsm_buf shown = {0};
    size_t longest = 0,
           width = ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col ? size.ws_col : 80;
    tsm_sort(c->choices, c->n, sizeof *c->choices, compare_words);
    for (size_t i = 0; i < c->n; i++) {
        size_t cells = show_word(&ruler, c->choices[i], &shown);
        longest = cells > longest ? cells : longest;
    }
    size_t columns = width / (longest + 2) ? width / (longest + 2) : 1,
           rows = (c->n + columns - 1) / columns;
    putchar('\n');
    for (size_t row = 0; row < rows; row++) {
        for (size_t i = row; i < c->n; i += rows) {
            size_t pad = longest + 2 - show_word(&ruler, c->choices[i], &shown);
            printf("%s%*s", tsm_buf_cstr(&shown), i + rows < c->n ? (int)pad : 0, "");
        }
        putchar('\n');
    }
    fflush(stdout);
    tsm_buf_release(&shown);
    tsm_ruler_release(&ruler);
}

static unsigned char complete(EditLine *line, int key)
{
    struct tsm_line_editor *e = reading;
    struct tsm_completion c = {0};
    const LineInfo *info = e->el_line(line);
    struct tsm_buf text = {0};
    unsigned char result = CC_ERROR;
    (void)key;
    tsm_buf_add(&text, info->buffer, (size_t)(info->cursor - info->buffer));
    e->complete(e->ctx, tsm_buf_cstr(&text), &c);
    if (c.text.len) {
        /* libedit counts characters, not bytes. */
        e->el_deletestr(line, (int)mbstowcs(NULL, tsm_buf_cstr(&text) + c.start, 0));
        e->el_insertstr(line, tsm_buf_cstr(&c.text));
        result = CC_REFRESH;
    } else if (c.n) {
        list_choices(&c);
        result = CC_REDISPLAY;
    }
    tsm_free(c.choices);
    tsm_buf_release(&c.text);
    tsm_buf_release(&text);
    return result;
}

/* ---- the editor ------------------------------------------------------------------------------ */

static void start(struct tsm_line_editor *e)
{
    HistEvent event;
    e->line = e->el_init("tsmkit", stdin, stdout, stderr);
    if (!e->line)
        return;
    e->past = e->history_init();
    e->history(e->past, &event, H_SETSIZE, HISTORY_LINES);
    e->history(e->past, &event, H_SETUNIQUE, 1);
    if (e->file)
        e->history(e->past, &event, H_LOAD, e->file);
    e->el_set(e->line, EL_PROMPT, give_prompt);
    e->el_set(e->line, EL_EDITOR, "emacs");
    e->el_set(e->line, EL_HIST, e->history, e->past);
    e->el_set(e->line, EL_ADDFN, "tsm-complete", "complete a word", complete);
    e->el_set(e->line, EL_ADDFN, "tsm-interrupt", "give up the line", interrupt);
    e->el_set(e->line, EL_BIND, "^I", "tsm-complete", NULL);
    e->el_set(e->line, EL_BIND, "^R", "em-inc-search-prev", NULL);
    e->el_source(e->line, NULL); /* ~/.editrc */
    /* While a line is edited Ctrl-C is a key; else it is a signal. */
    e->el_set(e->line, EL_SETTY, "-d", "-isig", NULL);
    e->el_set(e->line, EL_BIND, "^C", "tsm-interrupt", NULL);
}

struct tsm_line_editor *tsm_line_editor_new(const char *history, tsm_complete_fn *complete_fn,
                                            void *ctx)
{
    struct tsm_line_editor *e = tsm_calloc(1, sizeof *e);
    e->file = history ? tsm_strdup(history) : NULL;
    e->complete = complete_fn;
    e->ctx = ctx;
    if (load(e))
        start(e);
    return e;
}

void tsm_line_editor_free(struct tsm_line_editor *e)
{
    if (!e)
        return;
    if (e->line) {
        e->history_end(e->past);
        e->el_end(e->line);
    }
    tsm_free(e->file);
    tsm_free(e);
}

static enum tsm_line_end read_plainly(const char *prompt, struct tsm_buf *line)
{
    char *text = NULL;
    size_t size = 0;
    printf("%s", prompt);
    fflush(stdout);
    ssize_t n = getline(&text, &size, stdin);
    if (n > 0)
        tsm_buf_add(line, text, (size_t)n - (text[n - 1] == '\n'));
    bool interrupted = n < 0 && !feof(stdin);
    clearerr(stdin);
    free(text);
    return n >= 0 ? TSM_LINE_READ : interrupted ? TSM_LINE_INTERRUPTED : TSM_LINE_EOF;
}

enum tsm_line_end tsm_line_editor_read(struct tsm_line_editor *e, const char *prompt,
                                       struct tsm_buf *line)
{
    int n = 0;
    if (!e->line)
        return read_plainly(prompt, line);
    reading = e;
    e->prompt = prompt;
    e->interrupted = false;
    const char *text = e->el_gets(e->line, &n);
    if (e->interrupted) {
        puts("^C");
        return TSM_LINE_INTERRUPTED;
    }
    if (!text || n <= 0)
        return TSM_LINE_EOF;
    tsm_buf_add(line, text, (size_t)n - (text[n - 1] == '\n'));
    return TSM_LINE_READ;
}

void tsm_line_editor_remember(struct tsm_line_editor *e, const char *text)
{
    HistEvent event;
    if (!e->line)
        return;
    e->history(e->past, &event, H_ENTER, text);
    if (e->file)
        e->history(e->past, &event, H_SAVE, e->file); /* only the user can read it */
}
