/* http/request.c: one request: what was asked, its body, and the answer that it gets. */
#include <malloc.h>
#include <stdarg.h>
#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/map.h"
#include "base/num.h"
#include "base/time.h"
#include "http/gzip.h"
#include "http/impl.h"
#include "http/stream.h"

#include "base/banned.h"

#define BODY_MAX (1ull << 30)    /* bytes, when max_body is 0 */
#define FORGET_MAX (32ull << 20) /* bytes of a refused body that are still read */
enum {
    GIVE_BACK = 8 << 20,    /* bytes that a query has held, after which free memory goes back */
    REPEATED_MAX = 4 << 10, /* bytes of the headers that an answer repeats */
    RESERVE = 1 << 20, /* bytes that are reserved at most for the length that a client announces */
};

/* ---- life ------------------------------------------------------------------------------------ */

/* A number for the client. Clients with the same number take turns as one. For IPv6 it is that
 * of the network (/64), as one machine may have all addresses of it. */
static uint64_t address_of(const union tsm_http_peer *peer)
{
    if (peer->any.sa_family == AF_INET)
        return tsm_hash(tsm_str((const char *)&peer->four.sin_addr, 4));
    if (peer->any.sa_family != AF_INET6)
        return 0;
    const struct in6_addr *six = &peer->six.sin6_addr;
    return IN6_IS_ADDR_V4MAPPED(six) ? tsm_hash(tsm_str((const char *)six + 12, 4))
                                     : tsm_hash(tsm_str((const char *)six, 8));
}

struct tsm_request *tsm_request_new(const struct tsm_listener *l, const union tsm_http_peer *peer)
{
    struct tsm_request *r = tsm_calloc(1, sizeof *r);
    r->server = l->server;
    r->app = l->server->app;
    r->local = l->local;
    r->version = "HTTP/1.1";
    r->peer = *peer;
    r->address = address_of(peer);
    tsm_account_init(&r->account, r->app->memory, 0);
    atomic_store(&r->refs, 1);
    pthread_mutex_lock(&l->server->mutex);
    r->settings = l->server->settings;
    atomic_fetch_add(&r->settings->refs, 1);
    pthread_mutex_unlock(&l->server->mutex);
    r->opt = &r->settings->opt;
    return r;
}

void tsm_request_ref(struct tsm_request *r)
{
    atomic_fetch_add(&r->refs, 1);
}

void tsm_request_unref(struct tsm_request *r)
{
    if (tsm_account_thread.account == &r->account)
        tsm_account_enter(NULL);
    if (atomic_fetch_sub(&r->refs, 1) != 1)
        return;
    r->app->release(r);
    tsm_buf_release(&r->body);
    if (r->file.given)
        close(r->file.fd);
    tsm_gunzip_free(r->gunzip);
    tsm_stream_free(r->stream);
    tsm_buf_release(&r->text);
    tsm_settings_release(r->settings);
    tsm_arena_release(&r->arena);
    tsm_account_end(&r->account);
    bool large = atomic_load(&r->account.limit) && atomic_load(&r->account.most) > GIVE_BACK;
    tsm_free(r);
    if (large) /* otherwise each heap keeps up to M_TRIM_THRESHOLD bytes that nobody counts */
        (void)malloc_trim(0);
}

/* ---- the head -------------------------------------------------------------------------------- */

static bool is_named(const struct tsm_head_field *f, const char *name)
{
    return f->name.n == strlen(name) && strncasecmp(f->name.p, name, f->name.n) == 0;
}

struct tsm_str tsm_request_field(const struct tsm_request *r, const char *name)
{
    for (size_t i = 0; i < r->nfields; i++)
        if (is_named(&r->fields[i], name))
            return r->fields[i].value;
    return tsm_str(NULL, 0);
}

bool tsm_request_takes_gzip(const struct tsm_request *r)
{
    return r->accept_encoding.n && memmem(r->accept_encoding.p, r->accept_encoding.n, "gzip", 4);
}

bool tsm_request_is_http_1_0(const struct tsm_request *r)
{
    return strcmp(r->version, "HTTP/1.0") == 0;
}

void tsm_request_host(struct tsm_buf *out, const struct tsm_request *r)
{
    char host[INET6_ADDRSTRLEN] = "";
    if (r->peer.any.sa_family == AF_INET)
        (void)inet_ntop(AF_INET, &r->peer.four.sin_addr, host, sizeof host);
    else if (r->peer.any.sa_family == AF_INET6)
        (void)inet_ntop(AF_INET6, &r->peer.six.sin6_addr, host, sizeof host);
    const char *text = strncmp(host, "::ffff:", 7) == 0 ? host + 7 : host;
    tsm_buf_puts(out, *text ? text : "@");
}

