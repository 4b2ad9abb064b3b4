/* tsm-query/line_editor.c: libedit's functions, found when they are needed. */
#include "tsm-query/line_editor.h"

#include <errno.h>
#include <histedit.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>
#include <wchar.h>

#include "base/alloc.h"
#include "base/sort.h"
#include "result/cell_text.h"
#include "sys/dlopen_note.h"
#include "sys/functions.h"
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

/* On request, most terminals put marks around pasted text ("bracketed paste"). With the others, a
 * paste is recognized by text that follows a line's end faster than anyone types. */
#define MARKS_ON "\033[?2004h"
#define MARKS_OFF "\033[?2004l"
#define PASTE_BEGIN "\033[200~"
#define PASTE_END "\033[201~"

enum { HISTORY_LINES = 1000, MARK_LENGTH = sizeof PASTE_END - 1, PASTE_GAP_MS = 20 };

struct tsm_line_editor {
    /* The functions come first, as load() fills the struct from its start. */
#define X(name) typeof(name) *name; /* NOLINT(bugprone-macro-parentheses) */
    FUNCTIONS(X)
#undef X
    EditLine *line; /* NULL: without libedit */
    History *past;
    char *file;
    const char *prompt;
    tsm_complete_fn *complete;
    void *ctx;
    bool interrupted;
    struct tsm_buf keys; /* bytes from the terminal */
    size_t taken;        /* how many of them are used up */
    bool ended;          /* the terminal will send no more */
    bool in_paste;       /* between the two marks */
    bool continues;      /* the last line did not end its input */
};

static bool load(struct tsm_line_editor *e)
{
#define X(name) #name,
    static const char *const names[] = {FUNCTIONS(X)};
#undef X
    return tsm_functions_load(SONAME, names, sizeof names / sizeof *names, e,
                              "lines cannot be edited", NULL) == TSM_OK;
}

/* ---- keys and pastes ------------------------------------------------------------------------- */

/* Waits up to `ms` (-1: for ever) for more keys, and returns whether some came. */
static bool receive(struct tsm_line_editor *e, int ms)
{
    struct pollfd terminal = {.fd = STDIN_FILENO, .events = POLLIN};
    if (e->taken == e->keys.len)
        e->taken = e->keys.len = 0;
    if (e->ended || TEMP_FAILURE_RETRY(poll(&terminal, 1, ms)) <= 0)
        return false;
    ssize_t n = TEMP_FAILURE_RETRY(read(STDIN_FILENO, tsm_buf_room(&e->keys, BUFSIZ), BUFSIZ));
    e->ended = n <= 0;
    e->keys.len += e->ended ? 0 : (size_t)n;
    return !e->ended;
}

static const char *waiting_keys(struct tsm_line_editor *e)
{
    return tsm_buf_cstr(&e->keys) + e->taken;
}

/* Takes the next byte that is not part of a mark. Returns false at the end of the input. */
static bool next_byte(struct tsm_line_editor *e, char *byte)
{
    while (e->taken < e->keys.len || receive(e, -1)) {
        if (receive(e, 0)) /* What is left to the terminal would be echoed between two lines. */
            continue;
        size_t n = strnlen(waiting_keys(e), MARK_LENGTH);
        bool mark = n && memcmp(waiting_keys(e), e->in_paste ? PASTE_END : PASTE_BEGIN, n) == 0;
        if (mark && n == MARK_LENGTH) {
            e->in_paste = !e->in_paste;
            e->taken += n;
        } else if (!mark || !receive(e, n > 1 || e->in_paste ? -1 : PASTE_GAP_MS)) {
            *byte = (char)e->keys.data[e->taken++];
            if (*byte)
                return true;
        }
    }
    return false;
}

