/* pool/store_client.c: requests to one store, by libcurl. */
#include "pool/store_client.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/map.h"
#include "base/time.h"
#include "pool/pool.h"
#include "pool/store_token.h"
#include "base/banned.h"

enum { TEXT_MAX = 64 << 10 }; /* bytes of an error, or of a status */
#define LIST_MAX ((size_t)1 << 30)
#define TOKEN_LIFE (5 * TSM_MINUTE)
#define PROBE_TIMEOUT (2 * TSM_SEC) /* for a store that has been silent */

struct tsm_store_client {
    const struct tsm_store_settings *s;
    char *url; /* without a slash at the end */
    struct tsm_curl curl;
    CURL *handle;
    struct tsm_traffic progress;
    struct tsm_buf secret; /* that the store has taken last */
    /* The monotonic time of the next ping to a silent store, or 0. It is shared if possible. */
    atomic_llong *probe_at, own_probe_at;
};

struct request {
    struct tsm_store_client *c;
    const char *method, *path;       /* "/objects/NAME" */
    const struct tsm_map_file *body; /* of a PUT */
    struct tsm_store_range *range;   /* of a GET */
    uint64_t version, digest;        /* 0: not sent */
    bool patient;                    /* the answer may take long */
    size_t text_max;

    /* the answer */
    long status;
    struct tsm_store_object object;
    struct tsm_buf text; /* the body, unless range takes it */
};

static int pace(void *ctx, size_t n, struct tsm_err *err)
{
    const struct tsm_store_settings *s = ((struct request *)ctx)->c->s;
    return s->pace ? s->pace(s->ctx, n, err) : TSM_OK;
}

static void on_header(void *ctx, const char *line, size_t n)
{
    struct request *r = ctx;
    struct tsm_str value;
    if (tsm_curl_header(line, n, "X-Tsm-Version", &value))
        r->object.version = strtoull(value.p, NULL, 16);
    else if (tsm_curl_header(line, n, "X-Tsm-Digest", &value))
        r->object.digest = strtoull(value.p, NULL, 16);
    else if (tsm_curl_header(line, n, "Content-Length", &value))
        r->object.size = strtoull(value.p, NULL, 10);
}

/* ---- a request ------------------------------------------------------------------------------- */

__attribute__((format(printf, 3, 4))) static struct curl_slist *
add_header(const struct tsm_store_client *c, struct curl_slist *headers, const char *fmt, ...)
{
    char line[1024];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(line, sizeof line, fmt, ap);
    va_end(ap);
    return c->curl.slist_append(headers, line);
}

static struct curl_slist *headers_of(const struct request *r)
{
    const struct tsm_store_client *c = r->c;
    struct curl_slist *headers = NULL;
    if (c->secret.len) {
        struct tsm_buf token = {0};
        tsm_store_token_make(tsm_buf_view(&c->secret), tsm_now() + TOKEN_LIFE, &token);
        headers = add_header(c, headers, "Authorization: Bearer %s", tsm_buf_cstr(&token));
        tsm_buf_release(&token);
    }
    if (r->version)
        headers = add_header(c, headers, "X-Tsm-Version: %016" PRIx64, r->version);
    if (r->digest)
        headers = add_header(c, headers, "X-Tsm-Digest: %016" PRIx64, r->digest);
    return headers;
}

static int refused(const struct request *r, struct tsm_err *err)
{
    int code = r->status == 404                       ? TSM_ENOTFOUND
               : r->status == 401 || r->status == 403 ? TSM_EACCESS
               : r->status == 409                     ? TSM_EEXISTS
               : r->status == 413                     ? TSM_ELIMIT
               : r->status == 416                     ? TSM_ECORRUPT
               : r->status == 507                     ? TSM_ENOSPC
               : r->status == 400 || r->status == 411 ? TSM_EIO
                                                      : TSM_EBUSY;
    struct tsm_str text = tsm_buf_view(&r->text);
    while (text.n && text.p[text.n - 1] == '\n')
        text.n--;
    if (text.n)
        return tsm_err_set(err, code, "%.*s", (int)(text.n < 300 ? text.n : 300), text.p);
    return tsm_err_set(err, code, "HTTP status %ld", r->status);
}

static bool must_stop(void *client)
{
    const struct tsm_store_client *c = client;
    return c->s->opt->stop && atomic_load(c->s->opt->stop);
}

static struct tsm_liveness liveness_of(struct tsm_store_client *c, int64_t timeout)
{
    return (struct tsm_liveness){.curl = &c->curl,
                                 .server = c->url,
                                 .insecure = c->s->opt->insecure,
                                 .timeout = timeout,
                                 .cancelled = must_stop,
                                 .ctx = c};
}

