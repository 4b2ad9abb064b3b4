/* client/client.c: one request after the other over one kept connection. */
#include "client/client.h"

#include <jansson.h>
#include <msgpack.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/num.h"
#include "base/release.h"
#include "base/time.h"
#include "base/url.h"
#include "store/disk/data_dir.h"
#include "sys/liveness.h"
#include "sys/unix_address.h"
#include "base/banned.h"

enum {
    ERROR_MAX = 64 << 10, /* bytes of an error's body that are kept */
    CONNECT_SECONDS = 10,
    KEEPALIVE_SECONDS = 5,
    RELAY_RATE = 16 << 10,    /* bytes a second: see stall_limit() */
    ONLY_SERVER_SECONDS = 15, /* for a ping, if no other server could take the request */
};

struct tsm_client {
    struct tsm_client_options opt;
    char *base;                /* URL without a slash at its end */
    char *query;               /* what the URL had behind '?', as u and p; or NULL */
    char *bare;                /* the same without a user and a password */
    char *shown;               /* in messages: without a password */
    struct sockaddr_un socket; /* of a URL "unix:PATH" */
    int socket_folder;         /* sys/unix_address.h, or -1 */
    struct tsm_curl curl;      /* the functions of libcurl */
    CURL *handle;
    CURLM *connections;
    struct tsm_traffic progress;
    struct curl_slist *pinned; /* the address that takes the place of lookups, or NULL */
    bool asked, tsmkit;        /* by /ping */

    /* of the request that is under way */
    const struct tsm_client_request *request;
    struct tsm_buf *text;
    struct tsm_err *err;
    int code;         /* of take() */
    int64_t answered; /* monotonic: when the answer began; or 0 */
    curl_off_t head_bytes;
    struct tsm_liveness liveness;
    bool silent, warned; /* `warned` lasts until the next response. */
    bool own;            /* the answer is that of the server itself */
    char content_type[64], index[64], limits[64], reason[64], release[64];
    int64_t time, date;
    unsigned retry_after;
    enum tsm_server_role role;
    bool guarded;
};

/* ---- making one ------------------------------------------------------------------------------ */

/* Whether "HOST:PORT/PATH" has a port; there may be a user before it. */
static bool has_port(const char *url)
{
    struct tsm_str host = tsm_str(url, strcspn(url, "/"));
    const char *at = memrchr(host.p, '@', host.n);
    const char *colon = memrchr(host.p, ':', host.n);
    return colon && (!at || colon > at) && !memchr(colon, ']', (size_t)(host.p + host.n - colon));
}

static int split_url(struct tsm_client *c, const char *url, struct tsm_err *err)
{
    if (strncmp(url, "unix:", 5) == 0) {
        c->base = tsm_strdup("http://localhost");
        return tsm_unix_address(url + 5, &c->socket, &c->socket_folder, err);
    }
    struct tsm_buf b = {0};
    if (!strstr(url, "://"))
        tsm_buf_puts(&b, "http://");
    size_t n = strcspn(url, "?");
    tsm_buf_add(&b, url, n);
    if (url[n] && url[n + 1])
        c->query = tsm_strdup(url + n + 1);
    /* A name alone is that of an InfluxDB, as for its own client. */
    if (!strstr(url, "://") && !strchr(url, '/') && !has_port(url))
        tsm_buf_puts(&b, ":8086");
    while (b.len && b.data[b.len - 1] == '/')
        b.len--;
    c->base = tsm_buf_detach(&b, NULL);
    return TSM_OK;
}

static int refuse_url(const char *url, const char *why, struct tsm_err *err)
{
    struct tsm_buf shown = {0};
    tsm_url_redact(&shown, tsm_str_of(url));
    tsm_err_set(err, TSM_EUSAGE, "server '%s': %s", tsm_buf_cstr(&shown), why);
    tsm_buf_release(&shown);
    return TSM_EUSAGE;
}

