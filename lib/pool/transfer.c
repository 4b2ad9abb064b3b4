/* pool/transfer.c: one HTTP request to a store of any kind. */
#include "pool/transfer.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/time.h"
#include "base/banned.h"

enum { PIECE = 8 << 20 }; /* pages of a file are given back after so many bytes */

static size_t on_read(char *p, size_t size, size_t n, void *ctx)
{
    struct tsm_transfer *t = ctx;
    size_t left = t->body->size - t->sent;
    uint64_t limit = t->opt->io_limit;
    n = n * size < left ? n * size : left;
    if (limit && n > limit / 4) /* so that the store does not wait for long */
        n = limit / 4 ? limit / 4 : 1;
    if (n)
        memcpy(p, t->body->data + t->sent, n);
    if (t->sent / PIECE != (t->sent + n) / PIECE)
        tsm_map_forget(t->body, t->sent / PIECE * PIECE, t->sent);
    t->sent += n;
    t->code = t->pace(t->ctx, n, t->err);
    t->progress->moved = tsm_monotonic();
    return t->code == TSM_OK ? n : CURL_READFUNC_ABORT;
}

static int on_seek(void *ctx, curl_off_t offset, int origin)
{
    struct tsm_transfer *t = ctx;
    if (origin != SEEK_SET || offset < 0 || (uint64_t)offset > t->body->size)
        return CURL_SEEKFUNC_FAIL;
    t->sent = (size_t)offset;
    return CURL_SEEKFUNC_OK;
}

static size_t on_body(char *p, size_t size, size_t n, void *ctx)
{
    struct tsm_transfer *t = ctx;
    struct tsm_store_range *g = t->range;
    n *= size;
    t->curl->easy_getinfo(t->handle, CURLINFO_RESPONSE_CODE, &t->status);
    if (!g || t->status / 100 != 2) {
        size_t room = t->text.len < t->text_max ? t->text_max - t->text.len : 0;
        tsm_buf_add(&t->text, p, n < room ? n : room);
        return n;
    }
    if (t->from && t->status != 206)
        t->code = tsm_err_set(t->err, TSM_EIO, "the store cannot send a part of an object");
    else if (n > g->size)
        t->code = tsm_err_set(t->err, TSM_EIO, "the store sends more than was asked for");
    if (t->code != TSM_OK)
        return n + 1; /* anything but n ends the transfer */
    t->code = g->take(g->ctx, (const uint8_t *)p, n, t->err);
    g->refused = t->code != TSM_OK;
    if (g->refused)
        return n + 1;
    g->offset += n;
    g->size -= g->size == TSM_POOL_TO_END ? 0 : n;
    t->code = t->pace(t->ctx, n, t->err);
    t->progress->moved = tsm_monotonic();
    return t->code == TSM_OK ? n : n + 1;
}

static size_t on_header(char *p, size_t size, size_t n, void *ctx)
{
    struct tsm_transfer *t = ctx;
    t->header(t->ctx, p, n * size);
    return n * size;
}

static int on_progress(void *ctx, curl_off_t a, curl_off_t received, curl_off_t b, curl_off_t sent)
{
    struct tsm_transfer *t = ctx;
    (void)a, (void)b;
    /* Without pings an outage looks like a lost connection, and an upload should outlast one. */
    t->progress->excused |= !t->liveness && !t->opt->patience;
    if (tsm_progress_stopped(t->progress, sent + received))
        return 1;
    t->timed_out = t->liveness && tsm_liveness_lost(t->liveness, t->handle, t->progress);
    return t->timed_out || (t->opt->stop && atomic_load(t->opt->stop));
}

static void set_range(const struct tsm_transfer *t)
{
    char text[64];
    const struct tsm_store_range *g = t->range;
    if (g->size != TSM_POOL_TO_END)
        snprintf(text, sizeof text, "%" PRIu64 "-%" PRIu64, g->offset, g->offset + g->size - 1);
    else
        snprintf(text, sizeof text, "%" PRIu64 "-", g->offset);
    if (g->offset || g->size != TSM_POOL_TO_END)
        t->curl->easy_setopt(t->handle, CURLOPT_RANGE, text);
}

