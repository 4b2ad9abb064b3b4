/*
 * api/log_line.c: a line per request, as influxd writes it: Apache's combined format, the
 * request's id and microseconds. Passwords that the request carries are left out. Whoever writes
 * the line to the log takes care that it stays one line (tsm_utf8_line()).
 */
#include "api/log_line.h"

#include <inttypes.h>
#include <strings.h>
#include <time.h>

#include "base/alloc.h"
#include "base/sort.h"
#include "base/time.h"
#include "influxql/redact.h"
#include "api/audit.h"
#include "api/bind.h"
#include "api/call.h"

#include "base/banned.h"

enum { BOUND_MAX = 64 << 10 }; /* of `params` are read to show a query */

/* ---- pieces ---------------------------------------------------------------------------------- */

static void put_address(struct tsm_buf *out, const struct tsm_request *r)
{
    struct tsm_str forwarded = tsm_request_field(r, "X-Forwarded-For");
    if (forwarded.p) {
        tsm_buf_str(out, forwarded);
        tsm_buf_byte(out, ',');
    }
    tsm_request_host(out, r);
}

static void put_time(struct tsm_buf *out, int64_t t)
{
    static const char months[12][4] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                       "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    struct tm tm;
    time_t seconds = (time_t)(t / TSM_SEC);
    if (!localtime_r(&seconds, &tm))
        return;
    long minutes = tm.tm_gmtoff / 60, away = minutes < 0 ? -minutes : minutes;
    tsm_buf_printf(out, "%02d/%s/%d:%02d:%02d:%02d %c%02ld%02ld", tm.tm_mday, months[tm.tm_mon],
                   tm.tm_year + 1900, tm.tm_hour, tm.tm_min, tm.tm_sec, minutes < 0 ? '-' : '+',
                   away / 60, away % 60);
}

static int compare(const void *x, const void *y)
{
    const struct tsm_parameter *a = x, *b = y;
    return tsm_str_cmp(a->name, b->name);
}

/* Upper and lower case are the same: a client that writes "P" has sent a password all the same. */
static bool is_named(const struct tsm_parameter *p, const char *name)
{
    return p->name.n == strlen(name) && strncasecmp(p->name.p, name, p->name.n) == 0;
}

/* The value of a parameter, without passwords. */
static void put_value(struct tsm_buf *out, struct tsm_request *r, const struct tsm_parameter *p)
{
    struct tsm_arena arena = {0}; /* a query in the background may use the request's own arena */
    struct tsm_bindings bindings = {0};
    struct tsm_str params = tsm_request_value(r, TSM_STR("params"));
    if (is_named(p, "p") || is_named(p, "password") || is_named(p, "params")) {
        tsm_buf_puts(out, TSM_REDACTED);
    } else if (is_named(p, "q")) {
        if (params.n && params.n <= BOUND_MAX)
            (void)tsm_bind_json(params, &bindings, &arena, NULL);
        tsm_query_redact(out, p->value, &bindings);
    } else {
        tsm_buf_str(out, p->value);
    }
    tsm_arena_release(&arena);
}

/* The path, and the parameters sorted by name, as influxd writes them when it hides a password. */
static void put_uri(struct tsm_buf *out, struct tsm_request *r)
{
    struct tsm_buf text = {0};
    struct tsm_parameter *sorted = tsm_realloc_array(NULL, r->url.n + 1, sizeof *sorted);
    tsm_buf_str(out, r->path);
    if (r->url.n) {
        memcpy(sorted, r->url.items, r->url.n * sizeof *sorted);
        tsm_sort(sorted, r->url.n, sizeof *sorted, compare);
    }
    for (size_t i = 0; i < r->url.n; i++) {
        tsm_buf_byte(out, i ? '&' : '?');
        tsm_url_encode(out, sorted[i].name);
        tsm_buf_byte(out, '=');
        tsm_buf_reset(&text);
        put_value(&text, r, &sorted[i]);
        tsm_url_encode(out, tsm_buf_view(&text));
    }
    tsm_free(sorted);
    tsm_buf_release(&text);
}

static void put_form(struct tsm_buf *out, struct tsm_request *r)
{
    for (size_t i = 0; i < r->form.n; i++) {
        const struct tsm_parameter *p = &r->form.items[i];
        if (p->file)
            continue;
        tsm_buf_puts(out, i ? ", {'" : "{'");
        tsm_buf_str(out, p->name);
        tsm_buf_puts(out, "': '");
        put_value(out, r, p);
        tsm_buf_puts(out, "'}");
    }
}

static void put_text(struct tsm_buf *out, struct tsm_str text)
{
    tsm_buf_str(out, text.n ? text : TSM_STR("-"));
}

/* The page that the client comes from, without its parameters: they may be those of an earlier
 * request, with a password. */
static void put_referer(struct tsm_buf *out, const struct tsm_request *r)
{
    struct tsm_str url = tsm_request_field(r, "Referer");
    const char *question = url.n ? memchr(url.p, '?', url.n) : NULL;
    url.n = question ? (size_t)(question - url.p) : url.n;
    tsm_url_redact(out, url.n ? url : TSM_STR("-"));
}

static struct tsm_str user_of(const struct tsm_request *r)
{
    struct tsm_str u = tsm_parameter(&r->url, TSM_STR("u"));
    return u.n ? u : r->user;
}

void tsm_api_log_request(struct tsm_request *r)
{
    const struct tsm_http_options *opt = r->opt;
    struct tsm_buf b = {0};
    tsm_audit_edit(r);
    if (!tsm_call(r)->opt->log_requests || !opt->log || !r->route ||
        (r->route->needs & TSM_API_QUIET))
        return;
    tsm_buf_puts(&b, "[httpd] ");
    put_address(&b, r);
    tsm_buf_puts(&b, " - ");
    put_text(&b, user_of(r));
    tsm_buf_puts(&b, " [");
    put_time(&b, r->wall);
    tsm_buf_puts(&b, "] \"");
    tsm_buf_str(&b, r->method);
    tsm_buf_byte(&b, ' ');
    put_uri(&b, r);
    tsm_buf_printf(&b, " %s", r->version);
    if (tsm_str_eq(r->method, TSM_STR("POST"))) {
        tsm_buf_byte(&b, ' ');
        put_form(&b, r);
    }
    tsm_buf_printf(&b, "\" %d %" PRIu64 " \"", r->status, r->sent);
    put_referer(&b, r);
    tsm_buf_puts(&b, "\" \"");
    put_text(&b, tsm_request_field(r, "User-Agent"));
    tsm_buf_puts(&b, "\" ");
    tsm_buf_str(&b, r->id);
    tsm_buf_printf(&b, " %" PRId64, (int64_t)((tsm_monotonic() - r->started) / TSM_USEC));
    opt->log(opt->log_ctx, tsm_buf_cstr(&b));
    tsm_buf_release(&b);
}
