/* tests/unit/served.c: a server for tests, and its client. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <arpa/inet.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/time.h"
#include "served.h"
#include "temp_dir.h"

struct served served;

/* ---- a service
 * ----------------------------------------------------------------------------------- */

static const struct tsm_meta *copy_meta(void)
{
    struct tsm_buf b = {0};
    struct tsm_meta m;
    tsm_meta_encode(&served.meta, &b);
    assert_int_equal(tsm_meta_decode(b.data, b.len, &m, NULL), TSM_OK);
    tsm_buf_release(&b);
    return tsm_meta_share(&m);
}

static int get_meta(void *ctx, const struct tsm_meta **m, struct tsm_err *err)
{
    (void)ctx, (void)err;
    *m = tsm_meta_ref(served.meta_at_start);
    return TSM_OK;
}

static int no_shard(void *ctx, struct tsm_str db, struct tsm_str rp, uint64_t id,
                    const struct tsm_damage *damage, struct tsm_shard **s, struct tsm_err *err)
{
    (void)ctx, (void)db, (void)rp, (void)id, (void)damage, (void)s;
    return tsm_err_set(err, TSM_ENOTFOUND, "no such shard");
}

static int no_change(void *ctx, const struct tsm_change *c, struct tsm_err *err)
{
    (void)ctx, (void)c;
    return tsm_err_set(err, TSM_EQUERY, "not here");
}

static void take_write(void *ctx, const struct tsm_write_to *to, struct tsm_points *points,
                       struct tsm_buf *text, tsm_written_fn *done, void *done_ctx)
{
    (void)ctx, (void)to;
    struct tsm_points mine = *points;
    struct tsm_buf body = *text;
    *points = (struct tsm_points){0};
    *text = (struct tsm_buf){0};
    pthread_mutex_lock(&served.mutex);
    enum served_mode mode = served.mode;
    served.points += mine.n;
    if (mine.n)
        snprintf(served.last, sizeof served.last, "%.*s", (int)mine.points[mine.n - 1].text.n,
                 mine.points[mine.n - 1].text.p);
    if (mode == LATER && served.npending < 64)
        served.pending[served.npending++] = (struct served_write){done, done_ctx};
    else
        mode = mode == LATER ? BUSY : mode;
    pthread_mutex_unlock(&served.mutex);
    tsm_points_release(&mine);
    tsm_buf_release(&body);
    if (mode == LATER)
        return;
    struct tsm_write_result r = {.code = mode == BUSY      ? TSM_EBUSY
                                         : mode == UNKNOWN ? TSM_EUNKNOWN
                                                           : TSM_OK,
                                 .message = "too much on its way"};
    if (mode == REJECT) {
        r.rejected = 2;
        r.first_cause = "points beyond retention policy";
    }
    done(done_ctx, &r);
}

/* SHOW STATS: a query that takes as long as the test wants. */
static int show_stats(void *ctx, struct tsm_str module, bool diagnostics, struct tsm_sink *sink,
                      struct tsm_err *err)
{
    (void)ctx, (void)module, (void)diagnostics, (void)sink, (void)err;
    pthread_mutex_lock(&served.mutex);
    served.nholding++;
    while (served.hold)
        pthread_cond_wait(&served.changed, &served.mutex);
    served.nholding--;
    pthread_mutex_unlock(&served.mutex);
    return TSM_OK;
}

void hold_queries(void)
{
    pthread_mutex_lock(&served.mutex);
    served.hold = true;
    pthread_mutex_unlock(&served.mutex);
}

void release_queries(void)
{
    pthread_mutex_lock(&served.mutex);
    served.hold = false;
    pthread_cond_broadcast(&served.changed);
    pthread_mutex_unlock(&served.mutex);
}

/* Looks at a number of the service until it has come to n, for at most half a minute. */
static size_t wait_for(const size_t *number, size_t n)
{
    size_t have = 0;
    for (int i = 0; i < 3000 && have < n; i++) {
        pthread_mutex_lock(&served.mutex);
        have = *number;
        pthread_mutex_unlock(&served.mutex);
        if (have < n)
            usleep(10000);
    }
    return have;
}

