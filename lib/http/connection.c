/*
 * http/connection.c: the states of a connection, and its timeouts.
 *
 * The head of a request decides whether its body is wanted: who has to log in does so first. The
 * body is received into memory of the request, which goes to its handler when it is complete. The
 * socket is read only when the input holds too little, so requests that were sent in a row wait in
 * the kernel. The connection's own buffers are allocated and freed outside of any account.
 */
#include "http/connection.h"

#include <strings.h>

#include "base/alloc.h"
#include "base/time.h"
#include "http/impl.h"
#include "http/tls.h"

#include "base/banned.h"

enum {
    IDLE_SECONDS = 600,    /* between two requests */
    PAUSE_SECONDS = 60,    /* without progress, inside a request or its answer */
    DRAIN_SECONDS = 2,     /* in all, for the input after the last answer */
    HEAD_PIECE = 8 << 10,  /* bytes of one read */
    BODY_PIECE = 64 << 10, /* the same in a body */
    DISCARD_MAX = 1 << 20, /* bytes of an answer that are produced for a broken socket */
    STEPS = 64,            /* in a row; then the loop's other connections have their turn */
};

enum step { GOES_ON, WAITS, SUSPENDED, ENDED };

/* ---- the input ------------------------------------------------------------------------------- */

static struct tsm_str unparsed(const struct tsm_connection *c)
{
    return c->input.data
               ? tsm_str((const char *)c->input.data + c->parsed, c->input.len - c->parsed)
               : tsm_str("", 0);
}

static enum step read_more(struct tsm_connection *c, size_t piece)
{
    struct tsm_str rest = unparsed(c);
    if (c->parsed)
        memmove(c->input.data, rest.p, rest.n);
    c->input.len = rest.n;
    c->parsed = 0;
    ssize_t n = tsm_transport_read(&c->transport, tsm_buf_room(&c->input, piece), piece);
    if (n <= 0)
        return n ? WAITS : ENDED;
    c->input.len += (size_t)n;
    return GOES_ON;
}

/* Frees the buffer if all of it has been parsed, and makes it smaller if most has. */
static void shrink_input(struct tsm_connection *c)
{
    struct tsm_buf rest = {0};
    if (c->parsed < c->input.len - c->parsed)
        return;
    tsm_buf_str(&rest, unparsed(c));
    tsm_buf_release(&c->input);
    c->input = rest;
    c->parsed = 0;
}

/* ---- a request ------------------------------------------------------------------------------- */

/* Empty lines between requests are skipped. */
static enum step await_request(struct tsm_connection *c)
{
    while (c->parsed < c->input.len &&
           (c->input.data[c->parsed] == '\r' || c->input.data[c->parsed] == '\n'))
        c->parsed++;
    if (c->parsed == c->input.len)
        return read_more(c, HEAD_PIECE);
    c->parser = (struct tsm_http_parser){0};
    c->state = TSM_CONNECTION_HEAD;
    tsm_visit_is(c->visit, TSM_VISIT_SENDS);
    return GOES_ON;
}

/* After a fault nobody knows where the next request begins. An answer that was set before stays. */
static enum step refuse(struct tsm_connection *c, struct tsm_fault fault)
{
    struct tsm_request *r = c->request;
    const char *prefix = fault.status == TSM_HTTP_BAD_REQUEST ? "400 Bad Request: " : "";
    if (!r->status)
        tsm_request_plain(r, fault.status, tsm_arena_printf(&r->arena, "%s%s", prefix, fault.text));
    r->close = true;
    c->state = TSM_CONNECTION_WORK;
    return GOES_ON;
}

