/* http/answer.c: writes the head of an answer, and then its body piece by piece. */
#include "http/answer.h"

#include <stdio.h>
#include <time.h>

#include "base/time.h"
#include "http/gzip.h"
#include "http/stream.h"

#include "base/banned.h"

enum {
    HEAD_ROOM = 512,      /* bytes that suffice for most heads */
    WITH_HEAD = 15 << 10, /* a text up to this size is written together with its head */
    GZIP_FROM = 512,      /* shorter answers are sent as they are */
    SIZE_LINE = 7,        /* bytes of a chunk's first line, at most */
    CHUNK = (256 << 10) -
            9, /* bytes of data; with its two lines, a chunk fills whole TLS records */
};

/* ---- the head -------------------------------------------------------------------------------- */

static const char *phrase_of(int status)
{
    switch (status) {
#define X(name, number, phrase) \
    case number:                \
        return phrase;
        TSM_HTTP_STATUSES(X)
#undef X
    default:
        return "Unknown"; /* a proxy passes on the status of any server */
    }
}

static void add_header(struct tsm_buf *head, const char *name, const char *value)
{
    if (!value || !*value)
        return;
    tsm_buf_puts(head, name);
    tsm_buf_puts(head, ": ");
    tsm_buf_puts(head, value);
    tsm_buf_puts(head, "\r\n");
}

static void add_date(struct tsm_buf *head)
{
    char date[40];
    struct tm parts;
    if (gmtime_r(&(time_t){tsm_now() / TSM_SEC}, &parts) &&
        strftime(date, sizeof date, "%a, %d %b %Y %H:%M:%S GMT", &parts))
        add_header(head, "Date", date);
}

static void add_head(struct tsm_buf *head, const struct tsm_request *r, bool has_body)
{
    bool http_1_0 = tsm_request_is_http_1_0(r);
    (void)tsm_buf_room(head, HEAD_ROOM);
    tsm_buf_printf(head, "HTTP/1.1 %d %s\r\n", r->status, phrase_of(r->status));
    add_date(head);
    add_header(head, "Connection", r->last ? "close" : http_1_0 ? "Keep-Alive" : NULL);
    add_header(head, "Content-Type", r->type);
    if (r->route) {
        add_header(head, "Request-Id", r->id.p);
        add_header(head, "X-Request-Id", r->id.p);
    }
    for (size_t i = 0; i < r->nheaders; i++)
        add_header(head, r->headers[i].name, r->headers[i].value);
    if (has_body && !r->stream)
        tsm_buf_printf(head, "Content-Length: %llu\r\n",
                       (unsigned long long)(r->file.given ? r->file.size : r->text.len));
    else if (has_body && !http_1_0)
        add_header(head, "Transfer-Encoding", "chunked");
    tsm_buf_puts(head, "\r\n");
}

static void pack_text(struct tsm_request *r)
{
    struct tsm_buf packed = {0};
    if (r->status != TSM_HTTP_OK || !r->route || !(r->route->needs & TSM_ROUTE_GZIP) ||
        r->text.len < GZIP_FROM || !tsm_request_takes_gzip(r))
        return;
    tsm_account_enter(&r->account);
    if (tsm_gzip(&packed, tsm_buf_view(&r->text))) {
        tsm_buf_release(&r->text);
        r->text = packed;
        tsm_request_header(r, "Content-Encoding", TSM_STR("gzip"));
    }
    tsm_account_enter(NULL);
}

void tsm_answer_writer_continue(struct tsm_answer_writer *a)
{
    tsm_buf_puts(&a->pending, "HTTP/1.1 100 Continue\r\n\r\n");
}

void tsm_answer_writer_begin(struct tsm_answer_writer *a, struct tsm_request *r)
{
    bool has_body = r->status != TSM_HTTP_NO_CONTENT && r->status != TSM_HTTP_NOT_MODIFIED;
    a->body = r->stream ? TSM_BODY_STREAM : r->file.given ? TSM_BODY_FILE : TSM_BODY_TEXT;
    if (a->body == TSM_BODY_TEXT)
        pack_text(r);
    /* HTTP/1.0 has no chunks: a stream ends with its connection. */
    r->last |= r->close || (r->stream && tsm_request_is_http_1_0(r));
    add_head(&a->pending, r, has_body);
    if (!has_body || tsm_str_eq(r->method, TSM_STR("HEAD"))) {
        a->body = TSM_BODY_NONE;
    } else if (a->body == TSM_BODY_TEXT && r->text.len <= WITH_HEAD) {
        tsm_buf_str(&a->pending, tsm_buf_view(&r->text));
        r->sent = r->text.len;
    }
}

/* ---- the body -------------------------------------------------------------------------------- */

/* Moves the next piece of the stream to a->pending, as a chunk unless the client has HTTP/1.0. */
static enum tsm_answer_step take_from_stream(struct tsm_answer_writer *a, struct tsm_request *r)
{
    char line[16];
    tsm_buf_reset(&a->pending);
    a->written = 0;
    uint8_t *data = tsm_buf_room(&a->pending, SIZE_LINE + CHUNK + 2) + SIZE_LINE;
    ssize_t n = tsm_stream_read(r->stream, data, CHUNK);
    if (n < 0)
        return n == TSM_STREAM_EMPTY ? TSM_ANSWER_PARKED : TSM_ANSWER_FAILED;
    r->sent += (size_t)n;
    a->body = n ? TSM_BODY_STREAM : TSM_BODY_NONE;
    a->written = SIZE_LINE;
    a->pending.len = SIZE_LINE + (size_t)n;
    if (!tsm_request_is_http_1_0(r)) {
        size_t size = (size_t)snprintf(line, sizeof line, "%x\r\n", (unsigned)n);
        memcpy(data - size, line, size);
        a->written -= size;
        tsm_buf_puts(&a->pending, "\r\n");
    }
    return TSM_ANSWER_GOES_ON;
}

enum tsm_answer_step tsm_answer_writer_step(struct tsm_answer_writer *a, struct tsm_request *r,
                                            struct tsm_transport *t)
{
    ssize_t n;
    if (a->written < a->pending.len) {
        n = tsm_transport_write(t, a->pending.data + a->written, a->pending.len - a->written);
        a->written += n > 0 ? (size_t)n : 0;
    } else if (a->body == TSM_BODY_STREAM) {
        return take_from_stream(a, r);
    } else if (a->body == TSM_BODY_TEXT && r->sent < r->text.len) {
        n = tsm_transport_write(t, r->text.data + r->sent, r->text.len - r->sent);
        r->sent += n > 0 ? (size_t)n : 0;
    } else if (a->body == TSM_BODY_FILE && r->sent < r->file.size) {
        n = tsm_transport_send_file(t, r->file.fd, r->file.offset + r->sent,
                                    r->file.size - r->sent);
        r->sent += n > 0 ? (size_t)n : 0;
    } else {
        return TSM_ANSWER_SENT;
    }
    return n > 0 ? TSM_ANSWER_GOES_ON : n ? TSM_ANSWER_WAITS : TSM_ANSWER_FAILED;
}

void tsm_answer_writer_release(struct tsm_answer_writer *a)
{
    tsm_buf_release(&a->pending);
    *a = (struct tsm_answer_writer){0};
}
