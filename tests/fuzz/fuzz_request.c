/*
 * tests/fuzz/fuzz_request.c: whole requests to a served engine with data in it: credentials,
 * parameters, headers, statements and points by the grammar. Every request is answered, or its
 * connection is closed, within some seconds.
 *
 * The engine keeps what the requests change, so a finding may need the ones before it. Its report
 * has the stack.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/time.h"
#include "cluster/data_node.h"
#include "grammar.h"
#include "api/api.h"
#include "http/form.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
const char *__lsan_default_suppressions(void);

/* libcrypto keeps a state for each thread, which the leak sanitizer does not find. The rule names
 * the library, since names of functions are known only where llvm-symbolizer is installed. */
const char *__lsan_default_suppressions(void)
{
    return "leak:libcrypto.so";
}

enum { ANSWER_SECONDS = 9, PREPARE_EVERY = 300 };

static char dir[] = "/tmp/tsmkit-fuzz-XXXXXX";
static char socket_path[64];
static struct tsm_data_node *node;
static struct tsm_api *server;
static struct tsm_tasks *tasks;

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st, (void)type, (void)ftw;
    return remove(path);
}

static void stop(void)
{
    tsm_api_stop(server, 0);
    tsm_data_node_close(node, NULL);
    tsm_tasks_free(tasks);
    nftw(dir, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

/* libFuzzer's timer signal interrupts calls on a socket with a timeout, even with SA_RESTART. */
static int connect_to_server(bool local)
{
    struct sockaddr_un path = {.sun_family = AF_UNIX};
    struct sockaddr_in port = {.sin_family = AF_INET,
                               .sin_port = htons((uint16_t)tsm_api_port(server)),
                               .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    snprintf(path.sun_path, sizeof path.sun_path, "%s", socket_path);
    struct timeval limit = {.tv_sec = ANSWER_SECONDS};
    for (;;) {
        int fd = socket(local ? AF_UNIX : AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit) ||
            setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit))
            abort();
        if (connect(fd, local ? (const struct sockaddr *)&path : (const struct sockaddr *)&port,
                    local ? sizeof path : sizeof port) == 0)
            return fd;
        if (errno != EINTR) {
            perror("connect");
            abort();
        }
        close(fd);
    }
}

/* Sends a request and reads its answer to the end. */
static void ask(bool local, const struct tsm_buf *request)
{
    char answer[65536], head[16] = "";
    size_t seen = 0;
    int fd = connect_to_server(local);
    for (size_t at = 0; at < request->len;) {
        ssize_t n = send(fd, request->data + at, request->len - at, MSG_NOSIGNAL);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
            abort(); /* neither read nor refused */
        if (n < 0)
            break;
        at += (size_t)n;
    }
    for (;;) {
        ssize_t n = recv(fd, answer, sizeof answer, 0);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
            abort(); /* no answer, and no end */
        if (n <= 0)
            break;
        for (ssize_t i = 0; i < n && seen < sizeof head - 1; i++)
            head[seen++] = answer[i];
    }
    close(fd);
    if (seen && strncmp(head, "HTTP/1.", 7) != 0)
        abort();
}

static void prepare(void)
{
    struct tsm_buf request = {0}, text = {0};
    for (size_t i = 0; grammar_statements[i]; i++) {
        tsm_buf_reset(&request);
        tsm_buf_reset(&text);
        tsm_url_encode(&text, tsm_str_of(grammar_statements[i]));
        tsm_buf_printf(&request,
                       "POST /query?q=%s HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n",
                       tsm_buf_cstr(&text));
        ask(true, &request);
    }
    tsm_buf_reset(&request);
    tsm_buf_printf(&request,
                   "POST /write?db=db HTTP/1.1\r\nHost: x\r\nContent-Length: %zu\r\nConnection: "
                   "close\r\n\r\n%s",
                   strlen(grammar_points), grammar_points);
    ask(true, &request);
    tsm_buf_release(&request);
    tsm_buf_release(&text);
}

static void start(void)
{
    struct tsm_err err = {0};
    if (!mkdtemp(dir))
        abort();
    snprintf(socket_path, sizeof socket_path, "%s/socket", dir);
    tasks = tsm_tasks_new(0);
    struct tsm_data_node_options no = {
        .fs = &tsm_fs_posix,
        .dir = dir,
        .memory = 64 << 20,
        .flush_interval = 2 * TSM_SEC,
        .retention_interval = TSM_SEC,
        .continuous_interval = TSM_SEC,
        .query_memory = 64 << 20,
        .jobs = 2,
        .tasks = tasks,
    };
    struct tsm_http_options http = {
        .bind = "127.0.0.1:0", .socket_path = socket_path, .max_body = 1 << 20};
    struct tsm_api_options api = {
        .auth_enabled = true,
        .query_threads = 2,
        .query_memory = 64 << 20,
        .query_timeout = 2 * TSM_SEC,
    };
    if (tsm_data_node_open(&no, &node, &err) != TSM_OK ||
        tsm_api_start(&http, &api, tsm_data_node_service(node), NULL, &server, &err) != TSM_OK) {
        fprintf(stderr, "%s\n", err.msg);
        abort();
    }
    if (atexit(stop))
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static unsigned runs;
    struct choices c = {data, data + size};
    struct tsm_buf request = {0};
    if (!server)
        start();
    if (runs++ % PREPARE_EVERY == 0)
        prepare();
    bool local = choose(&c, 2) == 0;
    grammar_request(&request, &c);
    ask(local, &request);
    tsm_buf_release(&request);
    return 0;
}
