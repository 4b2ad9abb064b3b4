/* cli/options.c: the option table at work: arguments, environment, help. The configuration file is
 * in cli/config.c. */
#include "cli/options.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/url.h"
#include "base/utf8.h"
#include "format/reason.h"
#include "sys/bus_error.h"
#include "cli/config.h"
#include "cli/help.h"
#include "cli/option_hint.h"
#include "cli/option_value.h"
#include "sys/curl_library.h"
#include "sys/machine.h"
#include "base/banned.h"

enum { MESSAGE_MAX = 8192 };
enum { TOOL_MB = 512, TOOL_LEAST_MB = 32 };
enum { OPT_HELP = 0x1000, OPT_VERSION, OPT_TABLE, OPT_FIRST };

void tsm_complain_list(const struct tsm_program *p, const char *fmt, va_list ap)
{
    char text[MESSAGE_MAX];
    struct tsm_buf line = {0};
    vsnprintf(text, sizeof text, fmt, ap);
    tsm_utf8_line(&line, tsm_str_of(text));
    fprintf(stderr, "%s: %s\n", p->name, tsm_buf_cstr(&line));
    tsm_buf_release(&line);
}

void tsm_complain(const struct tsm_program *p, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    tsm_complain_list(p, fmt, ap);
    va_end(ap);
}

void tsm_usage(const struct tsm_program *p, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    tsm_complain_list(p, fmt, ap);
    va_end(ap);
    fprintf(stderr, "try '%s --help'\n", p->name);
    exit(TSM_EXIT_USAGE);
}

void tsm_option_idle(const struct tsm_program *p, const char *name, const char *why)
{
    for (size_t i = 0; i < p->noptions && i < TSM_OPTIONS_MAX && !p->common->quiet; i++)
        if (p->common->named[i] && strcmp(p->options[i].name, name) == 0)
            tsm_complain(p, "warning: option --%s has no effect: %s", name, why);
}

void tsm_options_warn_unused(const struct tsm_program *p, const char *command)
{
    for (size_t i = 0; i < p->noptions && i < TSM_OPTIONS_MAX; i++)
        if (p->common->typed[i] && !tsm_option_applies(&p->options[i], command))
            tsm_option_idle(p, p->options[i].name,
                            tsm_arena_printf(&p->common->texts, "'%s' does not use it", command));
}

static void note_named(const struct tsm_program *p, const struct tsm_option *o)
{
    if (o - p->options < TSM_OPTIONS_MAX)
        p->common->named[o - p->options] = true;
    tsm_option_note_given(p, o);
}

int tsm_exit_status(int code, const struct tsm_err *err)
{
    int reason = code == TSM_EQUERY && err ? err->reason : TSM_REASON_NONE;
    if (tsm_is_passing(code) || reason == TSM_REASON_GROUP_AWAY)
        return TSM_EXIT_LATER;
    switch (reason == TSM_REASON_INCOMPLETE ? TSM_ECORRUPT : code) {
    case TSM_OK:
        return TSM_EXIT_OK;
    case TSM_EUSAGE:
    case TSM_EPARSE:
        return TSM_EXIT_USAGE;
    case TSM_ECORRUPT:
        return TSM_EXIT_CORRUPT;
    default:
        return TSM_EXIT_FAILED;
    }
}

void tsm_new_data_expect(const struct tsm_program *p)
{
    struct tsm_common *c = p->common;
    c->data_absent = !c->host && c->data && access(c->data, F_OK) != 0;
}

void tsm_new_data_tell(const struct tsm_program *p)
{
    struct tsm_common *c = p->common;
    char path[PATH_MAX];
    if (!c->data_absent || c->quiet || !realpath(c->data, path))
        return;
    c->data_absent = false;
    bool chosen = c->given[tsm_option_find(p, "data") - p->options];
    /* With --summary a script reads stderr as JSON. */
    if (c->verbose || isatty(STDERR_FILENO) || (!chosen && !c->summary))
        tsm_complain(p, "created data directory '%s'%s", path,
                     chosen ? "" : "; -d names another, -H a server");
}

unsigned tsm_jobs(const struct tsm_program *p)
{
    return p->common->jobs ? (unsigned)p->common->jobs : tsm_cpu_count();
}

uint64_t tsm_tool_memory(void)
{
    uint64_t bytes = (uint64_t)TOOL_MB << 20;
    tsm_memory_fit(&bytes, 2, TOOL_LEAST_MB);
    return bytes;
}

/* ---- help ------------------------------------------------------------------------------------ */

static void print_table(const struct tsm_program *p)
{
    for (size_t i = 0; i < p->noptions; i++) {
        const struct tsm_option *o = &p->options[i];
        bool words = o->choices && tsm_option_takes_words(o);
        printf("%s\t%c\t%s\t%s\n", o->name, o->letter ? o->letter : '-',
               o->argument ? o->argument : "-", words ? o->choices : "-");
    }
    printf("help\th\t-\t-\nversion\tV\t-\t-\n");
}

