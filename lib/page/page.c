/* page/page.c: sends the files of the page, which are in the program as gzip has packed
 * them. */
#include "page/page.h"

#include "http/gzip.h"
#include "http/request.h"

#include "base/banned.h"

/* The browser takes scripts, styles and data from this server alone. Scripts cannot make markup of
 * a text: see page.js on "trusted types". */
#define POLICY                                                                                \
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src "   \
    "'self'; "                                                                                \
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for " \
    "'script'; "                                                                              \
    "trusted-types default"

#define SCRIPT "text/javascript; charset=utf-8"

/* Path, file, type. The Makefile finds the files by this list's third column. */
#define FILES(X)                                               \
    X(index, "/", "index.html", "text/html; charset=utf-8")    \
    X(style, "/page/page.css", "page.css", "text/css")         \
    X(icon, "/page/icon.svg", "icon.svg", "image/svg+xml")     \
    X(dygraph, "/page/dygraph.js", "dygraph.js", SCRIPT)       \
    X(page, "/page/page.js", "page.js", SCRIPT)                \
    X(state, "/page/state.js", "state.js", SCRIPT)             \
    X(selection, "/page/selection.js", "selection.js", SCRIPT) \
    X(time, "/page/time.js", "time.js", SCRIPT)                \
    X(answer, "/page/answer.js", "answer.js", SCRIPT)          \
    X(confirm, "/page/confirm.js", "confirm.js", SCRIPT)       \
    X(counts, "/page/counts.js", "counts.js", SCRIPT)          \
    X(events, "/page/events.js", "events.js", SCRIPT)          \
    X(policies, "/page/policies.js", "policies.js", SCRIPT)    \
    X(lanes, "/page/lanes.js", "lanes.js", SCRIPT)             \
    X(sheet, "/page/sheet.js", "sheet.js", SCRIPT)             \
    X(api, "/page/api.js", "api.js", SCRIPT)                   \
    X(dom, "/page/dom.js", "dom.js", SCRIPT)                   \
    X(influxql, "/page/influxql.js", "influxql.js", SCRIPT)    \
    X(tree, "/page/tree.js", "tree.js", SCRIPT)                \
    X(editor, "/page/editor.js", "editor.js", SCRIPT)          \
    X(range, "/page/range.js", "range.js", SCRIPT)             \
    X(pickers, "/page/pickers.js", "pickers.js", SCRIPT)       \
    X(pivot, "/page/pivot.js", "pivot.js", SCRIPT)             \
    X(chart, "/page/chart.js", "chart.js", SCRIPT)             \
    X(table, "/page/table.js", "table.js", SCRIPT)             \
    X(server, "/page/server.js", "server.js", SCRIPT)

/* TSM_PAGE is the folder with the packed files. */
#define X(name, path, file, type)                                        \
    __asm__(".pushsection .rodata\n"                                     \
            "tsm_page_" #name ": .incbin \"" TSM_PAGE "/" file ".gz\"\n" \
            "tsm_page_" #name "_end: .byte 0\n"                          \
            ".popsection\n");                                            \
    extern const char tsm_page_##name[], tsm_page_##name##_end[];
FILES(X)
#undef X

static const struct file {
    const char *type, *packed, *end;
} files[] = {
#define X(name, path, file, type) {type, tsm_page_##name, tsm_page_##name##_end},
    FILES(X)
#undef X
};

static void send_file(struct tsm_request *r);

static const struct tsm_route routes[] = {
#define X(name, path, file, type) {"GET", path, (path)[1] ? 0 : TSM_ROUTE_HTML, send_file},
    FILES(X)
#undef X
};

/* A text that changes with the content: gzip ends a file with its CRC-32 and its length. */
static struct tsm_str tag_of(struct tsm_request *r, const struct file *f)
{
    const uint8_t *sum = (const uint8_t *)f->end - 8;
    return tsm_str_of(tsm_arena_printf(&r->arena, "\"%02x%02x%02x%02x-%02x%02x%02x\"", sum[0],
                                       sum[1], sum[2], sum[3], sum[4], sum[5], sum[6]));
}

static void send_file(struct tsm_request *r)
{
    const struct file *f = &files[r->route - routes];
    struct tsm_str tag = tag_of(r, f), packed = tsm_str(f->packed, (size_t)(f->end - f->packed));
    r->type = f->type;
    tsm_request_header(r, "ETag", tag);
    tsm_request_header(r, "Cache-Control", TSM_STR("no-cache")); /* kept, but asked for again */
    tsm_request_header(r, "Vary", TSM_STR("Accept, Accept-Encoding"));
    tsm_request_header(r, "Content-Security-Policy", TSM_STR(POLICY));
    tsm_request_header(r, "X-Content-Type-Options", TSM_STR("nosniff"));
    tsm_request_header(r, "Referrer-Policy", TSM_STR("same-origin"));
    if (tsm_str_eq(tsm_request_field(r, "If-None-Match"), tag)) {
        tsm_request_status(r, TSM_HTTP_NOT_MODIFIED);
        return;
    }
    tsm_request_status(r, TSM_HTTP_OK);
    if (tsm_request_takes_gzip(r)) {
        tsm_request_header(r, "Content-Encoding", TSM_STR("gzip"));
        tsm_buf_str(&r->text, packed);
        return;
    }
    struct tsm_gunzip *g = tsm_gunzip_new();
    (void)tsm_gunzip_feed(g, (const uint8_t *)packed.p, packed.n, 0, &r->text, NULL);
    (void)tsm_gunzip_end(g, 0, &r->text, NULL);
    tsm_gunzip_free(g);
}

struct tsm_routes tsm_page_routes(void)
{
    return (struct tsm_routes){.list = routes, .n = sizeof routes / sizeof *routes};
}
