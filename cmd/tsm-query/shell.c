/*
 * tsm-query/shell.c: reads statements, and shows their answers in a pager.
 *
 * A statement may have several lines: it goes on while the parser says that it ends too early. An
 * empty line ends it in any case.
 */
#include "tsm-query/shell.h"

#include <errno.h>
#include <locale.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/job.h"
#include "base/time.h"
#include "base/url.h"
#include "base/utf8.h"
#include "sys/ruler.h"
#include "tsm-query/completer.h"
#include "tsm-query/hint.h"
#include "tsm-query/insert.h"
#include "tsm-query/policy.h"
#include "tsm-query/line_editor.h"
#include "influxql/parser.h"
#include "base/banned.h"

static const char help_text[] =
    "Any InfluxQL: SELECT ..., SHOW MEASUREMENTS, SHOW FIELD KEYS, ...\n"
    "A statement may have several lines; an empty line ends it.\n"
    "\n"
    "  use DB          queries are about this database (or DB.POLICY)\n"
    "  format NAME     table, chart, csv, sheet, tsv, json, jsonl or line\n"
    "  precision UNIT  rfc3339, or numbers: ns, u, ms, s, m, h; also for insert\n"
    "  insert POINT    writes line protocol: insert air,room=hall temperature=21.5\n"
    "                  to another place: insert into [DB.]POLICY POINT\n"
    "  exit            or Ctrl-D\n"
    "\n"
    "Tab completes names, Ctrl-R searches in the history, Ctrl-C ends a query.\n";

struct session {
    struct tsm_shell *shell;
    struct tsm_buf database, rp; /* what use has set */
    struct tsm_completer completer;
};

/* ---- Ctrl-C ---------------------------------------------------------------------------------- */

/* A thread waits for the signal while a query runs: so no handler and no global are needed. */
struct watch {
    struct tsm_shell *shell;
    struct tsm_job thread;
    sigset_t signals, before;
};

static void *watch_signal(void *arg)
{
    struct watch *w = arg;
    static const struct timespec moment = {.tv_nsec = 100000000};
    while (!atomic_load(&w->thread.stop))
        if (sigtimedwait(&w->signals, NULL, &moment) == SIGINT) {
            tsm_control_end(w->shell->control, TSM_END_KILLED);
            atomic_store(w->shell->stop, true);
        }
    return NULL;
}

static void watch_start(struct watch *w, struct tsm_shell *shell)
{
    *w = (struct watch){.shell = shell};
    atomic_store(&shell->control->end, TSM_END_NONE);
    atomic_store(shell->stop, false);
    sigemptyset(&w->signals);
    sigaddset(&w->signals, SIGINT);
    pthread_sigmask(SIG_BLOCK, &w->signals, &w->before);
    (void)tsm_job_start(&w->thread, watch_signal, w, NULL); /* else Ctrl-C waits for the answer */
}

static void watch_end(struct watch *w)
{
    tsm_job_stop(&w->thread);
    pthread_sigmask(SIG_SETMASK, &w->before, NULL);
}

/* ---- answers --------------------------------------------------------------------------------- */

/* $PAGER, or less: it ends by itself when the answer fits the screen. NULL: there is none. */
static FILE *open_pager(void)
{
    const char *pager = getenv("PAGER");
    if (!pager)
        pager = "less";
    if (!*pager || !isatty(STDOUT_FILENO))
        return NULL;
    setenv("LESS", "-FRSX", 0);
    struct tsm_buf command = {0};
    tsm_buf_printf(&command, "command -v %.*s >/dev/null", (int)strcspn(pager, " "), pager);
    FILE *f = system(tsm_buf_cstr(&command)) == 0 ? popen(pager, "we") : NULL;
    tsm_buf_release(&command);
    return f;
}

/* Each line of the text, which may have stored names. */
static void tell(const char *text)
{
    struct tsm_buf shown = {0};
    for (size_t n; *text; text += n + (text[n] != 0)) {
        n = strcspn(text, "\n");
        tsm_utf8_line(&shown, tsm_str(text, n));
        tsm_buf_byte(&shown, '\n');
    }
    fputs(tsm_buf_cstr(&shown), stderr);
    tsm_buf_release(&shown);
}

