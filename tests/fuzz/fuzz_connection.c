/*
 * tests/fuzz/fuzz_connection.c: any bytes through the states of an HTTP connection, with a
 * simulated socket and event loop, and a small application.
 *
 * Each input is served three times: at once; in arbitrary pieces, with a socket that often blocks;
 * and by a connection that ends at an arbitrary moment. The first two must see the same requests.
 * Every answer must be one well-formed message, and every request must be freed.
 */
#include <stdlib.h>

#include "base/map.h"
#include "http/connection.h"
#include "http/impl.h"
#include "http/stream.h"

#include "base/banned.h"

/* The linker prescribes the names of wrapped functions, and the server the callbacks' parameters.
 * NOLINTBEGIN(bugprone-reserved-identifier,misc-unused-parameters) */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum mode { AT_ONCE, IN_PIECES, CUT_OFF };
enum { STREAM_PIECES = 3, PIECE = 300, LARGE = 16 << 10 };

static struct tsm_listener *listener;

static struct {
    enum mode mode;
    uint64_t random;
    struct tsm_str input;        /* what the client has not sent yet */
    struct tsm_buf output;       /* what it has received since the last answer */
    struct tsm_buf *seen;        /* the requests so far */
    struct tsm_request *waiting; /* the request that the application works on */
    unsigned pieces;             /* of its stream so far */
    unsigned begun, released, messages;
    bool resumed, is_head;
} run;

static void check(bool right)
{
    if (!right)
        abort();
}

static size_t below(size_t n)
{
    run.random = run.random * 6364136223846793005u + 1442695040888963407u;
    return (size_t)(run.random >> 33) % n;
}

/* ---- the socket and the loop ----------------------------------------------------------------- */

/* Returns how many of n bytes the socket takes or gives now, or that it would block. */
static ssize_t portion(size_t n)
{
    static const size_t most[] = {1, 3, 40, 20000};
    if (run.mode == AT_ONCE)
        return (ssize_t)n;
    if (below(3) == 0)
        return TSM_TRANSPORT_WAITS;
    size_t some = 1 + below(most[below(4)]);
    return (ssize_t)(some < n ? some : n);
}

ssize_t __wrap_tsm_transport_read(struct tsm_transport *t, void *p, size_t n)
{
    ssize_t got = portion(n < run.input.n ? n : run.input.n);
    if (got > 0) {
        memcpy(p, run.input.p, (size_t)got);
        run.input = tsm_str(run.input.p + got, run.input.n - (size_t)got);
    }
    return got;
}

ssize_t __wrap_tsm_transport_write(struct tsm_transport *t, const void *p, size_t n)
{
    check(n > 0);
    ssize_t sent = run.mode == CUT_OFF && below(20) == 0 ? 0 : portion(n);
    tsm_buf_add(&run.output, p, sent > 0 ? (size_t)sent : 0);
    return sent;
}

bool __wrap_tsm_transport_finish(struct tsm_transport *t)
{
    return portion(1) > 0;
}

void __wrap_tsm_transport_close(struct tsm_transport *t)
{
}

void __wrap_tsm_wakeups_add(struct tsm_wakeup *w)
{
    check(!run.resumed);
    run.resumed = true;
}

int __wrap_tsm_loops_start(struct tsm_listener *l, unsigned n, struct tsm_err *err)
{
    tsm_sockets_close(&l->sockets);
    listener = l;
    return TSM_OK;
}

void __wrap_tsm_loops_retire(struct tsm_listener *l)
{
}

void __wrap_tsm_loops_stop(struct tsm_listener *l)
{
}

/* ---- the client ------------------------------------------------------------------------------ */

static int on_head(llhttp_t *answer)
{
    return run.is_head; /* 1: there is no body */
}

static int on_end(llhttp_t *answer)
{
    run.messages += llhttp_get_status_code(answer) != 100;
    return HPE_OK;
}

/* Returns how many final answers have been received since the last call. */
static unsigned take_answers(bool is_head)
{
    static const llhttp_settings_t callbacks = {.on_headers_complete = on_head,
                                                .on_message_complete = on_end};
    llhttp_t answer;
    run.is_head = is_head;
    run.messages = 0;
    llhttp_init(&answer, HTTP_RESPONSE, &callbacks);
    check(run.mode == CUT_OFF ||
          (llhttp_execute(&answer, tsm_buf_cstr(&run.output), run.output.len) == HPE_OK &&
           llhttp_finish(&answer) == HPE_OK));
    tsm_buf_reset(&run.output);
    return run.messages;
}

/* ---- the application ------------------------------------------------------------------------- */

static void answer_now(struct tsm_request *r)
{
    tsm_request_status(r, TSM_HTTP_NO_CONTENT);
}

static void answer_large(struct tsm_request *r)
{
    tsm_request_status(r, TSM_HTTP_OK);
    memset(tsm_buf_room(&r->text, LARGE), 'x', LARGE);
    r->text.len = LARGE;
}