static int check_url(struct tsm_client *c, const char *url, struct tsm_err *err)
{
    CURLU *u = c->curl.url();
    CURLUcode bad = c->curl.url_set(u, CURLUPART_URL, c->base, 0);
    char *scheme = NULL, *shown = NULL, *bare = NULL;
    if (!bad)
        bad = c->curl.url_get(u, CURLUPART_SCHEME, &scheme, 0);
    if (!bad && !c->curl.url_set(u, CURLUPART_PASSWORD, NULL, 0) &&
        !c->curl.url_get(u, CURLUPART_URL, &shown, 0))
        c->shown = tsm_strdup(c->socket.sun_path[0] ? url + 5 : shown);
    if (!bad && !c->curl.url_set(u, CURLUPART_USER, NULL, 0) &&
        !c->curl.url_get(u, CURLUPART_URL, &bare, 0)) {
        size_t n = strlen(bare);
        c->bare = tsm_strndup(bare, n && bare[n - 1] == '/' ? n - 1 : n);
    }
    c->curl.free(shown);
    c->curl.free(bare);
    bool http = !bad && (strcmp(scheme, "http") == 0 || strcmp(scheme, "https") == 0);
    c->curl.free(scheme);
    c->curl.url_cleanup(u);
    if (bad)
        return refuse_url(url, c->curl.url_strerror(bad), err);
    if (!http || !c->shown || !c->bare)
        return refuse_url(url, "neither http, https nor unix", err);
    return TSM_OK;
}

int tsm_client_new(const struct tsm_client_options *opt, struct tsm_client **out,
                   struct tsm_err *err)
{
    *out = NULL;
    struct tsm_client *c = tsm_calloc(1, sizeof *c);
    c->opt = *opt;
    c->socket_folder = -1;
    int rc = tsm_curl_load(&c->curl, err);
    if (rc == TSM_OK)
        rc = split_url(c, opt->url, err);
    if (rc == TSM_OK)
        rc = check_url(c, opt->url, err);
    if (rc == TSM_OK) {
        c->handle = c->curl.easy_init();
        if (!c->handle)
            rc = tsm_err_set(err, TSM_EIO, "libcurl cannot be initialised");
    }
    if (rc != TSM_OK) {
        tsm_client_free(c);
        return rc;
    }
    *out = c;
    return TSM_OK;
}

static void disconnect(struct tsm_client *c)
{
    if (c->connections)
        c->curl.multi_cleanup(c->connections);
    c->connections = NULL;
    if (c->pinned)
        c->curl.slist_free_all(c->pinned);
    c->pinned = NULL;
}

void tsm_client_free(struct tsm_client *c)
{
    if (!c)
        return;
    if (c->handle)
        c->curl.easy_cleanup(c->handle);
    disconnect(c);
    tsm_free(c->base);
    tsm_free(c->query);
    tsm_free(c->bare);
    tsm_free(c->shown);
    if (c->socket_folder >= 0)
        close(c->socket_folder);
    tsm_free(c);
}

const struct tsm_client_options *tsm_client_settings(const struct tsm_client *c)
{
    return &c->opt;
}

const char *tsm_client_name(const struct tsm_client *c)
{
    return c->shown;
}

const char *tsm_client_server(const struct tsm_client *c)
{
    return c->socket.sun_path[0] || c->opt.without_ping ? NULL : c->bare;
}

static void put_login(const struct tsm_client *c, const char *given, CURLUPart part,
                      struct tsm_buf *out)
{
    CURLU *u = c->curl.url();
    char *text = NULL;
    if (given)
        tsm_buf_puts(out, given);
    else if (!c->curl.url_set(u, CURLUPART_URL, c->base, 0) &&
             !c->curl.url_get(u, part, &text, CURLU_URLDECODE))
        tsm_buf_puts(out, text);
    c->curl.free(text);
    c->curl.url_cleanup(u);
}

bool tsm_client_login(const struct tsm_client *c, struct tsm_buf *user, struct tsm_buf *password)
{
    put_login(c, c->opt.user, CURLUPART_USER, user);
    put_login(c, c->opt.password, CURLUPART_PASSWORD, password);
    return user->len > 0;
}

const char *tsm_client_index(const struct tsm_client *c)
{
    return c->index;
}

const char *tsm_client_limits(const struct tsm_client *c)
{
    return c->limits;
}

/* ---- what comes in --------------------------------------------------------------------------- */

