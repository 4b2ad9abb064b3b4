/* format/recode.c: feeds iconv(), and goes on after its errors. */
#include "format/recode.h"

#include <errno.h>

#include "base/banned.h"

/* The number of zeros that make a whole character: 2 in UTF-16, 4 in UTF-32, else 1. */
static size_t unit_of(iconv_t cd)
{
    char zeros[4] = {0}, out[8];
    size_t unit = 1;
    for (; unit < sizeof zeros; unit *= 2) {
        char *in = zeros, *to = out;
        size_t left = unit, room = sizeof out;
        if (iconv(cd, &in, &left, &to, &room) != (size_t)-1 || errno != EINVAL)
            break;
    }
    return unit;
}

bool tsm_recoder_open(struct tsm_recoder *r, const char *encoding)
{
    *r = (struct tsm_recoder){.cd = iconv_open("UTF-8", encoding)};
    if ((intptr_t)r->cd == -1)
        return false;
    r->unit = unit_of(r->cd);
    iconv_close(r->cd); /* it would no longer look for a byte order mark */
    r->cd = iconv_open("UTF-8", encoding);
    r->open = (intptr_t)r->cd != -1;
    return r->open;
}

void tsm_recode(struct tsm_recoder *r, struct tsm_str text, bool last, struct tsm_buf *out)
{
    tsm_buf_str(&r->rest, text);
    char *in = (char *)r->rest.data;
    size_t left = r->rest.len;
    while (left) {
        size_t room = 2 * left + 16;
        char *start = (char *)tsm_buf_room(out, room), *to = start;
        int cause = iconv(r->cd, &in, &left, &to, &room) == (size_t)-1 ? errno : 0;
        out->len += (size_t)(to - start);
        if (cause == EINVAL && !last)
            break;
        if (cause == EINVAL || cause == EILSEQ) {
            size_t n = left < r->unit ? left : r->unit;
            tsm_buf_byte(out, 0xff);
            in += n;
            left -= n;
        }
    }
    if (last) { /* some encodings keep a letter back, to see whether an accent follows */
        size_t room = 16;
        char *start = (char *)tsm_buf_room(out, room), *to = start;
        iconv(r->cd, NULL, NULL, &to, &room);
        out->len += (size_t)(to - start);
    }
    if (left)
        memmove(r->rest.data, in, left);
    r->rest.len = left;
}

void tsm_recoder_release(struct tsm_recoder *r)
{
    if (r->open)
        iconv_close(r->cd);
    tsm_buf_release(&r->rest);
    r->open = false;
}

struct tsm_str tsm_recode_marked(struct tsm_str text, struct tsm_buf *room)
{
    struct tsm_recoder recoder = {0};
    const bool wide = tsm_str_starts(text, TSM_STR("\xff\xfe")) ||
                      tsm_str_starts(text, TSM_STR("\xfe\xff"));
    if (wide && tsm_recoder_open(&recoder, "UTF-16")) {
        tsm_recode(&recoder, text, true, room);
        text = tsm_buf_view(room);
    }
    tsm_recoder_release(&recoder);
    return tsm_str_starts(text, TSM_STR("\xef\xbb\xbf")) ? tsm_str(text.p + 3, text.n - 3) : text;
}
