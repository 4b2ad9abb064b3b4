/* tests/world/proxy.c: the program of tsm-proxy on a simulated machine, and its clients. */
#include "proxy.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/time.h"
#include "client/remote_query.h"
#include "process.h"
#include "proxy/core.h"
#include "taker.h"

enum {
    SPOOL = 1 << 20,
    PENDING = 1 << 18,
    PATIENCE_SECONDS = 20, /* of clients */
};

static void on_log(void *ctx, const char *message)
{
    const struct member *m = ctx;
    if (m->talks)
        printf("%8.3f proxy %u: %s\n", (double)sim_now() / 1e9, m->number, message);
}

void proxy_open(void *member)
{
    struct member *m = member;
    struct tsm_proxy *proxy;
    struct tsm_proxy_options opt = {
        .fs = power_disk_fs(m->disk),
        .dir = MEMBER_DIR,
        .cluster = m->map,
        .spool_size = SPOOL,
        .pending = PENDING,
        .tasks = tsm_tasks_new(0),
        .log = on_log,
        .log_ctx = m,
    };
    m->code = tsm_proxy_open(&opt, &proxy, &m->err);
    if (m->code == TSM_OK)
        m->code = member_serve(m, &proxy->service, &proxy->routes);
}

/* ---- clients --------------------------------------------------------------------------------- */

/* What a status says: 503: nothing was done; 500, 504: nobody can tell. */
static int code_of(long status)
{
    return status / 100 == 2   ? TSM_OK
           : status == 503     ? TSM_EBUSY
           : status / 100 == 5 ? TSM_EUNKNOWN
                               : TSM_EQUERY;
}

static void write_lines(struct request *r, struct tsm_client *c)
{
    struct tsm_err err = {0};
    struct tsm_buf text = {0};
    struct tsm_client_parameter all[] = {{"db", TSM_STR("db")}, {"consistency", TSM_STR("any")}};
    struct tsm_client_request q = {.path = "/write",
                                   .parameters = all,
                                   .nparameters = r->weak ? 2 : 1,
                                   .body = tsm_str_of(r->text)};
    struct tsm_response head;
    int rc = tsm_client_do(c, &q, &head, &text, &err);
    if (rc == TSM_OK)
        rc = code_of(head.status);
    else
        tsm_buf_puts(&text, err.msg);
    request_finish(r, rc, tsm_buf_cstr(&text));
    tsm_buf_release(&text);
}

static void query(struct request *r, struct tsm_client *c)
{
    struct taker t;
    struct tsm_err err = {0};
    struct tsm_remote_query q = {.text = tsm_str_of(r->text), .database = TSM_STR("db")};
    uint64_t rows;
    taker_init(&t, r);
    int rc = tsm_remote_query_run(c, &q, &t.sink, &rows, &err);
    request_finish(r, rc, t.error[0] ? t.error : err.msg);
}

void proxy_ask(struct request *r)
{
    struct tsm_client *c;
    struct tsm_err err = {0};
    char url[24];
    snprintf(url, sizeof url, "http://m%u:8086", r->member->number);
    struct tsm_client_options opt = {.url = url, .timeout = PATIENCE_SECONDS * TSM_SEC};
    if (tsm_client_new(&opt, &c, &err) != TSM_OK) {
        request_finish(r, TSM_EBUSY, err.msg);
        return;
    }
    if (r->kind == REQUEST_WRITE)
        write_lines(r, c);
    else
        query(r, c);
    tsm_client_free(c);
    if (r->member->talks)
        printf("%8.3f to %.3f proxy %u: %.24s: %d %s %" PRId64 "\n", (double)r->began / 1e9,
               (double)r->ended / 1e9, r->member->number, r->text, r->code, r->message,
               r->n ? r->values[0] : 0);
}