static void keep(char text[64], struct tsm_str v)
{
    size_t n = v.n < 63 ? v.n : 63;
    memcpy(text, v.p, n);
    text[n] = 0;
}

static size_t on_header(char *p, size_t size, size_t n, void *ctx)
{
    struct tsm_client *c = ctx;
    struct tsm_str v;
    n *= size;
    c->answered = c->answered ? c->answered : tsm_monotonic();
    c->head_bytes += (curl_off_t)n;
    if (n > 5 && strncmp(p, "HTTP/", 5) == 0) { /* a new answer; the one before was 100 Continue */
        c->content_type[0] = c->index[0] = c->limits[0] = c->reason[0] = c->release[0] = 0;
        c->retry_after = 0;
    } else if (tsm_curl_header(p, n, TSM_RELEASE_HEADER, &v)) {
        keep(c->release, v);
        c->tsmkit = true;
    } else if (tsm_curl_header(p, n, "X-Influxdb-Version", &v)) {
        c->own = true;
    } else if (tsm_curl_header(p, n, "Content-Type", &v)) {
        keep(c->content_type, v);
    } else if (tsm_curl_header(p, n, "X-Tsm-Index", &v)) {
        keep(c->index, v);
    } else if (tsm_curl_header(p, n, "X-Tsm-Limits", &v)) {
        keep(c->limits, v);
    } else if (tsm_curl_header(p, n, TSM_REASON_HEADER, &v)) {
        keep(c->reason, v);
    } else if (tsm_curl_header(p, n, "X-Tsm-Role", &v)) {
        c->role = tsm_str_eq(v, TSM_STR("leader")) ? TSM_SERVER_LEADER : TSM_SERVER_FOLLOWER;
    } else if (tsm_curl_header(p, n, "X-Tsm-Logins", &v)) {
        c->guarded = true;
    } else if (tsm_curl_header(p, n, "X-Tsm-Time", &v)) {
        if (!tsm_parse_int(v, &c->time))
            c->time = 0;
    } else if (tsm_curl_header(p, n, "Date", &v)) {
        char text[64];
        keep(text, v);
        c->date = c->curl.getdate(text, NULL);
    } else if (tsm_curl_header(p, n, "Retry-After", &v)) {
        for (size_t i = 0; i < v.n && v.p[i] >= '0' && v.p[i] <= '9' && c->retry_after < 3600; i++)
            c->retry_after = c->retry_after * 10 + (unsigned)(v.p[i] - '0');
    }
    return n;
}

/* A daemon of any release serves InfluxDB's API, so that its points can be copied out. */
static int check_release(const struct tsm_client *c, const struct tsm_client_request *r,
                         struct tsm_err *err)
{
    static const char *const common[] = {"/ping", "/health", "/query", "/write"};
    for (size_t i = 0; i < sizeof common / sizeof *common; i++)
        if (tsm_str_starts(tsm_str_of(r->path), tsm_str_of(common[i])))
            return TSM_OK;
    return tsm_release_check(c->shown, c->release, err);
}

static size_t on_body(char *p, size_t size, size_t n, void *ctx)
{
    struct tsm_client *c = ctx;
    long status = 0;
    n *= size;
    c->curl.easy_getinfo(c->handle, CURLINFO_RESPONSE_CODE, &status);
    if (check_release(c, c->request, NULL) != TSM_OK)
        return n;
    if (status / 100 != 2) {
        size_t room = c->text->len < ERROR_MAX ? ERROR_MAX - c->text->len : 0;
        tsm_buf_add(c->text, p, n < room ? n : room);
        return n;
    }
    if (c->request->take && n)
        c->code = c->request->take(c->request->ctx, c->content_type, (const uint8_t *)p, n, c->err);
    c->progress.moved = tsm_monotonic();  /* take() may have waited */
    return c->code == TSM_OK ? n : n + 1; /* anything but n ends the transfer */
}

static bool is_late(const struct tsm_client *c)
{
    if (c->answered) /* A subscriber's response is of no use, and may have no end. */
        return c->opt.without_ping && !c->request->take &&
               tsm_monotonic() - c->answered > c->opt.timeout;
    return c->request->hurry && tsm_monotonic() - c->progress.moved > c->request->hurry;
}