/* Whether more text belongs to the line that has just ended. */
static bool text_follows(struct tsm_line_editor *e)
{
    struct termios mode;
    if (!*waiting_keys(e) && !receive(e, 0) && tcgetattr(STDIN_FILENO, &mode) == 0) {
        /* In canonical mode, a last line without a newline would stay hidden. */
        struct termios raw = mode;
        raw.c_lflag &= ~(tcflag_t)(e->line ? ICANON | ECHO | ISIG : ICANON | ISIG);
        tcsetattr(STDIN_FILENO, TCSANOW, &raw);
        receive(e, PASTE_GAP_MS);
        tcsetattr(STDIN_FILENO, TCSANOW, &mode);
    }
    return e->in_paste || (*waiting_keys(e) && *waiting_keys(e) != CEOF);
}

static bool is_pasting(struct tsm_line_editor *e)
{
    const char *end = strpbrk(waiting_keys(e), "\r\n");
    return e->in_paste || (e->continues && *waiting_keys(e)) || (end && end[1]);
}

/* ---- what libedit calls ---------------------------------------------------------------------- */

/* libedit gives its callbacks no context: the editor that reads on this thread. */
static thread_local struct tsm_line_editor *reading;

static char *give_prompt(EditLine *line)
{
    (void)line;
    return (char *)reading->prompt;
}

/* Bytes that are no character in the locale are skipped, as libedit's own reader does. */
static int give_key(EditLine *line, wchar_t *key)
{
    mbstate_t state = {0};
    (void)line;
    for (char byte; next_byte(reading, &byte);) {
        size_t n = mbrtowc(key, &byte, 1, &state);
        if (n == (size_t)-1) { /* It may still begin the next character. */
            state = (mbstate_t){0};
            n = mbrtowc(key, &byte, 1, &state);
        }
        if (n == 1)
            return 1;
    }
    return 0;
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
    (void)fflush(stdout);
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
    if (is_pasting(e))
        return e->el_insertstr(line, "\t") == 0 ? CC_REFRESH : CC_ERROR;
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
    e->el_set(e->line, EL_GETCFN, give_key);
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
    tsm_buf_release(&e->keys);
    tsm_free(e->file);
    tsm_free(e);
}

static enum tsm_line_end read_plainly(struct tsm_line_editor *e, struct tsm_buf *line)
{
    if (!e->continues) /* Otherwise the terminal has already echoed the line. */
        fputs(e->prompt, stdout);
    (void)fflush(stdout);
    for (char byte; next_byte(e, &byte) && byte != CEOF; tsm_buf_byte(line, (uint8_t)byte))
        if (byte == '\n' || byte == CINTR)
            return byte == CINTR ? TSM_LINE_INTERRUPTED : TSM_LINE_READ;
    return TSM_LINE_EOF;
}

static enum tsm_line_end read_edited(struct tsm_line_editor *e, struct tsm_buf *line)
{
    int n = 0;
    reading = e;
    e->interrupted = false;
    const char *text = e->el_gets(e->line, &n);
    if (e->interrupted) {
        puts("^C");
        return TSM_LINE_INTERRUPTED;
    }
    if (!text || n <= 0 || text[n - 1] != '\n')
        return TSM_LINE_EOF;
    tsm_buf_add(line, text, (size_t)n - 1);
    return TSM_LINE_READ;
}

enum tsm_line_end tsm_line_editor_read(struct tsm_line_editor *e, const char *prompt,
                                       const char *next_prompt, struct tsm_buf *text)
{
    const char *terminal = getenv("TERM");
    const bool marks = e->line && terminal && strcmp(terminal, "dumb") != 0;
    enum tsm_line_end end;
    fputs(marks ? MARKS_ON : "", stdout);
    do {
        e->prompt = e->continues ? next_prompt : prompt;
        end = e->line ? read_edited(e, text) : read_plainly(e, text);
        tsm_buf_byte(text, '\n');
        e->continues = end == TSM_LINE_READ && text_follows(e);
    } while (e->continues);
    if (e->in_paste) /* Ctrl-C within a paste also discards its rest. */
        e->taken = e->keys.len;
    e->in_paste = false;
    fputs(marks ? MARKS_OFF : "", stdout);
    (void)fflush(stdout);
    return end;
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
