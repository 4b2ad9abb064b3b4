/* objects/objects.c: a store: an HTTP server that keeps objects for pools. */
#include "objects/objects.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/job.h"
#include "base/num.h"
#include "base/time.h"
#include "http/request.h"
#include "objects/object_dir.h"
#include "objects/scan.h"
#include "pool/pool_impl.h"
#include "pool/remote.h"
#include "pool/store_client.h"
#include "pool/store_token.h"
#include "sys/machine.h"
#include "base/banned.h"

enum {
    OBJECTS = sizeof "/objects/" - 1,
    LEAST_THREADS = 8, /* they also wait for the disk */
    QUEUE = 4096,
    SCANS = 1,              /* number of the pool of threads for questions */
    MOST_SCANS = 2,         /* at a time; each uses all CPUs */
    SECRETS_MAX = 64 << 10, /* bytes of the file */
    RESTS = 4,              /* the scrubber rests for so many times as long as it has read */
};

struct tsm_objects {
    char *secret, *secret_file; /* or NULL */
    const struct tsm_fs *fs;
    int64_t scrub_interval;
    struct tsm_object_dir *dir;
    struct tsm_http *http;
    struct tsm_application app;
    struct tsm_routes routes;
    struct tsm_workers_options pools[SCANS + 1];
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
    struct tsm_job scrubber;
    atomic_bool stop;
    atomic_ullong damaged, checked, scans, sent;
};

static struct tsm_str name_of(const struct tsm_request *r)
{
    return tsm_str(r->path.p + OBJECTS, r->path.n - OBJECTS);
}

/* ---- who asks -------------------------------------------------------------------------------- */

static bool fits_a_line(struct tsm_str secrets, int64_t now, struct tsm_str token)
{
    while (secrets.n) {
        const char *end = memchr(secrets.p, '\n', secrets.n);
        size_t n = end ? (size_t)(end - secrets.p) : secrets.n;
        if (n && tsm_store_token_fits(tsm_str(secrets.p, n), now, token))
            return true;
        n += end != NULL;
        secrets = tsm_str(secrets.p + n, secrets.n - n);
    }
    return false;
}

static bool is_this_machine(const struct tsm_request *r)
{
    struct tsm_buf host = {0};
    tsm_request_host(&host, r);
    struct tsm_str text = tsm_buf_view(&host);
    bool own = tsm_str_starts(text, TSM_STR("127.")) || tsm_str_eq(text, TSM_STR("::1")) ||
               tsm_str_eq(text, TSM_STR("@"));
    tsm_buf_release(&host);
    return own;
}

static bool may_ask(const struct tsm_request *r)
{
    const struct tsm_objects *s = r->ctx;
    struct tsm_str token = r->authorization;
    if (!s->secret && !s->secret_file)
        return is_this_machine(r);
    if (!tsm_str_starts(token, TSM_STR("Bearer ")))
        return false;
    token = tsm_str(token.p + 7, token.n - 7);
    if (s->secret && tsm_store_token_fits(tsm_str_of(s->secret), r->wall, token))
        return true;
    struct tsm_buf secrets = {0};
    bool fits = s->secret_file &&
                tsm_fs_read_file(s->fs, s->secret_file, SECRETS_MAX, &secrets, NULL) == TSM_OK &&
                fits_a_line(tsm_buf_view(&secrets), r->wall, token);
    tsm_buf_release(&secrets);
    return fits;
}

/* ---- PUT ------------------------------------------------------------------------------------- */

static void fail(struct tsm_request *r, int code, const char *text)
{
    int status = code == TSM_ENOTFOUND  ? TSM_HTTP_NOT_FOUND
                 : code == TSM_EEXISTS  ? TSM_HTTP_CONFLICT
                 : code == TSM_ECORRUPT ? TSM_HTTP_UNPROCESSABLE_CONTENT
                 : code == TSM_ENOSPC   ? TSM_HTTP_INSUFFICIENT_STORAGE
                                        : 0;
    if (status)
        tsm_request_error(r, status, "%s", text);
    else
        tsm_request_failed(r, code, text);
}

static bool take_piece(struct tsm_request *r, const uint8_t *p, size_t n)
{
    struct tsm_err err = {0};
    int rc = tsm_object_add(r->state, p, n, &err);
    if (rc != TSM_OK)
        fail(r, rc, err.msg);
    return rc == TSM_OK;
}