/* Tells the caller how long the request has waited. Returns whether the request has to end. */
static bool poll_caller(void *client)
{
    struct tsm_client *c = client;
    if (c->liveness.patience && c->opt.say && !c->warned &&
        tsm_monotonic() - c->liveness.alive_at > TSM_PING_SECONDS * TSM_SEC) {
        c->opt.say("%s does not answer: waiting up to %llds (--timeout)", tsm_shown(c->shown).text,
                   (long long)(c->opt.silence / TSM_SEC));
        c->warned = true;
    }
    if (c->request->waits &&
        c->request->waits(c->request->ctx, tsm_monotonic() - c->progress.moved))
        c->silent = true;
    return (c->opt.stop && atomic_load(c->opt.stop)) || tsm_control_ended(c->request->control) ||
           is_late(c) || c->silent;
}

static int on_progress(void *ctx, curl_off_t a, curl_off_t received, curl_off_t b, curl_off_t sent)
{
    struct tsm_client *c = ctx;
    struct tsm_traffic *p = &c->progress;
    (void)a, (void)b;
    if (tsm_progress_stopped(p, sent + c->head_bytes + received))
        return 1;
    /* No ping begins that could outlast the request's own timeout. */
    int64_t left = p->limit - (tsm_monotonic() - p->moved);
    if (c->liveness.server && (!p->limit || c->liveness.give_up_at || left > c->liveness.timeout) &&
        tsm_liveness_lost(&c->liveness, c->handle, p))
        c->silent = true;
    return poll_caller(c);
}

/* The text of {"error": "…"}. */
static bool json_error(const struct tsm_buf *doc, struct tsm_buf *out)
{
    json_t *root = json_loadb((const char *)doc->data, doc->len, JSON_DISABLE_EOF_CHECK, NULL);
    const char *error = json_string_value(json_object_get(root, "error"));
    if (error)
        tsm_buf_puts(out, error);
    json_decref(root);
    return error != NULL;
}

static bool msgpack_error(const struct tsm_buf *doc, struct tsm_buf *out)
{
    msgpack_unpacked u;
    msgpack_unpacked_init(&u);
    bool found = false;
    if (msgpack_unpack_next(&u, (const char *)doc->data, doc->len, NULL) ==
            MSGPACK_UNPACK_SUCCESS &&
        u.data.type == MSGPACK_OBJECT_MAP && u.data.via.map.size == 1 &&
        u.data.via.map.ptr[0].val.type == MSGPACK_OBJECT_STR) {
        const msgpack_object_str *text = &u.data.via.map.ptr[0].val.via.str;
        tsm_buf_add(out, text->ptr, text->size);
        found = true;
    }
    msgpack_unpacked_destroy(&u);
    return found;
}

/* The line "error", and one field. */
static bool csv_error(const struct tsm_buf *doc, struct tsm_buf *out)
{
    static const char head[] = "error\n";
    if (!tsm_str_starts(tsm_buf_view(doc), TSM_STR(head)) || doc->len < sizeof head)
        return false;
    size_t at = sizeof head - 1, end = doc->len - (doc->data[doc->len - 1] == '\n');
    bool quoted = end - at >= 2 && doc->data[at] == '"';
    for (at += quoted; at < end - quoted; at += 1u + (quoted && doc->data[at] == '"'))
        tsm_buf_byte(out, doc->data[at]);
    return true;
}

/* The error in a document takes the place of the document; else its first line stays. */
static void find_error(const char *content_type, const char *advice, struct tsm_buf *text,
                       long status)
{
    struct tsm_buf error = {0};
    bool found = strstr(content_type, "msgpack") ? msgpack_error(text, &error)
                 : strstr(content_type, "csv")   ? csv_error(text, &error)
                                                 : json_error(text, &error);
    if (found) {
        tsm_buf_reset(text);
        tsm_buf_str(text, tsm_buf_view(&error));
    } else {
        uint8_t *end = text->len ? memchr(text->data, '\n', text->len) : NULL;
        if (end)
            text->len = (size_t)(end - text->data);
        if (text->len == 0)
            tsm_buf_printf(text, "HTTP status %ld", status);
    }
    if (status == 401 && advice)
        tsm_buf_puts(text, advice);
    tsm_buf_release(&error);
}

