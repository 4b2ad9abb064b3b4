/* proxy/relay.c: a request becomes another one. */
#include "proxy/relay.h"

#include "base/account.h"
#include "base/map.h"
#include "base/time.h"
#include "api/call.h"
#include "client/answer_msgpack.h"
#include "client/token.h"
#include "query/change/change.h"
#include "sys/output.h"
#include "base/banned.h"

struct relay {
    struct tsm_request *r;
    const struct tsm_relayed *what;
    struct tsm_output *out;
    size_t nheaders; /* of r, before any server has answered */
    bool begun;
    struct tsm_answer_msgpack *reader; /* for the sink, or NULL */
};

static int take(void *ctx, const char *content_type, const uint8_t *p, size_t n,
                struct tsm_err *err)
{
    struct relay *relay = ctx;
    struct tsm_request *r = relay->r;
    struct tsm_account *account = tsm_account_enter(&r->account);
    if (!relay->begun)
        r->type = tsm_arena_str(&r->arena, tsm_str_of(content_type)).p;
    relay->begun = true;
    tsm_buf_add(&relay->out->buf, p, n);
    int rc = relay->what->chunked ? tsm_output_flush(relay->out, err)
                                  : tsm_output_check(relay->out, err);
    tsm_account_enter(account);
    return rc;
}

static int take_for_sink(void *ctx, const char *content_type, const uint8_t *p, size_t n,
                         struct tsm_err *err)
{
    struct relay *relay = ctx;
    struct tsm_account *account = tsm_account_enter(&relay->r->account);
    (void)content_type;
    relay->begun = true;
    int rc = tsm_answer_msgpack_feed(relay->reader, p, n, err);
    tsm_account_enter(account);
    return rc;
}

/* Asks in MessagePack, which every InfluxDB has. */
static int ask_for_sink(struct tsm_target *t, struct tsm_client_request *request,
                        struct relay *relay, struct tsm_target_answer *a, struct tsm_err *err)
{
    const struct tsm_answer_options options = {.sink = relay->what->sink, .ast = relay->what->ast};
    uint64_t rows;
    relay->reader = tsm_answer_msgpack_new(&options);
    request->accept = TSM_MSGPACK_CONTENT_TYPE;
    request->take = take_for_sink;
    int rc = tsm_target_ask(t, request, a, err);
    if (rc == TSM_OK && a->head.code == TSM_OK)
        rc = tsm_answer_msgpack_end(relay->reader, &rows, err);
    if (rc == TSM_EBUSY && relay->begun) /* no other server can go on with this answer */
        rc = err->code = TSM_EUNKNOWN;
    tsm_answer_msgpack_free(relay->reader);
    return rc;
}

static bool is_about_form(struct tsm_str name)
{
    return tsm_str_eq(name, TSM_STR("epoch")) || tsm_str_eq(name, TSM_STR("time_format")) ||
           tsm_str_eq(name, TSM_STR("chunked"));
}

/* Parameters of the URL and of the form; of those in both, the form's. Some count only in the URL,
 * or are the proxy's matter. */
static size_t join_parameters(struct tsm_request *r, bool for_sink,
                              struct tsm_client_parameter *out)
{
    size_t n = 0;
    const struct tsm_parameters *lists[] = {&r->form, &r->url};
    for (size_t k = 0; k < 2; k++)
        for (size_t i = 0; i < lists[k]->n; i++) {
            const struct tsm_parameter *p = &lists[k]->items[i];
            if (tsm_str_eq(p->name, TSM_STR("q")) || tsm_str_eq(p->name, TSM_STR("async")) ||
                tsm_str_eq(p->name, TSM_STR("u")) || tsm_str_eq(p->name, TSM_STR("p")) ||
                tsm_str_eq(p->name, TSM_STR("pretty")) || (for_sink && is_about_form(p->name)) ||
                (k == 1 && tsm_parameter_find(&r->form, p->name)))
                continue;
            out[n++] = (struct tsm_client_parameter){
                tsm_arena_str(&r->arena, p->name).p,
                p->value,
            };
        }
    if (for_sink) /* chunks have no limit of rows */
        out[n++] = (struct tsm_client_parameter){"chunked", TSM_STR("true")};
    return n;
}