/* After a timeout the store gets no request until it has answered a ping. */
static bool is_silent(struct tsm_store_client *c)
{
    long long due = atomic_load(c->probe_at), now = tsm_monotonic();
    if (due && now >= due &&
        atomic_compare_exchange_strong(c->probe_at, &due, now + 2 * PROBE_TIMEOUT)) {
        struct tsm_liveness l = liveness_of(c, PROBE_TIMEOUT);
        if (tsm_liveness_ping(&l) != TSM_PING_SILENT)
            atomic_store(c->probe_at, 0);
        tsm_liveness_release(&l);
    }
    return atomic_load(c->probe_at) != 0;
}

static int perform(struct request *r, struct tsm_err *err)
{
    struct tsm_store_client *c = r->c;
    char why[CURL_ERROR_SIZE];
    if (is_silent(c))
        return tsm_err_set(err, TSM_EBUSY, "no answer to /ping");
    char *url = tsm_asprintf("%s%s", c->url, r->path);
    struct tsm_liveness liveness = liveness_of(c, TSM_PING_SECONDS * TSM_SEC);
    bool watched = r->patient || c->s->silent_seconds > TSM_PING_SECONDS;
    struct tsm_transfer t = {.curl = &c->curl,
                             .handle = c->handle,
                             .progress = &c->progress,
                             .opt = c->s->opt,
                             .connect_seconds = c->s->connect_seconds,
                             .silent_seconds = r->patient ? 0 : c->s->silent_seconds,
                             .liveness = watched ? &liveness : NULL,
                             .pace = pace,
                             .header = on_header,
                             .ctx = r,
                             .method = r->method,
                             .url = url,
                             .body = r->body,
                             .range = r->range,
                             .text = r->text,
                             .text_max = r->text_max};
    r->object = (struct tsm_store_object){0};
    tsm_transfer_begin(&t, why);
    struct curl_slist *headers = headers_of(r);
    c->curl.easy_setopt(c->handle, CURLOPT_HTTPHEADER, headers);
    int rc = tsm_transfer_run(&t, why, err);
    if (t.timed_out)
        atomic_store(c->probe_at, tsm_monotonic() + TSM_SEC);
    tsm_liveness_release(&liveness);
    c->curl.slist_free_all(headers);
    tsm_free(url);
    r->text = t.text;
    r->status = t.status;
    return rc == TSM_OK && t.status / 100 != 2 ? refused(r, err) : rc;
}

/* The next line of the secrets behind `last`, or the first one when that is empty. */
static struct tsm_str next_secret(struct tsm_str all, struct tsm_str last)
{
    size_t at = last.n ? (size_t)(last.p + last.n - all.p) : 0;
    while (at < all.n && all.p[at] == '\n')
        at++;
    if (at == all.n)
        return TSM_STR("");
    const char *end = memchr(all.p + at, '\n', all.n - at);
    return tsm_str(all.p + at, end ? (size_t)(end - all.p) - at : all.n - at);
}

/* After a refusal: tries the other secrets, as the key file has them now. */
static int try_other_secrets(struct request *r, struct tsm_err *err)
{
    struct tsm_store_client *c = r->c;
    const struct tsm_pool_options *opt = c->s->opt;
    struct tsm_buf file = {0}, tried = {0};
    struct tsm_str all = c->s->secrets;
    int rc = TSM_EACCESS;
    if (opt->key_file &&
        tsm_fs_read_file(opt->fs, opt->key_file, TSM_STORE_SECRETS_MAX, &file, NULL) == TSM_OK)
        all = tsm_buf_view(&file);
    tsm_buf_str(&tried, tsm_buf_view(&c->secret));
    for (struct tsm_str next = next_secret(all, TSM_STR("")); next.n && rc == TSM_EACCESS;
         next = next_secret(all, next)) {
        if (tsm_str_eq(next, tsm_buf_view(&tried)))
            continue;
        struct tsm_account *account = tsm_account_enter(NULL); /* the client outlives a query */
        tsm_buf_reset(&c->secret);
        tsm_buf_str(&c->secret, next);
        tsm_account_enter(account);
        rc = perform(r, err);
    }
    tsm_buf_release(&file);
    tsm_buf_release(&tried);
    return rc;
}

/* Does the request, with another secret when the store does not know the first one. */
static int run(struct request *r, struct tsm_err *err)
{
    struct tsm_store_client *c = r->c;
    bool known = r->text_max; /* the caller wants the text */
    r->text_max = known ? r->text_max : TEXT_MAX;
    int rc = perform(r, err);
    if (rc == TSM_EACCESS && r->status / 100 == 4)
        rc = try_other_secrets(r, err);
    if (!known)
        tsm_buf_release(&r->text);
    return rc == TSM_OK || rc == TSM_ESTOP || (r->range && r->range->refused)
               ? rc
               : tsm_err_wrap(err, rc, "%s", c->url);
}