/* The one table from HTTP status to error code. 404 is not TSM_ENOTFOUND: a server that does not
 * know a path has not said that the data is absent. */
static struct tsm_response response_of(const struct tsm_client *c, long status)
{
    static const struct {
        long status;
        int code;
    } codes[] = {{400, TSM_EQUERY},    {401, TSM_EACCESS}, {403, TSM_EACCESS}, {409, TSM_EMOVED},
                 {410, TSM_ENOTFOUND}, {412, TSM_ESTOP},   {413, TSM_ELIMIT},  {422, TSM_ECONFLICT},
                 {423, TSM_ELOCKED},   {429, TSM_EBUSY},   {503, TSM_EBUSY},   {504, TSM_EUNKNOWN}};
    struct tsm_response head = {.status = status,
                                .code = !status || status / 100 == 2 ? TSM_OK : TSM_EIO,
                                .client_error = status / 100 == 4,
                                .server_error = status >= 500,
                                .gateway_failed = status == 502 || (status == 504 && !c->own)};
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        if (codes[i].status == status)
            head.code = codes[i].code;
    return head;
}

/* ---- what goes out --------------------------------------------------------------------------- */

static void add_parameters(struct tsm_client *c, const struct tsm_client_request *r,
                           struct tsm_buf *out)
{
    bool first = r->form || !strchr(r->path, '?');
    for (size_t i = 0; i < r->nparameters; i++) {
        const struct tsm_client_parameter *p = &r->parameters[i];
        if (p->value.n == 0)
            continue;
        char *name = c->curl.easy_escape(c->handle, p->name, 0);
        char *value = c->curl.easy_escape(c->handle, p->value.p, (int)p->value.n);
        tsm_buf_puts(out, first ? (r->form ? "" : "?") : "&");
        tsm_buf_printf(out, "%s=%s", name ? name : "", value ? value : "");
        c->curl.free(name);
        c->curl.free(value);
        first = false;
    }
}

static void set_options(struct tsm_client *c, const struct tsm_client_request *r, const char *url,
                        struct tsm_str body, char why[CURL_ERROR_SIZE])
{
    CURL *h = c->handle;
    bool basic = !r->authorization.n && !r->anonymous;
    struct tsm_curl_request basics = {.url = url,
                                      .body = on_body,
                                      .header = on_header,
                                      .progress = on_progress,
                                      .ctx = c,
                                      .insecure = c->opt.insecure,
                                      .why = why};
    tsm_curl_begin(&c->curl, h, &basics);
    c->curl.easy_setopt(h, CURLOPT_TIMEOUT_MS, (long)(c->opt.total_timeout / TSM_MSEC));
    if (r->once) /* libcurl repeats a request when a connection that it has kept ends */
        c->curl.easy_setopt(h, CURLOPT_FRESH_CONNECT, 1L);
    if (c->socket.sun_path[0])
        c->curl.easy_setopt(h, CURLOPT_UNIX_SOCKET_PATH, c->socket.sun_path);
    if (c->opt.user && basic)
        c->curl.easy_setopt(h, CURLOPT_USERNAME, c->opt.user);
    if (c->opt.password && basic)
        c->curl.easy_setopt(h, CURLOPT_PASSWORD, c->opt.password);
    if (!r->get) {
        c->curl.easy_setopt(h, CURLOPT_POST, 1L);
        c->curl.easy_setopt(h, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)body.n);
        c->curl.easy_setopt(h, CURLOPT_POSTFIELDS, body.n ? body.p : "");
    }
}

static struct curl_slist *add_header(const struct tsm_client *c, struct curl_slist *list,
                                     const char *name, struct tsm_str value)
{
    struct tsm_buf line = {0};
    if (!value.n)
        return list;
    tsm_buf_printf(&line, "%s: ", name);
    tsm_buf_str(&line, value);
    list = c->curl.slist_append(list, tsm_buf_cstr(&line));
    tsm_buf_release(&line);
    return list;
}

