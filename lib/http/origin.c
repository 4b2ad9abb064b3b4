/*
 * http/origin.c: what a request may do that comes from a web page.
 *
 * A page that somebody looks at can make the browser send requests to servers that the page's
 * author cannot reach himself: a daemon on the same machine without --auth, or one that the browser
 * remembers a password for. An image whose address is /query?q=DROP+DATABASE+x is enough. So a
 * change has to come from a page of --allow-origins, or from no page at all. Any page may ask for a
 * read, as servers pass their own page's headers on. But only a listed one gets the headers without
 * which the browser keeps the answer from it.
 *
 * Browsers say where a request comes from: in Sec-Fetch-Site, unless the server is a plain http://
 * one of another machine; in Origin, but not for images and links; in Referer, unless the page
 * forbids it. A GET without any of these and with the name of a browser is not believed. And a page
 * may have given its own name our address, after it was loaded (DNS rebinding): then it looks like
 * one of ours, but for the name in Host. Such a page cannot log in: a browser keeps a password for
 * the name that it was given to.
 */
#include <arpa/inet.h>
#include <strings.h>

#include "http/impl.h"

#include "base/banned.h"

/* The beginning "http://host:port" of an address. */
static struct tsm_str origin_of(struct tsm_str url)
{
    const char *name = url.n ? memmem(url.p, url.n, "://", 3) : NULL;
    const char *slash = name ? memchr(name + 3, '/', (size_t)(url.p + url.n - name - 3)) : NULL;
    return slash ? tsm_str(url.p, (size_t)(slash - url.p)) : url;
}

/* Whether the list, separated by blanks or commas, has the origin, or "*". */
static bool is_listed(const char *list, struct tsm_str origin)
{
    for (const char *at = list ? list : ""; *at;) {
        size_t n = strcspn(at, " ,");
        if ((n == 1 && *at == '*') || (n && n == origin.n && strncasecmp(at, origin.p, n) == 0))
            return true;
        at += n + strspn(at + n, " ,");
    }
    return false;
}

static bool is_at(struct tsm_str origin, struct tsm_str host)
{
    return host.n && origin.n > host.n + 3 &&
           memcmp(origin.p + origin.n - host.n - 3, "://", 3) == 0 &&
           strncasecmp(origin.p + origin.n - host.n, host.p, host.n) == 0;
}

/* Whether no stranger can have made this name lead to us: an IP address, or localhost. */
static bool is_unforgeable(struct tsm_str host)
{
    static const struct tsm_str own = {"localhost", 9};
    char text[INET_ADDRSTRLEN];
    struct in_addr number;
    const char *colon = host.n ? memchr(host.p, ':', host.n) : NULL;
    struct tsm_str name = colon ? tsm_str(host.p, (size_t)(colon - host.p)) : host;
    if (host.n && host.p[0] == '[')
        return true;
    if (name.n >= own.n && strncasecmp(name.p + name.n - own.n, own.p, own.n) == 0)
        return name.n == own.n || name.p[name.n - own.n - 1] == '.';
    if (!name.n || name.n >= sizeof text)
        return false;
    memcpy(text, name.p, name.n);
    text[name.n] = '\0';
    return inet_pton(AF_INET, text, &number) == 1;
}

static struct tsm_str page_of(const struct tsm_request *r)
{
    return r->origin.n ? r->origin : origin_of(tsm_request_field(r, "Referer"));
}

static bool has_browser_name(const struct tsm_request *r)
{
    return tsm_str_starts(tsm_request_field(r, "User-Agent"), TSM_STR("Mozilla/"));
}

bool tsm_request_origin_is_allowed(const struct tsm_request *r)
{
    return r->origin.n && is_listed(r->opt->allow_origins, r->origin);
}

/* A script may hide its page, and in some browsers replace User-Agent. It can remove neither
 * Accept-Language nor Connection. A server that passes headers on leaves out the latter. */
static bool is_browser(const struct tsm_request *r, struct tsm_str host)
{
    return has_browser_name(r) || is_at(page_of(r), host) ||
           (tsm_request_field(r, "Accept-Language").p &&
            tsm_str_eq(tsm_request_field(r, "Connection"), TSM_STR("keep-alive")));
}

static const char *origin_at(struct tsm_request *r, bool tls, struct tsm_str host)
{
    return tsm_arena_printf(&r->arena, "http%s://%.*s", tls ? "s" : "", (int)host.n, host.p);
}

bool tsm_request_may_read(struct tsm_request *r)
{
    const char *list = r->opt->allow_origins;
    struct tsm_str host = tsm_request_field(r, "Host");
    if (r->local || !r->server->loopback || !host.n || is_unforgeable(host) ||
        !is_browser(r, host) || is_listed(list, page_of(r)) ||
        is_listed(list, tsm_str_of(origin_at(r, false, host))) ||
        is_listed(list, tsm_str_of(origin_at(r, true, host))))
        return true;
    tsm_request_error(r, TSM_HTTP_FORBIDDEN,
                      "without a login, browsers must call this server localhost or by its IP "
                      "address; if this name is yours, add %.300s to --allow-origins",
                      origin_at(r, r->opt->tls_certificate, host));
    return false;
}

static bool may_change(const struct tsm_request *r)
{
    struct tsm_str site = tsm_request_field(r, "Sec-Fetch-Site"),
                   host = tsm_request_field(r, "Host"), origin = page_of(r);
    if (r->local || is_listed(r->opt->allow_origins, origin))
        return true;
    if (tsm_str_eq(site, TSM_STR("none"))) /* the user has typed the address */
        return true;
    if (!site.n && !origin.n)
        return !tsm_str_eq(r->method, TSM_STR("GET")) || !has_browser_name(r);
    bool own = site.n ? tsm_str_eq(site, TSM_STR("same-origin")) : is_at(origin, host);
    return own && (r->user.n || is_unforgeable(host));
}

/* A server that relays its page's requests, as Chronograf does, looks like a reverse proxy that
 * relays those of any page. Only the operator can tell them apart. The origin "null" is never
 * suggested, as every page can have it. */
static const char *advice(struct tsm_request *r)
{
    enum { ORIGIN_MAX = 300 };
    struct tsm_str origin = page_of(r);
    if (!origin.n)
        return "; a script with a browser's User-Agent must use POST";
    if (origin.n > ORIGIN_MAX || !tsm_str_starts(origin, TSM_STR("http")))
        return "";
    return tsm_arena_printf(&r->arena, "; if you trust this page, add %.*s to that option",
                            (int)origin.n, origin.p);
}

bool tsm_request_may_change(struct tsm_request *r)
{
    if (tsm_str_eq(r->method, TSM_STR("HEAD"))) { /* link checkers send it unasked */
        tsm_request_header(r, "Allow", TSM_STR("OPTIONS, GET, POST"));
        tsm_request_error(r, TSM_HTTP_METHOD_NOT_ALLOWED, "HEAD may not change anything: use POST");
        return false;
    }
    if (may_change(r))
        return true;
    tsm_request_error(
        r, TSM_HTTP_FORBIDDEN,
        "web pages of other origins may not change anything, but for those of --allow-origins%s",
        advice(r));
    return false;
}