/* ---- the requests that there are ------------------------------------------------------------- */

static int run_object(struct request *r, const char *name, const char *more, struct tsm_err *err)
{
    char *path = tsm_asprintf("/objects/%s%s", name, more);
    r->path = path;
    int rc = run(r, err);
    tsm_free(path);
    return rc;
}

int tsm_store_put(struct tsm_store_client *c, const char *name, const struct tsm_map_file *m,
                  struct tsm_store_object *o, struct tsm_err *err)
{
    struct request r = {
        .c = c, .method = "PUT", .body = m, .version = o->version, .digest = o->digest};
    int rc = run_object(&r, name, "", err);
    if (rc == TSM_EEXISTS)
        *o = r.object;
    if (rc == TSM_OK && r.object.digest != o->digest)
        rc = tsm_err_set(err, TSM_EBUSY, "%s: has stored other bytes than were sent", c->url);
    return rc;
}

static struct tsm_map_file bytes_as_file(struct tsm_str bytes)
{
    static const struct tsm_fs memory = {0}; /* has no pages that could be given back */
    return (struct tsm_map_file){.fs = &memory, .data = (const uint8_t *)bytes.p, .size = bytes.n};
}

int tsm_store_put_bytes(struct tsm_store_client *c, const char *name, struct tsm_str bytes,
                        struct tsm_err *err)
{
    struct tsm_map_file m = bytes_as_file(bytes);
    struct tsm_store_object o = {.version = (uint64_t)tsm_now(), .digest = tsm_map_digest(&m)};
    int rc = tsm_store_put(c, name, &m, &o, err);
    if (rc == TSM_EEXISTS && o.version) { /* by a clock that is ahead */
        o.version++;
        o.digest = tsm_map_digest(&m);
        rc = tsm_store_put(c, name, &m, &o, err);
    }
    return rc;
}

int tsm_store_get(struct tsm_store_client *c, const char *name, struct tsm_store_range *range,
                  struct tsm_err *err)
{
    struct request r = {.c = c, .method = "GET", .range = range};
    if (range->size == 0)
        return TSM_OK;
    int rc = run_object(&r, name, "", err);
    if (rc == TSM_OK && range->size != TSM_POOL_TO_END && range->size)
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: %s: is too short", c->url, name);
    return rc;
}

int tsm_store_ask(struct tsm_store_client *c, struct tsm_str question, struct tsm_buf *answer,
                  struct tsm_err *err)
{
    struct tsm_store_range all = {.size = TSM_POOL_TO_END, .take = tsm_pool_collect, .ctx = answer};
    struct tsm_map_file m = bytes_as_file(question);
    struct request r = {.c = c, .method = "POST", .path = "/scan", .body = &m, .range = &all};
    return run(&r, err);
}

int tsm_store_head(struct tsm_store_client *c, const char *name, struct tsm_store_object *o,
                   struct tsm_err *err)
{
    struct request r = {.c = c, .method = "HEAD"};
    int rc = run_object(&r, name, "", err);
    *o = r.object;
    o->gone = rc == TSM_ENOTFOUND && o->version;
    return rc;
}

int tsm_store_copy(struct tsm_store_client *c, const char *name, const char *from, uint64_t limit,
                   struct tsm_err *err)
{
    struct request r = {.c = c, .method = "POST", .patient = true};
    char *url = c->curl.easy_escape(c->handle, from, 0);
    char *more = tsm_asprintf("?from=%s&limit=%" PRIu64, url ? url : "", limit);
    c->curl.free(url);
    int rc = run_object(&r, name, more, err);
    tsm_free(more);
    return rc;
}

int tsm_store_check(struct tsm_store_client *c, const char *name, struct tsm_err *err)
{
    struct request r = {.c = c, .method = "POST"};
    return run_object(&r, name, "?check", err);
}

int tsm_store_remove(struct tsm_store_client *c, const char *name, uint64_t version,
                     struct tsm_err *err)
{
    struct request r = {.c = c, .method = "DELETE", .version = version};
    return run_object(&r, name, "", err);
}

int tsm_store_forget(struct tsm_store_client *c, const char *name, uint64_t version,
                     struct tsm_err *err)
{
    char more[40];
    struct request r = {.c = c, .method = "DELETE"};
    snprintf(more, sizeof more, "?forget=%016" PRIx64, version);
    return run_object(&r, name, more, err);
}