/* Does the next step of the work that would be another thread's. */
static void work(struct tsm_request *r)
{
    static const char piece[PIECE];
    if (!tsm_str_eq(r->path, TSM_STR("/query"))) {
        tsm_request_status(r, TSM_HTTP_OK);
        tsm_buf_str(&r->text, tsm_buf_view(&r->body));
        run.waiting = NULL;
        tsm_request_done(r);
    } else if (!r->stream) {
        tsm_request_status(r, TSM_HTTP_OK);
        r->stream = tsm_stream_new(r, (struct tsm_stream_options){0});
        tsm_request_answer(r);
    } else if (run.pieces++ < STREAM_PIECES) {
        (void)tsm_stream_put(r->stream, piece, 1 + below(PIECE), NULL);
    } else {
        tsm_stream_end(r->stream, run.mode == CUT_OFF && below(2));
        run.waiting = NULL;
        tsm_request_leave(r);
    }
}

static void answer_later(struct tsm_request *r)
{
    while (run.waiting) /* the stream of a HEAD outlives its answer */
        work(run.waiting);
    tsm_request_watch(r);
    run.waiting = r;
    run.pieces = 0;
}

static void begin(void *ctx, struct tsm_request *r)
{
    run.begun++;
}

static bool log_in(struct tsm_request *r, bool *slow)
{
    if (r->authorization.n)
        tsm_request_plain(r, TSM_HTTP_UNAUTHORIZED, "no");
    return !r->status;
}

static void error(struct tsm_request *r, struct tsm_str message)
{
    tsm_buf_str(&r->text, message);
}

static void end(struct tsm_request *r, enum tsm_request_end why)
{
    check(run.mode == CUT_OFF);
}

static void completed(struct tsm_request *r)
{
    bool answered = take_answers(tsm_str_eq(r->method, TSM_STR("HEAD")));
    check(run.messages <= 1);
    tsm_buf_printf(run.seen, "%s %s %zu %d %d\n", r->method.p, r->uri.p, r->nfields, answered,
                   answered && r->last);
    if (r->status == TSM_HTTP_OK)
        tsm_buf_str(run.seen, tsm_buf_view(&r->body));
}

static void release(struct tsm_request *r)
{
    run.released += r->begun;
}

static void start(void)
{
    static const struct tsm_route list[] = {
        {"GET", "/ping", 0, answer_now},
        {"GET", "/large", TSM_ROUTE_GZIP, answer_large},
        {"POST", "/write", TSM_ROUTE_BODY | TSM_ROUTE_WAITS, answer_later},
        {"GET", "/query", TSM_ROUTE_WAITS, answer_later},
    };
    static const struct tsm_routes routes = {.list = list, .n = sizeof list / sizeof *list};
    static const struct tsm_application app = {.routes = &routes,
                                               .begin = begin,
                                               .log_in = log_in,
                                               .error = error,
                                               .end = end,
                                               .completed = completed,
                                               .release = release};
    static struct tsm_http *server;
    struct tsm_http_options options = {.bind = "127.0.0.1:0", .threads = 1, .max_body = 20000};
    check(tsm_http_start(&options, &app, &server, NULL) == TSM_OK);
}

/* NOLINTEND(bugprone-reserved-identifier,misc-unused-parameters) */

/* ---- an input -------------------------------------------------------------------------------- */

static void serve(enum mode mode, struct tsm_str input, struct tsm_buf *seen)
{
    run = (typeof(run)){.mode = mode, .random = tsm_hash(input), .input = input, .seen = seen};
    struct tsm_connection *c = tsm_connection_new(listener, NULL, -1, &(union tsm_http_peer){0});
    while (tsm_connection_run(c)) {
        if (mode == CUT_OFF && below(10) == 0)
            tsm_connection_hang_up(c);
        if (mode == CUT_OFF && !c->suspended && below(20) == 0)
            break; /* its time is up */
        while (c->suspended && !run.resumed) {
            check(run.waiting); /* else it would be suspended forever */
            work(run.waiting);
        }
        check(c->suspended == run.resumed);
        run.resumed = false;
        while (run.waiting && below(2)) /* a stream also grows while the socket is full */
            work(run.waiting);
    }
    tsm_connection_free(c);
    while (run.waiting)
        work(run.waiting);
    tsm_buf_printf(seen, "%u", take_answers(false)); /* to a head that could not be read */
    check(!run.resumed && run.begun == run.released);
    tsm_buf_release(&run.output);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct tsm_buf seen[3] = {0};
    if (!listener)
        start();
    for (enum mode mode = AT_ONCE; mode <= CUT_OFF; mode++)
        serve(mode, tsm_str((const char *)data, size), &seen[mode]);
    check(tsm_str_eq(tsm_buf_view(&seen[AT_ONCE]), tsm_buf_view(&seen[IN_PIECES])));
    for (enum mode mode = AT_ONCE; mode <= CUT_OFF; mode++)
        tsm_buf_release(&seen[mode]);
    return 0;
}
