/* http/answer.h: writes the answer of a request: a text, a part of a file, or a stream. */
#ifndef TSM_HTTP_ANSWER_H
#define TSM_HTTP_ANSWER_H

#include "http/request.h"
#include "http/transport.h"

enum tsm_answer_body { TSM_BODY_NONE, TSM_BODY_TEXT, TSM_BODY_FILE, TSM_BODY_STREAM };

/* What is left to write. A zeroed struct has nothing. Its memory counts in no account. */
struct tsm_answer_writer {
    struct tsm_buf pending;    /* the head, or a piece of a stream */
    size_t written;            /* bytes of `pending` */
    enum tsm_answer_body body; /* what follows `pending` */
};

enum tsm_answer_step {
    TSM_ANSWER_GOES_ON,
    TSM_ANSWER_WAITS,  /* for the socket */
    TSM_ANSWER_PARKED, /* its stream is empty, and will resume the connection */
    TSM_ANSWER_SENT,
    TSM_ANSWER_FAILED, /* it is not whole, so the connection must be broken off */
};

/* Prepares the interim answer "100 Continue". */
void tsm_answer_writer_continue(struct tsm_answer_writer *a);
/* Prepares the answer that the request has got. Sets r->last if the connection ends after it. */
void tsm_answer_writer_begin(struct tsm_answer_writer *a, struct tsm_request *r);
/* Writes the next piece. */
enum tsm_answer_step tsm_answer_writer_step(struct tsm_answer_writer *a, struct tsm_request *r,
                                            struct tsm_transport *t);
void tsm_answer_writer_release(struct tsm_answer_writer *a); /* frees and zeroes */

#endif