static int show_message(struct tsm_sink *s, const char *level, const char *text,
                        struct tsm_err *err)
{
    struct tsm_buf shown = {0};
    (void)s, (void)err;
    tsm_buf_printf(&shown, "%s: %s", level, text);
    tell(tsm_buf_cstr(&shown));
    tsm_buf_release(&shown);
    return TSM_OK;
}

static void answer(struct session *s, struct tsm_str text)
{
    struct tsm_shell *shell = s->shell;
    struct tsm_output out;
    struct tsm_err err = {0}, late;
    struct watch w;
    uint64_t rows = 0;
    FILE *pager = open_pager();
    tsm_output_init(&out, pager ? fileno(pager) : STDOUT_FILENO);
    out.escapes = true; /* a pager may hand on what it gets */
    struct tsm_sink *sink = tsm_result_writer_new(&shell->result, &out);
    if (!sink->message)
        sink->message = show_message;
    watch_start(&w, shell);
    struct tsm_buf room = {0};
    struct tsm_str limited = text;
    int rc = shell->names_policy ? tsm_policy_limit(shell->asker, &limited, &room, &err) : TSM_OK;
    if (rc == TSM_OK)
        rc = tsm_ask(shell->asker, limited, shell->result.format == TSM_FORMAT_LINE, sink, &rows,
                     &err);
    tsm_buf_release(&room);
    if (rc == TSM_OK)
        rc = tsm_result_writer_finish(sink, &err);
    else
        tsm_result_writer_free(sink);
    int flushed = tsm_output_flush(&out, &late);
    watch_end(&w);
    if (pager)
        pclose(pager);
    tsm_output_release(&out);
    if (rc != TSM_OK && rc != TSM_EPIPE) {
        tsm_hint_error(shell->asker, &err);
        tell(err.msg);
    } else if (flushed != TSM_OK && flushed != TSM_EPIPE) {
        tell(late.msg);
    } else if (rows == 0) {
        struct tsm_buf hints = {0};
        tsm_hint_names(shell->asker, text, &hints);
        tell(tsm_buf_cstr(&hints));
        tsm_buf_release(&hints);
    }
}

/* ---- commands -------------------------------------------------------------------------------- */

/* Appends the name that the text begins with: in double quotes, or up to one of `ends`. Returns
 * what follows it; NULL: its quotes do not end. */
static const char *take_name(const char *p, const char *ends, struct tsm_buf *name)
{
    if (*p == '"')
        return tsm_name_unquote(p, name);
    tsm_buf_add(name, p, strcspn(p, ends));
    return p + strcspn(p, ends);
}

static void use(struct session *s, struct tsm_str db, struct tsm_str rp)
{
    struct tsm_names dbs;
    struct tsm_err err = {0};
    bool found = false;
    if (tsm_ask_names(s->shell->asker, "SHOW DATABASES", 0, &dbs, &err) == TSM_OK) {
        for (size_t i = 0; i < dbs.n; i++)
            found |= tsm_str_eq(tsm_str_of(dbs.names[i]), db);
        if (!found)
            tsm_err_set(&err, TSM_ENOTFOUND, "database not found: %.*s", (int)db.n, db.p);
    }
    tsm_names_release(&dbs);
    if (!found) {
        tsm_hint_error(s->shell->asker, &err);
        tell(err.msg);
        return;
    }
    tsm_buf_reset(&s->database);
    tsm_buf_str(&s->database, db);
    tsm_buf_reset(&s->rp);
    tsm_buf_str(&s->rp, rp);
    s->shell->asker->options.database = tsm_buf_view(&s->database);
    s->shell->asker->options.rp = tsm_buf_view(&s->rp);
    s->shell->names_policy = true;
    tsm_completer_forget(&s->completer);
}

