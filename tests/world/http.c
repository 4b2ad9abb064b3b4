/*
 * tests/world/http.c: simulated requests.
 *
 * A request goes over as a whole, and so does its answer. Between them a thread of the server runs
 * a real connection, in the place of an event loop.
 */
#include "http.h"

#include <arpa/inet.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/num.h"
#include "http/connection.h"
#include "http/impl.h"
#include "http/listen.h"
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
    struct tsm_buf request;
    struct tsm_buf answer_head, answer_body;
    bool answered, broken; /* by the server */
    bool client_gone;      /* does not wait any more */
};

static struct {
    struct place {
        struct tsm_loop *loop; /* NULL: nobody listens */
        uint64_t serial;       /* of the one that listens */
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
        tsm_buf_release(&x->request);
        tsm_buf_release(&x->answer_head);
        tsm_buf_release(&x->answer_body);
        tsm_free(x);
    }
}

void sim_http_hang_up(unsigned place)
{
    http.places[place] = (struct place){0};
}

/* ---- the server: its event loop -------------------------------------------------------------- */

struct tsm_loop {
    struct tsm_listener *listener;
    struct sim_process *process;
    unsigned place, connections;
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

int __wrap_tsm_loops_start(struct tsm_listener *l, unsigned n, struct tsm_err *err);
int __wrap_tsm_loops_start(struct tsm_listener *l, unsigned n, struct tsm_err *err)
{
    struct tsm_loop *loop = l->loops = tsm_calloc(1, sizeof *loop);
    (void)n, (void)err;
    loop->listener = l;
    loop->process = sim_process_here();
    loop->place = (unsigned)(l->sockets.fd[0] - NO_DESCRIPTOR);
    http.places[loop->place] = (struct place){loop, ++http.serial};
    return TSM_OK;
}

void __wrap_tsm_loops_retire(struct tsm_listener *l);
void __wrap_tsm_loops_retire(struct tsm_listener *l)
{
    if (http.places[l->loops->place].loop == l->loops)
        http.places[l->loops->place].loop = NULL; /* the connections stay */
}

void __wrap_tsm_loops_stop(struct tsm_listener *l);
void __wrap_tsm_loops_stop(struct tsm_listener *l)
{
    __wrap_tsm_loops_retire(l);
    while (l->loops->connections)
        sim_wait(l->loops, INT64_MAX);
    tsm_free(l->loops);
}

/* ---- the server: a connection's socket ------------------------------------------------------- */

struct line {
    struct tsm_wakeups queue; /* only its address is used, to find the line of a connection */
    struct exchange *exchange;
    size_t read;     /* bytes of the request */
    llhttp_t answer; /* decodes the answer for the client */
    bool resumed;
};

static struct line *line_of(struct tsm_transport *t)
{
    const struct tsm_connection *c = (void *)((char *)t -
                                              offsetof(struct tsm_connection, transport));
    return (struct line *)c->wakeup.queue;
}

void __wrap_tsm_wakeups_add(struct tsm_wakeup *w);
void __wrap_tsm_wakeups_add(struct tsm_wakeup *w)
{
    ((struct line *)w->queue)->resumed = true;
    sim_wake(w->queue);
}

ssize_t __wrap_tsm_transport_read(struct tsm_transport *t, void *p, size_t n);
ssize_t __wrap_tsm_transport_read(struct tsm_transport *t, void *p, size_t n)
{
    struct line *line = line_of(t);
    const struct tsm_buf *request = &line->exchange->request;
    n = n < request->len - line->read ? n : request->len - line->read;
    memcpy(p, request->data + line->read, n);
    line->read += n;
    return (ssize_t)n;
}

static int on_answer_body(llhttp_t *answer, const char *p, size_t n)
{
    tsm_buf_add(&((struct exchange *)answer->data)->answer_body, p, n);
    return HPE_OK;
}

static int on_answer_complete(llhttp_t *answer)
{
    ((struct exchange *)answer->data)->answered = true;
    return HPE_OK;
}

/* The first write has the whole head. */
ssize_t __wrap_tsm_transport_write(struct tsm_transport *t, const void *p, size_t n);
ssize_t __wrap_tsm_transport_write(struct tsm_transport *t, const void *p, size_t n)
{
    struct line *line = line_of(t);
    struct exchange *x = line->exchange;
    if (x->client_gone)
        return 0;
    sim_enter_world();
    if (!x->answer_head.len)
        tsm_buf_add(&x->answer_head, p,
                    (size_t)((char *)memmem(p, n, "\r\n\r\n", 4) + 2 - (char *)p));
    if (llhttp_execute(&line->answer, p, n) != HPE_OK)
        abort();
    sim_leave_world();
    if (x->answered)
        sim_wake(x);
    return (ssize_t)n;
}

bool __wrap_tsm_transport_finish(struct tsm_transport *t);
bool __wrap_tsm_transport_finish(struct tsm_transport *t)
{
    (void)t;
    return true;
}

void __wrap_tsm_transport_close(struct tsm_transport *t);
void __wrap_tsm_transport_close(struct tsm_transport *t)
{
    struct exchange *x = line_of(t)->exchange;
    x->broken = !x->answered;
    sim_wake(x);
}

/* The socket never blocks, so a connection that has not ended is suspended. */
static void serve_connection(void *arg)
{
    static const llhttp_settings_t callbacks = {.on_body = on_answer_body,
                                                .on_message_complete = on_answer_complete};
    struct exchange *x = arg;
    int64_t wait = sim_network_wait();
    if (wait)
        sim_sleep(wait);
    struct tsm_loop *loop = http.places[x->to].loop;
    if (!loop || http.places[x->to].serial != x->server) {
        x->broken = true;
        sim_wake(x);
        return;
    }
    struct line line = {.exchange = x};
    llhttp_init(&line.answer, HTTP_RESPONSE, &callbacks);
    line.answer.data = x;
    union tsm_http_peer peer = {
        .four = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(0x0a000000u + x->from)}};
    loop->connections++;
    struct tsm_connection *c = tsm_connection_new(loop->listener, &line.queue, -1, &peer);
    for (; tsm_connection_run(c); line.resumed = false)
        while (!line.resumed) {
            sim_wait(&line.queue, LOOK_MS * MSEC);
            if (x->client_gone)
                tsm_connection_hang_up(c);
        }
    tsm_connection_free(c);
    loop->connections--;
    sim_wake(loop);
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

static struct exchange *send_request(const struct transfer *t, unsigned from, unsigned to)
{
    struct exchange *x = tsm_calloc(1, sizeof *x);
    const char *host = strstr(t->url, "://") + 3, *path = strchr(host, '/');
    bool typed = false;
    x->next = http.exchanges;
    http.exchanges = x;
    x->from = from;
    x->to = to;
    x->server = http.places[to].serial;
    tsm_buf_printf(&x->request, "%s %s HTTP/1.1\r\nHost: m\r\n", t->post ? "POST" : "GET",
                   path ? path : "/");
    for (const struct curl_slist *l = t->headers; l; l = l->next) {
        const char *value = l->data + strcspn(l->data, ":") + 1;
        typed |= strncasecmp(l->data, "Content-Type:", 13) == 0;
        if (value[strspn(value, " ")]) /* libcurl leaves out a header without a value */
            tsm_buf_printf(&x->request, "%s\r\n", l->data);
    }
    if (t->post)
        tsm_buf_printf(&x->request, "Content-Length: %zu\r\n%s", t->body.n,
                       typed ? "" : "Content-Type: application/x-www-form-urlencoded\r\n");
    tsm_buf_puts(&x->request, "\r\n");
    if (t->post)
        tsm_buf_str(&x->request, t->body);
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
    if (rc == CURLE_OK && http.places[to].loop)
        rc = carry(t, from, to, t->body.n, &t->sent);
    if (rc != CURLE_OK)
        return rc;
    if (!http.places[to].loop)
        return CURLE_COULDNT_CONNECT;
    sim_enter_world();
    struct exchange *x = send_request(t, from, to);
    sim_leave_world();
    sim_spawn(http.places[to].loop->process, serve_connection, x);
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