/* Before the body is sent: a client that asks (Expect: 100-continue) need not send it in vain. */
static bool begin_put(struct tsm_request *r)
{
    const struct tsm_objects *s = r->ctx;
    struct tsm_object_new *n;
    struct tsm_err err = {0};
    if (!r->content_length && !tsm_str_eq(tsm_request_field(r, "Content-Length"), TSM_STR("0"))) {
        tsm_request_error(r, TSM_HTTP_LENGTH_REQUIRED, "a PUT needs the header Content-Length");
        return false;
    }
    int rc = tsm_object_begin(s->dir, name_of(r), r->content_length, &n, &err);
    if (rc != TSM_OK) {
        fail(r, rc, err.msg);
        return false;
    }
    r->state = n;
    r->take = take_piece;
    return true;
}

static uint64_t hex_field(const struct tsm_request *r, const char *name)
{
    struct tsm_str text = tsm_request_field(r, name);
    return text.n ? strtoull(text.p, NULL, 16) : 0;
}

static void describe(struct tsm_request *r, const struct tsm_object *o)
{
    struct tsm_arena *a = &r->arena;
    tsm_request_header(r, "X-Tsm-Version",
                       tsm_str_of(tsm_arena_printf(a, "%016" PRIx64, o->version)));
    if (!o->gone)
        tsm_request_header(r, "X-Tsm-Digest",
                           tsm_str_of(tsm_arena_printf(a, "%016" PRIx64, o->digest)));
}

static void install(struct tsm_request *r)
{
    struct tsm_err err = {0};
    struct tsm_object o = {.version = hex_field(r, "X-Tsm-Version"),
                           .digest = hex_field(r, "X-Tsm-Digest")};
    int rc = tsm_object_install(r->state, &o, &err);
    r->state = NULL;
    if (rc == TSM_OK)
        tsm_request_status(r, TSM_HTTP_CREATED);
    else
        fail(r, rc, err.msg);
    if (rc == TSM_OK || rc == TSM_EEXISTS)
        describe(r, &o);
    tsm_request_done(r);
}

/* fsync takes long, so it is not for a thread of the network. */
static void put(struct tsm_request *r)
{
    tsm_request_hand_over(r, 0, install);
}

/* ---- GET and HEAD ---------------------------------------------------------------------------- */

/* "bytes=5-9", "bytes=5-", "bytes=-5". False: there is no range, or one that is not understood. */
static bool read_range(struct tsm_str text, uint64_t size, uint64_t *from, uint64_t *to)
{
    if (!tsm_str_starts(text, TSM_STR("bytes=")))
        return false;
    text = tsm_str(text.p + 6, text.n - 6);
    const char *dash = text.n ? memchr(text.p, '-', text.n) : NULL;
    if (!dash)
        return false;
    struct tsm_str first = tsm_str(text.p, (size_t)(dash - text.p)),
                   last = tsm_str(dash + 1, text.n - first.n - 1);
    uint64_t a = 0, b = UINT64_MAX;
    if ((first.n && !tsm_parse_uint(first, &a)) || (last.n && !tsm_parse_uint(last, &b)) ||
        !(first.n + last.n) || (first.n && b < a))
        return false;
    *from = first.n ? a : b < size ? size - b : 0;
    *to = first.n && b < size ? b + 1 : size;
    return true;
}

static void get(struct tsm_request *r)
{
    const struct tsm_objects *s = r->ctx;
    struct tsm_object o = {0};
    struct tsm_err err = {0};
    uint64_t from = 0, to;
    int fd, rc = tsm_object_open(s->dir, name_of(r), &o, &fd, &err);
    if (rc != TSM_OK) {
        fail(r, rc, err.msg);
        if (o.gone)
            describe(r, &o);
        return;
    }
    bool part = read_range(tsm_request_field(r, "Range"), o.size, &from, &to);
    describe(r, &o);
    tsm_request_header(r, "Accept-Ranges", TSM_STR("bytes"));
    if (part && from >= o.size) {
        close(fd);
        tsm_request_error(r, TSM_HTTP_RANGE_NOT_SATISFIABLE, "the object has %" PRIu64 " bytes",
                          o.size);
        return;
    }
    if (part)
        tsm_request_header(
            r, "Content-Range",
            tsm_str_of(tsm_arena_printf(&r->arena, "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, from,
                                        to - 1, o.size)));
    tsm_request_file(r, part ? TSM_HTTP_PARTIAL_CONTENT : TSM_HTTP_OK, fd, from,
                     part ? to - from : o.size);
}

/* ---- copies from other stores ---------------------------------------------------------------- */

struct copying {
    const struct tsm_objects *store;
    struct tsm_object_new *new;
    struct tsm_buf secrets;
    struct tsm_pool_options opt;
    int64_t due; /* for tsm_pool_keep_pace() */
};

