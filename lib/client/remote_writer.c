/* client/remote_writer.c: batches to a server, one at a time, in order. */
#include "client/remote_writer.h"

#include <jansson.h>

#include "base/alloc.h"
#include "base/map.h"
#include "base/num.h"
#include "base/time.h"
#include "base/wait.h"
#include "format/line_fit.h"
#include "format/write_id.h"
#include "influxql/parser.h"
#include "api/rejected.h"
#include "store/memory/distinct.h"
#include "base/banned.h"

enum {
    SHORTEST_WAIT_MS = 100,
    LONGEST_WAIT_MS = 5000,
    EXACT_SERIES = 1 << 17, /* more are estimated */
};

struct tsm_remote_writer {
    struct tsm_client *client;
    struct tsm_str database, rp;
    const char *limits;     /* the parameter, or NULL */
    struct tsm_arena names; /* of those that use() was given */
    struct tsm_buf body, text;
    struct tsm_write_id id;
    struct tsm_buf refusal; /* of the last batch, as the server said it */
    struct tsm_engine_stats stats;
    struct tsm_distinct spellings, series; /* keys as they are written, and with sorted tags */
    struct tsm_buf key;
    uint64_t mark;
    bool makes_empty, posted;        /* to the present database and policy */
    bool made_database, made_policy; /* once; if the server still refuses, the cause is another */
};

struct tsm_remote_writer *tsm_remote_writer_new(struct tsm_client *c, struct tsm_str database,
                                                struct tsm_str rp)
{
    struct tsm_remote_writer *w = tsm_calloc(1, sizeof *w);
    w->client = c;
    w->database = database;
    w->rp = rp;
    w->spellings.limit = w->series.limit = EXACT_SERIES;
    w->id.sender = tsm_write_id_sender();
    return w;
}

void tsm_remote_writer_ignore_limits(struct tsm_remote_writer *w)
{
    w->limits = "ignore";
}

void tsm_remote_writer_make_empty(struct tsm_remote_writer *w)
{
    w->makes_empty = true;
}

bool tsm_remote_writer_made_database(const struct tsm_remote_writer *w)
{
    return w && w->made_database;
}

void tsm_remote_writer_free(struct tsm_remote_writer *w)
{
    if (!w)
        return;
    tsm_buf_release(&w->body);
    tsm_buf_release(&w->text);
    tsm_buf_release(&w->refusal);
    tsm_buf_release(&w->key);
    tsm_distinct_release(&w->spellings);
    tsm_distinct_release(&w->series);
    tsm_arena_release(&w->names);
    tsm_free(w);
}

static int answer(const struct tsm_remote_writer *w, int code, struct tsm_err *err)
{
    return tsm_err_set(err, code, "%.*s", (int)w->text.len, (const char *)w->text.data);
}

/* ---- database and policy --------------------------------------------------------------------- */

/* A statement that fails is answered with status 200 and
 * {"results":[{"statement_id":0,"error":"…"}]}. */
static int failure_in_results(const struct tsm_remote_writer *w, struct tsm_err *err)
{
    int rc = TSM_OK;
    json_t *root = json_loadb((const char *)w->text.data, w->text.len, JSON_DISABLE_EOF_CHECK,
                              NULL);
    const json_t *results = json_object_get(root, "results");
    for (size_t i = 0; i < json_array_size(results) && rc == TSM_OK; i++) {
        const char *message = json_string_value(
            json_object_get(json_array_get(results, i), "error"));
        if (message)
            rc = tsm_err_set(err, TSM_EQUERY, "%s", message);
    }
    json_decref(root);
    return rc;
}

static int run(struct tsm_remote_writer *w, struct tsm_str statement, struct tsm_err *err)
{
    struct tsm_client_parameter q = {"q", statement};
    struct tsm_client_request r = {.path = "/query",
                                   .parameters = &q,
                                   .nparameters = 1,
                                   .form = true,
                                   .expected = {TSM_EACCESS},
                                   .otherwise = TSM_EQUERY};
    tsm_buf_reset(&w->text);
    int rc = tsm_client_call(w->client, &r, &w->text, err);
    return rc == TSM_OK ? failure_in_results(w, err) : rc;
}

