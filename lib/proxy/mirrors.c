/* proxy/mirrors.c: keeps the servers alike. */
#include "proxy/mirrors.h"

#include <pthread.h>

#include "base/time.h"
#include "base/utf8.h"
#include "base/wait.h"
#include "influxql/redact.h"
#include "net/api/bind.h"
#include "net/api/call.h"
#include "net/client/token.h"
#include "net/http/request.h"
#include "proxy/delivery.h"
#include "proxy/settle.h"
#include "query/change/change.h"
#include "sys/output.h"
#include "base/banned.h"

/* ---- a database that a server does not have -------------------------------------------------- */

static void put_duration(struct tsm_buf *out, const char *word, int64_t d)
{
    char text[TSM_TIME_TEXT_MAX];
    size_t n = tsm_format_duration_influxql(text, d);
    tsm_buf_printf(out, " %s %.*s", word, d ? (int)n : 3, d ? text : "INF");
}

/* What makes a database as it is elsewhere; also when a part of it is there already. */
static void describe_database(struct tsm_buf *out, const struct tsm_database *db)
{
    for (size_t i = 0; i < db->nrps; i++) {
        const struct tsm_rp *rp = &db->rps[i];
        tsm_buf_puts(out, i ? "CREATE RETENTION POLICY " : "CREATE DATABASE ");
        tsm_quote_ident(out, i ? rp->name : db->name);
        if (i) {
            tsm_buf_puts(out, " ON ");
            tsm_quote_ident(out, db->name);
        } else {
            tsm_buf_puts(out, " WITH");
        }
        put_duration(out, "DURATION", rp->duration);
        tsm_buf_printf(out, " REPLICATION %u", rp->replica_n ? rp->replica_n : 1);
        put_duration(out, "SHARD DURATION", rp->shard_group_duration);
        tsm_write_limits_print(out, &rp->limits);
        if (!i) {
            tsm_buf_puts(out, " NAME ");
            tsm_quote_ident(out, rp->name);
        } else if (tsm_str_eq(rp->name, db->default_rp)) {
            tsm_buf_puts(out, " DEFAULT");
        }
        tsm_buf_byte(out, ';');
    }
}

/* What the servers have that miss nothing, other than t. TSM_ENOTFOUND: there is no other one. */
static int ask_others(struct tsm_mirrors *p, const struct tsm_target *t, struct tsm_meta *m,
                      struct tsm_err *err)
{
    int rc = TSM_ENOTFOUND;
    for (size_t i = 0; i < p->servers->n && rc != TSM_OK; i++) {
        if (p->servers->lanes[i].target == t)
            continue;
        rc = tsm_server_has_all(p->servers, &p->servers->lanes[i])
                 ? tsm_catalog_ask(p->servers->lanes[i].target, true, m, err)
                 : tsm_err_set(err, TSM_EBUSY, "no other server can tell about the database");
    }
    return rc;
}

int tsm_mirrors_make_database(struct tsm_mirrors *p, struct tsm_target *t, struct tsm_str database,
                              struct tsm_str rp, struct tsm_err *err)
{
    struct tsm_meta asked = {0};
    const struct tsm_meta *known = NULL;
    int rc = ask_others(p, t, &asked, err);
    if (rc == TSM_ENOTFOUND)
        rc = tsm_catalog_get(p->catalog, &known, err);
    if (rc != TSM_OK)
        return rc;
    const struct tsm_database *db = tsm_meta_database(known ? known : &asked, database);
    if (db && tsm_meta_rp(db, rp)) {
        struct tsm_buf text = {0};
        const struct tsm_write_id none = {0};
        struct tsm_delivery d = {0};
        describe_database(&text, db);
        p->opt->log(p->opt->log_ctx, "a server has no such database: it is made there");
        if (tsm_deliver(t, TSM_PARCEL_STATEMENT, TSM_STR(""), TSM_STR(""), tsm_buf_view(&text),
                        &none, &d) != TSM_DELIVERY_DONE)
            rc = tsm_err_set(err, TSM_EBUSY, "%s", tsm_buf_cstr(&d.answer.text));
        tsm_delivery_release(&d);
        tsm_buf_release(&text);
    } else {
        rc = tsm_err_set(err, TSM_ENOTFOUND, "the database was dropped");
    }
    tsm_meta_unref(known);
    tsm_meta_release(&asked);
    return rc;
}

