/*
 * http/workarounds/head.c: checks that the headers state unambiguously where the request ends.
 *
 * A proxy sends the requests of many clients over one connection. Where it and this server disagree
 * about the end of a request, a part of one client's body is taken for the next request, with
 * another client's rights. So a request that can be read in two ways is the last of its
 * connection. It is refused if influxd refuses it, too.
 *
 * libmicrohttpd parses a head in place, and puts zeros where parts of it end. What has arrived with
 * the request line is examined before that. For the rest, the distance between the parts tells what
 * was there. The old parser (before 1.0) keeps blanks at the end of a value, and joins a folded
 * line to the name of its header.
 */
#include "http/workarounds/head.h"

#include <strings.h>

#include "base/num.h"
#include "http/impl.h"
#include "http/workarounds/versions.h"

#include "base/banned.h"

enum { SEGMENT = 1024 }; /* a head of this size, sent at once, also arrives at once */

static bool has_old_parser(void)
{
    return MHD_get_version()[0] == '0';
}

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

struct tsm_str tsm_head_value(struct tsm_str text)
{
    while (text.n && is_blank(text.p[text.n - 1]))
        text.n--;
    return text;
}

/* ---- before the parser ----------------------------------------------------------------------- */

/* Moves the blanks behind a value in front of it, where the old parser skips them. */
static void move_blanks(char *line, const char *end)
{
    char *colon = memchr(line, ':', (size_t)(end - line));
    if (!colon)
        return;
    size_t all = (size_t)(end - colon - 1), n = tsm_head_value(tsm_str(colon + 1, all)).n;
    memmove(colon + 1 + all - n, colon + 1, n);
    memset(colon + 1, ' ', all - n);
}

/* line_end: bytes that end the request line. */
static enum tsm_head_form prepare_lines(char *line, size_t line_end, bool old)
{
    bool doubtful = false;
    for (char *feed = strchr(line, '\n'); feed; feed = strchr(feed + 1, '\n')) {
        char *end = feed > line && feed[-1] == '\r' ? feed - 1 : feed;
        size_t n = (size_t)(feed + 1 - end);
        doubtful |= n != line_end;
        if (end == line)
            return doubtful ? TSM_HEAD_DOUBTFUL : TSM_HEAD_REGULAR;
        bool folded = is_blank(feed[1]);
        if (old && folded)
            memset(end, ' ', n);
        else if (old)
            move_blanks(line, end);
        doubtful |= folded;
        line = folded ? line : feed + 1;
    }
    return doubtful ? TSM_HEAD_DOUBTFUL : TSM_HEAD_PARTIAL;
}

static enum tsm_head_form prepare_headers(struct MHD_Connection *c, char *uri)
{
    /* The unused memory of a connection is zero. The record of this value lies behind the bytes
     * received and has null pointers, so a zero follows them even if they fill their buffer. */
    if (!uri || MHD_set_connection_value(c, MHD_GET_ARGUMENT_KIND, "", NULL) != MHD_YES)
        return TSM_HEAD_PARTIAL;
    char *version = uri + strlen(uri) + 1, *end = version + strlen(version);
    if (!tsm_str_starts(tsm_str_of(version), TSM_STR("HTTP/1.")))
        return TSM_HEAD_DOUBTFUL;
    bool old = has_old_parser();
    size_t line_end = end[1] == (old ? '\0' : '\n') ? 2 : 1;
    return prepare_lines(end + line_end, line_end, old);
}

/* Ends the URL in libmicrohttpd's buffer at the question mark. libmicrohttpd would read the
 * parameters next, which request.c does for itself. It takes memory of the connection for each of
 * them; when that does not suffice, the client never gets an answer. */
static void hide_parameters(char *uri)
{
    char *question = uri ? strchr(uri, '?') : NULL;
    if (question && question[1])
        question[1] = '\0';
}

enum tsm_head_form tsm_head_prepare(struct MHD_Connection *c, char *uri)
{
    if (!tsm_mhd_is_tested())
        return TSM_HEAD_DOUBTFUL;
    enum tsm_head_form form = prepare_headers(c, uri);
    hide_parameters(uri);
    return form;
}

/* ---- after the parser ------------------------------------------------------------------------ */

struct head {
    const char *fault; /* the first one that was found, in Go's words if Go has any */
    const char *at;    /* where the text of the line before ended */
    size_t line_end;   /* bytes that end the request line: 1 or 2; 0: not known yet */
    struct tsm_str length;
    unsigned lengths, codings, hosts;
    bool in_place;   /* the library is known to parse in place, so addresses show the layout */
    bool old, mixed; /* mixed: some lines end with CR LF, others with LF */
};