/* Whether the server has the policy; with rp empty, the database. */
static bool exists(struct tsm_remote_writer *w, struct tsm_str database, struct tsm_str rp)
{
    struct tsm_buf s = {0};
    json_t *rows = NULL;
    tsm_buf_puts(&s, "SHOW RETENTION POLICIES ON ");
    tsm_quote_ident(&s, database);
    bool found = run(w, tsm_buf_view(&s), &(struct tsm_err){0}) == TSM_OK && !rp.n;
    json_t *root = json_loadb((const char *)w->text.data, w->text.len, 0, NULL);
    if (json_unpack(root, "{s:[{s:[{s:o}]}]}", "results", "series", "values", &rows) == 0)
        for (size_t i = 0; i < json_array_size(rows) && !found; i++)
            found = tsm_str_eq(
                rp, tsm_str_of(json_string_value(json_array_get(json_array_get(rows, i), 0))));
    json_decref(root);
    tsm_buf_release(&s);
    return found;
}

/* Points can go into a policy that exists, whatever its settings are. */
int tsm_remote_writer_statement(struct tsm_remote_writer *w, struct tsm_str statement,
                                struct tsm_err *err)
{
    struct tsm_ast ast = {0};
    int rc = run(w, statement, err);
    if (rc == TSM_EQUERY && tsm_parse_query(statement, &ast, NULL) == TSM_OK &&
        ast.nstatements == 1 && ast.statements->kind == TSM_STATEMENT_CREATE_RETENTION_POLICY &&
        exists(w, ast.statements->u.ddl.database, ast.statements->u.ddl.name))
        rc = TSM_OK;
    tsm_ast_release(&ast);
    return rc;
}

/* Says which names the server has refused. */
static int name_place(const struct tsm_remote_writer *w, int rc, struct tsm_err *err)
{
    if (rc != TSM_EQUERY)
        return rc;
    if (!w->rp.n)
        return tsm_err_wrap(err, rc, "database '%.*s'", (int)w->database.n, w->database.p);
    return tsm_err_wrap(err, rc, "database '%.*s', policy '%.*s'", (int)w->database.n,
                        w->database.p, (int)w->rp.n, w->rp.p);
}

static int make_database(struct tsm_remote_writer *w, struct tsm_err *err)
{
    struct tsm_buf s = {0};
    tsm_buf_puts(&s, "CREATE DATABASE ");
    tsm_quote_ident(&s, w->database);
    if (w->rp.n) {
        tsm_buf_puts(&s, " WITH NAME ");
        tsm_quote_ident(&s, w->rp);
    }
    int rc = tsm_remote_writer_statement(w, tsm_buf_view(&s), err);
    tsm_buf_release(&s);
    w->made_database = true;
    /* Another writer has made it meanwhile, with another policy. */
    if (rc == TSM_EQUERY && exists(w, w->database, TSM_STR("")))
        return TSM_OK;
    return name_place(w, rc, err);
}

static int make_policy(struct tsm_remote_writer *w, struct tsm_err *err)
{
    struct tsm_buf s = {0};
    tsm_buf_puts(&s, "CREATE RETENTION POLICY ");
    tsm_quote_ident(&s, w->rp);
    tsm_buf_puts(&s, " ON ");
    tsm_quote_ident(&s, w->database);
    tsm_buf_puts(&s, " DURATION INF REPLICATION 1");
    int rc = tsm_remote_writer_statement(w, tsm_buf_view(&s), err);
    tsm_buf_release(&s);
    w->made_policy = true;
    return name_place(w, rc, err);
}

/* ---- sending --------------------------------------------------------------------------------- */

/* Sends the body until somebody answers who is not busy: a status of 2xx, 400 or 413, or an
 * error. */