[[noreturn]] static void finish_stdout(const struct tsm_program *p)
{
    if (fflush(stdout) != 0 || ferror(stdout) || fclose(stdout) != 0) {
        tsm_complain(p, "write standard output: %m");
        exit(TSM_EXIT_FAILED);
    }
    exit(TSM_EXIT_OK);
}

/* ---- parsing --------------------------------------------------------------------------------- */

struct getopt_tables {
    struct tsm_buf letters;
    struct option *longs;
    struct tsm_arena names;
};

static bool is_newer(const struct tsm_program *p, const char *name)
{
    for (size_t i = 0; p->newer[i]; i++)
        if (strcmp(p->newer[i], name) == 0)
            return true;
    return false;
}

/* Adds a row for each beginning of a newer name that stands for just one older option. */
static void keep_abbreviations(const struct tsm_program *p, struct getopt_tables *t, size_t rows)
{
    size_t n = rows, cap = rows + 1;
    for (const char *const *name = p->newer; name && *name; name++)
        for (size_t len = 1; (*name)[len]; len++) {
            size_t matches = 0, row = 0;
            for (size_t i = 0; i < rows; i++)
                if (strncmp(t->longs[i].name, *name, len) == 0 && !is_newer(p, t->longs[i].name)) {
                    matches++;
                    row = i;
                }
            if (matches != 1)
                continue;
            TSM_GROW(t->longs, n + 2, cap);
            t->longs[n] = t->longs[row];
            t->longs[n++].name = tsm_arena_str(&t->names, tsm_str(*name, len)).p;
            t->longs[n] = (struct option){0};
        }
}

static struct getopt_tables make_tables(const struct tsm_program *p)
{
    struct getopt_tables t = {0};
    t.longs = tsm_calloc(p->noptions + 4, sizeof *t.longs);
    tsm_buf_puts(&t.letters, ":hV");
    for (size_t i = 0; i < p->noptions; i++) {
        const struct tsm_option *o = &p->options[i];
        bool takes = o->kind != TSM_OPT_FLAG;
        t.longs[i] = (struct option){o->name, takes ? required_argument : no_argument, NULL,
                                     OPT_FIRST + (int)i};
        if (o->letter)
            tsm_buf_printf(&t.letters, "%c%s", o->letter, takes ? ":" : "");
    }
    tsm_buf_cstr(&t.letters);
    t.longs[p->noptions] = (struct option){"help", no_argument, NULL, OPT_HELP};
    t.longs[p->noptions + 1] = (struct option){"version", no_argument, NULL, OPT_VERSION};
    t.longs[p->noptions + 2] = (struct option){"help-options", no_argument, NULL, OPT_TABLE};
    keep_abbreviations(p, &t, p->noptions + 3);
    return t;
}

static const struct tsm_option *find_option(const struct tsm_program *p, int c)
{
    if (c >= OPT_FIRST)
        return &p->options[c - OPT_FIRST];
    for (size_t i = 0; i < p->noptions; i++)
        if (p->options[i].letter && p->options[i].letter == c)
            return &p->options[i];
    return NULL;
}

/* What getopt_long() found wrong. */
static int wrong_argument(const struct tsm_program *p, int c, char *const *argv,
                          struct tsm_err *err)
{
    const char *text = argv[optind - 1];
    struct tsm_buf hint = {0};
    if (c == ':')
        return tsm_err_set(err, TSM_EUSAGE, "option '%s' needs an argument", text);
    if (optopt && optopt < OPT_HELP)
        return tsm_err_set(err, TSM_EUSAGE, "unknown option '-%c'", optopt);
    if (optopt)
        return tsm_err_set(err, TSM_EUSAGE, "option '%s' takes no argument", tsm_shown(text).text);
    tsm_option_hint(p, text + 2, &hint);
    tsm_err_set(err, TSM_EUSAGE, "unknown option '%.*s'%s", (int)strcspn(text, "="), text,
                tsm_buf_cstr(&hint));
    tsm_buf_release(&hint);
    return TSM_EUSAGE;
}

/* The command may follow, so the remaining arguments are read, but not checked. */
[[noreturn]] static void give_help(const struct tsm_program *p, int argc, char **argv,
                                   const struct getopt_tables *t, bool brief)
{
    for (int c; (c = getopt_long(argc, argv, (const char *)t->letters.data, t->longs, NULL)) != -1;)
        if (c >= OPT_FIRST && c - OPT_FIRST < TSM_OPTIONS_MAX)
            p->common->typed[c - OPT_FIRST] = true;
    tsm_help_print(p, optind < argc ? argv[optind] : NULL, brief);
    finish_stdout(p);
}

/* One pass over the arguments. With `only`, just that option is set and faults are left to the full
 * pass. */
