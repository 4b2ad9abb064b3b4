/* cli/asker.c: asks, and collects names. */
#include "cli/asker.h"

#include <ctype.h>

#include "base/alloc.h"
#include "base/time.h"
#include "net/client/remote_query.h"
#include "base/banned.h"

int tsm_ask(struct tsm_asker *a, struct tsm_str text, bool needs_tags, struct tsm_sink *sink,
            uint64_t *rows, struct tsm_err *err)
{
    struct tsm_remote_query q = {
        .text = text,
        .database = a->options.database,
        .rp = a->options.rp,
        .needs_tags = needs_tags,
        .damage = a->options.damage,
        .settings = a->settings,
    };
    size_t blanks = 0;
    while (blanks < text.n && isspace((unsigned char)text.p[blanks]))
        blanks++;
    if (blanks == text.n) /* a server would miss the query */
        q.text = TSM_STR(";");
    a->options.now = tsm_now();
    return a->client ? tsm_remote_query_run(a->client, &q, sink, rows, err)
                     : tsm_query_run(&a->options, text, sink, rows, err);
}

struct names_sink {
    struct tsm_sink sink;
    struct tsm_names *names;
    size_t column, count;
    bool fits; /* the present series has these columns */
};

static int pass_statement(struct tsm_sink *s, unsigned id, struct tsm_err *err)
{
    (void)s, (void)id, (void)err;
    return TSM_OK;
}

static int begin_series(struct tsm_sink *sink, const struct tsm_series_head *head,
                        struct tsm_err *err)
{
    struct names_sink *s = (struct names_sink *)sink;
    (void)err;
    s->fits = s->column + s->count <= head->ncolumns;
    return TSM_OK;
}

static int take_names(struct tsm_sink *sink, const struct tsm_rows *rows, struct tsm_err *err)
{
    struct names_sink *s = (struct names_sink *)sink;
    struct tsm_names *n = s->names;
    (void)err;
    for (size_t i = 0; s->fits && i < rows->n * s->count; i++) {
        const struct tsm_cells *cells = &rows->columns[s->column + i % s->count];
        if (cells->type != TSM_STRING)
            break;
        struct tsm_buf name = {0};
        tsm_buf_str(&name, cells->v.s[i / s->count]);
        TSM_GROW(n->names, n->n + 1, n->cap);
        n->names[n->n++] = tsm_buf_cstr(&name);
    }
    return TSM_OK;
}

static int pass_series_end(struct tsm_sink *s, struct tsm_err *err)
{
    (void)s, (void)err;
    return TSM_OK;
}

static int end_statement(struct tsm_sink *s, const char *error, struct tsm_err *err)
{
    (void)s;
    return error ? tsm_err_set(err, TSM_EQUERY, "%s", error) : TSM_OK;
}

int tsm_ask_names(struct tsm_asker *a, const char *query, size_t column, struct tsm_names *names,
                  struct tsm_err *err)
{
    return tsm_ask_columns(a, query, column, 1, names, err);
}

int tsm_ask_columns(struct tsm_asker *a, const char *query, size_t column, size_t count,
                    struct tsm_names *names, struct tsm_err *err)
{
    uint64_t rows;
    struct names_sink s = {
        .sink = {pass_statement, begin_series, take_names, pass_series_end, end_statement, NULL},
        .names = names,
        .column = column,
        .count = count,
    };
    *names = (struct tsm_names){0};
    return tsm_ask(a, tsm_str_of(query), false, &s.sink, &rows, err);
}