/* Nobody is there, or the connection broke when the request was on its way already. */
static int code_of(const struct tsm_client_request *r, CURLcode code, const char *why)
{
    switch (code) {
    case CURLE_SSL_CONNECT_ERROR:
        return r->of_member || tsm_curl_handshake_broke(why) ? TSM_EBUSY : TSM_EIO;
    case CURLE_PEER_FAILED_VERIFICATION:
        return r->of_member ? TSM_EBUSY : TSM_EIO;
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_RESOLVE_PROXY:
    case CURLE_COULDNT_CONNECT:
        return TSM_EBUSY;
    case CURLE_OPERATION_TIMEDOUT:
    case CURLE_GOT_NOTHING:
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
    case CURLE_PARTIAL_FILE:
        return TSM_EUNKNOWN;
    default:
        return TSM_EIO;
    }
}

/* A tunnel or a follower acknowledges a large body long before it has passed it on. Pings watch the
 * server during the time that is added for this. */
static int64_t stall_limit(const struct tsm_client *c, const struct tsm_client_request *r)
{
    int64_t limit = r->timeout ? r->timeout : c->opt.timeout;
    if (!limit || limit >= TSM_WEEK)
        return 0;
    return limit + (tsm_client_server(c) ? (int64_t)(r->body.n / RELAY_RATE) * TSM_SEC : 0);
}

static CURLcode run_once(struct tsm_client *c, char why[CURL_ERROR_SIZE])
{
    CURL *h = c->handle;
    const struct tsm_last_address *a = c->request->address;
    const char *pin = a && a->in_use ? a->entry : "";
    if (strcmp(pin, c->pinned ? c->pinned->data : "") != 0) {
        disconnect(c); /* libcurl keeps the address with the connections */
        c->pinned = *pin ? c->curl.slist_append(NULL, pin) : NULL;
        c->progress.slow_lookup = false;
    }
    int64_t connect = c->opt.connect_timeout ? c->opt.connect_timeout : CONNECT_SECONDS * TSM_SEC;
    int64_t limit = stall_limit(c, c->request);
    connect = limit && limit < connect ? limit : connect; /* a name's addresses share this time */
    c->curl.easy_setopt(h, CURLOPT_RESOLVE, c->pinned);
    c->curl.easy_setopt(h, CURLOPT_CONNECTTIMEOUT_MS,
                        tsm_progress_with_lookup(&c->progress, connect));
    tsm_progress_begin(&c->progress, &c->curl, h, limit);
    /* The kernel gives up after nine probes, which must outlast the silence that is allowed. */
    long longer = (long)((c->opt.silence < TSM_DAY ? c->opt.silence : TSM_DAY) / 9 / TSM_SEC);
    c->curl.easy_setopt(h, CURLOPT_TCP_KEEPINTVL, KEEPALIVE_SECONDS + longer);
    CURLcode done = tsm_progress_end(&c->progress, tsm_curl_run(&c->curl, &c->connections, h), why);
    if (done != CURLE_OK) /* libcurl would keep a connection of HTTP/2 */
        disconnect(c);
    return done;
}

/* Tries again if the fault was that of a kept connection or of a name lookup, not of the server. */
static CURLcode run(struct tsm_client *c, char why[CURL_ERROR_SIZE])
{
    const struct tsm_traffic *p = &c->progress;
    struct tsm_last_address *a = c->request->address;
    bool may_wait = !c->opt.total_timeout;
    CURLcode done = run_once(c, why);
    if (done == CURLE_OPERATION_TIMEDOUT && p->lost && !p->opened && !c->answered && may_wait)
        done = run_once(c, why); /* as libcurl does after a reset */
    long sent = 0;
    c->curl.easy_getinfo(c->handle, CURLINFO_REQUEST_SIZE, &sent);
    bool slow = p->slow_lookup && (p->resolving || p->opened);
    bool too_slow = done == CURLE_OPERATION_TIMEDOUT && (p->resolving || !sent) && !p->stalled;
    if (slow && a && a->entry[0])
        a->in_use = true;
    may_wait &= done != CURLE_ABORTED_BY_CALLBACK;
    if (slow && may_wait && (too_slow || (p->resolving && a && a->in_use)))
        done = run_once(c, why);
    if (done == CURLE_OK && a && (p->opened || !a->entry[0]) &&
        tsm_last_address_note(a, &c->curl, c->handle))
        a->in_use |= p->slow_lookup;
    return done;
}

