/*
 * tests/world/http.c: simulated requests.
 *
 * A request goes over as a whole, and so does its answer. Between them a thread of the server calls
 * what libmicrohttpd would call.
 */
#include "http.h"

#include <arpa/inet.h>
#include <microhttpd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/num.h"
#include "http/impl.h"
#include "http/listen.h"
#include "http/watch.h"
#include "network.h"
#include "process.h"
#include "sys/curl_library.h"

#define MSEC 1000000ll
enum {
    NO_DESCRIPTOR = 0x7fff0000, /* and the place: no descriptor is as high */
    BROKEN_MS = 15000,          /* so long a connection may be silent */
    LOOK_MS = 50,
    PIECE = 16 << 10,
    CONNECT_MS = 10000,
    PACKET = 1500,
    CPUS = 2,
};

/* A request and its answer. The world's: both ends may die. */
struct exchange {
    struct exchange *next;
    unsigned from, to;
    uint64_t server; /* struct place.serial */
    struct tsm_buf head, body;
    size_t method, uri, version, headers; /* where they begin in the head */
    struct tsm_buf answer_head, answer_body;
    bool answered, broken; /* by the server */
    bool client_gone;      /* does not wait any more */
};

static struct {
    struct place {
        struct MHD_Daemon *daemon; /* NULL: nobody listens */
        uint64_t serial;           /* of the one that listens */
    } places[SIM_PLACES + 1];
    uint64_t serial;
    struct exchange *exchanges; /* all of this run */
    struct tsm_curl curl;       /* the real one */
} http;

void sim_http_begin(void)
{
    struct tsm_curl curl = http.curl;
    memset(&http, 0, sizeof http);
    http.curl = curl;
}

void sim_http_end(void)
{
    for (struct exchange *x; (x = http.exchanges);) {
        http.exchanges = x->next;
        tsm_buf_release(&x->head);
        tsm_buf_release(&x->body);
        tsm_buf_release(&x->answer_head);
        tsm_buf_release(&x->answer_body);
        tsm_free(x);
    }
}

void sim_http_hang_up(unsigned place)
{
    http.places[place] = (struct place){0};
}

/* ---- the server: libmicrohttpd --------------------------------------------------------------- */

struct MHD_Daemon {
    struct tsm_loop loop;
    struct sim_process *process;
    unsigned place, connections;
};

struct MHD_Connection {
    struct MHD_Daemon *daemon;
    struct exchange *exchange;
    void *context, *request;
    bool suspended;
    struct MHD_Response *response;
    unsigned status;
    struct tsm_watch *watch; /* wants to know when the client goes; */
    bool telling;            /* and is told now */
    struct sockaddr_in address;
    union MHD_ConnectionInfo info;
};

struct MHD_Response {
    struct tsm_buf head;
    const void *bytes;
    size_t size;
    MHD_ContentReaderCallback read;
    void *ctx;
};

struct tsm_watch {
    void (*gone)(struct tsm_request *r);
};

int __wrap_tsm_listen_tcp(const char *address, struct tsm_sockets *s, struct tsm_err *err);
int __wrap_tsm_listen_tcp(const char *address, struct tsm_sockets *s, struct tsm_err *err)
{
    (void)err;
    *s = (struct tsm_sockets){.fd = {NO_DESCRIPTOR + atoi(address + 1)}, .n = 1};
    return TSM_OK;
}

unsigned __wrap_tsm_cpu_count(void);
unsigned __wrap_tsm_cpu_count(void)
{
    return CPUS;
}

struct tsm_watch *__wrap_tsm_watch_new(void (*gone)(struct tsm_request *r));
struct tsm_watch *__wrap_tsm_watch_new(void (*gone)(struct tsm_request *r))
{
    struct tsm_watch *w = tsm_alloc(sizeof *w);
    w->gone = gone;
    return w;
}

void __wrap_tsm_watch_free(struct tsm_watch *w);
void __wrap_tsm_watch_free(struct tsm_watch *w)
{
    tsm_free(w);
}

void __wrap_tsm_watch_add(struct tsm_watch *w, int fd, struct tsm_request *r);
void __wrap_tsm_watch_add(struct tsm_watch *w, int fd, struct tsm_request *r)
{
    (void)fd;
    r->connection->watch = w;
}