static int keep_pace(void *ctx, size_t n, struct tsm_err *err)
{
    struct copying *c = ctx;
    return tsm_pool_keep_pace(&c->opt, &c->due, n, err);
}

static int take_copy(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    return tsm_object_add(((struct copying *)ctx)->new, p, n, err);
}

static int copy_object(struct copying *c, struct tsm_store_client *from, struct tsm_str object,
                       struct tsm_err *err)
{
    char *name = tsm_strndup(object.p, object.n);
    struct tsm_store_object there;
    struct tsm_store_range all = {.size = TSM_POOL_TO_END, .take = take_copy, .ctx = c};
    int rc = tsm_store_head(from, name, &there, err);
    if (rc == TSM_OK)
        rc = tsm_object_begin(c->store->dir, object, there.size, &c->new, err);
    if (rc == TSM_OK)
        rc = tsm_store_get(from, name, &all, err);
    if (rc == TSM_OK) {
        struct tsm_object o = {.version = there.version, .digest = there.digest};
        rc = tsm_object_install(c->new, &o, err);
        c->new = NULL;
    }
    tsm_object_abandon(c->new);
    tsm_free(name);
    return rc;
}

static void copy(struct tsm_request *r)
{
    const struct tsm_objects *s = r->ctx;
    struct tsm_err err = {0};
    struct tsm_store_client *from = NULL;
    struct copying c = {.store = s, .opt = {.fs = s->fs, .stop = &s->stop}};
    struct tsm_store_settings settings = {
        .opt = &c.opt, .connect_seconds = 3, .silent_seconds = 30, .pace = keep_pace, .ctx = &c};
    struct tsm_str url = tsm_parameter(&r->url, TSM_STR("from"));
    (void)tsm_parse_uint(tsm_parameter(&r->url, TSM_STR("limit")), &c.opt.io_limit);
    if (s->secret_file)
        (void)tsm_fs_read_file(s->fs, s->secret_file, SECRETS_MAX, &c.secrets, NULL);
    else if (s->secret)
        tsm_buf_puts(&c.secrets, s->secret);
    settings.secrets = tsm_buf_view(&c.secrets);
    char *text = tsm_strndup(url.p, url.n);
    int rc = tsm_store_client_new(&settings, text, &from, &err);
    if (rc == TSM_OK)
        rc = copy_object(&c, from, name_of(r), &err);
    if (rc == TSM_OK)
        tsm_request_status(r, TSM_HTTP_CREATED);
    else
        fail(r, rc, err.msg);
    tsm_store_client_free(from);
    tsm_buf_release(&c.secrets);
    tsm_free(text);
    tsm_request_done(r);
}

static void check_object(struct tsm_objects *s, struct tsm_str name)
{
    struct tsm_err err = {0};
    if (tsm_object_check(s->dir, name, &err) == TSM_ECORRUPT) {
        atomic_fetch_add(&s->damaged, 1);
        if (s->log)
            s->log(s->log_ctx, err.msg);
    }
    atomic_fetch_add(&s->checked, 1);
}

/* Somebody has got wrong bytes. */
static void check_now(struct tsm_request *r)
{
    tsm_request_status(r, TSM_HTTP_ACCEPTED);
    tsm_request_answer(r); /* nobody has to wait */
    check_object(r->ctx, name_of(r));
    tsm_request_leave(r);
}

static void post(struct tsm_request *r)
{
    bool fetches = tsm_parameter(&r->url, TSM_STR("from")).n;
    tsm_request_hand_over(r, 0, fetches ? copy : check_now);
}

/* ---- DELETE ---------------------------------------------------------------------------------- */

static void remove_object(struct tsm_request *r)
{
    const struct tsm_objects *s = r->ctx;
    struct tsm_err err = {0};
    struct tsm_str forget = tsm_parameter(&r->url, TSM_STR("forget"));
    int rc = forget.n ? tsm_object_forget(s->dir, name_of(r), strtoull(forget.p, NULL, 16), &err)
                      : tsm_object_remove(s->dir, name_of(r), hex_field(r, "X-Tsm-Version"), &err);
    if (rc == TSM_OK)
        tsm_request_status(r, TSM_HTTP_NO_CONTENT);
    else
        fail(r, rc, err.msg);
    tsm_request_done(r);
}

static void delete (struct tsm_request *r)
{
    tsm_request_hand_over(r, 0, remove_object);
}

/* ---- questions ------------------------------------------------------------------------------- */

