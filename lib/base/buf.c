/* base/buf.c: the growing byte buffer. */
#include "base/buf.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/banned.h"

void tsm_buf_release(struct tsm_buf *b)
{
    tsm_free(b->data);
    *b = (struct tsm_buf){0};
}

void tsm_buf_grow(struct tsm_buf *b, size_t extra)
{
    size_t want = b->len + extra;
    if (want <= b->cap)
        return;
    b->cap = tsm_grown(want < 64 ? 64 : want, b->cap, 1);
    b->data = tsm_realloc(b->data, b->cap);
}

static void add_formatted(struct tsm_buf *b, const char *fmt, va_list ap)
{
    va_list again;
    va_copy(again, ap);
    int n = vsnprintf((char *)tsm_buf_room(b, 128), 128, fmt, ap);
    if (n >= 128)
        vsnprintf((char *)tsm_buf_room(b, (size_t)n + 1), (size_t)n + 1, fmt, again);
    va_end(again);
    if (n > 0)
        b->len += (size_t)n;
}

void tsm_buf_printf(struct tsm_buf *b, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    add_formatted(b, fmt, ap);
    va_end(ap);
}

char *tsm_asprintf(const char *fmt, ...)
{
    struct tsm_buf b = {0};
    va_list ap;
    va_start(ap, fmt);
    add_formatted(&b, fmt, ap);
    va_end(ap);
    return tsm_buf_detach(&b, NULL);
}

char *tsm_buf_cstr(struct tsm_buf *b)
{
    *tsm_buf_room(b, 1) = 0;
    return (char *)b->data;
}

char *tsm_buf_detach(struct tsm_buf *b, size_t *len)
{
    char *p = tsm_buf_cstr(b);
    if (len)
        *len = b->len;
    *b = (struct tsm_buf){0};
    return p;
}