void __wrap_tsm_watch_remove(struct tsm_watch *w, struct tsm_request *r);
void __wrap_tsm_watch_remove(struct tsm_watch *w, struct tsm_request *r)
{
    (void)w;
    while (r->connection->telling)
        sim_wait(r->connection, INT64_MAX);
    r->connection->watch = NULL;
}

int __wrap_tsm_loops_start(struct tsm_listener *l, unsigned n, tsm_loop_daemon *start, void *ctx,
                           struct tsm_err *err);
int __wrap_tsm_loops_start(struct tsm_listener *l, unsigned n, tsm_loop_daemon *start, void *ctx,
                           struct tsm_err *err)
{
    struct MHD_Daemon *d = tsm_calloc(1, sizeof *d);
    (void)n, (void)start, (void)ctx, (void)err;
    d->loop.listener = l;
    d->loop.daemon = d;
    d->loop.hangups.epoll = -1;
    l->loops = &d->loop;
    d->process = sim_process_here();
    d->place = (unsigned)(l->sockets.fd[0] - NO_DESCRIPTOR);
    http.places[d->place] = (struct place){d, ++http.serial};
    return TSM_OK;
}

void __wrap_tsm_loops_retire(struct tsm_listener *l);
void __wrap_tsm_loops_retire(struct tsm_listener *l)
{
    const struct MHD_Daemon *d = l->loops->daemon;
    atomic_store(&l->retired, true);
    if (http.places[d->place].daemon == d)
        http.places[d->place].daemon = NULL; /* the connections stay */
}

bool __wrap_tsm_loops_have_ended(struct tsm_listener *l);
bool __wrap_tsm_loops_have_ended(struct tsm_listener *l)
{
    return atomic_load(&l->retired) && !l->loops->daemon->connections;
}

void __wrap_tsm_loops_stop(struct tsm_listener *l);
void __wrap_tsm_loops_stop(struct tsm_listener *l)
{
    struct MHD_Daemon *d = l->loops->daemon;
    __wrap_tsm_loops_retire(l);
    while (d->connections)
        sim_wait(d, INT64_MAX);
    tsm_free(d);
}

const union MHD_ConnectionInfo *
__wrap_MHD_get_connection_info(struct MHD_Connection *c, enum MHD_ConnectionInfoType type, ...);
const union MHD_ConnectionInfo *
__wrap_MHD_get_connection_info(struct MHD_Connection *c, enum MHD_ConnectionInfoType type, ...)
{
    switch (type) {
    case MHD_CONNECTION_INFO_CLIENT_ADDRESS:
        c->info.client_addr = (struct sockaddr *)&c->address;
        return &c->info;
    case MHD_CONNECTION_INFO_CONNECTION_FD:
        c->info.connect_fd = -1;
        return &c->info;
    case MHD_CONNECTION_INFO_SOCKET_CONTEXT:
        c->info.socket_context = c->context;
        return &c->info;
    case MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE:
        c->info.header_size = c->exchange->head.len;
        return &c->info;
    default:
        return NULL;
    }
}

enum MHD_Result __wrap_MHD_set_connection_option(struct MHD_Connection *c,
                                                 enum MHD_CONNECTION_OPTION option, ...);
enum MHD_Result __wrap_MHD_set_connection_option(struct MHD_Connection *c,
                                                 enum MHD_CONNECTION_OPTION option, ...)
{
    (void)c, (void)option;
    return MHD_YES;
}

void __wrap_MHD_suspend_connection(struct MHD_Connection *c);
void __wrap_MHD_suspend_connection(struct MHD_Connection *c)
{
    c->suspended = true;
}

void __wrap_tsm_loop_resume(struct tsm_loop *loop, struct MHD_Connection *c);
void __wrap_tsm_loop_resume(struct tsm_loop *loop, struct MHD_Connection *c)
{
    (void)loop;
    c->suspended = false;
    sim_wake(c);
}

/* Headers stand in the head as libmicrohttpd has them: NAME 0 blank VALUE 0 newline. */
int __wrap_MHD_get_connection_values_n(struct MHD_Connection *c, enum MHD_ValueKind kind,
                                       MHD_KeyValueIteratorN take, void *ctx);
int __wrap_MHD_get_connection_values_n(struct MHD_Connection *c, enum MHD_ValueKind kind,
                                       MHD_KeyValueIteratorN take, void *ctx)
{
    const struct exchange *x = c->exchange;
    const char *p = (char *)x->head.data + x->headers, *end = (char *)x->head.data + x->head.len;
    int n = 0;
    for (; p + 2 < end; n++) {
        const char *value = p + strlen(p) + 2;
        if (take && take(ctx, kind, p, strlen(p), value, strlen(value)) == MHD_NO)
            break;
        p = value + strlen(value) + 2;
    }
    return n;
}