/* "DIGEST SIZE VERSION NAME" */
static bool read_line(char *line, const char **name, struct tsm_store_object *o)
{
    char *end;
    *o = (struct tsm_store_object){.gone = strncmp(line, "gone ", 5) == 0};
    if (!o->gone)
        o->digest = strtoull(line, &end, 16);
    else
        end = line + 4;
    if (*end != ' ')
        return false;
    o->size = strtoull(end, &end, 10);
    if (*end != ' ')
        return false;
    o->version = strtoull(end, &end, 16);
    *name = end + 1;
    return *end == ' ' && **name;
}

int tsm_store_list(struct tsm_store_client *c, const char *prefix, tsm_store_each_fn *each,
                   void *ctx, struct tsm_err *err)
{
    struct tsm_buf path = {0};
    struct request r = {.c = c, .method = "GET", .text_max = LIST_MAX};
    tsm_buf_printf(&path, "/objects?prefix=%s", prefix); /* names need no encoding */
    r.path = tsm_buf_cstr(&path);
    int rc = run(&r, err);
    char *line = tsm_buf_cstr(&r.text);
    for (char *end; rc == TSM_OK && *line; line = end + 1) {
        const char *name;
        struct tsm_store_object o;
        end = strchr(line, '\n');
        if (end)
            *end = '\0';
        if (!end || !read_line(line, &name, &o))
            rc = tsm_err_set(err, TSM_EBUSY, "%s: has sent no list of objects", c->url);
        else
            rc = each(ctx, name, &o, err);
        if (!end)
            break;
    }
    tsm_buf_release(&path);
    tsm_buf_release(&r.text);
    return rc;
}

static uint64_t member(const json_t *o, const char *name)
{
    json_int_t v = json_integer_value(json_object_get(o, name));
    return v > 0 ? (uint64_t)v : 0;
}

int tsm_store_status(struct tsm_store_client *c, struct tsm_store_status *st, struct tsm_err *err)
{
    struct request r = {.c = c, .method = "GET", .path = "/status", .text_max = TEXT_MAX};
    int rc = run(&r, err);
    if (rc == TSM_OK) {
        json_t *o = json_loadb((const char *)r.text.data, r.text.len, 0, NULL);
        *st = (struct tsm_store_status){member(o, "free"), member(o, "total"), member(o, "checked"),
                                        member(o, "damaged"), ""};
        const char *version = json_string_value(json_object_get(o, "version"));
        snprintf(st->version, sizeof st->version, "%s", version ? version : "");
        if (!st->total)
            rc = tsm_err_set(err, TSM_EBUSY, "%s: is no store", c->url);
        json_decref(o);
    }
    tsm_buf_release(&r.text);
    return rc;
}

/* ---- life ------------------------------------------------------------------------------------ */

static atomic_llong *find_probe_time(struct tsm_store_client *c)
{
    struct tsm_silent_stores *all = c->s->opt->silent;
    uint64_t hash = tsm_hash(tsm_str_of(c->url)) | 1;
    for (size_t i = 0; all && i < sizeof all->slots / sizeof *all->slots; i++) {
        unsigned long long found = 0;
        if (atomic_compare_exchange_strong(&all->slots[i].url, &found, hash) || found == hash)
            return &all->slots[i].probe_at;
    }
    return &c->own_probe_at;
}

int tsm_store_client_new(const struct tsm_store_settings *s, const char *url,
                         struct tsm_store_client **out, struct tsm_err *err)
{
    size_t n = strlen(url);
    while (n && url[n - 1] == '/')
        n--;
    if ((strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0) || n < 9 ||
        strpbrk(url, " ?,#"))
        return tsm_err_set(err, TSM_EUSAGE, "store '%s': is not http://HOST:PORT", url);
    struct tsm_store_client *c = tsm_calloc(1, sizeof *c);
    c->s = s;
    c->url = tsm_strndup(url, n);
    c->probe_at = find_probe_time(c);
    tsm_buf_str(&c->secret, next_secret(s->secrets, TSM_STR("")));
    int rc = tsm_curl_load(&c->curl, err);
    if (rc == TSM_OK && !(c->handle = c->curl.easy_init()))
        rc = tsm_err_set(err, TSM_EIO, "libcurl cannot be initialised");
    if (rc == TSM_OK)
        *out = c;
    else
        tsm_store_client_free(c);
    return rc;
}

void tsm_store_client_free(struct tsm_store_client *c)
{
    if (!c)
        return;
    if (c->handle)
        c->curl.easy_cleanup(c->handle);
    tsm_buf_release(&c->secret);
    tsm_free(c->url);
    tsm_free(c);
}