size_t wait_holding(size_t n)
{
    return wait_for(&served.nholding, n);
}

void set_mode(enum served_mode mode)
{
    pthread_mutex_lock(&served.mutex);
    served.mode = mode;
    pthread_mutex_unlock(&served.mutex);
}

/* Gives the late writes their answer. */
size_t release_pending(void)
{
    struct served_write list[64];
    pthread_mutex_lock(&served.mutex);
    size_t n = served.npending;
    memcpy(list, served.pending, n * sizeof *list);
    served.npending = 0;
    pthread_mutex_unlock(&served.mutex);
    for (size_t i = 0; i < n; i++)
        list[i].done(list[i].ctx, &(struct tsm_write_result){.code = TSM_OK});
    return n;
}

size_t wait_pending(size_t n)
{
    return wait_for(&served.npending, n);
}

/* A test that fails does not reach stop_server(). Its server would fail the tests after it. */
static void stop_leftover_server(void)
{
    if (!served.server)
        return;
    set_mode(TAKE);
    release_pending();
    release_queries();
    stop_server();
}

void start_server(void (*change)(struct served_options *o))
{
    struct served_options o = {
        .http = {.bind = "127.0.0.1:0",
                 .socket_path = served.socket_path,
                 .threads = 2,
                 .max_body = 1 << 20},
        .api = {.query_threads = 1, .query_memory = 64 << 20},
    };
    struct tsm_err err = {0};
    stop_leftover_server();
    if (change)
        change(&o);
    served.meta_at_start = copy_meta();
    if (tsm_api_start(&o.http, &o.api, &served.service, served.more, &served.server, &err) !=
        TSM_OK)
        fail_msg("%s", err.msg);
}

int set_up_small(void **state)
{
    make_temp(state);
    pthread_mutex_init(&served.mutex, NULL);
    pthread_cond_init(&served.changed, NULL);
    served.socket_path = tsm_strdup(in_temp("server.sock"));
    served.tasks = tsm_tasks_new(0);
    served.backend = (struct tsm_backend){
        .meta = get_meta, .open_shard = no_shard, .change = no_change};
    served.service = (struct tsm_service){.backend = &served.backend,
                                          .tasks = served.tasks,
                                          .write = take_write,
                                          .stats = show_stats};
    assert_int_equal(tsm_meta_create_database(&served.meta, TSM_STR("db"), NULL, NULL), TSM_OK);
    return 0;
}

int set_up_served(void **state)
{
    set_up_small(state);
    /* So many databases that SHOW DATABASES is an answer of some megabytes. They differ in their
     * first letters: names are compared. */
    for (int i = 1; i < 20000; i++) {
        char name[200];
        int n = snprintf(name, sizeof name,
                         "%06d: a database with a name that is quite long, to fill the ring soon, "
                         "and once more: a name "
                         "that is quite long",
                         i);
        assert_int_equal(
            tsm_meta_create_database(&served.meta, tsm_str(name, (size_t)n), NULL, NULL), TSM_OK);
    }
    return 0;
}

int tear_down_served(void **state)
{
    stop_leftover_server();
    tsm_meta_release(&served.meta);
    tsm_tasks_free(served.tasks);
    tsm_free(served.socket_path);
    return remove_temp(state);
}

void stop_server(void)
{
    tsm_api_stop(served.server, TSM_SEC / 10);
    served.server = NULL;
    tsm_meta_unref(served.meta_at_start);
}

/* ---- a client
 * ------------------------------------------------------------------------------------ */

int dial_from(unsigned last_byte)
{
    struct sockaddr_in me = {.sin_family = AF_INET}, a = me;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    me.sin_addr.s_addr = htonl((INADDR_LOOPBACK & ~0xffu) | last_byte);
    a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    a.sin_port = htons((uint16_t)tsm_api_port(served.server));
    assert_int_equal(bind(fd, (struct sockaddr *)&me, sizeof me), 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&a, sizeof a), 0);
    return fd;
}

int dial(void)
{
    return dial_from(1);
}

int dial_local(void)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    memcpy(a.sun_path, served.socket_path, strlen(served.socket_path) + 1);
    assert_int_equal(connect(fd, (struct sockaddr *)&a, sizeof a), 0);
    return fd;
}