int __wrap_MHD_get_connection_values(struct MHD_Connection *c, enum MHD_ValueKind kind,
                                     MHD_KeyValueIterator take, void *ctx);
int __wrap_MHD_get_connection_values(struct MHD_Connection *c, enum MHD_ValueKind kind,
                                     MHD_KeyValueIterator take, void *ctx)
{
    (void)take, (void)ctx; /* they are only counted */
    return __wrap_MHD_get_connection_values_n(c, kind, NULL, NULL);
}

/* Without it the server does not look at the head before it is parsed. */
enum MHD_Result __wrap_MHD_set_connection_value(struct MHD_Connection *c, enum MHD_ValueKind kind,
                                                const char *key, const char *value);
enum MHD_Result __wrap_MHD_set_connection_value(struct MHD_Connection *c, enum MHD_ValueKind kind,
                                                const char *key, const char *value)
{
    (void)c, (void)kind, (void)key, (void)value;
    return MHD_NO;
}

struct lookup {
    const char *name, *value;
};

static enum MHD_Result look_up(void *ctx, enum MHD_ValueKind kind, const char *key, size_t key_size,
                               const char *value, size_t size)
{
    struct lookup *l = ctx;
    (void)kind, (void)key_size, (void)size;
    if (strcasecmp(key, l->name) != 0)
        return MHD_YES;
    l->value = value;
    return MHD_NO;
}

const char *__wrap_MHD_lookup_connection_value(struct MHD_Connection *c, enum MHD_ValueKind kind,
                                               const char *key);
const char *__wrap_MHD_lookup_connection_value(struct MHD_Connection *c, enum MHD_ValueKind kind,
                                               const char *key)
{
    struct lookup l = {key, NULL};
    __wrap_MHD_get_connection_values_n(c, kind, look_up, &l);
    return l.value;
}

struct MHD_Response *__wrap_MHD_create_response_from_buffer(size_t size, void *bytes,
                                                            enum MHD_ResponseMemoryMode mode);
struct MHD_Response *__wrap_MHD_create_response_from_buffer(size_t size, void *bytes,
                                                            enum MHD_ResponseMemoryMode mode)
{
    struct MHD_Response *r = tsm_calloc(1, sizeof *r);
    (void)mode;
    r->bytes = bytes;
    r->size = size;
    return r;
}

struct MHD_Response *__wrap_MHD_create_response_from_callback(uint64_t size, size_t block,
                                                              MHD_ContentReaderCallback read,
                                                              void *ctx,
                                                              MHD_ContentReaderFreeCallback done);
struct MHD_Response *__wrap_MHD_create_response_from_callback(uint64_t size, size_t block,
                                                              MHD_ContentReaderCallback read,
                                                              void *ctx,
                                                              MHD_ContentReaderFreeCallback done)
{
    struct MHD_Response *r = tsm_calloc(1, sizeof *r);
    (void)size, (void)block, (void)done;
    r->read = read;
    r->ctx = ctx;
    return r;
}

enum MHD_Result __wrap_MHD_add_response_header(struct MHD_Response *r, const char *name,
                                               const char *value);
enum MHD_Result __wrap_MHD_add_response_header(struct MHD_Response *r, const char *name,
                                               const char *value)
{
    tsm_buf_printf(&r->head, "%s: %s\r\n", name, value);
    return MHD_YES;
}

enum MHD_Result __wrap_MHD_queue_response(struct MHD_Connection *c, unsigned status,
                                          struct MHD_Response *r);
enum MHD_Result __wrap_MHD_queue_response(struct MHD_Connection *c, unsigned status,
                                          struct MHD_Response *r)
{
    c->status = status;
    c->response = r;
    return MHD_YES;
}

void __wrap_MHD_destroy_response(struct MHD_Response *r);
void __wrap_MHD_destroy_response(struct MHD_Response *r)
{
    (void)r; /* the connection has it */
}

/* ---- the server: a connection ---------------------------------------------------------------- */

static void tell_watch(void *arg)
{
    struct MHD_Connection *c = arg;
    c->watch->gone(c->request);
    c->telling = false;
    sim_wake(c);
}

