/* http/answer.c: the answer of a request as a response of libmicrohttpd. */
#include "http/gzip.h"
#include "http/impl.h"
#include "http/stream.h"

#include "base/banned.h"

enum {
    STREAM_BLOCK = 32 << 10,
    GZIP_FROM = 512, /* shorter answers are sent as they are */
    TIMEOUT = 60,    /* seconds without progress */
};

bool tsm_request_takes_gzip(const struct tsm_request *r)
{
    return r->accept_encoding.n && memmem(r->accept_encoding.p, r->accept_encoding.n, "gzip", 4);
}

static void add(struct MHD_Response *response, const char *name, const char *value)
{
    (void)MHD_add_response_header(response, name, value);
}

/* HTTP/1.0 ends a stream with its connection, so only a reset can tell that a part is missing. */
static ssize_t read_stream(void *request, uint64_t pos, char *p, size_t max)
{
    const struct tsm_request *r = request;
    ssize_t n = tsm_stream_read(request, pos, p, max);
    if (strcmp(r->version, "HTTP/1.0") != 0 || (pos && n >= 0))
        return n;
    const struct tsm_visit *v =
        MHD_get_connection_info(r->connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
    if (n == MHD_CONTENT_READER_END_WITH_ERROR)
        tsm_visit_reset(v);
    else
        tsm_visit_resets_on_close(v, n >= 0);
    return n;
}

static struct MHD_Response *make_response(struct tsm_request *r)
{
    if (r->stream)
        return MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, STREAM_BLOCK, read_stream, r,
                                                 NULL);
    if (r->file.given) {
        r->file.given = false; /* libmicrohttpd closes it */
        r->sent = r->file.size;
        return MHD_create_response_from_fd_at_offset64(r->file.size, r->file.fd, r->file.offset);
    }
    if (r->status == TSM_HTTP_OK && r->route && (r->route->needs & TSM_ROUTE_GZIP) &&
        r->text.len >= GZIP_FROM && tsm_request_takes_gzip(r)) {
        struct tsm_buf packed = {0};
        tsm_gzip(&packed, tsm_buf_view(&r->text));
        tsm_buf_release(&r->text);
        r->text = packed;
        tsm_request_header(r, "Content-Encoding", TSM_STR("gzip"));
    }
    r->sent = r->text.len;
    /* The text is not copied: the request lives until MHD has sent it. */
    return MHD_create_response_from_buffer(r->text.len, r->text.data, MHD_RESPMEM_PERSISTENT);
}

enum MHD_Result tsm_request_queue(struct tsm_request *r)
{
    struct MHD_Response *response = make_response(r);
    if (!response)
        return MHD_NO;
    /* libmicrohttpd 0.9.75 sends the last chunk also after HEAD, where the client would take it for
     * the next answer. With this flag there are no chunks, and the connection closes. */
    if (r->stream && tsm_str_eq(r->method, TSM_STR("HEAD")))
        (void)MHD_set_response_options(response, MHD_RF_HTTP_VERSION_1_0_ONLY, MHD_RO_END);
    if (r->type)
        add(response, "Content-Type", r->type);
    if (r->route) {
        add(response, "Request-Id", r->id.p);
        add(response, "X-Request-Id", r->id.p);
    }
    for (size_t i = 0; i < r->nheaders; i++)
        add(response, r->headers[i].name, r->headers[i].value);
    if (r->close || r->last)
        add(response, "Connection", "close");
    if (r->stream || r->sent > STREAM_BLOCK)
        (void)MHD_set_connection_option(r->connection, MHD_CONNECTION_OPTION_TIMEOUT,
                                        (unsigned)TIMEOUT);
    atomic_store(&r->phase, TSM_PHASE_SENDING);
    enum MHD_Result rc = MHD_queue_response(r->connection, (unsigned)r->status, response);
    MHD_destroy_response(response);
    return rc;
}