void put(int fd, const char *p, size_t n)
{
    while (n) {
        ssize_t done = send(fd, p, n, MSG_NOSIGNAL);
        if (done <= 0)
            return; /* the server may have had enough */
        p += done;
        n -= (size_t)done;
    }
}

void say(int fd, const char *text)
{
    put(fd, text, strlen(text));
}

/* Takes the framing of the chunks out of the body, which begins at `head`. */
static void unchunk(struct tsm_buf *b, size_t head)
{
    size_t w = head;
    for (size_t at = head; at < b->len;) {
        char *end;
        size_t n = (size_t)strtoul((const char *)b->data + at, &end, 16);
        at = (size_t)(end - (const char *)b->data) + 2;
        assert_true(at + n + 2 <= b->len);
        memmove(b->data + w, b->data + at, n);
        w += n;
        at += n + 2;
    }
    b->len = w;
}

/* Reads one answer (head and body) into out; its status, 0 when the connection ended before. */
#ifdef __SANITIZE_THREAD__
enum { HEAR_MS = 300000 }; /* a crowd's last answer begins after a minute or more */
#else
enum { HEAR_MS = 30000 };
#endif

int hear(int fd, struct tsm_buf *out)
{
    size_t head = 0, want = 0; /* bytes; want is that of the body when it is known */
    bool chunked = false;
    tsm_buf_reset(out);
    for (;;) {
        const char *end = head ? NULL : strstr(tsm_buf_cstr(out), "\r\n\r\n");
        if (end) {
            const char *text = (const char *)out->data,
                       *length = strcasestr(text, "\r\nContent-Length:"),
                       *coding = strcasestr(text, "\r\nTransfer-Encoding: chunked");
            head = (size_t)(end - text) + 4;
            chunked = coding && coding < end;
            want = length && length < end ? (size_t)strtoul(length + 17, NULL, 10) : 0;
        }
        if (head &&
            (chunked ? out->len >= 5 && memcmp(out->data + out->len - 5, "0\r\n\r\n", 5) == 0
                     : out->len >= head + want)) {
            (void)tsm_buf_cstr(out);
            if (chunked)
                unchunk(out, head);
            return (int)strtol((const char *)out->data + 9, NULL, 10);
        }
        struct pollfd p = {fd, POLLIN, 0};
        ssize_t n = poll(&p, 1, HEAR_MS) == 1 ? recv(fd, tsm_buf_room(out, 65536), 65536, 0) : -1;
        if (n <= 0)
            return 0;
        out->len += (size_t)n;
    }
}

int ask(const char *text, struct tsm_buf *out)
{
    int fd = dial();
    say(fd, text);
    int status = hear(fd, out);
    close(fd);
    return status;
}

void assert_has(const struct tsm_buf *b, const char *text)
{
    struct tsm_buf copy = {0};
    tsm_buf_str(&copy, tsm_buf_view(b));
    bool has = strstr(tsm_buf_cstr(&copy), text) != NULL;
    if (!has)
        fail_msg("'%s' is not in: %.500s", text, (char *)copy.data);
    tsm_buf_release(&copy);
}

/* What comes until the server closes. */
void hear_all(int fd, struct tsm_buf *out)
{
    struct pollfd p = {fd, POLLIN, 0};
    tsm_buf_reset(out);
    for (;;) {
        ssize_t n = poll(&p, 1, 30000) == 1 ? recv(fd, tsm_buf_room(out, 4096), 4096, 0) : -1;
        if (n <= 0)
            break;
        out->len += (size_t)n;
    }
    (void)tsm_buf_cstr(out);
}

/* A window of many segments, but a small one. */
int dial_slow(void)
{
    int fd = dial(), small = 256 << 10;
    setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &small, sizeof small);
    return fd;
}

bool wait_no_tasks(void)
{
    for (int i = 0; i < 3000 && tsm_tasks_count(served.tasks); i++)
        usleep(10000);
    return tsm_tasks_count(served.tasks) == 0;
}

void with_auth(struct served_options *o)
{
    o->api.auth_enabled = true;
}