static void wait_while_suspended(struct MHD_Connection *c)
{
    while (c->suspended) {
        sim_wait(c, LOOK_MS * MSEC);
        if (c->exchange->client_gone && c->watch && !c->telling) {
            c->telling = true;
            sim_spawn(sim_process_here(), tell_watch, c);
            while (c->telling)
                sim_wait(c, INT64_MAX);
            c->watch = NULL;
        }
    }
}

/* One call of the handler with a piece of the body. False: the connection is closed. */
static bool hand_over(struct MHD_Connection *c, const char *piece, size_t n)
{
    const struct exchange *x = c->exchange;
    const char *head = (const char *)x->head.data;
    enum MHD_Result rc = tsm_on_request(&c->daemon->loop, c, head + x->uri, head + x->method,
                                        head + x->version, piece, &n, &c->request);
    wait_while_suspended(c);
    return rc == MHD_YES;
}

static bool serve_request(struct MHD_Connection *c)
{
    const struct tsm_buf *body = &c->exchange->body;
    bool begun = false, open = true;
    while (open && !c->response && !begun) { /* once more after a login that took long */
        open = hand_over(c, NULL, 0);
        const struct tsm_request *r = c->request;
        begun = open && !c->response && atomic_load(&r->phase) != TSM_PHASE_HEAD;
    }
    for (size_t at = 0; at < body->len && open && !c->response; at += PIECE)
        open = hand_over(c, (const char *)body->data + at,
                         body->len - at < PIECE ? body->len - at : PIECE);
    while (open && !c->response)
        open = hand_over(c, NULL, 0);
    return open;
}

/* False: the answer ended too early. */
static bool send_body(struct MHD_Connection *c)
{
    struct MHD_Response *r = c->response;
    char piece[4096];
    struct tsm_buf *out = &c->exchange->answer_body;
    if (!r->read) {
        sim_enter_world();
        tsm_buf_add(out, r->bytes, r->size);
        sim_leave_world();
        return true;
    }
    for (;;) {
        ssize_t n = c->exchange->client_gone ? MHD_CONTENT_READER_END_WITH_ERROR
                                             : r->read(r->ctx, out->len, piece, sizeof piece);
        wait_while_suspended(c);
        if (n < 0)
            return n == MHD_CONTENT_READER_END_OF_STREAM;
        sim_enter_world();
        tsm_buf_add(out, piece, (size_t)n);
        sim_leave_world();
    }
}

static void serve_connection(void *arg)
{
    struct exchange *x = arg;
    int64_t wait = sim_network_wait();
    if (wait)
        sim_sleep(wait);
    struct MHD_Daemon *d = http.places[x->to].daemon;
    if (!d || http.places[x->to].serial != x->server) {
        x->broken = true;
        sim_wake(x);
        return;
    }
    struct MHD_Connection c = {.daemon = d, .exchange = x};
    c.address = (struct sockaddr_in){.sin_family = AF_INET,
                                     .sin_addr.s_addr = htonl(0x0a000000u + x->from)};
    d->connections++;
    tsm_on_connection(&d->loop, &c, &c.context, MHD_CONNECTION_NOTIFY_STARTED);
    char *uri = tsm_strdup((char *)x->head.data + x->uri); /* the handler changes it */
    c.request = tsm_on_uri(&d->loop, uri, &c);
    bool complete = serve_request(&c) && send_body(&c);
    if (c.response) {
        sim_enter_world();
        tsm_buf_printf(&x->answer_head, "HTTP/1.1 %u x\r\n", c.status);
        tsm_buf_str(&x->answer_head, tsm_buf_view(&c.response->head));
        sim_leave_world();
        tsm_buf_release(&c.response->head);
        tsm_free(c.response);
    }
    x->broken = !complete;
    x->answered = true;
    sim_wake(x);
    tsm_on_completed(&d->loop, &c, &c.request,
                     complete && !x->client_gone ? MHD_REQUEST_TERMINATED_COMPLETED_OK
                                                 : MHD_REQUEST_TERMINATED_WITH_ERROR);
    tsm_on_connection(&d->loop, &c, &c.context, MHD_CONNECTION_NOTIFY_CLOSED);
    tsm_free(uri);
    d->connections--;
    sim_wake(d);
}

/* ---- the client: libcurl --------------------------------------------------------------------- */

