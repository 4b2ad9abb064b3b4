/* proxy/mirror/fill.c: the order of the steps, here and at the peers. */
#include "proxy/mirror/fill.h"

#include <inttypes.h>

#include "base/time.h"
#include "api/api.h"
#include "api/call.h"
#include "http/request.h"
#include "proxy/mirror/copy.h"
#include "result/cell_text.h"
#include "base/banned.h"

enum { PEER_SECONDS = 60 }; /* it waits for requests that are on their way */

#define SHED "shed" /* in the place of a state */

/* The server that the request names. False: an answer has been set. */
static bool find_server(struct tsm_request *r, size_t *server)
{
    const struct tsm_servers *s = &((struct tsm_mirrors *)r->ctx)->core.servers;
    struct tsm_buf all = {0};
    if (!tsm_request_may_change(r) || !tsm_call_need_admin(r))
        return false;
    const struct tsm_str wanted = tsm_server_name_of(
        tsm_arena_str(&r->arena, tsm_parameter(&r->url, TSM_STR("server"))).p);
    *server = s->n;
    for (size_t i = 0; i < s->n; i++) {
        const struct tsm_str name = tsm_server_name(s->lanes[i].target);
        *server = tsm_str_eq(name, wanted) ? i : *server;
        tsm_buf_printf(&all, "%s%.*s", i ? ", " : "", (int)name.n, name.p);
    }
    if (*server == s->n)
        tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "the parameter server must be one of %s",
                          tsm_buf_cstr(&all));
    tsm_buf_release(&all);
    return *server < s->n;
}

static int mark_here(struct tsm_mirrors *p, size_t server, enum tsm_holding state,
                     struct tsm_query_control *control, struct tsm_err *err)
{
    return state == TSM_HOLDING_FILLING ? tsm_mirrors_hold(p, server, control, err)
                                        : tsm_holdings_set(p->holdings, server, state, err);
}

static int mark_everywhere(struct tsm_mirrors *p, size_t server, enum tsm_holding state,
                           struct tsm_query_control *control, struct tsm_err *err)
{
    struct tsm_err other;
    int rc = mark_here(p, server, state, control, err);
    if (rc != TSM_OK && state != TSM_HOLDING_LACKING)
        return rc;
    int told = tsm_mirrors_tell_peers(p, server, tsm_holding_name(state), PEER_SECONDS * TSM_SEC,
                                      &other);
    return rc == TSM_OK && told != TSM_OK ? tsm_err_set(err, told, "%s", other.msg) : rc;
}

typedef bool fits_fn(const struct tsm_servers *s, const struct tsm_lane *l);

static int find_source(struct tsm_mirrors *p, size_t server, fits_fn *fits, size_t *source,
                       struct tsm_err *err)
{
    const struct tsm_servers *s = &p->core.servers;
    tsm_peers_look(p->peers);
    for (*source = 0; *source < s->n; ++*source)
        if (*source != server && tsm_holdings_check(p->holdings, *source, err) == TSM_OK &&
            fits(s, &s->lanes[*source]))
            return TSM_OK;
    return tsm_err_set(err, TSM_EBUSY, "no other server answers and has everything");
}

static int note_both(struct tsm_holdings *h, size_t source, size_t server, struct tsm_err *err)
{
    int rc = tsm_holdings_note(h, source, err);
    return rc == TSM_OK ? tsm_holdings_note(h, server, err) : rc;
}

