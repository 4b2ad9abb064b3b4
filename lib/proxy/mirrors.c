/* proxy/mirrors.c: keeps the servers alike. */
#include "proxy/mirrors.h"

#include <pthread.h>

#include "base/time.h"
#include "base/wait.h"
#include "influxql/ast.h"
#include "net/client/token.h"
#include "net/http/request.h"
#include "proxy/delivery.h"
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
    size_t left;
    bool answered;
    struct tsm_buf answer,
        message; /* of the first server that has answered; of the first failure */
};

static void changed(void *ctx, const struct tsm_delivered *d)
{
    struct changing *c = ctx;
    pthread_mutex_lock(&c->mutex);
    if (d->code == TSM_OK && !d->spooled && !c->answered) {
        c->answered = true;
        tsm_buf_str(&c->answer, d->answer);
    } else if (d->code != TSM_OK && !c->message.len) {
        tsm_buf_str(&c->message, d->message);
    }
    c->left--;
    pthread_cond_signal(&c->changed);
    pthread_mutex_unlock(&c->mutex);
}

static int change_all(struct tsm_mirrors *p, const struct tsm_relayed *what, struct tsm_str rp,
                      struct tsm_buf *answer, struct tsm_err *err)
{
    int rc = tsm_servers_admit(p->servers, TSM_WAY_SAFE, true, what->text.n, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_account *account = tsm_account_enter(NULL);
    struct changing c = {.left = p->servers->n};
    struct tsm_parcel *parcel = tsm_parcel_new(TSM_PARCEL_STATEMENT, what->database, rp);
    tsm_buf_str(&parcel->content, what->text);
    pthread_mutex_init(&c.mutex, NULL);
    pthread_cond_init(&c.changed, NULL);
    for (size_t i = 0; i < p->servers->n; i++)
        tsm_queue_put(p->servers->lanes[i].queue, TSM_WAY_SAFE, parcel, changed, &c);
    tsm_parcel_unref(parcel);
    pthread_mutex_lock(&c.mutex);
    while (c.left)
        tsm_cond_wait_for(&c.changed, &c.mutex, TSM_SEC);
    pthread_mutex_unlock(&c.mutex);
    (void)tsm_catalog_refresh(p->catalog, NULL);
    tsm_account_enter(account);
    if (c.answered)
        tsm_buf_str(answer, tsm_buf_view(&c.answer));
    else
        rc = tsm_err_set(err, TSM_EUNKNOWN, "%s",
                         c.message.len ? tsm_buf_cstr(&c.message)
                                       : "no server has answered; the statement waits for them");
    tsm_buf_release(&c.answer);
    tsm_buf_release(&c.message);
    pthread_cond_destroy(&c.changed);
    pthread_mutex_destroy(&c.mutex);
    return rc;
}

int tsm_mirrors_change(struct tsm_mirrors *p, struct tsm_request *r, const struct tsm_relayed *what,
                       struct tsm_output *out, struct tsm_err *err)
{
    if (tsm_request_value(r, TSM_STR("params")).n)
        return tsm_err_set(err, TSM_EQUERY,
                           "a statement that changes something cannot have parameters here");
    r->type = "application/json";
    return change_all(p, what, tsm_request_value(r, TSM_STR("rp")), &out->buf, err);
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
