/*
 * http/parser.c: parses requests with llhttp, which checks the headers and decodes the body.
 *
 * Small devices send what llhttp refuses: raw UTF-8 in the URL, bare line feeds, folded headers,
 * the same length twice. So the lines are found here, and llhttp gets them in regular form.
 *
 * A proxy sends the requests of many clients over one connection. Where it and this server disagree
 * about the end of a request, a part of one client's body is taken for the next request, with
 * another client's rights. So a request that can be read in two ways is the last of its
 * connection. It is refused if influxd refuses it, too.
 */
#include "http/parser.h"

#include <ctype.h>
#include <strings.h>

#include "base/num.h"
#include "http/impl.h"

#include "base/banned.h"

enum {
    HEAD_MAX = TSM_CONNECTION_MEMORY - (8 << 10),
    HEADER_COST = 64, /* bytes that each header counts besides its text */
};

static struct tsm_fault bad_request(const char *text)
{
    return (struct tsm_fault){TSM_HTTP_BAD_REQUEST, text};
}

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

static struct tsm_str trim(const char *from, const char *to)
{
    while (from < to && is_blank(to[-1]))
        to--;
    while (from < to && is_blank(*from))
        from++;
    return tsm_str(from, (size_t)(to - from));
}

static bool is_word(struct tsm_str s, const char *word)
{
    return s.n == strlen(word) && strncasecmp(s.p, word, s.n) == 0;
}

/* ---- llhttp ---------------------------------------------------------------------------------- */

static struct tsm_http_parser *parser_of(llhttp_t *llhttp)
{
    return (struct tsm_http_parser *)((char *)llhttp - offsetof(struct tsm_http_parser, llhttp));
}

static int on_headers_complete(llhttp_t *llhttp)
{
    struct tsm_request *r = llhttp->data;
    r->last |= !llhttp_should_keep_alive(llhttp);
    return HPE_OK;
}

static int on_chunk_header(llhttp_t *llhttp)
{
    parser_of(llhttp)->data_left = llhttp->content_length;
    return HPE_OK;
}

static int on_body(llhttp_t *llhttp, const char *data, size_t n)
{
    if (n)
        tsm_request_receive(llhttp->data, (const uint8_t *)data, n);
    return HPE_OK;
}

static int on_message_complete(llhttp_t *llhttp)
{
    parser_of(llhttp)->complete = true;
    return HPE_PAUSED; /* each request has a new parser */
}

static const llhttp_settings_t CALLBACKS = {.on_headers_complete = on_headers_complete,
                                            .on_chunk_header = on_chunk_header,
                                            .on_body = on_body,
                                            .on_message_complete = on_message_complete};

/* Returns false if llhttp refuses these bytes or earlier ones. */
static bool feed(struct tsm_http_parser *p, struct tsm_str bytes)
{
    return !bytes.n || llhttp_execute(&p->llhttp, bytes.p, bytes.n) == HPE_OK || p->complete;
}

static bool feed_line(struct tsm_http_parser *p, struct tsm_str line)
{
    return feed(p, line) && feed(p, TSM_STR("\r\n"));
}

/* ---- the request line ------------------------------------------------------------------------ */

struct first_line {
    struct tsm_str method, uri, version;
};

/* Returns false if the line, without its line feed, is no request line. */
static bool split_first_line(struct tsm_str line, struct first_line *parts)
{
    line.n -= line.n && line.p[line.n - 1] == '\r';
    if (memchr(line.p, '\r', line.n) || memchr(line.p, '\0', line.n))
        return false;
    const char *first = memchr(line.p, ' ', line.n), *last = memrchr(line.p, ' ', line.n);
    if (first == last || first == line.p)
        return false;
    parts->method = tsm_str(line.p, (size_t)(first - line.p));
    parts->uri = trim(first, last);
    struct tsm_str v = parts->version = tsm_str(last + 1, (size_t)(line.p + line.n - last - 1));
    return parts->uri.n && v.n == strlen("HTTP/1.1") && tsm_str_starts(v, TSM_STR("HTTP/")) &&
           isdigit((uint8_t)v.p[5]) && v.p[6] == '.' && isdigit((uint8_t)v.p[7]);
}

size_t tsm_http_parser_find_head(struct tsm_http_parser *p, struct tsm_str input)
{
    struct first_line parts;
    for (const char *lf; (lf = memchr(input.p + p->searched, '\n', input.n - p->searched));) {
        p->searched = (size_t)(lf + 1 - input.p);
        if (p->has_first_line ? lf[-1] == '\n' || (lf[-1] == '\r' && lf[-2] == '\n')
                              : !split_first_line(tsm_str(input.p, p->searched - 1), &parts))
            return p->searched;
        p->has_first_line = true;
    }
    p->searched = input.n;
    return input.n > HEAD_MAX ? input.n : 0;
}

/* ---- the headers ----------------------------------------------------------------------------- */

/* The lines of a head after the first. They end with an empty one. */
struct lines {
    char *next;
    const char *end;
    bool crlf;     /* the request line has ended with CR LF */
    bool doubtful; /* a line was folded, or has ended in the other way */
};

/* Returns the next line without its end and its last blanks. Folded lines are joined in place. */
static struct tsm_str take_line(struct lines *l)
{
    char *start = l->next, *end;
    for (;;) {
        char *lf = memchr(l->next, '\n', (size_t)(l->end - l->next));
        bool crlf = lf[-1] == '\r';
        end = lf - crlf;
        l->next = lf + 1;
        l->doubtful |= crlf != l->crlf;
        if (l->next == l->end || !is_blank(*l->next))
            break;
        memset(end, ' ', (size_t)(l->next - end));
        l->doubtful = true;
    }
    while (end > start && is_blank(end[-1]))
        end--;
    *end = '\0';
    return tsm_str(start, (size_t)(end - start));
}