/* Either server may have lost its disk in the middle. */
static int copy(struct tsm_mirrors *p, size_t server, struct tsm_copy *c, struct tsm_err *err)
{
    struct tsm_holdings *h = p->holdings;
    size_t source;
    int rc = tsm_copy_log_in(c, err);
    if (rc == TSM_OK)
        rc = tsm_mirrors_shed(p, server, c->control, err);
    if (rc == TSM_OK) /* a delete takes as long as it takes */
        rc = tsm_mirrors_tell_peers(p, server, SHED, 24 * TSM_HOUR, err);
    if (rc == TSM_OK) /* it must have all that was shed */
        rc = find_source(p, server, tsm_server_has_all, &source, err);
    if (rc != TSM_OK)
        return rc;
    c->from = p->core.servers.lanes[source].target;
    rc = note_both(h, source, server, err);
    uint64_t starts = tsm_holdings_starts(h, server) + tsm_holdings_starts(h, source);
    if (rc == TSM_OK && tsm_holdings_get(h, source) != TSM_HOLDING_WHOLE)
        rc = tsm_err_set(err, TSM_EBUSY, "%s lacks data, too", tsm_target_name(c->from));
    if (rc == TSM_OK)
        rc = tsm_copy_run(c, err);
    if (rc == TSM_OK)
        rc = note_both(h, source, server, err);
    if (rc == TSM_OK && starts != tsm_holdings_starts(h, server) + tsm_holdings_starts(h, source))
        rc = tsm_err_set(err, TSM_EBUSY, "one of the two servers has started anew meanwhile");
    if (rc == TSM_OK && tsm_holdings_get(h, server) != TSM_HOLDING_FILLING)
        rc = tsm_err_set(err, TSM_EBUSY, "another proxy has filled the server, too");
    return rc;
}

/* After a failure the spools are sent, lest they run full. The server may have a part of the
 * copy then, and is not read. */
static int fill(struct tsm_mirrors *p, size_t server, struct tsm_copy *c, struct tsm_err *err)
{
    struct tsm_holdings *h = p->holdings;
    struct tsm_err later;
    size_t source;
    int rc = tsm_holdings_check(h, server, err);
    if (rc == TSM_OK || rc == TSM_EACCESS)
        rc = find_source(p, server, tsm_server_may_have_all, &source, err);
    if (rc != TSM_OK)
        return rc;
    bool whole = tsm_server_has_all(&p->core.servers, &p->core.servers.lanes[server]);
    rc = mark_everywhere(p, server, TSM_HOLDING_FILLING, c->control, err);
    if (rc == TSM_OK) /* marking has sent a statement through all queues: now they know */
        rc = find_source(p, server, tsm_server_has_all, &source, err);
    whole &= rc != TSM_OK;
    if (rc == TSM_OK)
        rc = copy(p, server, c, err);
    if (rc == TSM_OK)
        return mark_everywhere(p, server, TSM_HOLDING_WHOLE, c->control, err);
    if (mark_everywhere(p, server, whole ? TSM_HOLDING_WHOLE : TSM_HOLDING_LACKING, c->control,
                        &later) != TSM_OK)
        p->core.opt.log(p->core.opt.log_ctx, later.msg);
    return rc;
}

static void describe(struct tsm_buf *out, const struct tsm_copy *c, int rc, const char *cause)
{
    tsm_buf_printf(out, "%s ", tsm_target_name(c->to));
    if (rc != TSM_OK)
        tsm_buf_printf(out, "was not filled: %s", cause);
    else if (c->from)
        tsm_buf_printf(out, "was filled from %s: %" PRIu64 " databases, %" PRIu64 " points",
                       tsm_target_name(c->from), c->databases, c->points - c->expired);
    else
        tsm_buf_puts(out, "counts as whole");
    if (c->expired)
        tsm_buf_printf(out, "; left out %" PRIu64 " points beyond their retention policy",
                       c->expired);
    tsm_buf_str(out, tsm_buf_view(&c->remarks));
    if (c->users.len)
        tsm_buf_printf(out, "; passwords cannot be copied, use SET PASSWORD at the proxy for: %.*s",
                       (int)c->users.len, (const char *)c->users.data);
}