static int post(struct tsm_remote_writer *w, struct tsm_response *head, struct tsm_err *err)
{
    const struct tsm_client_options *opt = tsm_client_settings(w->client);
    char id[TSM_WRITE_ID_SIZE];
    w->posted = true;
    w->id.first = ++w->id.number;
    tsm_write_id_print(&w->id, id);
    struct tsm_client_parameter parameters[] = {{"db", w->database},
                                                {"rp", w->rp},
                                                {"precision", TSM_STR("ns")},
                                                {"limits", tsm_str_of(w->limits)},
                                                {"id", tsm_str_of(id)}};
    struct tsm_client_request r = {.path = "/write",
                                   .parameters = parameters,
                                   .nparameters = sizeof parameters / sizeof *parameters,
                                   .body = tsm_buf_view(&w->body),
                                   .repeatable = true,
                                   .refusal = &w->refusal};
    const int64_t began = tsm_monotonic();
    struct tsm_backoff backoff = {.pause = SHORTEST_WAIT_MS * TSM_MSEC,
                                  .longest = LONGEST_WAIT_MS * TSM_MSEC,
                                  .until = began + opt->patience,
                                  .stop = opt->stop};
    for (bool told = false;;) {
        tsm_buf_reset(&w->refusal);
        int rc = tsm_client_do(w->client, &r, head, &w->text, err);
        if (rc != TSM_OK && !tsm_is_passing(rc))
            return rc;
        if (rc != TSM_OK && head->silent && tsm_monotonic() - began < opt->silence - TSM_SEC)
            continue;
        if (rc == TSM_OK) {
            if (head->code == TSM_OK || head->code == TSM_EQUERY || head->code == TSM_ELIMIT)
                return TSM_OK;
            if (head->reason == TSM_REASON_NO_DATABASE && !w->made_database) {
                if ((rc = make_database(w, err)) != TSM_OK)
                    return rc;
                continue;
            }
            if (head->reason == TSM_REASON_NO_POLICY && !w->made_policy && w->rp.n) {
                if ((rc = make_policy(w, err)) != TSM_OK)
                    return rc;
                continue;
            }
            if (head->code == TSM_EACCESS || head->code == TSM_EMOVED)
                return answer(w, head->code, err);
            if (!head->server_error && head->code != TSM_EBUSY)
                return answer(w, TSM_EQUERY, err);
            rc = answer(w, head->code == TSM_EUNKNOWN ? TSM_EUNKNOWN : TSM_EBUSY, err);
        }
        if (!tsm_backoff_wait(&backoff, head->retry_after * TSM_SEC))
            return rc;
        if (!told && opt->warn && err)
            opt->warn(opt->warn_ctx, err->msg);
        told = true;
    }
}

struct sending {
    struct tsm_remote_writer *w;
    const struct tsm_points *batch;
    tsm_reject_fn *reject;
    void *ctx;
};

/* Copies the line of a point, with its time in nanoseconds. False: the point has not come from line
 * protocol, or its line does not end in a time. No field ends in a space and digits. */
static bool copy_line(struct tsm_buf *out, const struct tsm_point *p)
{
    size_t n = p->text.n;
    if (p->text.p != p->raw_key.p)
        return false;
    while (n && p->text.p[n - 1] >= '0' && p->text.p[n - 1] <= '9')
        n--;
    if (n == p->text.n || n <= p->raw_key.n + 1 || p->text.p[n - 1] != ' ')
        return false;
    tsm_line_begin(out, tsm_str(p->text.p, n));
    out->len += tsm_format_int((char *)tsm_buf_room(out, TSM_NUM_MAX), p->time);
    return true;
}

/* Sends points [from, to). */
static int post_points(const struct sending *s, size_t from, size_t to, struct tsm_response *head,
                       struct tsm_err *err)
{
    struct tsm_remote_writer *w = s->w;
    tsm_buf_reset(&w->body);
    for (size_t i = from; i < to; i++) {
        if (!copy_line(&w->body, &s->batch->points[i]))
            tsm_line_point(&w->body, &s->batch->points[i], s->batch->fields);
        tsm_buf_byte(&w->body, '\n');
    }
    return post(w, head, err);
}

/* The cause alone, as a directory gives it: without "partial write: " before it and " dropped=1"
 * behind. */
static const char *bare_cause(struct tsm_buf *text)
{
    static const char head[] = "partial write: ", tail[] = " dropped=1";
    char *p = tsm_buf_cstr(text);
    size_t n = text->len;
    if (n > sizeof tail - 1 && strcmp(p + n - (sizeof tail - 1), tail) == 0)
        p[n - (sizeof tail - 1)] = 0;
    return strncmp(p, head, sizeof head - 1) == 0 ? p + sizeof head - 1 : p;
}

static void count_series(struct tsm_remote_writer *w, const struct tsm_point *p)
{
    size_t before = w->spellings.used;
    tsm_distinct_add(&w->spellings, p->hash);
    if (w->spellings.used == before || w->spellings.skipped)
        return;
    tsm_buf_reset(&w->key);
    if (tsm_line_key(p->raw_key, &w->key, &(struct tsm_err){0}) == TSM_OK)
        tsm_distinct_add(&w->series, tsm_hash(tsm_buf_view(&w->key)));
}