static void answer(struct tsm_request *r)
{
    struct tsm_objects *s = r->ctx;
    struct tsm_err err = {0};
    /* Whoever asks reads the files itself after this time. */
    struct tsm_query_control control = {.deadline = r->started + TSM_REMOTE_PATIENCE * TSM_SEC};
    tsm_request_status(r, TSM_HTTP_OK);
    r->type = TSM_ROWS_CONTENT_TYPE;
    int rc = tsm_objects_scan(s->fs, s->dir, tsm_buf_view(&r->body), &control, &r->text, &err);
    atomic_fetch_add(&s->scans, rc == TSM_OK);
    if (rc != TSM_OK)
        tsm_request_error(r,
                          rc == TSM_ENOTFOUND ? TSM_HTTP_NOT_FOUND
                          : rc == TSM_ELIMIT  ? TSM_HTTP_CONTENT_TOO_LARGE
                                              : TSM_HTTP_BAD_REQUEST,
                          "%s", err.msg);
    tsm_request_done(r);
}

static void scan(struct tsm_request *r)
{
    tsm_request_hand_over(r, SCANS, answer);
}

/* ---- lists and figures ----------------------------------------------------------------------- */

static int print_object(void *ctx, struct tsm_str name, const struct tsm_object *o)
{
    struct tsm_buf *out = ctx;
    if (o->gone)
        tsm_buf_printf(out, "gone 0 %016" PRIx64 " %.*s\n", o->version, (int)name.n, name.p);
    else
        tsm_buf_printf(out, "%016" PRIx64 " %" PRIu64 " %016" PRIx64 " %.*s\n", o->digest, o->size,
                       o->version, (int)name.n, name.p);
    return TSM_OK;
}

static void print_list(struct tsm_request *r)
{
    const struct tsm_objects *s = r->ctx;
    struct tsm_err err = {0};
    tsm_request_status(r, TSM_HTTP_OK);
    r->type = "text/plain; charset=utf-8";
    int rc = tsm_object_list(s->dir, tsm_parameter(&r->url, TSM_STR("prefix")), print_object,
                             &r->text, &err);
    if (rc != TSM_OK)
        fail(r, rc, err.msg);
    tsm_request_done(r);
}

static void list(struct tsm_request *r)
{
    tsm_request_hand_over(r, 0, print_list);
}

static void status(struct tsm_request *r)
{
    struct tsm_objects *s = r->ctx;
    struct tsm_err err = {0};
    uint64_t room = 0, total = 0;
    int rc = tsm_object_dir_room(s->dir, &room, &total, &err);
    if (rc != TSM_OK) {
        fail(r, rc, err.msg);
        return;
    }
    tsm_request_status(r, TSM_HTTP_OK);
    r->type = "application/json";
    tsm_buf_printf(&r->text,
                   "{\"free\":%" PRIu64 ",\"total\":%" PRIu64
                   ",\"checked\":%llu,\"damaged\":%llu,\"scans\":%llu,\"sent\":%llu"
                   ",\"version\":\"%s\",\"dense\":1}\n",
                   room, total, atomic_load(&s->checked), atomic_load(&s->damaged),
                   atomic_load(&s->scans), atomic_load(&s->sent), TSM_VERSION_TEXT);
}

static void ping(struct tsm_request *r)
{
    tsm_request_status(r, TSM_HTTP_NO_CONTENT);
}

/* ---- what the HTTP server asks for ----------------------------------------------------------- */

static void begin(void *ctx, struct tsm_request *r)
{
    (void)ctx, (void)r;
}

static bool log_in(struct tsm_request *r, bool *slow)
{
    const struct tsm_objects *s = r->ctx;
    (void)slow;
    if (!s->secret && !s->secret_file && !tsm_request_may_read(r))
        return false;
    if (r->route->run != ping && !may_ask(r)) {
        tsm_request_error(r, TSM_HTTP_FORBIDDEN,
                          "the store serves those alone who have its key, or its own machine if it "
                          "has none");
        return false;
    }
    if (!(r->route->run == get || r->route->run == list) && !tsm_request_may_change(r))
        return false;
    if ((r->route->needs & TSM_ROUTE_BELOW) && !tsm_object_name_is_good(name_of(r))) {
        tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "this cannot be the name of an object");
        return false;
    }
    return r->route->run != put || begin_put(r);
}

static void write_error(struct tsm_request *r, struct tsm_str message)
{
    r->type = "text/plain; charset=utf-8";
    tsm_buf_str(&r->text, message);
    tsm_buf_byte(&r->text, '\n');
}

static void end(struct tsm_request *r, enum tsm_request_end why)
{
    (void)r, (void)why;
}

static int check(struct tsm_request *r, struct tsm_err *err)
{
    (void)r, (void)err;
    return TSM_OK;
}

static void completed(struct tsm_request *r)
{
    struct tsm_objects *s = r->ctx;
    if (s)
        atomic_fetch_add(&s->sent, r->sent);
}