/* Whether every proxy and server reads this name and value in the same way. */
static bool is_plain(struct tsm_str name, struct tsm_str value)
{
    static const char others[] = "!#$%&'*+-.^_`|~";
    for (size_t i = 0; i < name.n; i++) {
        char c = name.p[i], letter = (char)(c | 0x20);
        if (!((letter >= 'a' && letter <= 'z') || (c >= '0' && c <= '9') ||
              (c && strchr(others, c))))
            return false;
    }
    for (size_t i = 0; i < value.n; i++)
        if (((uint8_t)value.p[i] < ' ' && value.p[i] != '\t') || value.p[i] == 0x7f)
            return false;
    return name.n > 0;
}

static bool extends(struct tsm_str name, const char *prefix)
{
    return name.n > strlen(prefix) && strncasecmp(name.p, prefix, strlen(prefix)) == 0;
}

/* Whether the header stands right behind the line before: line end, name, colon, blanks, value.
 * The new parser sees to that by itself. */
static bool is_in_line(const struct head *h, struct tsm_str name, struct tsm_str value)
{
    const char *blank = name.p + name.n + 1;
    if (!h->old)
        return true;
    if (!h->in_place) /* a folded line that was joined to these names would hide the body */
        return !extends(name, "Content-Length") && !extends(name, "Transfer-Encoding");
    if ((name.p != h->at + 1 && name.p != h->at + 2) || value.p < blank)
        return false;
    while (blank < value.p && is_blank(*blank))
        blank++;
    return blank == value.p;
}

/* next: where the next line begins. */
static void note_line_end(struct head *h, const char *next)
{
    size_t n = (size_t)(next - h->at);
    if (n > 2) /* the new parser has left blanks out */
        n = next[-2] == '\r' ? 2 : 1;
    if (!h->line_end)
        h->line_end = n;
    h->mixed |= n != h->line_end;
}

/* The last line and the empty one end in the same way as all others, or the head is mixed. */
static void note_head_end(struct head *h, const char *end)
{
    size_t n = (size_t)(end - h->at);
    if (h->old && n > 4)
        h->fault = "invalid header";
    h->mixed |= h->line_end ? n != 2 * h->line_end : n == 3;
}

static bool is_name(struct tsm_str name, const char *expected)
{
    return name.n == strlen(expected) && strncasecmp(name.p, expected, name.n) == 0;
}

static enum MHD_Result check_header(void *ctx, enum MHD_ValueKind kind, const char *key,
                                    size_t key_size, const char *text, size_t size)
{
    struct head *h = ctx;
    struct tsm_str name = tsm_str(key, key_size), value = tsm_str(text, size);
    (void)kind;
    if (!is_in_line(h, name, value) || !is_plain(name, value)) {
        h->fault = "invalid header";
        return MHD_NO;
    }
    if (h->in_place)
        note_line_end(h, name.p);
    h->at = value.p + value.n;
    if (is_name(name, "Content-Length")) {
        if (h->lengths++ && !tsm_str_eq(h->length, value))
            h->fault = "two values of Content-Length";
        h->length = value;
    } else if (is_name(name, "Transfer-Encoding")) {
        if (h->codings++ || !is_name(value, "chunked"))
            h->fault = "unsupported transfer encoding";
    } else if (is_name(name, "Host") && h->hosts++) {
        h->fault = "too many Host headers";
    }
    return h->fault ? MHD_NO : MHD_YES;
}

const char *tsm_head_fault(struct tsm_request *r, const char *method, const char *version)
{
    struct head h = {
        .at = version + strlen(version), .in_place = tsm_mhd_is_tested(), .old = has_old_parser()};
    bool http_1_0 = strcmp(version, "HTTP/1.0") == 0;
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(
        r->connection, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
    size_t size = info ? info->header_size : 0;
    (void)MHD_get_connection_values_n(r->connection, MHD_HEADER_KIND, check_header, &h);
    if (!h.fault && h.in_place)
        note_head_end(&h, method + size);
    if (h.fault)
        return h.fault;
    if (r->uri.n && memchr(r->uri.p, ' ', r->uri.n))
        return "a space in the URL";
    if (!h.hosts && !http_1_0)
        return "missing required Host header";
    if (h.codings && http_1_0)
        return "Transfer-Encoding in HTTP/1.0";
    /* Single line feeds between chunks leave no trace. Nor do, with the new parser, folded lines
     * and a blank before a single line feed. */
    r->last = h.codings || r->head_form == TSM_HEAD_DOUBTFUL ||
              (r->head_form == TSM_HEAD_PARTIAL && (h.mixed || (!h.old && size > SEGMENT)));
    return NULL;
}

bool tsm_head_is_long(struct MHD_Connection *c)
{
    enum { ANSWER_ROOM = 8 << 10, HEADER_COST = 64 /* of libmicrohttpd, besides its text */ };
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(
        c, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
    size_t size = info ? info->header_size : 0;
    size += (size_t)MHD_get_connection_values(c, MHD_HEADER_KIND, NULL, NULL) * HEADER_COST;
    return size > TSM_CONNECTION_MEMORY - ANSWER_ROOM;
}