/* nginx adds no header unless it is told to, but gives itself away by HTTP/1.0. */
bool tsm_request_is_from_here(const struct tsm_request *r)
{
    static const char *const relayed[] = {"Forwarded",        "X-Forwarded-For",
                                          "X-Forwarded-Host", "X-Forwarded-Proto",
                                          "X-Real-IP",        "Via"};
    struct tsm_buf host = {0};
    tsm_request_host(&host, r);
    bool here = (tsm_str_starts(tsm_buf_view(&host), TSM_STR("127.")) ||
                 tsm_str_eq(tsm_buf_view(&host), TSM_STR("::1"))) &&
                !tsm_request_is_http_1_0(r);
    tsm_buf_release(&host);
    for (size_t i = 0; i < sizeof relayed / sizeof *relayed; i++)
        here = here && !tsm_request_field(r, relayed[i]).p;
    return r->local || here;
}

/* Makes an id for the request: a UUID of version 1, of the time and a counter. */
static void make_id(struct tsm_request *r)
{
    uint64_t t = (uint64_t)(r->wall / 100) + 0x01B21DD213814000ull;
    unsigned n = (unsigned)atomic_fetch_add(&r->server->request_ids, 1) + 1;
    r->id = tsm_str_of(tsm_arena_printf(&r->arena, "%08x-%04x-1%03x-%04x-000000000000", (unsigned)t,
                                        (unsigned)(t >> 32) & 0xffff, (unsigned)(t >> 48) & 0xfff,
                                        0x8000u | (n & 0x3fff)));
}

static void split_uri(struct tsm_request *r)
{
    struct tsm_str uri = r->uri;
    if (uri.n && uri.p[0] != '/') { /* http://host/path */
        const char *at = memmem(uri.p, uri.n, "://", 3);
        at = at ? memchr(at + 3, '/', (size_t)(uri.p + uri.n - at - 3)) : NULL;
        if (at)
            uri = tsm_str(at, (size_t)(uri.p + uri.n - at));
    }
    const char *question = uri.n ? memchr(uri.p, '?', uri.n) : NULL;
    size_t n = question ? (size_t)(question - uri.p) : uri.n;
    if (question)
        r->query = tsm_str(question + 1, uri.n - n - 1);
    r->path = tsm_str(uri.p, n); /* not decoded, as in influxd */
}

static void refuse(struct tsm_request *r)
{
    r->refused = true;
    tsm_buf_release(&r->body);
}

static uint64_t body_max(const struct tsm_request *r)
{
    uint64_t max = r->opt->max_body;
    return max && max < BODY_MAX ? max : BODY_MAX;
}

static void too_large(struct tsm_request *r)
{
    tsm_request_error(r, TSM_HTTP_CONTENT_TOO_LARGE, "Request Entity Too Large");
    refuse(r);
}

static bool asks_for_html(const struct tsm_request *r)
{
    struct tsm_str accept = tsm_request_field(r, "Accept");
    return accept.n && memmem(accept.p, accept.n, "text/html", 9);
}

/* Joins the codings of all Content-Encoding headers, in lower case and with gzip for x-gzip. It
 * leaves out identity, and repetitions of the only one. */
static struct tsm_str encoding_of(struct tsm_request *r)
{
    struct tsm_buf all = {};
    for (size_t i = 0; i < r->nfields; i++) {
        if (!is_named(&r->fields[i], "Content-Encoding"))
            continue;
        for (const char *p = r->fields[i].value.p; *p; p += *p == ',') {
            size_t n = strcspn(p, ",");
            struct tsm_str part = tsm_media_type(tsm_str(p, n), &r->arena); /* trims it, too */
            p += n;
            part = tsm_str_eq(part, TSM_STR("x-gzip")) ? TSM_STR("gzip") : part;
            if (part.n && !tsm_str_eq(part, TSM_STR("identity")) &&
                !tsm_str_eq(part, tsm_buf_view(&all)))
                tsm_buf_printf(&all, "%s%.*s", all.len ? ", " : "", (int)part.n, part.p);
        }
    }
    struct tsm_str joined = tsm_arena_str(&r->arena, tsm_buf_view(&all));
    tsm_buf_release(&all);
    return joined;
}