static void release(struct tsm_request *r)
{
    tsm_object_abandon(r->state);
}

static void free_settings(void *settings)
{
    (void)settings;
}

/* ---- scrubbing ------------------------------------------------------------------------------- */

static int scrub_object(void *ctx, struct tsm_str name, const struct tsm_object *o)
{
    struct tsm_objects *s = ctx;
    int64_t began = tsm_monotonic();
    if (!o->gone)
        check_object(s, name);
    return tsm_job_wait(&s->scrubber, RESTS * (tsm_monotonic() - began)) ? TSM_OK : TSM_ESTOP;
}

static void *scrub(void *arg)
{
    struct tsm_objects *s = arg;
    while (tsm_job_wait(&s->scrubber, s->scrub_interval))
        (void)tsm_object_list(s->dir, TSM_STR(""), scrub_object, s, NULL);
    return NULL;
}

/* ---- start and stop -------------------------------------------------------------------------- */

static void free_store(struct tsm_objects *s)
{
    atomic_store(&s->stop, true);
    tsm_job_stop(&s->scrubber);
    tsm_object_dir_close(s->dir);
    tsm_free(s->secret);
    tsm_free(s->secret_file);
    tsm_free(s);
}

int tsm_objects_start(const struct tsm_http_options *http, const struct tsm_objects_options *opt,
                      struct tsm_objects **out, struct tsm_err *err)
{
    static const struct tsm_route routes[] = {
        {"PUT", "/objects/", TSM_ROUTE_BELOW | TSM_ROUTE_BODY | TSM_ROUTE_WAITS, put},
        {"GET", "/objects/", TSM_ROUTE_BELOW, get},
        {"POST", "/objects/", TSM_ROUTE_BELOW | TSM_ROUTE_WAITS, post},
        {"DELETE", "/objects/", TSM_ROUTE_BELOW | TSM_ROUTE_WAITS, delete},
        {"GET", "/objects", TSM_ROUTE_WAITS | TSM_ROUTE_GZIP, list},
        {"POST", "/scan", TSM_ROUTE_BODY | TSM_ROUTE_WAITS, scan},
        {"GET", "/status", 0, status},
        {"GET", "/ping", 0, ping},
    };
    struct tsm_objects *s = tsm_calloc(1, sizeof *s);
    struct tsm_http_options o = *http;
    unsigned threads = 2 * tsm_cpu_count();
    s->fs = opt->fs;
    s->secret = opt->secret ? tsm_strdup(opt->secret) : NULL;
    s->secret_file = opt->secret_file ? tsm_strdup(opt->secret_file) : NULL;
    s->scrub_interval = opt->scrub_interval;
    s->log = http->log;
    s->log_ctx = http->log_ctx;
    s->routes = (struct tsm_routes){routes, sizeof routes / sizeof *routes, s, NULL};
    threads = threads < LEAST_THREADS ? LEAST_THREADS : threads;
    s->pools[0] = (struct tsm_workers_options){threads, threads, threads, QUEUE, 0};
    s->pools[SCANS] = (struct tsm_workers_options){MOST_SCANS, MOST_SCANS, MOST_SCANS, QUEUE,
                                                   TSM_WORKERS_YIELD};
    s->app = (struct tsm_application){
        .ctx = s,
        .routes = &s->routes,
        .pools = s->pools,
        .npools = SCANS + 1,
        .begin = begin,
        .log_in = log_in,
        .error = write_error,
        .end = end,
        .check = check,
        .completed = completed,
        .release = release,
        .free_settings = free_settings,
    };
    if (!o.threads)
        o.threads = threads;
    int rc = tsm_object_dir_open(opt->fs, opt->dir, opt->reserve, &s->dir, err);
    if (rc == TSM_OK)
        rc = tsm_http_start(&o, &s->app, &s->http, err);
    if (rc != TSM_OK) {
        free_store(s);
        return rc;
    }
    if (opt->scrub_interval && tsm_job_start(&s->scrubber, scrub, s, err) != TSM_OK) {
        tsm_objects_stop(s, 0);
        return TSM_EIO;
    }
    *out = s;
    return TSM_OK;
}

unsigned tsm_objects_port(const struct tsm_objects *s)
{
    return tsm_http_port(s->http);
}

int tsm_objects_reload(struct tsm_objects *s, const struct tsm_http_options *http,
                       struct tsm_err *err)
{
    return tsm_http_reload(s->http, http, err);
}

void tsm_objects_stop(struct tsm_objects *s, int64_t grace)
{
    tsm_http_stop(s->http, grace);
    free_store(s);
}
