/* format/recode.h: text of other encodings into UTF-8, by iconv(3). */
#ifndef TSM_FORMAT_RECODE_H
#define TSM_FORMAT_RECODE_H

#include <iconv.h>

#include "base/buf.h"

/* For one thread. A zeroed struct converts nothing, and may be released. */
struct tsm_recoder {
    bool open;
    iconv_t cd;
    size_t unit;         /* bytes of its shortest character */
    struct tsm_buf rest; /* the beginning of a character whose end has not come */
};

/* False: the system does not know the encoding. */
bool tsm_recoder_open(struct tsm_recoder *r, const char *encoding);
/* Appends the next part of a text; last: no more follows. What the encoding does not have becomes
 * the byte 0xff, which is no UTF-8: the caller must reject its line. `text` may be the end of
 * `out`, beyond its length. */
void tsm_recode(struct tsm_recoder *r, struct tsm_str text, bool last, struct tsm_buf *out);
void tsm_recoder_release(struct tsm_recoder *r);

/* Returns a whole file in UTF-8 and without its byte order mark. If that mark says UTF-16, the
 * result is in `room`; otherwise it is a part of the text. */
struct tsm_str tsm_recode_marked(struct tsm_str text, struct tsm_buf *room);

#endif