int tsm_client_do(struct tsm_client *c, const struct tsm_client_request *r,
                  struct tsm_response *head, struct tsm_buf *text, struct tsm_err *err)
{
    struct tsm_buf url = {0}, form = {0};
    struct curl_slist *headers = NULL;
    char why[CURL_ERROR_SIZE];
    long status = 0, sent = -1;
    tsm_buf_reset(text);
    tsm_buf_printf(&url, "%s%s", r->anonymous || r->authorization.n ? c->bare : c->base, r->path);
    add_parameters(c, r, r->form ? &form : &url);
    if (c->query && !r->anonymous && !r->authorization.n)
        tsm_buf_printf(&url, "%c%s", memchr(url.data, '?', url.len) ? '&' : '?', c->query);
    c->request = r;
    c->text = text;
    c->err = err;
    c->code = TSM_OK;
    c->answered = 0;
    c->retry_after = 0;
    int64_t began = tsm_monotonic();
    c->silent = c->own = false;
    int64_t ping_seconds = r->of_member ? TSM_PING_SECONDS : ONLY_SERVER_SECONDS;
    c->liveness = (struct tsm_liveness){.curl = &c->curl,
                                        .server = tsm_client_server(c),
                                        .insecure = c->opt.insecure,
                                        .timeout = ping_seconds * TSM_SEC,
                                        .cancelled = poll_caller,
                                        .ctx = c};
    c->time = c->date = 0;
    c->role = TSM_SERVER_UNKNOWN;
    c->guarded = false;
    set_options(c, r, tsm_buf_cstr(&url), r->form ? tsm_buf_view(&form) : r->body, why);
    /* A request that the caller repeats ends early, as a new connection may reach a successor. */
    bool early = r->repeatable && c->opt.silence > c->liveness.timeout;
    if (c->liveness.server && !stall_limit(c, r))
        c->liveness.patience = early ? c->liveness.timeout : c->opt.silence;
    headers = add_header(c, headers, "Accept", tsm_str_of(r->accept));
    headers = add_header(c, headers, "X-Tsm-Index", r->index);
    headers = add_header(c, headers, "X-Request-Id", r->id);
    headers = add_header(c, headers, "X-Tsm-For", r->addressee);
    headers = add_header(c, headers, "Via", tsm_str_of(r->forwarded ? "1.1 tsmkit" : ""));
    headers = add_header(c, headers, "Authorization", r->authorization);
    headers = add_header(c, headers, "X-Tsm-Credential", r->credential);
    headers = c->curl.slist_append(headers, "X-Tsm-On-Close: cancel");
    headers = c->curl.slist_append(headers, TSM_RELEASE_HEADER ": " TSM_VERSION_TEXT);
    headers = c->curl.slist_append(headers, "Expect:"); /* no round trip before the body */
    if (!r->form)
        headers = c->curl.slist_append(headers, "Content-Type: text/plain; charset=utf-8");
    c->curl.easy_setopt(c->handle, CURLOPT_HTTPHEADER, headers);

