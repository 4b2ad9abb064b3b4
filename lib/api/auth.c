/* api/auth.c: who asks. */
#include "api/auth.h"

#include <jansson.h>
#include <jwt.h>
#include <math.h>
#include <openssl/sha.h>
#include <strings.h>

#include "base/base64.h"
#include "base/alloc.h"
#include "base/bytes.h"
#include "base/map.h"
#include "base/time.h"
#include "base/wait.h"
#include "api/audit.h"
#include "api/call.h"
#include "api/freshness.h"
#include "api/password_cache.h"
#include "api/protection.h"
#include "query/change/password.h"
#include "query/context/access.h"
#include "meta/meta_credentials.h"
#include "base/banned.h"

/* ---- users ----------------------------------------------------------------------------------- */

/* Some user, always the same one for the same name. */
static const struct tsm_user *any_user(const struct tsm_meta *m, struct tsm_str name)
{
    return &m->users[tsm_hash(name) % m->nusers];
}

/* ---- credentials ----------------------------------------------------------------------------- */

struct credentials {
    struct tsm_str user, password, token;
    bool bearer;
};

static bool split_password(struct tsm_str s, struct credentials *c)
{
    const char *colon = s.n ? memchr(s.p, ':', s.n) : NULL;
    if (!colon)
        return false;
    c->user = tsm_str(s.p, (size_t)(colon - s.p));
    c->password = tsm_str(colon + 1, s.n - c->user.n - 1);
    return true;
}

static bool read_credentials(struct tsm_request *r, struct credentials *c)
{
    struct tsm_str h = r->authorization, decoded;
    *c = (struct credentials){.user = tsm_parameter(&r->url, TSM_STR("u")),
                              .password = tsm_parameter(&r->url, TSM_STR("p"))};
    if (c->user.n && c->password.n)
        return true;
    const char *space = h.n ? memchr(h.p, ' ', h.n) : NULL;
    if (!space)
        return false;
    struct tsm_str scheme = tsm_str(h.p, (size_t)(space - h.p)),
                   rest = tsm_str(space + 1, h.n - scheme.n - 1);
    bool bearer = tsm_str_eq(scheme, TSM_STR("Bearer"));
    if ((bearer || tsm_str_eq(scheme, TSM_STR("Token"))) && split_password(rest, c))
        return true; /* a JWT has no colon */
    c->bearer = bearer && !memchr(rest.p, ' ', rest.n);
    c->token = rest;
    if (c->bearer)
        return true;
    return scheme.n == 5 && strncasecmp(scheme.p, "Basic", 5) == 0 &&
           tsm_base64_decode(rest, &r->arena, &decoded) && split_password(decoded, c);
}

bool tsm_call_password(struct tsm_request *r, struct tsm_str *user, struct tsm_str *password)
{
    struct credentials c;
    bool given = read_credentials(r, &c) && !c.bearer;
    *user = c.user;
    *password = c.password;
    return given;
}

/* Probes and browsers begin without credentials, which is not worth a line in the log. An unknown
 * name is left out, as it may be a password in the wrong field. */
static bool refuse(struct tsm_request *r, const char *text)
{
    struct credentials c;
    if (read_credentials(r, &c) || c.user.n || r->authorization.n ||
        tsm_request_field(r, "X-Tsm-Credential").n) {
        const struct tsm_meta *m = tsm_call(r)->meta;
        tsm_audit_failed_login(r, m && tsm_meta_user(m, c.user) ? c.user : TSM_STR(""), text);
    }
    TSM_API_COUNT(tsm_call(r)->api, auth_failures, 1);
    tsm_request_error(r, TSM_HTTP_UNAUTHORIZED, "%s", text);
    return false;
}

/* ---- JWT ------------------------------------------------------------------------------------- */