/* ---- statements ------------------------------------------------------------------------------ */

/* A statement that all servers carry out; its caller waits. */
struct changing {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    size_t left, answers;
    bool differ;                    /* the answers */
    bool refused;                   /* the answer is the text of status 400 */
    struct tsm_buf answer, message; /* of the first server that takes it; of the first failure */
};

static void changed(void *ctx, const struct tsm_delivered *d)
{
    struct changing *c = ctx;
    pthread_mutex_lock(&c->mutex);
    if (d->code == TSM_OK && !d->spooled) {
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
    c->left--;
    pthread_cond_signal(&c->changed);
    pthread_mutex_unlock(&c->mutex);
}

/* Returns when each server has the statement, or its spool. */
static void send_to_all(struct tsm_mirrors *p, struct tsm_str database, struct tsm_str rp,
                        struct tsm_str text, const struct tsm_answer_form *form, struct changing *c)
{
    struct tsm_parcel *parcel = tsm_parcel_new(TSM_PARCEL_STATEMENT, database, rp);
    tsm_buf_str(&parcel->content, text);
    parcel->form = form;
    *c = (struct changing){.left = p->servers->n};
    pthread_mutex_init(&c->mutex, NULL);
    pthread_cond_init(&c->changed, NULL);
    for (size_t i = 0; i < p->servers->n; i++)
        tsm_queue_put(p->servers->lanes[i].queue, TSM_WAY_SAFE, parcel, changed, c);
    tsm_parcel_unref(parcel);
    pthread_mutex_lock(&c->mutex);
    while (c->left)
        tsm_cond_wait_for(&c->changed, &c->mutex, TSM_SEC);
    pthread_mutex_unlock(&c->mutex);
}

static void release_changing(struct changing *c)
{
    tsm_buf_release(&c->answer);
    tsm_buf_release(&c->message);
    pthread_cond_destroy(&c->changed);
    pthread_mutex_destroy(&c->mutex);
}

/* What cannot mean the same to several servers; NULL: there is nothing. */
static const char *fault_of(const struct tsm_ast *ast)
{
    for (size_t i = 0; i < ast->nstatements; i++) {
        if (ast->statements[i].kind == TSM_STATEMENT_CREATE_SUBSCRIPTION)
            return "every server behind this proxy would send each point: "
                   "create the subscription directly on one of the servers";
        if (ast->statements[i].kind == TSM_STATEMENT_DROP_SHARD)
            return "every server behind this proxy numbers its shards itself: "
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
    p->opt->log(p->opt->log_ctx, tsm_buf_cstr(&line));
    atomic_fetch_add(&p->differences, 1);
    tsm_buf_release(&text);
    tsm_buf_release(&line);
}

static struct tsm_answer_form form_of(struct tsm_request *r)
{
    return (struct tsm_answer_form){
        .accept = r->type,
        .epoch = tsm_request_value(r, TSM_STR("epoch")),
        .pretty = tsm_call(r)->pretty,
        .chunked = tsm_request_value(r, TSM_STR("chunked")),
        .chunk_size = tsm_request_value(r, TSM_STR("chunk_size")),
        .time_format = tsm_request_value(r, TSM_STR("time_format")),
    };
}

static int change_all(struct tsm_mirrors *p, struct tsm_request *r, const struct tsm_relayed *what,
                      struct tsm_str text, struct tsm_buf *answer, struct tsm_err *err)
{
    int rc = tsm_servers_admit(p->servers, TSM_WAY_SAFE, true, text.n, err);
    if (rc != TSM_OK)
        return rc;
    struct changing c;
    struct tsm_answer_form form = form_of(r);
    struct tsm_account *account = tsm_account_enter(NULL);
    send_to_all(p, what->database, tsm_request_value(r, TSM_STR("rp")), text,
                what->own ? NULL : &form, &c);
    if (c.differ && has_one_answer(what->ast))
        tell_difference(p, text);
    (void)tsm_catalog_refresh(p->catalog, NULL);
    tsm_account_enter(account);
    if (c.refused) {
        tsm_request_error_text(r, MHD_HTTP_BAD_REQUEST, tsm_buf_view(&c.answer));
        rc = TSM_EACCESS;
    } else if (c.answers) {
        tsm_buf_str(answer, tsm_buf_view(&c.answer));
    } else {
        rc = tsm_err_set(err, TSM_EUNKNOWN, "%s",
                         c.message.len ? tsm_buf_cstr(&c.message)
                                       : "no server has answered; the statement waits for them");
    }
    release_changing(&c);
    return rc;
}

static int settle(struct tsm_mirrors *p, struct tsm_request *r, const struct tsm_relayed *what,
                  struct tsm_buf *text, struct tsm_err *err)
{
    struct tsm_bindings bindings = {0};
    struct tsm_settling s = {.bindings = &bindings,
                             .dialect = tsm_call(r)->opt->dialect,
                             .database = what->database,
                             .now = tsm_now()};
    struct tsm_str params = tsm_request_value(r, TSM_STR("params"));
    int rc = params.n && !what->own ? tsm_bind_json(params, &bindings, &r->arena, err) : TSM_OK;
    bool selects = false;
    for (size_t i = 0; i < what->ast->nstatements; i++)
        selects |= what->ast->statements[i].kind == TSM_STATEMENT_SELECT;
    if (rc == TSM_OK && selects && !tsm_request_value(r, TSM_STR("rp")).n) {
        (void)tsm_catalog_refresh(p->catalog, NULL); /* else what was known last counts */
        rc = tsm_catalog_get(p->catalog, &s.meta, err);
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
    const char *fault = p->servers->n > 1 ? fault_of(what->ast) : NULL;
    if (fault) {
        tsm_request_error(r, MHD_HTTP_BAD_REQUEST, "%s", fault);
        return TSM_EACCESS;
    }
    int rc = settle(p, r, what, &text, err);
    if (rc == TSM_OK)
        rc = change_all(p, r, what, tsm_buf_view(&text), &out->buf, err);
    tsm_buf_release(&text);
    return rc;
}

/* ---- passwords ------------------------------------------------------------------------------- */

/* ctx: the credentials. TSM_EACCESS: they are wrong. */
static int ask_password(void *ctx, struct tsm_target *t, struct tsm_err *err)
{
    struct tsm_client_parameter q = {"q", TSM_STR("SHOW DATABASES")}; /* needs no right */
    struct tsm_client_request r = {.path = "/query",
                                   .parameters = &q,
                                   .nparameters = 1,
                                   .form = true,
                                   .watched = true,
                                   .authorization = tsm_buf_view(ctx)};
    struct tsm_target_answer a = {0};
    int rc = tsm_target_ask(t, &r, &a, err);
    if (rc == TSM_OK && a.status / 100 != 2)
        rc = tsm_err_set(err, TSM_EACCESS, "%s refuses the password", tsm_target_name(t));
    tsm_target_answer_release(&a);
    return rc;
}

bool tsm_mirrors_check_password(struct tsm_mirrors *p, struct tsm_str user, struct tsm_str password)
{
    struct tsm_buf credentials = {0};
    struct tsm_err err;
    tsm_token_basic(&credentials, user, password);
    int rc = tsm_servers_ask(p->servers, 0, ask_password, &credentials, &err);
    tsm_buf_release(&credentials);
    return rc == TSM_OK;
}