struct transfer {
    char *url;
    int64_t timeout, connect_timeout;
    bool post;
    struct tsm_str body;
    const struct curl_slist *headers;
    curl_write_callback on_head, on_body;
    void *head_ctx, *body_ctx;
    curl_xferinfo_callback on_progress;
    void *progress_ctx;
    long status;
    int64_t began;
    curl_off_t sent, received;
    int64_t connected_at; /* of the connection that the handle keeps; 0: it has none */
};

static CURL *easy_init(void)
{
    return tsm_calloc(1, sizeof(struct transfer));
}

static void easy_reset(CURL *h)
{
    struct transfer *t = h;
    tsm_free(t->url);
    *t = (struct transfer){.connected_at = t->connected_at};
}

static void easy_cleanup(CURL *h)
{
    easy_reset(h);
    tsm_free(h);
}

static CURLcode easy_setopt(CURL *h, CURLoption option, ...)
{
    struct transfer *t = h;
    va_list ap;
    va_start(ap, option);
    switch ((int)option) {
    case CURLOPT_URL:
        tsm_free(t->url);
        t->url = tsm_strdup(va_arg(ap, const char *));
        break;
    case CURLOPT_TIMEOUT_MS:
        t->timeout = va_arg(ap, long) * MSEC;
        break;
    case CURLOPT_CONNECTTIMEOUT_MS:
        t->connect_timeout = va_arg(ap, long) * MSEC;
        break;
    case CURLOPT_POST:
        t->post = va_arg(ap, long);
        break;
    case CURLOPT_POSTFIELDSIZE_LARGE:
        t->body.n = (size_t)va_arg(ap, curl_off_t);
        break;
    case CURLOPT_POSTFIELDS:
        t->body.p = va_arg(ap, const char *);
        break;
    case CURLOPT_HTTPHEADER:
        t->headers = va_arg(ap, const struct curl_slist *);
        break;
    case CURLOPT_HEADERFUNCTION:
        t->on_head = va_arg(ap, curl_write_callback);
        break;
    case CURLOPT_HEADERDATA:
        t->head_ctx = va_arg(ap, void *);
        break;
    case CURLOPT_WRITEFUNCTION:
        t->on_body = va_arg(ap, curl_write_callback);
        break;
    case CURLOPT_WRITEDATA:
        t->body_ctx = va_arg(ap, void *);
        break;
    case CURLOPT_XFERINFOFUNCTION:
        t->on_progress = va_arg(ap, curl_xferinfo_callback);
        break;
    case CURLOPT_XFERINFODATA:
        t->progress_ctx = va_arg(ap, void *);
        break;
    default:
        break;
    }
    va_end(ap);
    return CURLE_OK;
}

static CURLcode easy_getinfo(CURL *h, CURLINFO info, ...)
{
    va_list ap;
    va_start(ap, info);
    if (info == CURLINFO_RESPONSE_CODE)
        *va_arg(ap, long *) = ((struct transfer *)h)->status;
    if (info == CURLINFO_PRIMARY_IP)
        *va_arg(ap, const char **) = "10.0.0.1";
    va_end(ap);
    return CURLE_OK;
}

/* A header as libmicrohttpd has it; one without a value is left out. */
static void add_header(struct tsm_buf *head, const char *name, size_t n, const char *value)
{
    if (!*value)
        return;
    tsm_buf_add(head, name, n);
    tsm_buf_add(head, "\0 ", 2);
    tsm_buf_puts(head, value);
    tsm_buf_add(head, "\0\n", 2);
}

static struct exchange *send_request(const struct transfer *t, unsigned from, unsigned to)
{
    struct exchange *x = tsm_calloc(1, sizeof *x);
    const char *host = strstr(t->url, "://") + 3, *path = strchr(host, '/');
    char length[32];
    bool typed = false;
    x->next = http.exchanges;
    http.exchanges = x;
    x->from = from;
    x->to = to;
    x->server = http.places[to].serial;
    tsm_buf_puts(&x->head, t->post ? "POST" : "GET");
    tsm_buf_add(&x->head, "", 1);
    x->uri = x->head.len;
    tsm_buf_puts(&x->head, path ? path : "/");
    tsm_buf_add(&x->head, "", 1);
    x->version = x->head.len;
    tsm_buf_add(&x->head, "HTTP/1.1\0\n", 10);
    x->headers = x->head.len;
    add_header(&x->head, "Host", 4, "m");
    for (const struct curl_slist *l = t->headers; l; l = l->next) {
        size_t n = strcspn(l->data, ":");
        typed |= strncasecmp(l->data, "Content-Type:", 13) == 0;
        add_header(&x->head, l->data, n, l->data + n + 1 + strspn(l->data + n + 1, " "));
    }
    if (t->post) {
        snprintf(length, sizeof length, "%zu", t->body.n);
        add_header(&x->head, "Content-Length", 14, length);
        if (!typed)
            add_header(&x->head, "Content-Type", 12, "application/x-www-form-urlencoded");
        tsm_buf_str(&x->body, t->body);
    }
    tsm_buf_add(&x->head, "\r\n", 2);
    return x;
}