/* Whether the text is DB or DB.POLICY. */
static bool use_named(struct session *s, const char *text)
{
    struct tsm_buf db = {0}, rp = {0};
    const char *p = take_name(text + strspn(text, " \t"), ".; \t", &db);
    if (p && *p == '.')
        p = take_name(p + 1, "; \t", &rp);
    bool named = p && db.len && (p += strspn(p, " \t"), !*p || *p == ';');
    if (named)
        use(s, tsm_buf_view(&db), tsm_buf_view(&rp));
    tsm_buf_release(&db);
    tsm_buf_release(&rp);
    return named;
}

/* Returns the text after a leading keyword and its blanks, or NULL if the keyword is not there. */
static const char *after_keyword(const char *text, const char *keyword)
{
    text += strspn(text, " \t");
    size_t n = strcspn(text, " \t");
    if (n != strlen(keyword) || strncasecmp(text, keyword, n) != 0)
        return NULL;
    return text + n + strspn(text + n, " \t");
}

/* The text is [INTO [DB.]POLICY] POINT. As in influx, INTO holds only for this point. */
static void insert(struct tsm_shell *shell, const char *text)
{
    struct tsm_insert in = {.database = shell->asker->options.database,
                            .rp = shell->asker->options.rp,
                            .unit = shell->insert_unit ? shell->insert_unit : 1};
    struct tsm_buf first = {0}, second = {0};
    struct tsm_err err = {0};
    struct watch w;
    const char *target = after_keyword(text, "into");
    if (target) {
        text = take_name(target, ". \t", &first);
        in.rp = tsm_buf_view(&first);
        if (text && *text == '.') {
            text = take_name(text + 1, " \t", &second);
            in.database = tsm_buf_view(&first);
            in.rp = tsm_buf_view(&second);
        }
        if (!text || !strspn(text, " \t"))
            text = "";
    }
    in.line = tsm_str_trim(tsm_str_of(text));
    watch_start(&w, shell);
    int rc = tsm_insert_run(shell->asker, &in, &err);
    watch_end(&w);
    if (rc != TSM_OK) {
        tsm_hint_error(shell->asker, &err);
        tell(err.msg);
    }
    tsm_buf_release(&first);
    tsm_buf_release(&second);
}

