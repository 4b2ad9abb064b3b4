/* http/workarounds/head.h: detects ambiguous framing in the head of a request (its request line
 * and headers), which would allow request smuggling. */
#ifndef TSM_NET_HTTP_HEAD_H
#define TSM_NET_HTTP_HEAD_H

#include <microhttpd.h>
#include <stdbool.h>

#include "base/str.h"

struct tsm_request;

enum tsm_head_form {
    TSM_HEAD_PARTIAL,  /* the head is regular so far, but its end has not arrived */
    TSM_HEAD_REGULAR,  /* all lines end in the same way, and none is folded */
    TSM_HEAD_DOUBTFUL, /* a proxy might split the head into different lines */
};

/* Examines the lines that have arrived with the request line, and rewrites in place those that
 * libmicrohttpd would misread. uri is the argument of its callback for the request line. With
 * an untested library, it touches nothing and returns TSM_HEAD_DOUBTFUL. */
enum tsm_head_form tsm_head_prepare(struct MHD_Connection *c, char *uri);

/* Returns an error message for the client, or NULL if the head is valid. Sets r->last, which closes
 * the connection, if the framing is ambiguous: the next bytes could belong to the body. `method`
 * and `version` must be libmicrohttpd's own pointers. */
const char *tsm_head_fault(struct tsm_request *r, const char *method, const char *version);

/* Returns a header's value without trailing spaces and tabs. */
struct tsm_str tsm_head_value(struct tsm_str text);

/* Returns true if the request's headers leave too little connection memory for a response. */
bool tsm_head_is_long(struct MHD_Connection *c);

#endif