static bool is_cut(const struct exchange *x)
{
    return sim_network_is_cut(x->from, x->to) || sim_network_is_cut(x->to, x->from);
}

static CURLcode look_at_progress(const struct transfer *t)
{
    if (t->timeout && sim_now() - t->began >= t->timeout)
        return CURLE_OPERATION_TIMEDOUT;
    if (t->on_progress && t->on_progress(t->progress_ctx, 0, t->received, 0, t->sent))
        return CURLE_ABORTED_BY_CALLBACK;
    return CURLE_OK;
}

static CURLcode linger(const struct transfer *t, int64_t nanoseconds)
{
    CURLcode rc = CURLE_OK;
    for (int64_t left = nanoseconds; left > 0 && rc == CURLE_OK; left -= LOOK_MS * MSEC) {
        sim_sleep(left < LOOK_MS * MSEC ? left : LOOK_MS * MSEC);
        rc = look_at_progress(t);
    }
    return rc;
}

/* Takes the time that a body needs. Transfers share a link packet by packet. */
static CURLcode carry(struct transfer *t, unsigned from, unsigned to, size_t n, curl_off_t *count)
{
    CURLcode rc = linger(t, sim_network_delay(from, to));
    for (size_t packet; n && rc == CURLE_OK; n -= packet) {
        packet = n < PACKET ? n : PACKET;
        *count += (curl_off_t)packet;
        rc = linger(t, sim_network_occupy(from, to, packet));
    }
    return rc;
}

/* A forgotten connection is silent until the kernel gives it up, or the firewall resets it. */
static CURLcode check_connection(const struct transfer *t, unsigned from)
{
    const struct sim_link *link = sim_network_link(from);
    CURLcode rc = CURLE_OK;
    if (t->connected_at >= link->forgot_at)
        return CURLE_OK;
    for (int ms = 0; ms < BROKEN_MS && link->forgot_at && rc == CURLE_OK; ms += LOOK_MS)
        rc = linger(t, LOOK_MS * MSEC);
    return rc == CURLE_OK ? CURLE_RECV_ERROR : rc;
}

static CURLcode take_connection(struct transfer *t, unsigned from)
{
    if (t->connected_at)
        return check_connection(t, from);
    int64_t lookup = sim_network_link(from)->lookup;
    bool late = t->connect_timeout && lookup > t->connect_timeout;
    CURLcode rc = linger(t, late ? t->connect_timeout : lookup);
    t->connected_at = sim_now();
    return rc == CURLE_OK && late ? CURLE_OPERATION_TIMEDOUT : rc;
}

/* Waits for the answer. */
static CURLcode wait_for_answer(const struct transfer *t, struct exchange *x)
{
    int64_t heard = sim_now();
    for (;;) {
        if (!is_cut(x))
            heard = sim_now();
        if (heard == sim_now() && (x->answered || x->broken))
            return x->broken ? CURLE_PARTIAL_FILE : CURLE_OK;
        if (heard == sim_now() && http.places[x->to].serial != x->server)
            return CURLE_RECV_ERROR;
        if (sim_now() - heard > BROKEN_MS * MSEC)
            return CURLE_RECV_ERROR;
        CURLcode rc = look_at_progress(t);
        if (rc != CURLE_OK)
            return rc;
        sim_wait(x, LOOK_MS * MSEC);
    }
}