    CURLcode done;
    bool unconnected; /* A paused server completes no TLS handshake. */
    do {
        done = run(c, why);
        c->curl.easy_getinfo(c->handle, CURLINFO_REQUEST_SIZE, &sent);
        unconnected = c->liveness.patience && done == CURLE_OPERATION_TIMEDOUT && !sent;
    } while (unconnected && tsm_monotonic() - began < c->liveness.patience);
    tsm_liveness_release(&c->liveness);
    bool late = is_late(c);
    c->request = NULL;
    if (done == CURLE_OPERATION_TIMEDOUT && r->once && !sent)
        done = CURLE_COULDNT_CONNECT;
    c->curl.easy_getinfo(c->handle, CURLINFO_RESPONSE_CODE, &status);
    *head = response_of(c, status);
    head->time = c->time;
    head->date = c->own && !c->tsmkit && c->date > 0 && c->date < UINT32_MAX ? c->date : 0;
    head->retry_after = c->retry_after;
    head->role = c->role;
    head->guarded = c->guarded || head->code == TSM_EACCESS;
    head->silent = c->silent || unconnected;
    c->warned &= !status;
    const char *hint = head->silent && c->opt.silence ? "; raise --timeout to wait longer" : "";
    head->silent |= c->progress.lost;
    head->unacknowledged = done != CURLE_OK && c->progress.resent > 1;
    c->curl.slist_free_all(headers);
    tsm_buf_release(&url);
    tsm_buf_release(&form);
    if (c->code != TSM_OK)
        return c->code;
    if (done == CURLE_ABORTED_BY_CALLBACK && tsm_control_check(r->control, 0, err) != TSM_OK)
        return TSM_EQUERY;
    if (done == CURLE_ABORTED_BY_CALLBACK && late)
        return tsm_err_set(err, TSM_EUNKNOWN, "%s: no answer yet", tsm_shown(c->shown).text);
    if (done == CURLE_ABORTED_BY_CALLBACK && c->silent)
        return tsm_err_set(err, TSM_EUNKNOWN, "%s: no answer, and none to /ping%s",
                           tsm_shown(c->shown).text, hint);
    if (done == CURLE_ABORTED_BY_CALLBACK)
        return tsm_err_set(err, TSM_ESTOP, "stopped by a signal");
    if (done != CURLE_OK)
        return tsm_err_set(err, code_of(r, done, why), "%s: %s%s", tsm_shown(c->shown).text,
                           *why ? why : c->curl.easy_strerror(done), hint);
    if (check_release(c, r, err) != TSM_OK) {
        *head = (struct tsm_response){0};
        return TSM_EUSAGE;
    }
    if (head->code == TSM_OK)
        return TSM_OK;
    if (r->refusal)
        tsm_buf_str(r->refusal, tsm_buf_view(text));
    find_error(c->content_type, c->opt.advice, text, status);
    head->reason = tsm_reason_of(tsm_str_of(c->reason), status, tsm_buf_view(text));
    return TSM_OK;
}

int tsm_client_result(int rc, const struct tsm_client_request *r, const char *server,
                      const struct tsm_response *head, struct tsm_buf *text, struct tsm_err *err)
{
    if (r->response)
        *r->response = *head;
    if (rc == TSM_OK && head->code != TSM_OK) {
        bool expected = !r->otherwise;
        for (size_t i = 0; i < sizeof r->expected / sizeof *r->expected; i++)
            expected |= r->expected[i] == head->code;
        rc = TSM_FAIL(err, expected ? head->code : r->otherwise,
                      head->reason ? head->reason : tsm_reason_of_text(tsm_buf_cstr(text)), "%s",
                      tsm_buf_cstr(text));
        if (r->named)
            tsm_err_wrap(err, rc, "%s", server);
    }
    tsm_buf_release(text);
    return rc;
}

int tsm_client_call(struct tsm_client *c, const struct tsm_client_request *r, struct tsm_buf *body,
                    struct tsm_err *err)
{
    struct tsm_client_request own = *r;
    struct tsm_response head;
    struct tsm_buf text = {0};
    own.take = body ? tsm_client_collect : r->take;
    own.ctx = body ? body : r->ctx;
    int rc = tsm_client_do(c, &own, &head, &text, err);
    return tsm_client_result(rc, r, tsm_shown(c->shown).text, &head, &text, err);
}

/* ---- who is there ---------------------------------------------------------------------------- */

int tsm_client_is_tsmkit(struct tsm_client *c, bool *is, struct tsm_err *err)
{
    if (!c->asked) {
        struct tsm_client_request ping = {.path = "/ping", .get = true};
        struct tsm_buf text = {0};
        int rc = tsm_client_do(c, &ping, &(struct tsm_response){0}, &text, err);
        tsm_buf_release(&text);
        if (rc != TSM_OK)
            return rc;
        c->asked = true;
    }
    *is = c->tsmkit;
    return TSM_OK;
}

int tsm_client_collect(void *ctx, const char *type, const uint8_t *p, size_t n, struct tsm_err *err)
{
    (void)type, (void)err;
    tsm_buf_add(ctx, p, n);
    return TSM_OK;
}