/* Decodes a part of a token. NULL: it is not JSON. */
static json_t *token_part(struct tsm_request *r, struct tsm_str part)
{
    struct tsm_str text;
    return tsm_base64_decode(part, &r->arena, &text)
               ? json_loadb(text.p, text.n, JSON_REJECT_DUPLICATES, NULL)
               : NULL;
}

/* Splits a token at its dots. False: it does not have three parts. */
static bool split_token(struct tsm_str token, struct tsm_str parts[3])
{
    for (int i = 0; i < 3; i++) {
        const char *dot = token.n ? memchr(token.p, '.', token.n) : NULL;
        if ((dot != NULL) != (i < 2))
            return false;
        size_t n = dot ? (size_t)(dot - token.p) : token.n;
        parts[i] = tsm_str(token.p, n);
        token = dot ? tsm_str(dot + 1, token.n - n - 1) : tsm_str("", 0);
    }
    return true;
}

/* Reads a time from the claims, in whole seconds like the clock that it is compared with. False:
 * there is none, or it is 0, which influxd's library takes for none. */
static bool claim_time(const json_t *claims, const char *name, double *t)
{
    const json_t *v = json_object_get(claims, name);
    *t = json_is_number(v) ? trunc(json_number_value(v)) : 0;
    return *t != 0;
}

/* NULL: the signature and the times are right; else what is wrong, in the words of influxd's
 * library. */
static const char *check_token(struct tsm_request *r, struct tsm_str token, const json_t *header,
                               const json_t *claims)
{
    const char *secret = tsm_call(r)->opt->jwt_secret;
    const char *alg = json_string_value(json_object_get(header, "alg"));
    double t, now = (double)(r->wall / TSM_SEC);
    jwt_t *jwt = NULL;
    if (!alg || strncmp(alg, "HS", 2) != 0)
        return tsm_arena_printf(&r->arena, "unexpected signing method: %.100s",
                                alg ? alg : "<nil>");
    char *text = tsm_strndup(token.p, token.n);
    int rc = jwt_decode(&jwt, text, (const unsigned char *)secret, (int)strlen(secret));
    tsm_free(text);
    if (rc == 0)
        jwt_free(jwt);
    if (rc != 0)
        return "signature is invalid";
    if (claim_time(claims, "exp", &t) && now > t)
        return "Token is expired";
    if (claim_time(claims, "iat", &t) && now < t)
        return "Token used before issued";
    if (claim_time(claims, "nbf", &t) && now < t)
        return "Token is not valid yet";
    return NULL;
}

static const char *check_claims(struct tsm_request *r, const json_t *claims)
{
    double exp;
    const json_t *name = json_object_get(claims, "username");
    if (!claim_time(claims, "exp", &exp) || exp <= 0)
        return "token expiration required";
    if (!json_is_string(name))
        return "username in token must be a string";
    if (json_string_length(name) == 0)
        return "token must contain a username";
    r->user = tsm_arena_str(&r->arena, tsm_str(json_string_value(name), json_string_length(name)));
    if (tsm_meta_user(tsm_call(r)->meta, r->user))
        return NULL;
    r->user = tsm_str("", 0);
    return "user not found";
}

static bool authenticate_token(struct tsm_request *r, struct tsm_str token)
{
    struct tsm_str parts[3];
    if (!tsm_call(r)->opt->jwt_secret || !*tsm_call(r)->opt->jwt_secret)
        return refuse(r, "bearer auth disabled");
    if (token.n > 8192 || !split_token(token, parts))
        return refuse(r, "token contains an invalid number of segments");
    json_t *header = token_part(r, parts[0]), *claims = token_part(r, parts[1]);
    const char *wrong = "invalid token";
    if (json_is_object(header) && json_is_object(claims)) {
        wrong = check_token(r, token, header, claims);
        if (!wrong)
            wrong = check_claims(r, claims);
    }
    bool right = !wrong || refuse(r, wrong);
    json_decref(header);
    json_decref(claims);
    return right;
}

/* ---- nodes and proxies ----------------------------------------------------------------------- */