static void answer_fill(struct tsm_request *r, size_t server, bool copies)
{
    struct tsm_mirrors *p = r->ctx;
    struct tsm_account *account = tsm_account_enter(NULL);
    struct tsm_copy c = {.to = p->core.servers.lanes[server].target,
                         .control = &tsm_call(r)->control,
                         .log = p->core.opt.log,
                         .log_ctx = p->core.opt.log_ctx};
    struct tsm_err err = {0};
    struct tsm_buf text = {0};
    int rc;
    if (tsm_holdings_is_damaged(p->holdings, server))
        rc = tsm_err_set(
            &err, TSM_EIO,
            "it reports damaged files: run tsm-inspect repair there, and wait for its /health");
    else
        rc = copies ? fill(p, server, &c, &err)
                    : mark_everywhere(p, server, TSM_HOLDING_WHOLE, c.control, &err);
    describe(&text, &c, rc, err.msg);
    p->core.opt.log(p->core.opt.log_ctx, tsm_buf_cstr(&text));
    tsm_account_enter(account);
    if (rc == TSM_OK) {
        tsm_request_status(r, TSM_HTTP_OK);
        tsm_buf_puts(&r->text, "{\"message\":");
        tsm_json_string(&r->text, tsm_buf_view(&text));
        tsm_buf_puts(&r->text, "}\n");
    } else {
        tsm_request_failed(r, rc, tsm_buf_cstr(&text));
    }
    tsm_buf_release(&c.users);
    tsm_buf_release(&c.remarks);
    tsm_buf_release(&text);
}

static void run_fill(struct tsm_request *r)
{
    struct tsm_mirrors *p = r->ctx;
    struct tsm_str how = tsm_parameter(&r->url, TSM_STR("copy"));
    bool copies = !tsm_str_eq(how, TSM_STR("false"));
    size_t server;
    if (!find_server(r, &server)) {
        /* the answer has been set */
    } else if (copies && how.n && !tsm_str_eq(how, TSM_STR("true"))) {
        tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "the parameter copy must be true or false");
    } else if (atomic_exchange(&p->fills, true)) {
        tsm_request_error(r, TSM_HTTP_CONFLICT, "this proxy fills a server already");
    } else {
        answer_fill(r, server, copies);
        atomic_store(&p->fills, false);
    }
    tsm_request_done(r);
}

static void run_mark(struct tsm_request *r)
{
    struct tsm_mirrors *p = r->ctx;
    struct tsm_str name = tsm_parameter(&r->url, TSM_STR("state"));
    enum tsm_holding state = tsm_holding_of(name);
    bool sheds = tsm_str_eq(name, TSM_STR(SHED));
    struct tsm_query_control *control = &tsm_call(r)->control;
    struct tsm_err err = {0};
    size_t server;
    if (!find_server(r, &server)) {
        /* the answer has been set */
    } else if (state == TSM_HOLDINGS && !sheds) {
        tsm_request_error(r, TSM_HTTP_BAD_REQUEST,
                          "the state must be whole, lacking, filling or shed");
    } else if (atomic_load(&p->fills) &&
               tsm_holdings_get(p->holdings, server) == TSM_HOLDING_FILLING) {
        tsm_request_error(r, TSM_HTTP_CONFLICT, "this proxy fills a server already");
    } else if (sheds && tsm_holdings_get(p->holdings, server) != TSM_HOLDING_FILLING) {
        tsm_request_error(r, TSM_HTTP_CONFLICT, "the server is not being filled");
    } else if ((sheds ? tsm_mirrors_shed(p, server, control, &err)
                      : mark_here(p, server, state, control, &err)) == TSM_OK) {
        tsm_request_status(r, TSM_HTTP_NO_CONTENT);
    } else {
        tsm_request_error(r, TSM_HTTP_INTERNAL_SERVER_ERROR, "%s", err.msg);
    }
    tsm_request_done(r);
}

static void post_fill(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_QUERIES, run_fill);
}

static void post_mark(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, run_mark);
}

struct tsm_routes tsm_fill_routes(struct tsm_mirrors *p)
{
    static const struct tsm_route routes[] = {
        {"POST", "/proxy/fill", TSM_API_LOGIN | TSM_ROUTE_WAITS, post_fill},
        {"POST", "/proxy/mark", TSM_API_LOGIN | TSM_ROUTE_WAITS, post_mark},
    };
    return (struct tsm_routes){.list = routes, .n = sizeof routes / sizeof *routes, .ctx = p};
}
