/* tests/fuzz/fuzz_graphite.c: the first line is the separator. Of the others, one that begins with
 * T is a template, with G a tag, and any other is converted. What comes out is one point with one
 * float, and does not swallow the next line. */
#include "decoded.h"
#include "format/graphite.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void convert(const struct tsm_graphite *g, struct tsm_str line)
{
    struct tsm_decoded out = {0};
    for (int i = 0; i < 2; i++)
        tsm_graphite_decode(g, line, 1, &out);
    check_two_outcomes(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    enum { SEPARATOR_MOST = 4 };
    struct tsm_arena arena = {0};
    struct tsm_graphite *g = NULL;
    struct tsm_err err;
    for (size_t at = 0; at < n;) {
        const uint8_t *end = memchr(p + at, '\n', n - at);
        struct tsm_str s = tsm_str((const char *)p + at, (end ? (size_t)(end - p) : n) - at);
        at += s.n + 1;
        if (!g)
            g = tsm_graphite_new(tsm_str(s.p, s.n < SEPARATOR_MOST ? s.n : SEPARATOR_MOST), &arena);
        else if (*s.p == 'T')
            (void)tsm_graphite_add_template(g, tsm_str(s.p + 1, s.n - 1), &err);
        else if (*s.p == 'G')
            (void)tsm_graphite_add_tag(g, tsm_str(s.p + 1, s.n - 1), &err);
        else
            convert(g, s);
    }
    tsm_arena_release(&arena);
    return 0;
}
