/* http/parser.h: reads requests from the bytes of a connection, and finds where each one ends. */
#ifndef TSM_HTTP_PARSER_H
#define TSM_HTTP_PARSER_H

#include <llhttp.h>

#include "http/request.h"

/* The state of one request. It must be zeroed before each request. */
struct tsm_http_parser {
    llhttp_t llhttp;
    size_t searched;     /* bytes of the input in which the end of the head is not */
    bool has_first_line; /* the request line has arrived, and is well-formed */
    bool complete;       /* the request has ended, with its body */
    uint64_t data_left;  /* bytes of the body or of its chunk that come before the next line */
    bool after_cr;       /* the last byte was a CR in a line between chunks */
};

/* The status and the text with which a request is refused. The status is 0 if it is not. */
struct tsm_fault {
    int status;
    const char *text;
};

/* Returns the size of the head at the start of the input, or 0 if more bytes are needed. Call it
 * again when the input has grown. Also returns a size if the bytes are too many or are no HTTP. */
size_t tsm_http_parser_find_head(struct tsm_http_parser *p, struct tsm_str input);
/* Copies that head into the request. r->method stays empty if the head was not read at all. Sets
 * r->last if the connection must end after the request. */
struct tsm_fault tsm_http_parser_head(struct tsm_http_parser *p, struct tsm_request *r,
                                      struct tsm_str head);
/* Hands the body in the input to tsm_request_receive(), up to its end, and sets *used to the bytes
 * that belong to it. May set r->last. */
struct tsm_fault tsm_http_parser_body(struct tsm_http_parser *p, struct tsm_str input,
                                      size_t *used);

#endif