static int parse_arguments(const struct tsm_program *p, int argc, char **argv,
                           const struct getopt_tables *t, const struct tsm_option *only,
                           struct tsm_err *err)
{
    opterr = 0;
    optind = 0; /* makes getopt start afresh, permutation included */
    bool *given = tsm_calloc(p->noptions, sizeof *given);
    int c, rc = TSM_OK;
    while (rc == TSM_OK &&
           (c = getopt_long(argc, argv, (const char *)t->letters.data, t->longs, NULL)) != -1) {
        const struct tsm_option *o = c < OPT_FIRST && c >= OPT_HELP ? NULL : find_option(p, c);
        if (only && o != only)
            continue;
        if (o) {
            const char *text = o->kind == TSM_OPT_FLAG ? NULL : optarg;
            bool *again = &given[o - p->options];
            rc = *again ? tsm_option_add(o, text, &p->common->texts, err)
                        : tsm_option_set(o, text, err);
            *again = true;
            if (o - p->options < TSM_OPTIONS_MAX)
                p->common->typed[o - p->options] = true;
            note_named(p, o);
        } else if (c == OPT_HELP || c == 'h') {
            give_help(p, argc, argv, t, c == 'h');
        } else if (c == OPT_VERSION || c == 'V') {
            printf("%s (tsmkit) %s\n", p->name, TSM_VERSION_TEXT);
            finish_stdout(p);
        } else if (c == OPT_TABLE) {
            print_table(p);
            finish_stdout(p);
        } else {
            rc = wrong_argument(p, c, argv, err);
        }
    }
    tsm_free(given);
    return rc;
}

/* The program's own variable wins over one that programs share. */
static int read_environment(const struct tsm_program *p, const struct tsm_option *o,
                            struct tsm_err *err)
{
    char *own = tsm_option_variable(p, o->name);
    const char *name = tsm_given(getenv(own)) ? own : o->env;
    const char *text = name ? tsm_given(getenv(name)) : NULL;
    int rc = TSM_OK;
    if (text && tsm_option_set(o, text, err) != TSM_OK)
        rc = tsm_err_wrap(err, TSM_EUSAGE, "environment variable %s", name);
    if (name == own)
        note_named(p, o);
    else if (text)
        tsm_option_note_given(p, o);
    tsm_free(own);
    return rc;
}

/* -d is an argument, and -H only a default. A DELETE on a copy must not reach the server. */
static void prefer_directory(const struct tsm_program *p)
{
    struct tsm_common *c = p->common;
    if (access(tsm_arena_printf(&c->texts, "%s/meta", c->data), F_OK) == 0 || errno == EACCES)
        c->host = NULL;
    else if (!c->quiet)
        tsm_complain(p, "warning: -d %s is no data directory; the default of -H is used", c->data);
}

/* Configuration file, environment, arguments. *any: the file gave an option, or there is none. */
static int read_all(const struct tsm_program *p, int argc, char **argv, bool *any,
                    struct tsm_err *err)
{
    struct getopt_tables t = make_tables(p);
    const struct tsm_option *config = tsm_option_find(p, "config");
    int rc = tsm_option_check_dashes(p, argv, err);
    if (rc == TSM_OK && config)
        rc = read_environment(p, config, err);
    if (rc == TSM_OK && config)
        rc = parse_arguments(p, argc, argv, &t, config, err);
    const char *path = config ? *(const char **)config->value : NULL;
    *any = true;
    if (rc == TSM_OK && path)
        rc = tsm_config_read(p, path, any, err);
    for (size_t i = 0; i < p->noptions && rc == TSM_OK; i++)
        rc = read_environment(p, &p->options[i], err);
    const char *host = p->common->host, *data = p->common->data;
    if (rc == TSM_OK)
        rc = parse_arguments(p, argc, argv, &t, NULL, err);
    if (rc == TSM_OK && host && host == p->common->host && data != p->common->data)
        prefer_directory(p);
    tsm_buf_release(&t.letters);
    tsm_free(t.longs);
    tsm_arena_release(&t.names);
    return rc;
}

int tsm_options_parse(const struct tsm_program *p, int argc, char **argv)
{
    struct tsm_err err;
    bool any;
    if (read_all(p, argc, argv, &any, &err) != TSM_OK)
        tsm_usage(p, "%s", err.msg);
    if (tsm_given(p->common->ca_file) && tsm_curl_trust(p->common->ca_file, &err) != TSM_OK)
        tsm_usage(p, "%s", err.msg);
    for (int i = optind; i < argc && !p->takes_servers; i++)
        if (argv[i][strcspn(argv[i], ": \t\n")] == ':' &&
            tsm_url_refuse_login(argv[i], &err) != TSM_OK)
            tsm_usage(p, "operand %s", err.msg);
    return optind;
}

int tsm_options_read_again(const struct tsm_program *p, int argc, char **argv, struct tsm_err *err)
{
    bool any;
    int rc = read_all(p, argc, argv, &any, err);
    if (rc == TSM_OK && !any) /* an editor may be about to write it */
        rc = tsm_err_set(err, TSM_EUSAGE, "%s: has no options", p->common->config);
    return rc;
}

/* ---- start of a program ---------------------------------------------------------------------- */

void tsm_program_start(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) >= 0)
            continue;
        /* The wrong direction on purpose: reading stdin or writing stdout must fail, not
         * pretend. */
        if (open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY) < 0)
            _exit(TSM_EXIT_FAILED);
    }
    signal(SIGPIPE, SIG_DFL);
    tsm_avoid_refused_calls();
    tsm_catch_bus_errors();
    tsm_limit_mappings();
    /* Connections, and the files of a backup, need more descriptors than a shell gives. */
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}
