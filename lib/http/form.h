/* http/form.h: parameters of a URL and of forms, and the encoding that they have there. */
#ifndef TSM_NET_HTTP_FORM_H
#define TSM_NET_HTTP_FORM_H

#include "base/arena.h"
#include "base/buf.h"

struct tsm_parameter {
    struct tsm_str name, value;
    bool file; /* a part of a multipart body that has a file name */
};

struct tsm_parameters {
    struct tsm_parameter *items;
    size_t n, cap;
};

/* Appends name=value&…, percent-decoded as by Go's url.ParseQuery: a pair that cannot be decoded is
 * left out. Texts borrow from text or from the arena. */
void tsm_form_urlencoded(struct tsm_parameters *p, struct tsm_str text, struct tsm_arena *a);
/* Appends the parts of a multipart body. False: the body is not one. */
bool tsm_form_multipart(struct tsm_parameters *p, struct tsm_str content_type, struct tsm_str body,
                        struct tsm_arena *a);

/* The value of the first parameter with this name; empty when there is none. */
struct tsm_str tsm_parameter(const struct tsm_parameters *p, struct tsm_str name);
/* The parameter itself; NULL when there is none. */
const struct tsm_parameter *tsm_parameter_find(const struct tsm_parameters *p, struct tsm_str name);

/* Percent-decodes. With plus, '+' stands for a space. False: the text is not encoded properly. */
bool tsm_url_decode(struct tsm_str text, bool plus, struct tsm_arena *a, struct tsm_str *out);
/* Appends the text as Go's url.QueryEscape encodes it. */
void tsm_url_encode(struct tsm_buf *out, struct tsm_str text);

/* The type in a Content-Type or Accept header, in lower case and without its parameters. */
struct tsm_str tsm_media_type(struct tsm_str header, struct tsm_arena *a);

#endif
