/* proxy/mirror/mirrors.c: keeps the servers alike. */
#include "proxy/mirror/mirrors.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/job.h"
#include "base/num.h"
#include "base/time.h"
#include "base/utf8.h"
#include "base/wait.h"
#include "influxql/redact.h"
#include "api/bind.h"
#include "api/call.h"
#include "client/token.h"
#include "http/request.h"
#include "proxy/asking.h"
#include "proxy/mirror/before_copy.h"
#include "proxy/mirror/copy.h"
#include "proxy/mirror/settle.h"
#include "proxy/relay.h"
#include "query/change/change.h"
#include "query/context/access.h"
#include "sys/output.h"
#include "base/banned.h"

enum { NOTE_SECONDS = 5 };

struct tsm_mirror {
    struct tsm_mirrors *all;
    size_t number;
    struct tsm_job thread;
    atomic_ullong refusals; /* of its queue, while it is filled */
    atomic_bool spooled;    /* it has got something late */
};

static void say(const struct tsm_mirrors *p, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
static void say(const struct tsm_mirrors *p, const char *fmt, ...)
{
    char text[1200];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    p->core.opt.log(p->core.opt.log_ctx, text);
}

/* ---- a database that a server does not have -------------------------------------------------- */

/* What the servers have that miss nothing, other than t. TSM_ENOTFOUND: there is no other one. */
static int ask_others(struct tsm_mirrors *p, const struct tsm_target *t, struct tsm_meta *m,
                      struct tsm_buf *remarks, struct tsm_err *err)
{
    int rc = TSM_ENOTFOUND;
    for (size_t i = 0; i < p->core.servers.n && rc != TSM_OK; i++) {
        if (p->core.servers.lanes[i].target == t)
            continue;
        tsm_meta_release(m);
        rc = tsm_holdings_check(p->holdings, i, err) == TSM_OK &&
                     tsm_server_has_all(&p->core.servers, &p->core.servers.lanes[i])
                 ? tsm_copy_catalog(p->core.servers.lanes[i].target, m, remarks, err)
                 : tsm_err_set(err, TSM_EBUSY, "no other server can tell about the database");
    }
    return rc;
}

int tsm_mirrors_make_database(void *mirrors, struct tsm_target *t, struct tsm_str database,
                              struct tsm_str rp, struct tsm_err *err)
{
    struct tsm_mirrors *p = mirrors;
    struct tsm_meta asked = {0};
    const struct tsm_meta *known = NULL;
    struct tsm_copy c = {.to = t};
    int rc = ask_others(p, t, &asked, &c.remarks, err);
    if (rc == TSM_ENOTFOUND)
        rc = tsm_catalog_get(p->core.catalog, &known, err);
    const struct tsm_database *db = tsm_meta_database(known ? known : &asked, database);
    if (rc == TSM_OK && db && tsm_meta_rp(db, rp)) {
        size_t server = tsm_server_number(&p->core.servers, t);
        if (!tsm_peers_have(p->peers, false, tsm_server_name(t)))
            tsm_holdings_miss(p->holdings, server, database);
        if (tsm_copy_policies(&c, db, err) != TSM_OK)
            rc = err->code = TSM_EBUSY;
        say(p, "a server has no such database: it is made there%s", tsm_buf_cstr(&c.remarks));
    } else if (rc == TSM_OK) {
        rc = tsm_err_set(err, TSM_ENOTFOUND, "the database was dropped");
    }
    tsm_buf_release(&c.remarks);
    tsm_meta_unref(known);
    tsm_meta_release(&asked);
    return rc;
}

/* ---- statements ------------------------------------------------------------------------------ */

/* A statement that all servers carry out. Its caller waits, but may leave before the end. */
struct changing {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    size_t users; /* the queues that have it, and the caller */
    size_t answers;
    bool waits_for_fills;           /* it must not follow a copy */
    bool differ;                    /* the answers */
    bool refused;                   /* the answer is the text of status 400 */
    struct tsm_buf answer, message; /* of the first server that takes it; of the first failure */
    struct tsm_answer_form form;
    struct tsm_arena arena;
};

/* Whom a queue tells. */
struct receipt {
    struct changing *changing;
    const struct tsm_servers *servers;
    const struct tsm_lane *lane;
};

static struct changing *new_changing(void)
{
    struct changing *c = tsm_calloc(1, sizeof *c);
    pthread_mutex_init(&c->mutex, NULL);
    pthread_cond_init(&c->changed, NULL);
    return c;
}

/* With the mutex, which it unlocks. */
static void leave(struct changing *c)
{
    bool last = --c->users == 0;
    pthread_cond_signal(&c->changed);
    pthread_mutex_unlock(&c->mutex);
    if (!last)
        return;
    tsm_buf_release(&c->answer);
    tsm_buf_release(&c->message);
    tsm_arena_release(&c->arena);
    pthread_cond_destroy(&c->changed);
    pthread_mutex_destroy(&c->mutex);
    tsm_free(c);
}

/* What a server says that lacks data does not count. */
static void changed(void *receipt, const struct tsm_delivered *d)
{
    const struct receipt *from = receipt;
    struct changing *c = from->changing;
    bool whole = tsm_server_is_whole(from->servers, from->lane);
    pthread_mutex_lock(&c->mutex);
    bool answered = d->code == TSM_OK && !d->spooled && whole;
    if (answered && d->withheld) {
        tsm_buf_reset(&c->message);
        tsm_buf_puts(&c->message,
                     "the statements were run, but the servers refuse this user their results");
    } else if (answered) {
        struct tsm_str answer = d->rejected ? d->message : d->answer;
        c->differ |= c->answers && !tsm_str_eq(answer, tsm_buf_view(&c->answer));
        if (!c->answers++ || c->refused) {
            c->refused = d->rejected;
            tsm_buf_reset(&c->answer);
            tsm_buf_str(&c->answer, answer);
        }
    } else if (d->code != TSM_OK && !c->message.len) {
        tsm_buf_str(&c->message, d->message);
    }
    leave(c);
}

/* With p->order, so that tsm_mirrors_hold() comes wholly before or after the statement. */
static int check_fills(const struct tsm_mirrors *p, struct tsm_err *err)
{
    for (size_t i = 0; i < p->n; i++)
        if (tsm_holdings_get(p->holdings, i) == TSM_HOLDING_FILLING)
            return tsm_err_set(err, TSM_EBUSY,
                               "a server is being filled: repeat SELECT INTO, CREATE USER and "
                               "requests with several statements when POST /proxy/fill has ended");
    return TSM_OK;
}

/* Returns when each server or its spool has the statement; then nobody else uses c. TSM_EUNKNOWN:
 * the request has to end before that. The caller calls finish() in any case. */
static int send_to_all(struct tsm_mirrors *p, struct changing *c, struct tsm_str database,
                       struct tsm_str rp, struct tsm_str text, struct tsm_query_control *control,
                       struct tsm_err *err)
{
    struct tsm_parcel *parcel = tsm_parcel_new(TSM_PARCEL_STATEMENT, database, rp);
    struct receipt *receipts = tsm_arena_calloc(&c->arena, p->n * sizeof *receipts);
    tsm_buf_str(&parcel->content, text);
    parcel->form = &c->form;
    pthread_mutex_lock(&p->order);
    int rc = c->waits_for_fills ? check_fills(p, err) : TSM_OK;
    c->users = rc == TSM_OK ? p->n + 1 : 1;
    for (size_t i = 0; i < p->n && rc == TSM_OK; i++) {
        receipts[i] = (struct receipt){c, &p->core.servers, &p->core.servers.lanes[i]};
        tsm_queue_put(p->core.servers.lanes[i].queue, TSM_WAY_SAFE, parcel, changed, &receipts[i]);
    }
    pthread_mutex_unlock(&p->order);
    tsm_parcel_unref(parcel);
    pthread_mutex_lock(&c->mutex);
    while (c->users > 1 && !tsm_control_ended(control))
        tsm_cond_wait_for(&c->changed, &c->mutex, 100 * TSM_MSEC);
    bool done = c->users == 1;
    pthread_mutex_unlock(&c->mutex);
    return done ? rc
                : tsm_err_set(err, TSM_EUNKNOWN,
                              "the request has ended; the servers go on with the statement");
}

static void finish(struct changing *c)
{
    pthread_mutex_lock(&c->mutex);
    leave(c);
}

/* Appends what a shard is at a server; nothing if it has none. False: it cannot tell. */
static bool describe_shard(const struct tsm_lane *lane, uint64_t shard, struct tsm_buf *out)
{
    static const char *const columns[] = {"database", "retention_policy", "start_time", "end_time"};
    const struct tsm_asking a = {.target = lane->target};
    struct tsm_listing l = {0};
    struct tsm_err err;
    int rc = tsm_asking_list(&a, TSM_STR("SHOW SHARDS"), &l, &err);
    for (size_t i = 0; i < l.n; i++) {
        uint64_t id;
        if (!tsm_parse_uint(tsm_listed_cell(&l.rows[i], "id"), &id) || id != shard)
            continue;
        for (size_t k = 0; k < sizeof columns / sizeof *columns; k++) {
            tsm_buf_str(out, tsm_listed_cell(&l.rows[i], columns[k]));
            tsm_buf_byte(out, 0);
        }
    }
    tsm_listing_release(&l);
    return rc == TSM_OK;
}

/* Each server numbers its shards itself. */
static bool is_one_shard(const struct tsm_servers *s, uint64_t shard)
{
    struct tsm_buf first = {0}, other = {0};
    bool same = true;
    for (size_t i = 0; i < s->n && same; i++) {
        tsm_buf_reset(&other);
        same = tsm_server_has_all(s, &s->lanes[i]) &&
               describe_shard(&s->lanes[i], shard, i ? &other : &first) &&
               (!i || tsm_str_eq(tsm_buf_view(&first), tsm_buf_view(&other)));
    }
    tsm_buf_release(&first);
    tsm_buf_release(&other);
    return same;
}

/* What would not mean the same to several servers; NULL: there is nothing. */
static const char *fault_of(const struct tsm_servers *s, const struct tsm_ast *ast)
{
    for (size_t i = 0; i < ast->nstatements; i++) {
        const struct tsm_statement *st = &ast->statements[i];
        if (st->kind == TSM_STATEMENT_CREATE_SUBSCRIPTION)
            return "every server behind this proxy would send each point: "
                   "create the subscription directly on one of the servers";
        if (st->kind == TSM_STATEMENT_DROP_SHARD && !is_one_shard(s, st->u.ddl.shard))
            return "this id is not the same shard on all servers, or one of them is behind: "
                   "use DELETE, or drop the shard directly on each server";
    }
    return NULL;
}

/* The answer to SHOW may well differ, and only one server has a subscription. */
static bool has_one_answer(const struct tsm_ast *ast)
{
    for (size_t i = 0; i < ast->nstatements; i++) {
        const struct tsm_statement *st = &ast->statements[i];
        if (st->kind == TSM_STATEMENT_SELECT
                ? !st->u.select->target
                : !tsm_statement_changes(st) || st->kind == TSM_STATEMENT_DROP_SUBSCRIPTION)
            return false;
    }
    return true;
}

static void tell_difference(struct tsm_mirrors *p, struct tsm_str statements)
{
    struct tsm_buf text = {0}, line = {0};
    tsm_query_redact(&text, statements, NULL);
    tsm_buf_puts(&line, "the servers may differ, as they give different answers to: ");
    tsm_utf8_line(&line, tsm_buf_view(&text));
    p->core.opt.log(p->core.opt.log_ctx, tsm_buf_cstr(&line));
    atomic_fetch_add(&p->core.differences, 1);
    tsm_buf_release(&text);
    tsm_buf_release(&line);
}

void tsm_mirrors_write_differs(void *mirrors, struct tsm_str database, struct tsm_str cause)
{
    struct tsm_mirrors *p = mirrors;
    struct tsm_buf line = {0};
    tsm_buf_puts(&line, "the servers may differ, as not all reject the same points of a write to ");
    tsm_utf8_line(&line, database);
    tsm_buf_puts(&line, ": ");
    tsm_utf8_line(&line, cause);
    say(p, "%s", tsm_buf_cstr(&line));
    atomic_fetch_add(&p->core.differences, 1);
    tsm_buf_release(&line);
}

static void take_form(struct changing *c, struct tsm_request *r)
{
    struct tsm_arena *a = &c->arena;
    c->form = (struct tsm_answer_form){
        .accept = tsm_arena_str(a, tsm_str_of(r->type)).p,
        .epoch = tsm_arena_str(a, tsm_request_value(r, TSM_STR("epoch"))),
        .pretty = tsm_call(r)->pretty,
        .get = tsm_str_eq(r->method, TSM_STR("GET")),
        .chunked = tsm_arena_str(a, tsm_request_value(r, TSM_STR("chunked"))),
        .chunk_size = tsm_arena_str(a, tsm_request_value(r, TSM_STR("chunk_size"))),
        .time_format = tsm_arena_str(a, tsm_request_value(r, TSM_STR("time_format"))),
    };
}

/* Of the servers that are there: a start just after the change is measured against this. */
static void note_changes(struct tsm_mirrors *p)
{
    struct tsm_err later; /* the server's thread tries again */
    for (size_t i = 0; i < p->n; i++)
        if (tsm_server_has_all(&p->core.servers, &p->core.servers.lanes[i]))
            (void)tsm_holdings_note(p->holdings, i, &later);
    (void)tsm_catalog_refresh(p->core.catalog, NULL);
}

static int answer_with(const struct changing *c, struct tsm_request *r, struct tsm_buf *answer,
                       struct tsm_err *err)
{
    struct tsm_str why = c->message.len
                             ? tsm_buf_view(&c->message)
                             : TSM_STR("no server has answered; the statement waits for them");
    if (!c->answers)
        return tsm_err_set(err, TSM_EUNKNOWN, "%.*s", (int)why.n, why.p);
    if (c->refused)
        tsm_request_error_text(r, TSM_HTTP_BAD_REQUEST, tsm_buf_view(&c->answer));
    else
        tsm_buf_str(answer, tsm_buf_view(&c->answer));
    return c->refused ? TSM_EACCESS : TSM_OK;
}

/* Decides once for all servers, so one that gets the statements late does the same. The rights
 * may have changed a moment ago, through another proxy. *user: empty for an administrator. */
static int authorize(struct tsm_mirrors *p, struct tsm_request *r, const struct tsm_relayed *what,
                     struct tsm_str *user, struct tsm_err *err)
{
    const struct tsm_meta *m;
    *user = TSM_STR("");
    if (!r->user.n)
        return TSM_OK;
    (void)tsm_catalog_refresh(p->core.catalog, NULL); /* else what was known last counts */
    int rc = tsm_catalog_get(p->core.catalog, &m, err);
    if (rc != TSM_OK)
        return rc;
    rc = tsm_access_query(m, r->user, what->ast, what->database, err);
    if (rc != TSM_OK)
        tsm_request_error(r, TSM_HTTP_FORBIDDEN, "error authorizing query: %s", err->msg);
    if (!tsm_access_is_admin(m, r->user))
        *user = r->user;
    tsm_meta_unref(m);
    return rc;
}

static int change_all(struct tsm_mirrors *p, struct tsm_request *r, const struct tsm_relayed *what,
                      struct tsm_str text, struct tsm_buf *answer, struct tsm_err *err)
{
    struct tsm_str user;
    int rc = authorize(p, r, what, &user, err);
    if (rc == TSM_OK)
        rc = tsm_servers_admit(&p->core.servers, TSM_WAY_SAFE, true, text.n, false, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_account *account = tsm_account_enter(NULL); /* it may outlive the request */
    struct changing *c = new_changing();
    c->waits_for_fills = !tsm_may_follow_copy(what->ast);
    if (!what->own)
        take_form(c, r);
    struct tsm_buf address = {0}, scratch = {0};
    if (user.n)
        c->form.authorization = tsm_arena_str(&c->arena, tsm_relay_credentials(r, &scratch));
    c->form.personal = !has_one_answer(what->ast);
    tsm_parcel_owned(&address, what->database,
                     user.n ? user : tsm_request_value(r, TSM_STR("owner")));
    rc = send_to_all(p, c, tsm_buf_view(&address), tsm_request_value(r, TSM_STR("rp")), text,
                     &tsm_call(r)->control, err);
    tsm_buf_release(&address);
    tsm_buf_release(&scratch);
    if (rc == TSM_OK && c->differ && has_one_answer(what->ast))
        tell_difference(p, text);
    if (rc == TSM_OK)
        note_changes(p);
    tsm_account_enter(account);
    if (rc == TSM_OK)
        rc = answer_with(c, r, answer, err);
    tsm_account_enter(NULL);
    finish(c);
    tsm_account_enter(account);
    return rc;
}

static int settle(struct tsm_mirrors *p, struct tsm_request *r, const struct tsm_relayed *what,
                  struct tsm_buf *text, struct tsm_err *err)
{
    struct tsm_bindings bindings = {0};
    struct tsm_settling s = {.bindings = &bindings,
                             .dialect = tsm_call(r)->opt->dialect,
                             .database = what->database,
                             .now = tsm_call_time(r).now};
    struct tsm_str params = tsm_request_value(r, TSM_STR("params"));
    int rc = params.n && !what->own ? tsm_bind_json(params, &bindings, &r->arena, err) : TSM_OK;
    bool selects = false;
    for (size_t i = 0; i < what->ast->nstatements; i++)
        selects |= what->ast->statements[i].kind == TSM_STATEMENT_SELECT;
    if (rc == TSM_OK && selects && !tsm_request_value(r, TSM_STR("rp")).n) {
        (void)tsm_catalog_refresh(p->core.catalog, NULL); /* else what was known last counts */
        rc = tsm_catalog_get(p->core.catalog, &s.meta, err);
    }
    if (rc == TSM_OK)
        rc = tsm_settle_query(what->text, &s, text, err);
    tsm_meta_unref(s.meta);
    return rc;
}

int tsm_mirrors_change(struct tsm_mirrors *p, struct tsm_request *r, const struct tsm_relayed *what,
                       struct tsm_output *out, struct tsm_err *err)
{
    struct tsm_buf text = {0};
    const char *fault = p->core.servers.n > 1 ? fault_of(&p->core.servers, what->ast) : NULL;
    if (what->database.n && memchr(what->database.p, 0, what->database.n))
        fault = "the name of the database has a zero byte"; /* it separates a parcel's address */
    if (fault) {
        tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "%s", fault);
        return TSM_EACCESS;
    }
    int rc = settle(p, r, what, &text, err);
    if (rc == TSM_OK)
        rc = change_all(p, r, what, tsm_buf_view(&text), &out->buf, err);
    tsm_buf_release(&text);
    return rc;
}

/* ---- passwords ------------------------------------------------------------------------------- */

/* ctx: the credentials. A server that was filled may not have the password. */
static int ask_password(void *ctx, struct tsm_target *t, struct tsm_err *err)
{
    struct tsm_client_parameter q = {"q", TSM_STR("SHOW DATABASES")}; /* needs no right */
    struct tsm_client_request r = {.path = "/query",
                                   .parameters = &q,
                                   .nparameters = 1,
                                   .form = true,
                                   .repeatable = true,
                                   .authorization = tsm_buf_view(ctx),
                                   .otherwise = TSM_EMOVED};
    int rc = tsm_target_call(t, &r, NULL, err);
    if (rc == TSM_EMOVED)
        rc = tsm_err_set(err, TSM_EMOVED, "%s refuses the password", tsm_target_name(t));
    return rc;
}

bool tsm_mirrors_check_password(void *mirrors, struct tsm_str user, struct tsm_str password)
{
    struct tsm_mirrors *p = mirrors;
    struct tsm_buf credentials = {0};
    struct tsm_err err;
    tsm_token_basic(&credentials, user, password);
    int rc = tsm_servers_ask(&p->core.servers, 0, ask_password, &credentials, &err);
    tsm_buf_release(&credentials);
    return rc == TSM_OK;
}

/* ---- a server that lacks data ---------------------------------------------------------------- */

int tsm_mirrors_tell_peers(struct tsm_mirrors *p, size_t server, const char *state, int64_t timeout,
                           struct tsm_err *err)
{
    const struct tsm_str name = tsm_server_name(p->core.servers.lanes[server].target);
    const struct tsm_client_parameter parameters[] = {{"server", name},
                                                      {"state", tsm_str_of(state)}};
    const struct tsm_client_request r = {
        .path = "/proxy/mark", .parameters = parameters, .nparameters = 2, .timeout = timeout};
    return tsm_peers_send(p->peers, &r, err);
}

static void describe_lack(const struct tsm_mirrors *p, size_t server, struct tsm_err *err)
{
    const struct tsm_target *t = p->core.servers.lanes[server].target;
    const struct tsm_str name = tsm_server_name(t);
    if (tsm_holdings_get(p->holdings, server) == TSM_HOLDING_FILLING)
        tsm_err_set(
            err, TSM_EBUSY,
            "%s is not read and gets no writes until POST /proxy/fill?server=%.*s has ended",
            tsm_target_name(t), (int)name.n, name.p);
    else
        tsm_err_set(err, TSM_EBUSY,
                    "%s lacks data and is not read; POST /proxy/fill?server=%.*s fills it",
                    tsm_target_name(t), (int)name.n, name.p);
}

void tsm_mirrors_trouble(const struct tsm_mirrors *p, struct tsm_err *err)
{
    for (size_t i = 0; i < p->n; i++)
        if (!tsm_server_is_whole(&p->core.servers, &p->core.servers.lanes[i]))
            describe_lack(p, i, err);
}

/* A peer that does not hear it now finds it in /proxy/status. */
static void lost(void *mirrors, size_t server, const char *why)
{
    struct tsm_mirrors *p = mirrors;
    struct tsm_err text;
    describe_lack(p, server, &text);
    say(p, "%s: %s", text.msg, why);
    if (tsm_mirrors_tell_peers(p, server, tsm_holding_name(TSM_HOLDING_LACKING), 0, &text) !=
        TSM_OK)
        say(p, "%s", text.msg);
}

int tsm_mirrors_admit(void *mirrors, struct tsm_target *t, enum tsm_parcel_kind kind,
                      struct tsm_err *err)
{
    struct tsm_mirrors *p = mirrors;
    struct tsm_holdings *h = p->holdings;
    struct tsm_mirror *m = p->list[tsm_server_number(&p->core.servers, t)];
    struct tsm_queue_state state;
    tsm_queue_state(p->core.servers.lanes[m->number].queue, &state);
    if (state.spool_parcels)
        atomic_store(&m->spooled, true);
    int rc = TSM_OK;
    if (tsm_holdings_get(h, m->number) != TSM_HOLDING_FILLING)
        rc = kind == TSM_PARCEL_STATEMENT ? tsm_holdings_check_now(h, m->number, err)
                                          : tsm_holdings_check(h, m->number, err);
    enum tsm_holding holding = tsm_holdings_get(h, m->number);
    if (holding == TSM_HOLDING_FILLING || (holding == TSM_HOLDING_LACKING && rc == TSM_EACCESS)) {
        atomic_fetch_add(&m->refusals, 1);
        return tsm_err_set(err, TSM_ECONFLICT, "%s waits to be filled", tsm_target_name(t));
    }
    return rc == TSM_EACCESS ? TSM_OK : rc; /* this may be CREATE USER */
}

/* A statement that does nothing goes behind all that was put so far. For this server it ends in the
 * spool, as all that follows. When the spool is refused next, it has nothing on its way either. */
int tsm_mirrors_hold(struct tsm_mirrors *p, size_t server, struct tsm_query_control *control,
                     struct tsm_err *err)
{
    struct tsm_holdings *h = p->holdings;
    int rc = tsm_holdings_set(h, server, TSM_HOLDING_FILLING, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_account *account = tsm_account_enter(NULL);
    struct changing *c = new_changing();
    rc = send_to_all(p, c, TSM_STR(""), TSM_STR(""), TSM_STR("SHOW DATABASES"), control, err);
    if (rc == TSM_OK && c->message.len)
        rc = tsm_err_set(err, TSM_EBUSY, "%s", tsm_buf_cstr(&c->message));
    finish(c);
    tsm_account_enter(account);
    uint64_t before = atomic_load(&p->list[server]->refusals);
    while (rc == TSM_OK && atomic_load(&p->list[server]->refusals) == before) {
        rc = tsm_holdings_get(h, server) == TSM_HOLDING_FILLING
                 ? tsm_control_check(control, 0, err)
                 : tsm_err_set(err, TSM_EBUSY, "another proxy fills the server, too");
        tsm_sleep(20 * TSM_MSEC, NULL);
    }
    return rc;
}

int tsm_mirrors_shed(struct tsm_mirrors *p, size_t server, struct tsm_query_control *control,
                     struct tsm_err *err)
{
    const struct tsm_lane *l = &p->core.servers.lanes[server];
    struct tsm_before_copy before = {l->target, tsm_mirrors_check_password, p};
    struct tsm_queue_state state;
    tsm_queue_state(l->queue, &state);
    int rc = tsm_mirrors_hold(p, server, control, err); /* the others get all up to there */
    struct tsm_account *account = tsm_account_enter(NULL);
    if (rc == TSM_OK)
        rc = tsm_queue_shed(l->queue, state.spool_last, tsm_send_before_copy, &before, err);
    tsm_account_enter(account);
    return rc;
}

/* ---- looking after a server ------------------------------------------------------------------ */

/* Each server runs them by itself, over the points that it has at that moment. since: when it had
 * everything last; 0: before this proxy started. False: it did not answer. */
static bool warn_of_continuous(struct tsm_mirror *m, int64_t since)
{
    struct tsm_mirrors *p = m->all;
    const struct tsm_asking a = {.target = p->core.servers.lanes[m->number].target};
    struct tsm_listing queries = {0};
    struct tsm_err err;
    char time[TSM_TIME_TEXT_MAX + 1] = "the start of its outage";
    if (since)
        time[tsm_format_rfc3339_seconds(time, since / TSM_SEC)] = 0;
    int rc = tsm_asking_list(&a, TSM_STR("SHOW CONTINUOUS QUERIES"), &queries, &err);
    if (queries.n) {
        say(p,
            "the servers may differ, as continuous queries on %s did not see all points since %s: "
            "run their SELECT INTO for that time through the proxy",
            tsm_target_name(a.target), time);
        atomic_fetch_add(&p->core.differences, 1);
    }
    tsm_listing_release(&queries);
    return rc == TSM_OK;
}

static void *look_after(void *mirror)
{
    struct tsm_mirror *m = mirror;
    const struct tsm_servers *s = &m->all->core.servers;
    const struct tsm_lane *l = &s->lanes[m->number];
    uint64_t starts = 0;
    int64_t even = 0;
    do {
        struct tsm_err err;
        int64_t began = tsm_catalog_time(m->all->core.catalog).now;
        int rc = tsm_holdings_note(m->all->holdings, m->number, &err);
        if (rc == TSM_EBUSY || rc == TSM_EUNKNOWN)
            tsm_queue_look(l->queue);
        if (rc != TSM_OK || s->n == 1 || !tsm_server_has_all(s, l))
            continue;
        uint64_t now = tsm_holdings_starts(m->all->holdings, m->number);
        if ((atomic_exchange(&m->spooled, false) || starts != now) && !warn_of_continuous(m, even))
            atomic_store(&m->spooled, true);
        else
            even = began;
        starts = now;
    } while (tsm_job_wait(&m->thread, NOTE_SECONDS * TSM_SEC));
    return NULL;
}

int tsm_mirrors_add(struct tsm_mirrors *p, struct tsm_target *t, const char *dir,
                    struct tsm_err *err)
{
    const struct tsm_holdings_options holdings = {p->core.opt.fs, lost, p, p->core.opt.log,
                                                  p->core.opt.log_ctx};
    if (!p->n) {
        pthread_mutex_init(&p->order, NULL);
        p->holdings = tsm_holdings_new(&holdings);
    }
    struct tsm_mirror *m = tsm_calloc(1, sizeof *m);
    m->all = p;
    m->number = p->n;
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    TSM_GROW(p->list, p->n + 1, p->cap);
    p->list[p->n++] = m;
    return tsm_holdings_add(p->holdings, t, dir, err);
}

int tsm_mirrors_start(struct tsm_mirrors *p, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < p->n && rc == TSM_OK; i++) {
        struct tsm_err text;
        if (!tsm_server_is_whole(&p->core.servers, &p->core.servers.lanes[i])) {
            describe_lack(p, i, &text);
            say(p, "%s", text.msg);
        }
        rc = tsm_job_start(&p->list[i]->thread, look_after, p->list[i], err);
    }
    return rc;
}

void tsm_mirrors_stop(void *mirrors)
{
    struct tsm_mirrors *p = mirrors;
    for (size_t i = 0; i < p->n; i++)
        tsm_job_stop(&p->list[i]->thread);
}

void tsm_mirrors_release(void *mirrors)
{
    struct tsm_mirrors *p = mirrors;
    tsm_peers_close(p->peers);
    if (!p->n)
        return;
    for (size_t i = 0; i < p->n; i++)
        tsm_free(p->list[i]);
    tsm_free(p->list);
    tsm_holdings_free(p->holdings);
    pthread_mutex_destroy(&p->order);
}
