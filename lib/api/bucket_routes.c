/* api/bucket_routes.c: /api/v2/buckets lists, creates, alters and drops retention policies. */
#include "base/num.h"
#include "base/time.h"
#include "api/bucket.h"
#include "api/routed.h"
#include "api/routes.h"
#include "query/context/access.h"
#include "result/cell_text.h"
#include "base/banned.h"

static bool refuse(struct tsm_request *r, const char *why)
{
    tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "buckets - %s", why);
    return false;
}

static bool is_complete(struct tsm_request *r, struct tsm_bucket b)
{
    return (b.database.n && b.rp.n) || refuse(r, "a bucket is named database/retention-policy");
}

/* ---- answers --------------------------------------------------------------------------------- */

static void begin_answer(struct tsm_request *r, int status)
{
    tsm_request_status(r, status);
    r->type = "application/json";
}

/* With the members of InfluxDB 1.12, also those that it leaves empty. */
static void print_bucket(struct tsm_buf *out, struct tsm_str database, const struct tsm_rp *rp)
{
    struct tsm_buf name = {0};
    tsm_buf_printf(&name, "%.*s/%.*s", (int)database.n, database.p, (int)rp->name.n, rp->name.p);
    tsm_buf_puts(out, "{\"description\":\"\",\"name\":");
    tsm_json_string(out, tsm_buf_view(&name));
    tsm_buf_printf(out,
                   ",\"retentionRules\":[{\"type\":\"\",\"everySeconds\":%lld,"
                   "\"shardGroupDurationSeconds\":%lld}],"
                   "\"orgId\":\"\",\"schemaType\":\"implicit\",\"id\":",
                   (long long)(rp->duration / TSM_SEC),
                   (long long)(rp->shard_group_duration / TSM_SEC));
    tsm_json_string(out, tsm_buf_view(&name));
    tsm_buf_puts(out, ",\"type\":\"\",\"rp\":");
    tsm_json_string(out, rp->name);
    tsm_buf_puts(out, ",\"createdAt\":\"0001-01-01T00:00:00Z\","
                      "\"updatedAt\":\"0001-01-01T00:00:00Z\"}");
    tsm_buf_release(&name);
}

static void show(struct tsm_request *r, struct tsm_bucket b, int status)
{
    const struct tsm_rp *rp = tsm_call_need_meta(r) ? tsm_bucket_find(r, b, TSM_PRIVILEGE_READ)
                                                    : NULL;
    if (!rp)
        return;
    begin_answer(r, status);
    print_bucket(&r->text, b.database, rp);
}

/* ---- the list -------------------------------------------------------------------------------- */

struct page {
    const struct tsm_rp *only, *after; /* or NULL */
    int64_t offset, limit;             /* limit 0 or less: all */
};

static bool read_number(struct tsm_request *r, struct tsm_str name, int64_t *n)
{
    struct tsm_str text = tsm_parameter(&r->url, name);
    return !text.n || tsm_parse_int(text, n) || refuse(r, "limit and offset must be integers");
}

static bool read_page(struct tsm_request *r, struct page *p)
{
    struct tsm_str id = tsm_parameter(&r->url, TSM_STR("id")),
                   name = tsm_parameter(&r->url, TSM_STR("name")),
                   after = tsm_parameter(&r->url, TSM_STR("after"));
    *p = (struct page){.limit = 100};
    if (id.n && name.n && !tsm_str_eq(id, name))
        return refuse(r, "name and id differ");
    if (id.n || name.n) {
        p->only = tsm_bucket_find(r, tsm_bucket_of(id.n ? id : name), TSM_PRIVILEGE_READ);
        return p->only != NULL;
    }
    if (after.n && tsm_parameter(&r->url, TSM_STR("offset")).n)
        return refuse(r, "offset and after exclude each other");
    if (after.n)
        p->after = tsm_bucket_find(r, tsm_bucket_of(after), TSM_PRIVILEGE_READ);
    return !r->status && read_number(r, TSM_STR("offset"), &p->offset) &&
           read_number(r, TSM_STR("limit"), &p->limit);
}

static void list(struct tsm_request *r)
{
    const struct tsm_meta *m = tsm_call(r)->meta;
    struct page p;
    int64_t seen = 0, listed = 0;
    if (!read_page(r, &p))
        return;
    begin_answer(r, TSM_HTTP_OK);
    tsm_buf_puts(&r->text, "{\"buckets\":[");
    for (size_t i = 0; i < m->ndatabases; i++) {
        const struct tsm_database *db = &m->databases[i];
        if (tsm_call_asks_rights(r) &&
            !tsm_access_database(m, r->user, TSM_PRIVILEGE_READ, db->name))
            continue;
        for (size_t k = 0; k < db->nrps && (p.limit <= 0 || listed < p.limit); k++) {
            const struct tsm_rp *rp = &db->rps[k];
            if (p.after == rp) {
                p.after = NULL;
            } else if (!p.after && (!p.only || p.only == rp) && seen++ >= p.offset) {
                tsm_buf_puts(&r->text, listed++ ? "," : "");
                print_bucket(&r->text, db->name, rp);
            }
        }
    }
    tsm_buf_puts(&r->text, "]}");
}

/* ---- changes --------------------------------------------------------------------------------- */

static void name_policy(struct tsm_buf *text, const char *verb, struct tsm_bucket b)
{
    tsm_buf_printf(text, "%s RETENTION POLICY ", verb);
    tsm_quote_ident(text, b.rp);
    tsm_buf_puts(text, " ON ");
    tsm_quote_ident(text, b.database);
}