/* Returns why the headers are refused, in Go's words if Go has any, or NULL. */
static const char *read_headers(struct tsm_http_parser *p, struct tsm_request *r,
                                struct lines *lines)
{
    bool http_1_0 = tsm_request_is_http_1_0(r);
    struct tsm_str length = {0};
    unsigned codings = 0, hosts = 0;
    llhttp_init(&p->llhttp, HTTP_REQUEST, &CALLBACKS);
    p->llhttp.data = r;
    llhttp_set_lenient_chunked_length(&p->llhttp, 1); /* the chunks count, as in influxd */
    /* Of the request line, only the version bears on the rest of the request. */
    (void)feed_line(p, tsm_str_of(http_1_0 ? "POST / HTTP/1.0" : "POST / HTTP/1.1"));
    for (struct tsm_str line; line = take_line(lines), lines->next < lines->end;) {
        const char *colon = memchr(line.p, ':', line.n);
        if (!colon || colon == line.p || is_blank(colon[-1]))
            return "invalid header";
        struct tsm_head_field f = {tsm_str(line.p, (size_t)(colon - line.p)),
                                   trim(colon + 1, line.p + line.n)};
        bool is_length = is_word(f.name, "Content-Length");
        if (is_length && length.p && tsm_str_eq(length, f.value))
            continue;
        if (is_length && length.p)
            return "two values of Content-Length";
        if (is_word(f.name, "Transfer-Encoding") && (codings++ || !is_word(f.value, "chunked")))
            return "unsupported transfer encoding: only chunked works";
        if (is_word(f.name, "Host") && hosts++)
            return "too many Host headers";
        if (!feed_line(p, line))
            return "invalid header";
        length = is_length ? f.value : length;
        r->fields[r->nfields++] = f;
    }
    if (!hosts && !http_1_0)
        return "missing required Host header";
    if (codings && http_1_0)
        return "Transfer-Encoding in HTTP/1.0";
    if (!feed_line(p, tsm_str("", 0)))
        return "invalid header";
    if (length.p && !codings && !tsm_parse_uint(length, &p->data_left))
        return "invalid header";
    r->last |= lines->doubtful || (codings && length.p);
    return NULL;
}

struct tsm_fault tsm_http_parser_head(struct tsm_http_parser *p, struct tsm_request *r,
                                      struct tsm_str head)
{
    const char *lf = memchr(head.p, '\n', head.n), *end = head.p + head.n;
    size_t first = lf ? (size_t)(lf - head.p) : head.n, nlines = 0;
    struct first_line parts;
    for (; lf; lf = memchr(lf + 1, '\n', (size_t)(end - lf - 1)))
        nlines++;
    if (head.n + nlines * HEADER_COST > HEAD_MAX + 2 * HEADER_COST || head.n > HEAD_MAX)
        return (struct tsm_fault){first > HEAD_MAX / 2 ? TSM_HTTP_URI_TOO_LONG
                                                       : TSM_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE,
                                  "the URL and the headers are too long"};
    if (!split_first_line(tsm_str(head.p, first), &parts))
        return bad_request("malformed request line");
    if (parts.version.p[5] != '1')
        return (struct tsm_fault){TSM_HTTP_VERSION_NOT_SUPPORTED, "unsupported protocol version"};
    r->method = tsm_arena_str(&r->arena, parts.method);
    r->uri = tsm_arena_str(&r->arena, parts.uri);
    r->version = tsm_arena_str(&r->arena, parts.version).p;
    r->fields = tsm_arena_alloc(&r->arena, nlines * sizeof *r->fields);
    /* The copy begins with the line feed, so that every line has a byte before it. */
    char *copy = memcpy(tsm_arena_bytes(&r->arena, head.n - first), head.p + first, head.n - first);
    struct lines lines = {copy + 1, copy + head.n - first, head.p[first - 1] == '\r', false};
    const char *fault = read_headers(p, r, &lines);
    if (!fault && memchr(r->uri.p, ' ', r->uri.n))
        fault = "a space in the URL";
    return fault ? bad_request(fault) : (struct tsm_fault){0};
}

/* ---- the body -------------------------------------------------------------------------------- */

/* Feeds a line between the data of chunks, or as much of it as has arrived. */
static bool feed_chunk_line(struct tsm_http_parser *p, struct tsm_str input, size_t *used)
{
    struct tsm_request *r = p->llhttp.data;
    const char *lf = memchr(input.p, '\n', input.n);
    size_t n = lf ? (size_t)(lf - input.p) : input.n;
    bool cr = n ? input.p[n - 1] == '\r' : p->after_cr;
    *used += n + (lf != NULL);
    p->after_cr = cr && !lf;
    r->last |= lf && !cr;
    return lf && !cr ? feed_line(p, tsm_str(input.p, n))
                     : feed(p, tsm_str(input.p, n + (lf != NULL)));
}

struct tsm_fault tsm_http_parser_body(struct tsm_http_parser *p, struct tsm_str input, size_t *used)
{
    bool sound = true;
    for (*used = 0; sound && !p->complete && *used < input.n;) {
        struct tsm_str rest = tsm_str(input.p + *used, input.n - *used);
        if (!p->data_left) {
            sound = feed_chunk_line(p, rest, used);
            continue;
        }
        rest.n = rest.n < p->data_left ? rest.n : (size_t)p->data_left;
        p->data_left -= rest.n;
        *used += rest.n;
        sound = feed(p, rest);
    }
    return sound ? (struct tsm_fault){0} : bad_request("malformed chunked encoding");
}