/* The entry for the credential of the request. NULL: there is none. */
static const struct tsm_credential_entry *find_holder(const struct tsm_request *r,
                                                      struct tsm_str secret)
{
    char hash[TSM_CREDENTIAL_HASH];
    return secret.n && SHA256((const uint8_t *)secret.p, secret.n, (uint8_t *)hash)
               ? tsm_meta_credential(tsm_call(r)->meta, tsm_str(hash, sizeof hash))
               : NULL;
}

static bool admit_holder(struct tsm_request *r, const struct tsm_credential_entry *holder)
{
    char id[TSM_CREDENTIAL_ID_SIZE];
    if (holder->revoked) {
        tsm_call_add_reason(r, TSM_REASON_REVOKED);
        return refuse(r, TSM_CREDENTIAL_REVOKED);
    }
    tsm_credential_id(holder->hash, id);
    r->user = tsm_str_of(tsm_arena_printf(&r->arena, TSM_CREDENTIAL_USER "%s", id));
    tsm_call(r)->enrolled = true;
    return true;
}

/* For a credential that is not known here: it may be new. slow: as in tsm_api_log_in(). */
static bool admit_new_holder(struct tsm_request *r, struct tsm_str secret, bool *slow)
{
    if (slow) {
        *slow = true;
        return false;
    }
    (void)tsm_call_catch_up(r); /* a failure sets the answer */
    if (r->status)
        return false;
    const struct tsm_credential_entry *holder = find_holder(r, secret);
    return holder ? admit_holder(r, holder) : refuse(r, "the credential is not enrolled");
}

/* Nodes and proxies share one space of ids, as they may change from a password to a credential
 * between two tries. With a password they are known by the map that they name. */
struct tsm_write_id tsm_call_write_id(const struct tsm_request *r)
{
    struct tsm_write_id id;
    if (!tsm_write_id_parse(tsm_parameter(&r->url, TSM_STR("id")), &id) || !r->user.n ||
        tsm_call(r)->enrolled ||
        (tsm_parameter(&r->url, TSM_STR("map")).n &&
         tsm_access_is_admin(tsm_call(r)->meta, r->user)))
        return id;
    struct tsm_buf both = {0};
    uint8_t digest[SHA256_DIGEST_LENGTH];
    tsm_buf_printf(&both, "%llu ", (unsigned long long)id.sender);
    tsm_buf_str(&both, r->user);
    id.sender = SHA256(both.data, both.len, digest) ? tsm_get_be64(digest) | 1 : 0;
    tsm_buf_release(&both);
    return id;
}

/* ---- the whole ------------------------------------------------------------------------------- */

/* Figures have more for whoever logs in unasked. */
static bool needs_login(struct tsm_request *r)
{
    struct credentials c;
    const struct tsm_api_options *opt = tsm_call(r)->opt;
    unsigned needs = r->route->needs;
    return tsm_call_asks_rights(r) &&
           ((needs & TSM_API_LOGIN) || ((needs & TSM_API_PING) && opt->ping_auth) ||
            ((needs & TSM_API_METRICS) && (opt->metrics_auth || read_credentials(r, &c))));
}

/* True: the password is right. slow: as in tsm_api_log_in(). */
static bool check_password(struct tsm_request *r, const struct credentials *c, bool *slow)
{
    struct tsm_api_call *call = tsm_call(r);
    const struct tsm_meta *meta = call->meta;
    struct tsm_password_cache *known = call->api->passwords;
    const struct tsm_user *u = tsm_meta_user(meta, c->user);
    /* For an unknown name the password of some user is checked: an answer that comes sooner
     * would tell that there is no such user. */
    const struct tsm_user *hashed = u ? u : any_user(meta, c->user);
    if (tsm_password_cache_has(known, hashed, c->password) && u)
        return true;
    if (slow) {
        *slow = true;
        return false;
    }
    const struct tsm_service *s = call->api->service;
    if ((s->check_password ? s->check_password(s->ctx, c->user, c->password)
                           : tsm_password_check(c->password, hashed->hash)) &&
        u) {
        tsm_password_cache_add(known, meta, u, c->password);
        return true;
    }
    return tsm_call_catch_up(r) && call->meta->nusers && check_password(r, c, NULL);
}