struct tsm_str tsm_relay_credentials(struct tsm_request *r, struct tsm_buf *scratch)
{
    struct tsm_str user, password;
    if (!tsm_call_password(r, &user, &password))
        return r->authorization;
    tsm_token_basic(scratch, user, password);
    return tsm_buf_view(scratch);
}

/* Of other statements that change something the client has to learn the result. */
static bool can_end(const struct tsm_ast *ast)
{
    for (size_t i = 0; i < ast->nstatements; i++)
        if (tsm_statement_changes(&ast->statements[i]))
            return false;
    return true;
}

bool tsm_relay_changes(const struct tsm_ast *ast)
{
    for (size_t i = 0; i < ast->nstatements; i++) {
        const struct tsm_statement *st = &ast->statements[i];
        if (tsm_statement_changes(st) || (st->kind == TSM_STATEMENT_SELECT && st->u.select->target))
            return true;
    }
    return false;
}

static int ask(void *unbegun, struct tsm_target *t, struct tsm_err *err)
{
    struct relay relay = *(struct relay *)unbegun;
    struct tsm_request *r = relay.r;
    const struct tsm_relayed *what = relay.what;
    bool changes = tsm_relay_changes(what->ast);
    tsm_request_status(r, 0); /* of the server before */
    r->nheaders = relay.nheaders;
    struct tsm_client_parameter *parameters = tsm_arena_alloc(
        &r->arena, (r->form.n + r->url.n + 2) * sizeof *parameters);
    size_t n = what->own ? 0 : join_parameters(r, what->sink != NULL, parameters);
    /* The server warns of a change by GET. Others go in a body, which may be longer. */
    bool get = changes && !what->own && tsm_str_eq(r->method, TSM_STR("GET"));
    const char *path = !what->own && tsm_call(r)->pretty ? "/query?pretty=true" : "/query";
    if (what->own)
        parameters[n++] = (struct tsm_client_parameter){"db", what->database};
    bool as_it_came = what->body.n > 0;
    if (!as_it_came)
        parameters[n++] = (struct tsm_client_parameter){"q", what->text};
    struct tsm_str accept = tsm_request_field(r, "Accept");
    struct tsm_buf scratch = {0};
    struct tsm_client_request request = {
        .path = as_it_came ? tsm_arena_str(&r->arena, r->path).p : path,
        .parameters = parameters,
        .nparameters = n,
        .form = !as_it_came && !get,
        .get = get,
        .id = r->id,
        .body = what->body,
        .accept = accept.n && !what->own ? tsm_arena_str(&r->arena, accept).p : NULL,
        .authorization = tsm_relay_credentials(r, &scratch),
        .index = tsm_request_field(r, "X-Tsm-Index"),
        .forwarded = tsm_call(r)->from_afar,
        .anonymous = true,
        .once = changes,
        .repeatable = true,
        .timeout = TSM_HOUR * 24 * 7, /* the server knows how long a query may take */
        .control = can_end(what->ast) ? &tsm_call(r)->control : NULL,
        .take = take,
        .ctx = &relay,
    };
    struct tsm_target_answer a = {0};
    int rc = what->sink ? ask_for_sink(t, &request, &relay, &a, err)
                        : tsm_target_ask(t, &request, &a, err);
    if (rc == TSM_OK && a.head.code != TSM_OK) {
        tsm_request_error_text(r, (int)a.head.status, tsm_buf_view(&a.text));
        rc = TSM_EACCESS;
    }
    tsm_target_answer_release(&a);
    tsm_buf_release(&scratch);
    return r->status == TSM_HTTP_UNAUTHORIZED ? TSM_EMOVED : rc;
}

int tsm_relay_query(const struct tsm_servers *s, struct tsm_request *r,
                    const struct tsm_relayed *what, struct tsm_output *out, struct tsm_err *err)
{
    struct relay relay = {.r = r, .what = what, .out = out, .nheaders = r->nheaders};
    struct tsm_buf host = {0}; /* a client stays with its server */
    tsm_request_host(&host, r);
    int rc = tsm_servers_ask(s, tsm_hash(tsm_buf_view(&host)), ask, &relay, err);
    tsm_buf_release(&host);
    return rc != TSM_OK && r->status == TSM_HTTP_UNAUTHORIZED ? TSM_EACCESS : rc;
}
