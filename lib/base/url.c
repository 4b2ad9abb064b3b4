/* base/url.c: finds credentials without parsing the URL, as messages are about malformed ones. */
#include "base/url.h"

#include <ctype.h>

#include "base/banned.h"

static bool is_one_of(char c, const char *set)
{
    return c && strchr(set, c);
}

/* Where the value of the next parameter u or p begins; s.n: there is none. */
static size_t find_login(struct tsm_str s, size_t from)
{
    for (size_t i = from; i + 3 < s.n; i++)
        if (is_one_of(s.p[i], "?&") && is_one_of(s.p[i + 1], "uUpP") && s.p[i + 2] == '=')
            return i + 3;
    return s.n;
}

/* The '@' behind the credentials, or NULL. A path may have one too, and a malformed password may
 * look like a path. So only a port tells for sure where the host ends. */
static const char *find_at(struct tsm_str s)
{
    size_t n = 0;
    if (!s.n || tsm_str_starts(s, TSM_STR("unix:")))
        return NULL;
    while (n < s.n && !is_one_of(s.p[n], "/?#"))
        n++;
    size_t port = n;
    while (port && isdigit((unsigned char)s.p[port - 1]))
        port--;
    bool has_port = port && port < n && s.p[port - 1] == ':';
    bool may_go_on = !has_port && (memchr(s.p, ':', n) || memchr(s.p, '@', n));
    return memrchr(s.p, '@', may_go_on ? find_login(s, 0) : n);
}

/* One URL, without its scheme. */
static void redact_one(struct tsm_buf *out, struct tsm_str s)
{
    const char *at = find_at(s);
    size_t from = at ? (size_t)(at - s.p) : 0;
    if (from)
        tsm_buf_puts(out, TSM_REDACTED);
    while (from < s.n) {
        size_t value = find_login(s, from);
        tsm_buf_add(out, s.p + from, value - from);
        if (value < s.n)
            tsm_buf_puts(out, TSM_REDACTED);
        for (from = value; from < s.n && s.p[from] != '&';)
            from++;
    }
}

void tsm_url_redact(struct tsm_buf *out, struct tsm_str url)
{
    for (const char *mark; url.n && (mark = memmem(url.p, url.n, "://", 3));) {
        size_t end = (size_t)(mark - url.p), next = end + 3;
        while (end && isalnum((unsigned char)url.p[end - 1]))
            end--;
        end -= end && url.p[end - 1] == ',';
        redact_one(out, tsm_str(url.p, end));
        tsm_buf_add(out, url.p + end, next - end);
        url = tsm_str(url.p + next, url.n - next);
    }
    redact_one(out, url);
}

void tsm_url_redact_text(struct tsm_buf *out, struct tsm_str text)
{
    for (const char *mark; text.n && (mark = memmem(text.p, text.n, "://", 3));) {
        size_t from = (size_t)(mark - text.p), to = from + 3;
        while (to < text.n && !isspace((unsigned char)text.p[to]))
            to++;
        while (to > from + 3 && is_one_of(text.p[to - 1], ":;,'\")}")) /* of the sentence */
            to--;
        tsm_buf_add(out, text.p, from);
        tsm_url_redact(out, tsm_str(text.p + from, to - from));
        text = tsm_str(text.p + to, text.n - to);
    }
    tsm_buf_str(out, text);
}