static enum step read_head(struct tsm_connection *c)
{
    size_t size = tsm_http_parser_find_head(&c->parser, unparsed(c));
    if (!size)
        return read_more(c, HEAD_PIECE);
    struct tsm_request *r = c->request = tsm_request_new(c->listener, &c->peer);
    r->wakeup = &c->wakeup;
    r->visit = c->visit;
    r->client_gone = c->hung_up;
    struct tsm_fault fault = tsm_http_parser_head(&c->parser, r, tsm_str(unparsed(c).p, size));
    c->parsed += size;
    tsm_account_enter(&r->account);
    if (r->method.n)
        tsm_request_begin(r, !fault.status);
    if (fault.status)
        return refuse(c, fault);
    if (tsm_request_field(r, "X-Tsm-For").n)
        tsm_visit_watch(c->visit);
    c->state = TSM_CONNECTION_LOGIN;
    return tsm_request_log_in(r) ? GOES_ON : SUSPENDED;
}

static enum step begin_body(struct tsm_connection *c)
{
    struct tsm_request *r = c->request;
    struct tsm_str expect = tsm_request_field(r, "Expect");
    tsm_account_enter(&r->account);
    tsm_request_expect_body(r);
    tsm_account_enter(NULL);
    c->state = r->close ? TSM_CONNECTION_WORK : TSM_CONNECTION_BODY;
    if (!r->close && !c->parser.complete && !tsm_request_is_http_1_0(r) && expect.n &&
        strcasecmp(expect.p, "100-continue") == 0)
        tsm_answer_writer_continue(&c->answer);
    return GOES_ON;
}

static enum step read_body(struct tsm_connection *c)
{
    struct tsm_request *r = c->request;
    enum tsm_answer_step interim = tsm_answer_writer_step(&c->answer, r, &c->transport);
    if (interim != TSM_ANSWER_SENT)
        return interim == TSM_ANSWER_GOES_ON ? GOES_ON
               : interim == TSM_ANSWER_WAITS ? WAITS
                                             : ENDED;
    if (!c->parser.complete && !unparsed(c).n)
        return read_more(c, BODY_PIECE);
    tsm_account_enter(&r->account);
    if (!c->parser.complete) {
        size_t used;
        struct tsm_fault fault = tsm_http_parser_body(&c->parser, unparsed(c), &used);
        c->parsed += used;
        return fault.status ? refuse(c, fault) : GOES_ON;
    }
    tsm_visit_is(c->visit, TSM_VISIT_SERVED);
    tsm_request_received(r);
    c->state = TSM_CONNECTION_WORK;
    return tsm_request_run(r) ? GOES_ON : SUSPENDED;
}

/* ---- its answer ------------------------------------------------------------------------------ */

/* HTTP/1.0 ends a stream with its connection, so only a reset can tell that a part is missing. */
static bool ends_with_connection(const struct tsm_request *r)
{
    return r->stream && tsm_request_is_http_1_0(r);
}

static enum step begin_answer(struct tsm_connection *c)
{
    tsm_answer_writer_begin(&c->answer, c->request);
    if (ends_with_connection(c->request))
        tsm_visit_resets_on_close(c->visit, true);
    c->transport.discarded = 0;
    c->state = TSM_CONNECTION_ANSWER;
    return GOES_ON;
}

static void end_request(struct tsm_connection *c)
{
    struct tsm_request *r = c->request;
    c->request = NULL;
    tsm_answer_writer_release(&c->answer);
    tsm_request_complete(r);
}

static enum step write_answer(struct tsm_connection *c)
{
    struct tsm_request *r = c->request;
    switch (tsm_answer_writer_step(&c->answer, r, &c->transport)) {
    case TSM_ANSWER_GOES_ON:
        return c->transport.discarded > DISCARD_MAX ? ENDED : GOES_ON;
    case TSM_ANSWER_WAITS:
        return WAITS;
    case TSM_ANSWER_PARKED:
        return SUSPENDED;
    case TSM_ANSWER_FAILED:
        return ENDED;
    case TSM_ANSWER_SENT:
        break;
    }
    if (ends_with_connection(r))
        tsm_visit_resets_on_close(c->visit, false);
    c->state = r->last ? TSM_CONNECTION_FINISH : TSM_CONNECTION_IDLE;
    end_request(c);
    if (c->state == TSM_CONNECTION_IDLE)
        tsm_visit_is(c->visit, TSM_VISIT_IDLE);
    return GOES_ON;
}