/* True: the copy of the users may decide a login, if need be after asking the first group. slow: as
 * in tsm_api_log_in(). */
static bool refresh_users(struct tsm_request *r, bool *slow)
{
    struct tsm_api_call *call = tsm_call(r);
    const struct tsm_service *s = call->api->service;
    if (!s->freshness || (r->route->needs & TSM_API_GIVES_USERS))
        return true;
    tsm_meta_unref(call->meta); /* it may have grown old while the login waited for a thread */
    call->meta = NULL;
    if (slow) {
        *slow = !tsm_freshness_holds(s->freshness);
        return !*slow;
    }
    if (!tsm_freshness_holds(s->freshness))
        tsm_freshness_await(s->freshness, tsm_monotonic() - TSM_LEASE);
    if (tsm_freshness_holds(s->freshness))
        return true;
    struct tsm_err err = {0};
    int rc = !atomic_load(&s->freshness->cut_off) ? tsm_freshness_refresh(s->freshness, &err)
                                                  : s->enter(s->ctx, TSM_STR(""), true, &err);
    if (rc == TSM_OK || tsm_freshness_holds(s->freshness))
        return true;
    tsm_err_wrap(&err, rc, "the current users are not known here");
    tsm_request_failed(r, TSM_EBUSY, err.msg);
    return false;
}

/* True: the call's meta.db tells whether there is an admin. A copy without one may just be new or
 * behind, so the group and the first group are asked. slow: as in tsm_api_log_in(). */
static bool know_users(struct tsm_request *r, bool *slow)
{
    const struct tsm_service *s = tsm_call(r)->api->service;
    if (!tsm_call_need_meta(r))
        return false;
    if (tsm_access_has_admin(tsm_call(r)->meta) || (!s->enter && !s->in_cluster) ||
        (r->route->needs & TSM_API_GIVES_USERS))
        return true;
    if (slow) {
        *slow = true;
        return false;
    }
    (void)tsm_call_catch_up(r); /* a failure sets the answer */
    return !r->status;
}

static bool knows_admin(const struct tsm_service *s)
{
    const struct tsm_meta *m = NULL;
    bool knows = s->backend->meta(s->backend->ctx, &m, NULL) == TSM_OK && tsm_access_has_admin(m);
    tsm_meta_unref(m);
    return knows;
}

/* True: call->auth is decided. Clients wait until the server has heard the others. Its state tells
 * an operator why, and is open meanwhile if nobody could log in anyway. slow: as in tsm_api_log_in(). */
static bool inherit_protection(struct tsm_request *r, bool *slow)
{
    enum { PATIENCE_SECONDS = 5 };
    const struct tsm_service *s = tsm_call(r)->api->service;
    enum tsm_logins logins;
    while ((logins = tsm_protection_logins(s->protection)) == TSM_LOGINS_UNKNOWN) {
        if (r->local || !(r->route->needs & TSM_API_LOGIN) ||
            (tsm_str_eq(r->path, TSM_STR("/cluster/status")) && !knows_admin(s))) {
            tsm_call(r)->auth = knows_admin(s);
            return true;
        }
        if (slow) {
            *slow = true;
            return false;
        }
        if (tsm_monotonic() - r->started > PATIENCE_SECONDS * TSM_SEC ||
            tsm_call_check(r, NULL) != TSM_OK) {
            tsm_request_failed(r, TSM_ENOLEADER,
                               "this node has not reached a majority of its group since its start");
            return false;
        }
        tsm_sleep(10 * TSM_MSEC, NULL);
    }
    tsm_call(r)->auth = logins == TSM_LOGINS_DEMANDED;
    return true;
}