void tsm_transfer_begin(struct tsm_transfer *t, char why[CURL_ERROR_SIZE])
{
    const struct tsm_curl *curl = t->curl;
    CURL *h = t->handle;
    struct tsm_curl_request basics = {.url = t->url,
                                      .body = on_body,
                                      .header = on_header,
                                      .progress = on_progress,
                                      .ctx = t,
                                      .insecure = t->opt->insecure,
                                      .bucket = t->bucket,
                                      .why = why};
    t->status = 0;
    t->sent = 0;
    t->from = t->range ? t->range->offset : 0;
    t->code = TSM_OK;
    tsm_buf_reset(&t->text);
    tsm_curl_begin(curl, h, &basics);
    if (t->body) {
        curl->easy_setopt(h, CURLOPT_UPLOAD, 1L);
        curl->easy_setopt(h, CURLOPT_UPLOAD_BUFFERSIZE, 1l << 20);
        curl->easy_setopt(h, CURLOPT_INFILESIZE_LARGE, (curl_off_t)t->body->size);
        curl->easy_setopt(h, CURLOPT_READFUNCTION, on_read);
        curl->easy_setopt(h, CURLOPT_READDATA, t);
        curl->easy_setopt(h, CURLOPT_SEEKFUNCTION, on_seek);
        curl->easy_setopt(h, CURLOPT_SEEKDATA, t);
    }
    if (strcmp(t->method, "HEAD") == 0)
        curl->easy_setopt(h, CURLOPT_NOBODY, 1L);
    else if (strcmp(t->method, t->body ? "PUT" : "GET") != 0)
        curl->easy_setopt(h, CURLOPT_CUSTOMREQUEST, t->method);
    if (t->range)
        set_range(t);
}

/* Whether the same request may succeed in a moment. */
static bool is_passing(CURLcode done, const char *why)
{
    switch (done) {
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_CONNECT:
    case CURLE_OPERATION_TIMEDOUT:
    case CURLE_GOT_NOTHING:
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
    case CURLE_PARTIAL_FILE:
    case CURLE_COULDNT_RESOLVE_PROXY:
    case CURLE_HTTP2:
    case CURLE_HTTP2_STREAM:
        return true;
    case CURLE_SSL_CONNECT_ERROR:
        return tsm_curl_handshake_broke(why);
    default:
        return false;
    }
}

static CURLcode perform(struct tsm_transfer *t, char *why)
{
    t->curl->easy_setopt(t->handle, CURLOPT_CONNECTTIMEOUT_MS,
                         tsm_progress_with_lookup(t->progress, t->connect_seconds * TSM_SEC));
    tsm_progress_begin(t->progress, t->curl, t->handle, t->silent_seconds * TSM_SEC);
    CURLcode done = t->needs_bundle
                        ? tsm_curl_perform(t->curl, t->handle, t->bucket, t->needs_bundle)
                        : t->curl->easy_perform(t->handle);
    return tsm_progress_end(t->progress, done, why);
}

int tsm_transfer_run(struct tsm_transfer *t, char *why, struct tsm_err *err)
{
    t->err = err;
    CURLcode done = perform(t, why);
    if (done == CURLE_OPERATION_TIMEDOUT && t->progress->resolving && !t->sent)
        done = perform(t, why); /* with room for the lookup */
    t->curl->easy_getinfo(t->handle, CURLINFO_RESPONSE_CODE, &t->status);
    if (t->code != TSM_OK)
        return t->code;
    if (done == CURLE_ABORTED_BY_CALLBACK && t->timed_out)
        return tsm_err_set(err, TSM_EBUSY, "no answer, and none to /ping");
    t->timed_out = done == CURLE_OPERATION_TIMEDOUT && !t->progress->lost;
    if (done == CURLE_ABORTED_BY_CALLBACK)
        return tsm_err_set(err, TSM_ESTOP, "stopped by a signal");
    /* A refusal that came while the body was sent counts, also when the connection has ended. So
     * does a range that is complete. */
    if (done == CURLE_OK || t->status / 100 > 2 || (t->range && t->range->size == 0))
        return TSM_OK;
    return tsm_err_set(err, is_passing(done, why) ? TSM_EBUSY : TSM_EIO, "%s",
                       *why ? why : t->curl->easy_strerror(done));
}