static CURLcode take_answer(struct transfer *t, const struct exchange *x)
{
    char *p = (char *)x->answer_head.data, *end = p + x->answer_head.len;
    if (x->answer_head.len < 12)
        return CURLE_GOT_NOTHING;
    t->status = strtol(p + 9, NULL, 10);
    while (p < end) {
        size_t n = (size_t)((char *)memchr(p, '\n', (size_t)(end - p)) + 1 - p);
        (void)t->on_head(p, 1, n, t->head_ctx);
        p += n;
    }
    for (size_t at = 0; at < x->answer_body.len; at += PIECE) {
        size_t n = x->answer_body.len - at < PIECE ? x->answer_body.len - at : PIECE;
        if (t->on_body((char *)x->answer_body.data + at, 1, n, t->body_ctx) != n)
            return CURLE_WRITE_ERROR;
    }
    return CURLE_OK;
}

static CURLcode run_transfer(struct transfer *t)
{
    const char *host = strstr(t->url, "://m");
    unsigned from = sim_process_place(sim_process_here()), to = host ? (unsigned)atoi(host + 4) : 0;
    t->status = 0;
    if (!to || to > SIM_PLACES)
        return CURLE_COULDNT_RESOLVE_HOST;
    sim_sleep(MSEC / 10 + (int64_t)sim_below(MSEC));
    if (sim_network_is_cut(from, to) || sim_network_is_cut(to, from)) {
        if (t->connect_timeout) {
            sim_sleep(t->timeout && t->timeout < t->connect_timeout ? t->timeout
                                                                    : t->connect_timeout);
            return CURLE_COULDNT_CONNECT;
        }
        sim_sleep(t->timeout ? t->timeout : CONNECT_MS * MSEC);
        return CURLE_OPERATION_TIMEDOUT;
    }
    t->began = sim_now();
    t->sent = t->received = 0;
    CURLcode rc = take_connection(t, from);
    if (rc == CURLE_OK && http.places[to].daemon)
        rc = carry(t, from, to, t->body.n, &t->sent);
    if (rc != CURLE_OK)
        return rc;
    if (!http.places[to].daemon)
        return CURLE_COULDNT_CONNECT;
    sim_enter_world();
    struct exchange *x = send_request(t, from, to);
    sim_leave_world();
    sim_spawn(http.places[to].daemon->process, serve_connection, x);
    rc = wait_for_answer(t, x);
    if (rc == CURLE_OK)
        rc = check_connection(t, from);
    if (rc == CURLE_OK)
        rc = carry(t, to, from, x->answer_body.len, &t->received);
    if (rc == CURLE_OK || rc == CURLE_PARTIAL_FILE) {
        CURLcode taken = take_answer(t, x);
        rc = rc == CURLE_OK ? taken : rc;
    }
    x->client_gone = true;
    return rc;
}

static CURLcode easy_perform(CURL *h)
{
    struct transfer *t = h;
    CURLcode rc = run_transfer(t);
    if (rc != CURLE_OK)
        t->connected_at = 0;
    return rc;
}

/* A multi handle is the message about its only transfer, which runs to its end in one call. */
static CURLM *multi_init(void)
{
    return tsm_calloc(1, sizeof(CURLMsg));
}

static CURLMcode multi_set_handle(CURLM *multi, CURL *h)
{
    ((CURLMsg *)multi)->easy_handle = h;
    return CURLM_OK;
}

static CURLMcode multi_perform(CURLM *multi, int *running)
{
    CURLMsg *end = multi;
    end->data.result = easy_perform(end->easy_handle);
    *running = 0;
    return CURLM_OK;
}

static CURLMsg *multi_info_read(CURLM *multi, int *left)
{
    *left = 0;
    return multi;
}

static CURLMcode multi_cleanup(CURLM *multi)
{
    tsm_free(multi);
    return CURLM_OK;
}

int __real_tsm_curl_load(struct tsm_curl *curl, struct tsm_err *err);
int __wrap_tsm_curl_load(struct tsm_curl *curl, struct tsm_err *err);
int __wrap_tsm_curl_load(struct tsm_curl *curl, struct tsm_err *err)
{
    int rc = http.curl.free ? TSM_OK : __real_tsm_curl_load(&http.curl, err);
    *curl = http.curl;
    curl->easy_init = easy_init;
    curl->easy_reset = easy_reset;
    curl->easy_cleanup = easy_cleanup;
    curl->easy_setopt = easy_setopt;
    curl->easy_getinfo = easy_getinfo;
    curl->easy_perform = easy_perform;
    curl->multi_init = multi_init;
    curl->multi_add_handle = curl->multi_remove_handle = multi_set_handle;
    curl->multi_perform = multi_perform;
    curl->multi_info_read = multi_info_read;
    curl->multi_cleanup = multi_cleanup;
    return rc;
}
