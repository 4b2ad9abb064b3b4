/* net/http/workarounds/head.h: whether the head of a request says without doubt where the request ends. */
#ifndef TSM_NET_HTTP_HEAD_H
#define TSM_NET_HTTP_HEAD_H

#include <microhttpd.h>
#include <stdbool.h>

#include "base/str.h"

struct tsm_request;

enum tsm_head_form {
    TSM_HEAD_PARTIAL,  /* regular so far, but its end has not arrived */
    TSM_HEAD_REGULAR,  /* all lines end in the same way, and none is folded */
    TSM_HEAD_DOUBTFUL, /* a proxy may see other lines */
};

/* Whether this version of libmicrohttpd is known to keep a connection's buffer as head.c and idle.c
 * expect. With any other version, they leave the rest of the buffer alone. */
bool tsm_head_layout_is_known(void);

/* Examines the lines that have arrived with the request line, and rewrites in place those that
 * libmicrohttpd would misread. uri is the argument of its callback for the request line. */
enum tsm_head_form tsm_head_prepare(struct MHD_Connection *c, char *uri);

/* NULL: the head can be believed; else a text for the client that says what is wrong. Sets r->last
 * when the framing is doubtful: the bytes that follow could be a part of the body. method and
 * version are libmicrohttpd's own pointers. */
const char *tsm_head_fault(struct tsm_request *r, const char *method, const char *version);

/* The value of a header without the blanks at its end. */
struct tsm_str tsm_head_value(struct tsm_str text);

/* Whether the head leaves too little memory of the connection for an answer. */
bool tsm_head_is_long(struct MHD_Connection *c);

#endif