/* Whether the line was one of ours. *done: the shell ends. */
static bool command(struct session *s, const char *line, bool *done)
{
    struct tsm_result_options *o = &s->shell->result;
    char name[16] = "", argument[256] = "", more[2] = "";
    int n = sscanf(line, " %15[a-zA-Z] %255[^; \t] %1[^; \t]", name, argument, more);
    const char *unit = strcasecmp(argument, "rfc3339") == 0 ? "rfc3339" : argument;
    if (n == 1 && (strcasecmp(name, "exit") == 0 || strcasecmp(name, "quit") == 0))
        *done = true;
    else if (n == 1 && strcasecmp(name, "help") == 0)
        fputs(help_text, stdout);
    else if (n >= 2 && strcasecmp(name, "use") == 0)
        return use_named(s, strcasestr(line, "use") + strlen("use"));
    else if (n == 2 && strcasecmp(name, "format") == 0) {
        if (!tsm_format_by_name(tsm_str_of(argument), &o->format))
            fprintf(stderr, "no format '%s'\n", argument);
    } else if (n == 2 && strcasecmp(name, "precision") == 0) {
        if (strcmp(unit, "rfc3339") == 0 || tsm_precision_unit(tsm_str_of(unit)))
            o->epoch_unit = s->shell->insert_unit = tsm_precision_unit(tsm_str_of(unit));
        else
            fprintf(stderr, "no precision '%s'\n", argument);
    } else
        return false;
    return true;
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Whether the parser wants more, and the last line was not empty. */
static bool goes_on(const struct tsm_buf *text, bool empty)
{
    struct tsm_ast ast = {0};
    struct tsm_err err = {0};
    int rc = tsm_parse_query(tsm_buf_view(text), &ast, &err);
    tsm_ast_release(&ast);
    return rc == TSM_EPARSE && !empty &&
           (strstr(err.msg, "found EOF") || strstr(err.msg, "found BADSTRING"));
}

static enum tsm_line_end read_statement(struct session *s, struct tsm_line_editor *e,
                                        struct tsm_buf *text, bool *done)
{
    struct tsm_buf prompt = {0};
    const struct tsm_str db = s->shell->asker->options.database;
    if (db.n)
        tsm_utf8_line(&prompt, db);
    tsm_buf_puts(&prompt, "> ");
    enum tsm_line_end end = TSM_LINE_READ;
    for (bool first = true;; first = false) {
        struct tsm_buf line = {0};
        end = tsm_line_editor_read(e, tsm_buf_cstr(&prompt), &line);
        bool empty = strspn(tsm_buf_cstr(&line), " \t") == line.len;
        if (text->len)
            tsm_buf_byte(text, '\n');
        tsm_buf_str(text, tsm_buf_view(&line));
        tsm_buf_release(&line);
        if (end != TSM_LINE_READ || (first && empty))
            break;
        if (first && command(s, tsm_buf_cstr(text), done)) {
            tsm_line_editor_remember(e, tsm_buf_cstr(text));
            tsm_buf_reset(text);
            break;
        }
        if (!goes_on(text, empty))
            break;
        if (first) {
            struct tsm_ruler ruler = {0};
            size_t n = tsm_ruler_width(&ruler, tsm_buf_view(&prompt));
            tsm_ruler_release(&ruler);
            tsm_buf_reset(&prompt);
            tsm_buf_printf(&prompt, "%*s", (int)n, "> ");
        }
    }
    tsm_buf_release(&prompt);
    return end;
}

/* On one line; passwords are not kept. */
static void remember(struct tsm_line_editor *e, struct tsm_buf *text)
{
    char *line = tsm_strdup(tsm_buf_cstr(text));
    for (char *p = line; *p; p++)
        if (*p == '\n')
            *p = ' ';
    struct tsm_buf shown = {0};
    tsm_url_redact_text(&shown, tsm_str_of(line));
    if (!strcasestr(line, "password") && strcmp(tsm_buf_cstr(&shown), line) == 0)
        tsm_line_editor_remember(e, line);
    tsm_buf_release(&shown);
    tsm_free(line);
}

int tsm_shell_run(struct tsm_shell *shell, struct tsm_err *err)
{
    struct session s = {.shell = shell, .completer = {.asker = shell->asker}};
    struct tsm_buf history = {0}, text = {0};
    const char *home = getenv("HOME"), *file = getenv("TSM_HISTORY");
    (void)err;
    /* For the editor. Without a locale, as in a container, it would drop all but ASCII. */
    const char *locale = setlocale(LC_CTYPE, "");
    if (!locale || strcmp(locale, "C") == 0)
        setlocale(LC_CTYPE, "C.UTF-8");
    signal(SIGPIPE, SIG_IGN); /* a pager may end early */
    if (file && *file)
        tsm_buf_puts(&history, file);
    else if (!file && home)
        tsm_buf_printf(&history, "%s/.tsm_history", home);
    struct tsm_line_editor *e = tsm_line_editor_new(history.len ? tsm_buf_cstr(&history) : NULL,
                                                    tsm_complete, &s.completer);
    printf("%s; 'help' tells more, 'exit' ends\n", shell->place);
    for (bool done = false; !done;) {
        tsm_buf_reset(&text);
        enum tsm_line_end end = read_statement(&s, e, &text, &done);
        if (end == TSM_LINE_EOF)
            break;
        if (end == TSM_LINE_INTERRUPTED || strspn(tsm_buf_cstr(&text), " \t\n;") == text.len)
            continue;
        remember(e, &text);
        const char *point = after_keyword(tsm_buf_cstr(&text), "insert");
        if (point)
            insert(shell, point);
        else
            answer(&s, tsm_buf_view(&text));
        tsm_completer_forget(&s.completer); /* it may have made or dropped some */
    }
    tsm_line_editor_free(e);
    tsm_completer_forget(&s.completer);
    tsm_buf_release(&s.database);
    tsm_buf_release(&s.rp);
    tsm_buf_release(&history);
    tsm_buf_release(&text);
    return TSM_OK;
}