bool tsm_api_log_in(struct tsm_request *r, bool *slow)
{
    struct credentials c;
    if (!tsm_call(r)->auth && !inherit_protection(r, slow))
        return false;
    if (!needs_login(r))
        return tsm_call_asks_rights(r) || tsm_request_may_read(r);
    /* A client's probe has no credentials. It must not wait for the first group, or this server
     * would look silent. */
    if (tsm_str_eq(r->path, TSM_STR("/ping")) && !tsm_request_field(r, "X-Tsm-Credential").n &&
        !read_credentials(r, &c)) {
        if (!tsm_call_need_meta(r))
            return false;
        if (tsm_access_has_admin(tsm_call(r)->meta))
            return refuse(r, "unable to parse authentication credentials");
    }
    if (!refresh_users(r, slow) || !know_users(r, slow))
        return false;
    struct tsm_str secret = tsm_request_field(r, "X-Tsm-Credential");
    const struct tsm_credential_entry *holder = find_holder(r, secret);
    if (holder)
        return admit_holder(r, holder);
    if (!tsm_access_has_admin(tsm_call(r)->meta))
        return true; /* /query decides who may create the first admin */
    if (!read_credentials(r, &c))
        return secret.n ? admit_new_holder(r, secret, slow)
                        : refuse(r, "unable to parse authentication credentials");
    if (c.bearer)
        return authenticate_token(r, c.token);
    if (!c.user.n)
        return refuse(r, "username required");
    if (check_password(r, &c, slow)) {
        r->user = tsm_arena_str(&r->arena, c.user);
        return true;
    }
    if (r->status || slow)
        return false;
    holder = find_holder(r, secret); /* the check has caught up */
    return holder ? admit_holder(r, holder) : refuse(r, "authorization failed");
}

/* On a thread for the catalog. The login was decided by the old copy. */
static void await_catalog(struct tsm_request *r)
{
    struct tsm_api_call *call = tsm_call(r);
    tsm_request_share(r); /* its account is in use after the answer */
    tsm_account_enter(&r->account);
    tsm_freshness_await(call->api->service->freshness, r->started - TSM_LEASE);
    tsm_meta_unref(call->meta);
    call->meta = NULL;
    if (tsm_api_log_in(r, NULL))
        r->route->run(r);
    else
        tsm_request_done(r);
    tsm_request_leave(r);
}

bool tsm_api_defer(struct tsm_request *r)
{
    if (!tsm_call(r)->unleased)
        return false;
    tsm_request_hand_over(r, TSM_POOL_CATALOG, await_catalog);
    return true;
}

bool tsm_call_need_admin(struct tsm_request *r)
{
    if (!tsm_call_asks_rights(r))
        return true;
    if (!tsm_call_need_meta(r))
        return false;
    if (tsm_access_is_admin(tsm_call(r)->meta, r->user))
        return true;
    bool has_admin = tsm_access_has_admin(tsm_call(r)->meta);
    if (!has_admin)
        tsm_call_add_reason(r, TSM_REASON_NO_ADMIN);
    tsm_request_error(r, TSM_HTTP_FORBIDDEN, "only an admin may do this%s",
                      has_admin ? "" : ", and the first administrator has not been created yet");
    return false;
}

const char *tsm_call_cause_mask(const struct tsm_request *r)
{
    const struct tsm_meta *m = tsm_call(r)->meta;
    bool all = m || !tsm_call_asks_rights(r);
    for (size_t i = 0; all && m && i < m->ndatabases; i++)
        all = !tsm_call_asks_rights(r) ||
              tsm_access_database(m, r->user, TSM_PRIVILEGE_READ, m->databases[i].name);
    return all ? NULL : "not everything is in order; to see the cause needs READ on all databases";
}

bool tsm_call_sees_names(const struct tsm_request *r)
{
    return !tsm_call_asks_rights(r) || (r->user.n && !tsm_call_cause_mask(r));
}