/* To close a socket with unread input resets it, and the client might then not see its answer. */
static enum step finish(struct tsm_connection *c)
{
    if (!tsm_transport_finish(&c->transport))
        return WAITS;
    if (c->parser.complete && !unparsed(c).n)
        return ENDED;
    c->state = TSM_CONNECTION_DRAIN;
    c->deadline = tsm_monotonic() + DRAIN_SECONDS * TSM_SEC;
    tsm_visit_is(c->visit, TSM_VISIT_IDLE);
    return GOES_ON;
}

static enum step drain(struct tsm_connection *c)
{
    c->parsed = c->input.len;
    return tsm_monotonic() < c->deadline ? read_more(c, BODY_PIECE) : ENDED;
}

/* ---- life ------------------------------------------------------------------------------------ */

struct tsm_connection *tsm_connection_new(struct tsm_listener *l, struct tsm_wakeups *queue, int fd,
                                          const union tsm_http_peer *peer)
{
    struct tsm_connection *c = tsm_calloc(1, sizeof *c);
    c->wakeup.queue = queue;
    c->listener = l;
    c->peer = *peer;
    c->transport.fd = fd;
    c->deadline = tsm_monotonic() +
                  (l->handshake_timeout ? l->handshake_timeout : IDLE_SECONDS * TSM_SEC);
    if (l->tls && !tsm_tls_accept(l->tls, &c->transport)) {
        tsm_transport_close(&c->transport);
        tsm_free(c);
        return NULL;
    }
    c->visit = tsm_visit_begin(&l->visits, fd);
    return c;
}

bool tsm_connection_run(struct tsm_connection *c)
{
    static enum step (*const steps[])(struct tsm_connection *) = {
        [TSM_CONNECTION_IDLE] = await_request, [TSM_CONNECTION_HEAD] = read_head,
        [TSM_CONNECTION_LOGIN] = begin_body,   [TSM_CONNECTION_BODY] = read_body,
        [TSM_CONNECTION_WORK] = begin_answer,  [TSM_CONNECTION_ANSWER] = write_answer,
        [TSM_CONNECTION_FINISH] = finish,      [TSM_CONNECTION_DRAIN] = drain,
    };
    enum step step = GOES_ON;
    unsigned n = 0;
    for (; step == GOES_ON && n < STEPS; n++) {
        step = steps[c->state](c);
        tsm_account_enter(NULL);
    }
    if (step == ENDED)
        return false;
    shrink_input(c);
    bool has_progressed = n > 1 || c->suspended; /* the time of a suspension is not the client's */
    if (has_progressed && c->state != TSM_CONNECTION_DRAIN)
        c->deadline = tsm_monotonic() +
                      (c->state == TSM_CONNECTION_IDLE ? IDLE_SECONDS : PAUSE_SECONDS) * TSM_SEC;
    c->suspended = step != WAITS;
    if (step == GOES_ON)
        tsm_wakeups_add(&c->wakeup);
    return true;
}

void tsm_connection_hang_up(struct tsm_connection *c)
{
    if (c->request && !c->hung_up)
        tsm_request_lose_client(c->request);
    c->hung_up = true;
}

void tsm_connection_free(struct tsm_connection *c)
{
    if (c->state == TSM_CONNECTION_IDLE)
        (void)tsm_transport_finish(&c->transport);
    if (c->request)
        end_request(c);
    tsm_visit_end(c->visit); /* before another socket can get the same descriptor */
    tsm_transport_close(&c->transport);
    tsm_buf_release(&c->input);
    tsm_free(c);
}
