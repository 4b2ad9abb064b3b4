/* query/exec/remote/whole.c: both ends of the request for a whole SELECT. */
#include "query/exec/remote/whole.h"

#include "base/pack.h"
#include "influxql/parser.h"
#include "query/exec/exec.h"
#include "base/banned.h"

enum { WHOLE = 0 }; /* in place of the version of a question */
enum { OWN_COLUMNS = 1, OMIT_EMPTY_COLUMNS = 2 };

/* ---- asking ---------------------------------------------------------------------------------- */

/* Passes on what is within the statement. */
struct listener {
    struct tsm_sink sink; /* first */
    struct tsm_sink *to;
    const struct tsm_zone *zone; /* that of a received head does not outlive the answer */
    struct tsm_series_head head;
    bool ran;
};

static int on_statement(struct tsm_sink *s, unsigned id, struct tsm_err *err)
{
    (void)id, (void)err;
    ((struct listener *)s)->ran = true;
    return TSM_OK;
}

static int on_series(struct tsm_sink *s, const struct tsm_series_head *head, struct tsm_err *err)
{
    struct listener *k = (struct listener *)s;
    k->head = *head;
    k->head.zone = head->zone ? k->zone : NULL;
    return tsm_sink_series_begin(k->to, &k->head, err);
}

static int on_rows(struct tsm_sink *s, const struct tsm_rows *rows, struct tsm_err *err)
{
    struct tsm_sink *to = ((struct listener *)s)->to;
    return to->rows(to, rows, err);
}

static int on_series_end(struct tsm_sink *s, struct tsm_err *err)
{
    return tsm_sink_series_end(((struct listener *)s)->to, err);
}

static int on_message(struct tsm_sink *s, struct tsm_warning w, struct tsm_err *err)
{
    return tsm_sink_message(((struct listener *)s)->to, w, err);
}

int tsm_whole_ask(const struct tsm_remote_source *machine, const struct tsm_query_options *opt,
                  const struct tsm_select *s, struct tsm_sink *sink, bool *ran, struct tsm_err *err)
{
    struct listener k = {
        .sink = {on_statement, on_series, on_rows, on_series_end, .message = on_message},
        .to = sink,
        .zone = s->location};
    struct tsm_buf request = {0};
    tsm_pack_number(&request, WHOLE);
    tsm_pack_text(&request, TSM_STR(TSM_VERSION_TEXT));
    tsm_pack_number(&request, opt->dialect);
    tsm_pack_number(&request, (opt->own_columns ? OWN_COLUMNS : 0) |
                                  (opt->omit_empty_columns ? OMIT_EMPTY_COLUMNS : 0));
    tsm_pack_number(&request, (uint64_t)opt->now);
    tsm_pack_number(&request, opt->control ? opt->control->max_buckets : 0);
    tsm_pack_text(&request, opt->database);
    tsm_pack_text(&request, opt->rp);
    tsm_select_print_again(&request, s);
    int code = machine->ask(machine->ctx, tsm_buf_view(&request), &k.sink, err);
    tsm_buf_release(&request);
    *ran = k.ran;
    return code;
}

/* ---- answering ------------------------------------------------------------------------------- */

bool tsm_whole_is_asked(struct tsm_str request)
{
    return request.n && request.p[0] == WHOLE;
}

static bool unpack(struct tsm_str request, struct tsm_query_options *opt, struct tsm_str *text)
{
    struct tsm_unpacker in = {(const uint8_t *)request.p + 1,
                              (const uint8_t *)request.p + request.n};
    struct tsm_str release;
    uint64_t dialect, flags, now, buckets;
    if (!tsm_unpack_text(&in, &release) || !tsm_str_eq(release, TSM_STR(TSM_VERSION_TEXT)) ||
        !tsm_unpack_number(&in, TSM_DIALECT_1_12, &dialect) ||
        !tsm_unpack_number(&in, OWN_COLUMNS | OMIT_EMPTY_COLUMNS, &flags) ||
        !tsm_unpack_number(&in, TSM_TIME_MAX, &now) ||
        !tsm_unpack_number(&in, UINT64_MAX, &buckets) || !tsm_unpack_text(&in, &opt->database) ||
        !tsm_unpack_text(&in, &opt->rp))
        return false;
    opt->dialect = (enum tsm_dialect)dialect;
    opt->own_columns = flags & OWN_COLUMNS;
    opt->omit_empty_columns = flags & OMIT_EMPTY_COLUMNS;
    opt->now = (int64_t)now;
    if (opt->control)
        opt->control->max_buckets = buckets;
    *text = tsm_str((const char *)in.p, (size_t)(in.end - in.p));
    return true;
}

/* Some values of bound parameters cannot be written as text, such as a carriage return. */
static bool is_select_as_printed(const struct tsm_ast *ast, struct tsm_str text)
{
    struct tsm_buf again = {0};
    if (ast->nstatements != 1 || ast->statements->kind != TSM_STATEMENT_SELECT ||
        ast->statements->u.select->target)
        return false;
    tsm_select_print_again(&again, ast->statements->u.select);
    bool same = tsm_str_eq(tsm_buf_view(&again), text);
    tsm_buf_release(&again);
    return same;
}

static int run(const struct tsm_query_options *opt, const struct tsm_select *s,
               struct tsm_sink *sink, struct tsm_err *err)
{
    struct tsm_query_ctx q;
    tsm_query_ctx_init(&q, opt);
    int code = tsm_sink_statement_begin(sink, 0, err);
    code = code ? code : tsm_select_run(&q, s, sink, err);
    code = code ? code : tsm_sink_statement_end(sink, NULL, err);
    tsm_query_ctx_release(&q);
    return code;
}

int tsm_whole_answer(const struct tsm_query_options *opt, struct tsm_str request,
                     struct tsm_sink *sink, struct tsm_err *err)
{
    struct tsm_query_options own = *opt;
    struct tsm_ast ast = {0};
    struct tsm_str text;
    int code = TSM_OK;
    own.source = NULL;
    if (!opt->nfiles && unpack(request, &own, &text) &&
        tsm_parse_query_bound(text, NULL, own.dialect, &ast, &(struct tsm_err){0}) == TSM_OK &&
        is_select_as_printed(&ast, text))
        code = run(&own, ast.statements->u.select, sink, err);
    tsm_ast_release(&ast);
    return code;
}
