/*
 * tests/interop/http_server.c: the HTTP API over a data node, without a daemon around it:
 * http_server DIR [option=value]…
 *
 * Prints its port, and serves until its standard input ends; a byte of it is a reload. Options:
 * auth=1, secret=…, max_body=N, max_row_limit=N, socket=PATH, cert=FILE, key=FILE, log=1,
 * slow=NANOSECONDS, timeout=NANOSECONDS, threads=N, handshake=NANOSECONDS.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/num.h"
#include "base/time.h"
#include "cluster/data_node.h"
#include "api/api.h"
#include "page/page.h"

#include "base/banned.h"

static void on_log(void *ctx, const char *message)
{
    (void)ctx;
    fprintf(stderr, "%s\n", message);
}

static uint64_t number(const char *s)
{
    uint64_t v = 0;
    return tsm_parse_uint(tsm_str_of(s), &v) ? v : 0;
}

static void take(struct tsm_http_options *http, struct tsm_api_options *api, const char *arg)
{
    static const char *const names[] = {
        "auth", "secret", "max_body", "max_row_limit", "socket", "cert",      "key",
        "log",  "slow",   "timeout",  "threads",       "bind",   "handshake", "origins"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        size_t n = strlen(names[i]);
        if (strncmp(arg, names[i], n) != 0 || arg[n] != '=')
            continue;
        const char *v = arg + n + 1;
        switch (i) {
        case 0:
            api->auth_enabled = number(v) != 0;
            return;
        case 1:
            api->jwt_secret = v;
            return;
        case 2:
            http->max_body = number(v);
            return;
        case 3:
            api->max_row_limit = number(v);
            return;
        case 4:
            http->socket_path = v;
            return;
        case 5:
            http->tls_certificate = v;
            return;
        case 6:
            http->tls_key = v;
            return;
        case 7:
            api->log_requests = number(v) != 0;
            return;
        case 8:
            api->log_queries_after = (int64_t)number(v);
            return;
        case 9:
            api->query_timeout = (int64_t)number(v);
            return;
        case 10:
            http->threads = (unsigned)number(v);
            return;
        case 12:
            http->handshake_timeout = (int64_t)number(v);
            return;
        case 13:
            http->allow_origins = v;
            return;
        default:
            http->bind = v;
            return;
        }
    }
    fprintf(stderr, "unknown option %s\n", arg);
    exit(2);
}

int main(int argc, char **argv)
{
    struct tsm_err err = {0};
    struct tsm_data_node *node = NULL;
    struct tsm_api *server = NULL;
    struct tsm_routes page = tsm_page_routes(); /* must not change an answer of the API */
    struct tsm_http_options http = {.bind = "127.0.0.1:0", .max_body = 25000000, .log = on_log};
    struct tsm_api_options api = {.query_threads = 2, .query_memory = 512 << 20};
    if (argc < 2)
        return 2;
    for (int i = 2; i < argc; i++)
        take(&http, &api, argv[i]);
    struct tsm_data_node_options no = {
        .fs = &tsm_fs_posix,
        .dir = argv[1],
        .memory = 128 << 20,
        .flush_interval = 600 * TSM_SEC,
        .jobs = 2,
        .tasks = tsm_tasks_new(0),
        .log = on_log,
    };
    if (tsm_data_node_open(&no, &node, &err) != TSM_OK ||
        tsm_api_start(&http, &api, tsm_data_node_service(node), &page, &server, &err) != TSM_OK) {
        fprintf(stderr, "http_server: %s\n", err.msg);
        return 1;
    }
    printf("%u\n", tsm_api_port(server));
    fflush(stdout);
    char c;
    while (read(STDIN_FILENO, &c, 1) > 0)
        if (tsm_api_reload(server, &http, &api, &err) != TSM_OK)
            fprintf(stderr, "http_server: reload: %s\n", err.msg);
    tsm_api_stop(server, TSM_SEC);
    int rc = tsm_data_node_close(node, &err);
    if (rc != TSM_OK)
        fprintf(stderr, "http_server: %s\n", err.msg);
    tsm_tasks_free(no.tasks);
    return rc == TSM_OK ? 0 : 1;
}
