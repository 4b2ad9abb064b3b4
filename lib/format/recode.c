/* format/recode.c: feeds iconv(), and goes on after its errors. */
#include "format/recode.h"

#include <errno.h>
#include <strings.h>

#include "base/banned.h"

bool tsm_recoder_open(struct tsm_recoder *r, const char *encoding)
{
    *r = (struct tsm_recoder){.cd = iconv_open("UTF-8", encoding),
                              .unit = strncasecmp(encoding, "UTF-16", 6) == 0 ? 2 : 1};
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

const char *tsm_utf16_of(struct tsm_str head)
{
    enum { LOOK = 16 };
    if (tsm_str_starts(head, TSM_STR("\xff\xfe\0\0")))
        return NULL; /* UTF-32 */
    bool little = head.n >= 2, big = little;
    for (size_t i = 0; i + 1 < head.n && i < LOOK; i += 2) {
        little &= head.p[i] && !head.p[i + 1];
        big &= !head.p[i] && head.p[i + 1];
    }
    return little || tsm_str_starts(head, TSM_STR("\xff\xfe")) ? "UTF-16LE"
           : big || tsm_str_starts(head, TSM_STR("\xfe\xff"))  ? "UTF-16BE"
                                                               : NULL;
}