static void count_stored(const struct sending *s, size_t from, size_t to)
{
    struct tsm_engine_stats *stats = &s->w->stats;
    for (const struct tsm_point *p = s->batch->points + from; p < s->batch->points + to; p++) {
        count_series(s->w, p);
        for (uint32_t i = 0; i < p->nfields; i++) {
            bool dropped = tsm_str_eq(s->batch->fields[p->first_field + i].name, TSM_STR("time"));
            stats->dropped_fields += dropped;
            stats->points += !dropped;
        }
    }
    stats->series = tsm_distinct_count(s->w->spellings.skipped ? &s->w->spellings : &s->w->series);
    stats->rows += to - from;
    stats->durable_rows = stats->rows;
}

static void reject_point(const struct sending *s, size_t i, const char *cause)
{
    const struct tsm_point *p = &s->batch->points[i];
    s->reject(s->ctx, p->line, p->text, cause);
    s->w->stats.rejected++;
}

/* The server has told which points of [from, to) it has not stored. False: it has not. */
static bool reject_listed(const struct sending *s, size_t from, size_t to)
{
    struct tsm_arena causes = {0};
    struct tsm_rejected *list;
    size_t n = tsm_rejected_parse(tsm_buf_view(&s->w->refusal), &causes, &list), next = from;
    for (size_t i = 0; i < n; i++) {
        size_t at = from + list[i].point - 1;
        if (at < next || at >= to)
            continue;
        count_stored(s, next, at);
        reject_point(s, at, list[i].cause.p);
        next = at + 1;
    }
    if (n)
        count_stored(s, next, to);
    tsm_free(list);
    tsm_arena_release(&causes);
    return n > 0;
}

static int send_points(const struct sending *s, size_t from, size_t to, struct tsm_err *err)
{
    struct tsm_remote_writer *w = s->w;
    struct tsm_response head;
    int rc = post_points(s, from, to, &head, err);
    if (rc != TSM_OK)
        return rc;
    if (head.code == TSM_OK) {
        count_stored(s, from, to);
    } else if (to - from == 1) {
        tsm_buf_puts(&w->text, head.code == TSM_ELIMIT ? " (the server's --max-body-size)" : "");
        reject_point(s, from, bare_cause(&w->text));
    } else if (!reject_listed(s, from, to)) {
        rc = send_points(s, from, from + (to - from) / 2, err);
        return rc == TSM_OK ? send_points(s, from + (to - from) / 2, to, err) : rc;
    }
    return TSM_OK;
}

/* ---- as a target ----------------------------------------------------------------------------- */

static int write_batch(void *ctx, const struct tsm_points *batch, tsm_reject_fn *reject,
                       void *reject_ctx, struct tsm_err *err)
{
    struct tsm_remote_writer *w = ctx;
    struct sending s = {w, batch, reject, reject_ctx};
    int rc = batch->n ? send_points(&s, 0, batch->n, err) : TSM_OK;
    w->mark += rc == TSM_OK;
    return rc;
}

/* A write without points needs no other rights than one with points. */
int tsm_remote_writer_finish(struct tsm_remote_writer *w, struct tsm_err *err)
{
    struct tsm_response head;
    tsm_buf_reset(&w->body);
    return w->makes_empty && !w->posted && w->database.n ? post(w, &head, err) : TSM_OK;
}

static int use_policy(void *ctx, struct tsm_str database, struct tsm_str rp, struct tsm_err *err)
{
    struct tsm_remote_writer *w = ctx;
    int rc = tsm_remote_writer_finish(w, err);
    if (rc != TSM_OK)
        return rc;
    w->database = tsm_arena_str(&w->names, database);
    w->rp = tsm_arena_str(&w->names, rp);
    w->made_database = w->made_policy = w->posted = false;
    return TSM_OK;
}

static uint64_t writer_mark(void *ctx)
{
    return ((const struct tsm_remote_writer *)ctx)->mark;
}

static void writer_stats(void *ctx, struct tsm_engine_stats *st)
{
    *st = ((const struct tsm_remote_writer *)ctx)->stats;
}

struct tsm_load_target tsm_load_into_server(struct tsm_remote_writer *w)
{
    return (struct tsm_load_target){w,           write_batch, use_policy,
                                    writer_mark, writer_mark, writer_stats};
}