static bool read_seconds(const json_t *rule, const char *name, long long *seconds)
{
    const json_t *v = json_object_get(rule, name);
    *seconds = json_integer_value(v);
    return (!v || json_is_null(v) || json_is_integer(v)) && *seconds >= 0 &&
           *seconds <= INT64_MAX / TSM_SEC;
}

/* Appends the first retention rule. Without one the policy keeps everything. */
static bool add_rule(struct tsm_request *r, const json_t *body, struct tsm_buf *text)
{
    const json_t *rules = json_object_get(body, "retentionRules"), *rule = json_array_get(rules, 0);
    long long duration, shard;
    if ((rules && !json_is_null(rules) && !json_is_array(rules)) ||
        (rule && !json_is_object(rule)) || !read_seconds(rule, "everySeconds", &duration) ||
        !read_seconds(rule, "shardGroupDurationSeconds", &shard))
        return refuse(r, "retentionRules must be a list of objects with whole seconds");
    tsm_buf_printf(text, " DURATION %llds REPLICATION 1 SHARD DURATION %llds", duration, shard);
    return true;
}

static bool read_name(struct tsm_request *r, const json_t *body, struct tsm_bucket *b)
{
    struct tsm_str name, rp;
    if (!tsm_bucket_text(r, body, "name", &name) || !tsm_bucket_text(r, body, "rp", &rp))
        return false;
    *b = tsm_bucket_of(name);
    if (name.n && b->database.n == name.n) { /* writes to this name go to the default policy */
        const struct tsm_database *db = tsm_meta_database(tsm_call(r)->meta, name);
        const struct tsm_rp *usual = db ? tsm_meta_rp(db, b->rp) : NULL;
        if (db && !usual)
            return refuse(r, "the database has no default policy: name database/retention-policy");
        b->rp = usual ? tsm_arena_str(&r->arena, usual->name) : rp.n ? rp : TSM_STR("autogen");
    }
    return is_complete(r, *b) &&
           (!rp.n || tsm_str_eq(rp, b->rp) || refuse(r, "name and rp give different policies"));
}

static bool print_creation(struct tsm_request *r, const json_t *body, struct tsm_bucket b,
                           struct tsm_buf *text)
{
    if (tsm_meta_database(tsm_call(r)->meta, b.database)) {
        name_policy(text, "CREATE", b);
        return add_rule(r, body, text);
    }
    tsm_buf_puts(text, "CREATE DATABASE ");
    tsm_quote_ident(text, b.database);
    tsm_buf_puts(text, " WITH");
    if (!add_rule(r, body, text))
        return false;
    tsm_buf_puts(text, " NAME ");
    tsm_quote_ident(text, b.rp);
    return true;
}

static bool is_admin(struct tsm_request *r)
{
    if (tsm_call_asks_rights(r) && !tsm_access_is_admin(tsm_call(r)->meta, r->user))
        tsm_request_error(r, TSM_HTTP_FORBIDDEN, "buckets - requires admin privilege");
    return !r->status;
}

static void create(struct tsm_request *r)
{
    struct tsm_buf text = {0};
    struct tsm_bucket b;
    json_t *body = is_admin(r) ? tsm_bucket_body(r) : NULL;
    if (body && read_name(r, body, &b) && print_creation(r, body, b, &text) &&
        tsm_bucket_change(r, b.database, tsm_buf_view(&text)))
        show(r, b, TSM_HTTP_CREATED);
    json_decref(body);
    tsm_buf_release(&text);
}

static void alter(struct tsm_request *r, struct tsm_bucket b)
{
    struct tsm_buf text = {0};
    json_t *body = is_admin(r) ? tsm_bucket_body(r) : NULL;
    name_policy(&text, "ALTER", b);
    if (body && add_rule(r, body, &text) && tsm_bucket_change(r, b.database, tsm_buf_view(&text)))
        show(r, b, TSM_HTTP_OK);
    json_decref(body);
    tsm_buf_release(&text);
}

static void drop(struct tsm_request *r, struct tsm_bucket b)
{
    struct tsm_buf text = {0};
    name_policy(&text, "DROP", b);
    if (tsm_bucket_find(r, b, TSM_PRIVILEGE_ALL) &&
        tsm_bucket_change(r, b.database, tsm_buf_view(&text)))
        tsm_request_status(r, TSM_HTTP_OK);
    tsm_buf_release(&text);
}

/* ---- the request ----------------------------------------------------------------------------- */

/* The slash in the id may be encoded, or not. */
static void serve_one(struct tsm_request *r)
{
    size_t head = strlen(r->route->path);
    struct tsm_str id;
    if (!tsm_url_decode(tsm_str(r->path.p + head, r->path.n - head), false, &r->arena, &id))
        id = TSM_STR("");
    struct tsm_bucket b = tsm_bucket_of(id);
    if (!is_complete(r, b))
        return;
    if (memchr(b.rp.p, '/', b.rp.n))
        tsm_request_error(r, TSM_HTTP_METHOD_NOT_ALLOWED,
                          "buckets have no labels, members or owners");
    else if (tsm_str_eq(r->method, TSM_STR("PATCH")))
        alter(r, b);
    else if (tsm_str_eq(r->method, TSM_STR("DELETE")))
        drop(r, b);
    else
        show(r, b, TSM_HTTP_OK);
}

static void work(struct tsm_request *r)
{
    if (tsm_bucket_enter(r)) {
        if (r->route->needs & TSM_ROUTE_BELOW)
            serve_one(r);
        else if (tsm_str_eq(r->method, TSM_STR("POST")))
            create(r);
        else
            list(r);
    }
    tsm_request_done(r);
}

void tsm_api_buckets(struct tsm_request *r)
{
    tsm_request_hand_over(r, tsm_call_pool(r), work);
}
