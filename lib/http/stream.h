/*
 * http/stream.h: an answer that is longer than memory: bytes go from the thread that makes them
 * to the network through a ring of fixed size. While others wait for that thread's work to end,
 * what does not fit goes to a temporary file.
 */
#ifndef TSM_NET_HTTP_STREAM_H
#define TSM_NET_HTTP_STREAM_H

#include <stdint.h>
#include <sys/types.h>

#include "sys/overflow.h"

struct tsm_request;
struct tsm_stream;

struct tsm_stream_options {
    bool gzip; /* the bytes are packed on their way */
    struct tsm_overflow_disk *disk;
    /* Whether the request must not wait for its client. Asked again and again while it does. */
    bool (*is_in_way)(struct tsm_request *r);
    /* It has to wait all the same, as the file cannot be written. May end the request. */
    void (*stuck)(struct tsm_request *r, const struct tsm_err *why);
    /* With gzip: so many bytes may be held back. An answer that ends within them is packed at
     * once, which takes half the time. */
    size_t hold;
};

/* The caller sets r->stream, which frees it. */
struct tsm_stream *tsm_stream_new(struct tsm_request *r, struct tsm_stream_options opt);
void tsm_stream_free(struct tsm_stream *s); /* NULL is allowed */

/* Adds bytes, and waits while the ring is full. The type fits tsm_output_init_put(). TSM_EPIPE: the
 * client has gone. Also fails when the application says that the request has to end. */
int tsm_stream_put(void *stream, const void *p, size_t n, struct tsm_err *err);
/* No more bytes will come. failed: the answer is not whole; the connection is broken off, so that
 * the client knows. */
void tsm_stream_end(struct tsm_stream *s, bool failed);

/* For the connection: nobody will read any more. */
void tsm_stream_gone(struct tsm_stream *s);
/* For the connection: returns the number of bytes, 0 at the end, or one of these two. After EMPTY
 * the connection must be suspended; the stream resumes it. */
enum { TSM_STREAM_EMPTY = -1, TSM_STREAM_FAILED = -2 };
ssize_t tsm_stream_read(struct tsm_stream *s, void *p, size_t max);

#endif