void tsm_request_begin(struct tsm_request *r, bool well_formed)
{
    char allowed[TSM_ALLOWED_MAX];
    const struct tsm_routes *table = NULL;
    struct tsm_arena *a = &r->arena;
    r->begun = true;
    r->started = tsm_monotonic();
    r->wall = tsm_now();
    split_uri(r);
    tsm_form_urlencoded(&r->url, r->query, a);
    r->content_type = tsm_arena_str(a, tsm_request_field(r, "Content-Type"));
    r->content_encoding = encoding_of(r);
    r->accept_encoding = tsm_arena_str(a, tsm_request_field(r, "Accept-Encoding"));
    r->authorization = tsm_arena_str(a, tsm_request_field(r, "Authorization"));
    r->origin = tsm_arena_str(a, tsm_request_field(r, "Origin"));
    r->id = tsm_arena_str(a, tsm_request_field(r, "X-Request-Id"));
    if (!r->id.n)
        r->id = tsm_arena_str(a, tsm_request_field(r, "Request-Id"));
    bool long_headers = r->id.n + r->origin.n > REPEATED_MAX;
    if (long_headers)
        r->id = r->origin = tsm_str("", 0);
    if (!r->id.n)
        make_id(r);
    TSM_HTTP_COUNT(r, requests, 1);
    TSM_HTTP_COUNT(r, requests_active, 1);

    r->route = tsm_route_find(r->app->routes, r->method, r->path, asks_for_html(r), &table,
                              allowed);
    r->ctx = table ? table->ctx : NULL;
    r->app->begin(r->app->ctx, r);
    (void)tsm_parse_uint(tsm_request_field(r, "Content-Length"), &r->content_length);
    if (!well_formed)
        return;
    if (long_headers) {
        tsm_request_plain(r, TSM_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE,
                          "Origin or X-Request-Id is too long\n");
    } else if (!r->route && allowed[0]) {
        tsm_request_header(r, "Allow", tsm_str_of(allowed));
        tsm_request_plain(r, TSM_HTTP_METHOD_NOT_ALLOWED, "Method Not Allowed\n");
    } else if (!r->route) {
        tsm_request_plain(r, TSM_HTTP_NOT_FOUND, "404 page not found\n");
    }
}

/* ---- the body -------------------------------------------------------------------------------- */

void tsm_request_expect_body(struct tsm_request *r)
{
    bool wanted = !r->status && (r->route->needs & TSM_ROUTE_BODY);
    if (wanted && !r->take && r->content_length > body_max(r))
        too_large(r);
    else if (wanted && !r->take && tsm_str_eq(r->content_encoding, TSM_STR("gzip")))
        r->gunzip = tsm_gunzip_new();
    r->refused = r->status || !wanted;
    /* A refused body is still read if it is not too long. If the connection was closed while the
     * client is sending, the client might not see the answer. */
    if (r->status && (r->content_length > FORGET_MAX || tsm_request_field(r, "Expect").n))
        r->close = true;
}

/* rc, err: of adding to the body. A body that fills the room it has is not refused for want of
 * memory: the request that has asked for more is. */
static void check_body(struct tsm_request *r, int rc, struct tsm_err *err)
{
    bool grown = r->body.cap != r->body_counted;
    TSM_HTTP_COUNT(r, body_bytes, r->body.cap - r->body_counted);
    r->body_counted = r->body.cap;
    if (rc == TSM_OK && grown)
        rc = tsm_account_check(err);
    if (rc == TSM_OK)
        return;
    if (rc == TSM_ELIMIT)
        too_large(r);
    else if (rc == TSM_EBUSY)
        tsm_request_lacks_memory(r, err->msg);
    else
        tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "%s", err->msg);
    refuse(r);
}

void tsm_request_receive(struct tsm_request *r, const uint8_t *p, size_t n)
{
    struct tsm_err err = {0};
    int rc = TSM_OK;
    if (r->refused)
        return;
    if (r->take) {
        if (!r->take(r, p, n))
            refuse(r);
        return;
    }
    if (!r->body.data && r->content_length)
        (void)tsm_buf_room(&r->body,
                           r->content_length < RESERVE ? (size_t)r->content_length : RESERVE);
    if (r->gunzip)
        rc = tsm_gunzip_feed(r->gunzip, p, n, body_max(r), &r->body, &err);
    else if (r->body.len + n > body_max(r))
        rc = TSM_ELIMIT;
    else
        tsm_buf_add(&r->body, p, n);
    check_body(r, rc, &err);
}

void tsm_request_received(struct tsm_request *r)
{
    struct tsm_err err = {0};
    if (!r->refused && r->gunzip)
        check_body(r, tsm_gunzip_end(r->gunzip, body_max(r), &r->body, &err), &err);
}

void tsm_request_form(struct tsm_request *r)
{
    if (r->form.n)
        return;
    struct tsm_str type = tsm_media_type(r->content_type, &r->arena), body = tsm_buf_view(&r->body);
    if (!tsm_str_eq(r->method, TSM_STR("POST")))
        return;
    if (tsm_str_eq(type, TSM_STR("application/x-www-form-urlencoded")))
        tsm_form_urlencoded(&r->form, body, &r->arena);
    else if (tsm_str_eq(type, TSM_STR("multipart/form-data")))
        (void)tsm_form_multipart(&r->form, r->content_type, body,
                                 &r->arena); /* false: the parts before the fault count, as in Go */
}

struct tsm_str tsm_request_value(const struct tsm_request *r, struct tsm_str name)
{
    const struct tsm_parameter *p = tsm_parameter_find(&r->form, name);
    if (!p)
        p = tsm_parameter_find(&r->url, name);
    return p ? p->value : tsm_str("", 0);
}

/* ---- answers --------------------------------------------------------------------------------- */

/* A value is one line: CR, LF and NUL become spaces, as in Go. */
void tsm_request_header(struct tsm_request *r, const char *name, struct tsm_str value)
{
    if (r->nheaders == TSM_HEADERS_MAX)
        return;
    while (value.n && (uint8_t)value.p[value.n - 1] <= ' ')
        value.n--;
    for (; value.n && (uint8_t)value.p[0] <= ' '; value.n--)
        value.p++;
    char *text = tsm_arena_bytes(&r->arena, value.n + 1);
    for (size_t i = 0; i < value.n; i++) {
        char c = value.p[i];
        text[i] = (char)(c == '\n' || c == '\r' || c == '\0' ? ' ' : c);
    }
    text[value.n] = '\0';
    r->headers[r->nheaders].name = name;
    r->headers[r->nheaders++].value = text;
}

void tsm_request_status(struct tsm_request *r, int status)
{
    r->status = status;
    tsm_buf_reset(&r->text);
}

void tsm_request_file(struct tsm_request *r, int status, int fd, uint64_t offset, uint64_t size)
{
    tsm_request_status(r, status);
    r->file.given = true;
    r->file.fd = fd;
    r->file.offset = offset;
    r->file.size = size;
}

void tsm_request_error_text(struct tsm_request *r, int status, struct tsm_str message)
{
    if (status / 100 == 4)
        TSM_HTTP_COUNT(r, client_errors, 1);
    else if (status / 100 == 5)
        TSM_HTTP_COUNT(r, server_errors, 1);
    tsm_request_status(r, status);
    r->app->error(r, message);
}

void tsm_request_error(struct tsm_request *r, int status, const char *fmt, ...)
{
    char text[2048];
    va_list ap;
    va_start(ap, fmt);
    int n = vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    tsm_request_error_text(r, status,
                           tsm_str(text, n < (int)sizeof text ? (size_t)n : sizeof text - 1));
}

void tsm_request_plain(struct tsm_request *r, int status, const char *text)
{
    tsm_request_status(r, status);
    r->type = "text/plain; charset=utf-8";
    tsm_request_header(r, "X-Content-Type-Options", TSM_STR("nosniff"));
    tsm_buf_puts(&r->text, text);
}

void tsm_request_busy(struct tsm_request *r, const char *text)
{
    TSM_HTTP_COUNT(r, refused_busy, 1);
    tsm_request_header(r, "Retry-After", TSM_STR("1"));
    tsm_request_error(r, TSM_HTTP_SERVICE_UNAVAILABLE, "%s", text);
}

void tsm_request_lacks_memory(struct tsm_request *r, const char *text)
{
    size_t all = r->account.parent ? atomic_load(&r->account.parent->limit) : 0;
    if (all && atomic_load(&r->account.leaving) > (long long)all)
        tsm_request_error(r, TSM_HTTP_CONTENT_TOO_LARGE,
                          "the request needs more than the %zu bytes of memory that all requests "
                          "may have together (a node's --request-memory, a proxy's --memory)",
                          all);
    else
        tsm_request_busy(r, text);
}

void tsm_request_failed(struct tsm_request *r, int code, const char *text)
{
    if (code == TSM_EUNKNOWN)
        tsm_request_error(r, TSM_HTTP_GATEWAY_TIMEOUT, "%s", text);
    else if (code == TSM_EMOVED)
        tsm_request_error(r, TSM_HTTP_CONFLICT, "%s", text);
    else if (code == TSM_ENOSPC || tsm_is_passing(code))
        tsm_request_busy(r, text);
    else
        tsm_request_error(r, TSM_HTTP_INTERNAL_SERVER_ERROR, "%s", text);
}
