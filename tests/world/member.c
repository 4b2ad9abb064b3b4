/* tests/world/member.c: starting, stopping, killing and asking a simulated member. */
#include "member.h"

#include <snappy-c.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/time.h"
#include "backup/folder.h"
#include "cluster/routes/cluster_routes.h"
#include "cluster/data_node_impl.h"
#include "api/api.h"
#include "network.h"
#include "odd_snappy.h"
#include "process.h"
#include "proxy.h"
#include "query/change/change.h"
#include "raft/log.h"
#include "taker.h"

enum {
    MEMORY = 1 << 20,
    LOG_BYTES = 96 << 10,
    SEGMENT = 32 << 10,
    ENTRY_MOST = 4 << 10,
    PATIENCE_MS = 20000, /* of clients */
    GRACE_SECONDS = 10,
};

/* ---- the disk -------------------------------------------------------------------------------- */

/* The kernel gives files the time of its last tick. */
static int64_t on_call(void *ctx)
{
    enum { TICK_MS = 4 };
    (void)ctx;
    sim_enter_world();
    int64_t now = tsm_now();
    return now - now % (TICK_MS * TSM_MSEC);
}

/* Without power nobody goes on. */
static void on_called(void *ctx, bool was_sync)
{
    struct member *m = ctx;
    sim_leave_world();
    if (!sim_process_here())
        return;
    if (power_disk_is_off(m->disk)) {
        sim_network_hang_up(m->number);
        m->node = NULL; /* it goes with the process */
        sim_process_kill(sim_process_here());
    }
    if (was_sync)
        sim_sleep((int64_t)sim_below(2 * TSM_MSEC) + m->sync_time +
                  (m->slow_until > sim_now() ? m->slow_until - sim_now() : 0));
}

static const struct power_watch watch = {on_call, on_called};

/* ---- the program ----------------------------------------------------------------------------- */

uint64_t __real_tsm_entry_level_known(void);
uint64_t __wrap_tsm_entry_level_known(void);
uint64_t __wrap_tsm_entry_level_known(void)
{
    const struct sim_process *p = sim_process_here();
    const struct member *m = p ? sim_process_data(p) : NULL;
    return m && m->level ? m->level : __real_tsm_entry_level_known();
}

uint64_t __wrap_tsm_raft_random(const struct tsm_fs *fs);
uint64_t __wrap_tsm_raft_random(const struct tsm_fs *fs)
{
    (void)fs;
    return sim_random();
}

int __real_tsm_raft_log_open(const struct tsm_raft_log_options *opt, struct tsm_raft_log **l,
                             struct tsm_err *err);
int __wrap_tsm_raft_log_open(const struct tsm_raft_log_options *opt, struct tsm_raft_log **l,
                             struct tsm_err *err);
int __wrap_tsm_raft_log_open(const struct tsm_raft_log_options *opt, struct tsm_raft_log **l,
                             struct tsm_err *err)
{
    struct tsm_raft_log_options small = *opt;
    small.segment_bytes = SEGMENT;
    return __real_tsm_raft_log_open(&small, l, err);
}

/* A member may have another version of snappy, whose bytes differ. */
snappy_status __real_snappy_compress(const char *in, size_t n, char *out, size_t *len);
snappy_status __wrap_snappy_compress(const char *in, size_t n, char *out, size_t *len);
snappy_status __wrap_snappy_compress(const char *in, size_t n, char *out, size_t *len)
{
    const struct member *m = sim_process_here() ? sim_process_data(sim_process_here()) : NULL;
    return m && m->odd ? odd_snappy_compress(in, n, out, len)
                       : __real_snappy_compress(in, n, out, len);
}

/* A part of the points is written already when the disk fails. */
int __real_tsm_engine_write_to(struct tsm_engine *e, struct tsm_engine_policy *policy, int64_t now,
                               const struct tsm_points *batch, tsm_reject_fn *reject, void *ctx,
                               struct tsm_err *err);
int __wrap_tsm_engine_write_to(struct tsm_engine *e, struct tsm_engine_policy *policy, int64_t now,
                               const struct tsm_points *batch, tsm_reject_fn *reject, void *ctx,
                               struct tsm_err *err);
int __wrap_tsm_engine_write_to(struct tsm_engine *e, struct tsm_engine_policy *policy, int64_t now,
                               const struct tsm_points *batch, tsm_reject_fn *reject, void *ctx,
                               struct tsm_err *err)
{
    struct member *m = sim_process_data(sim_process_here());
    struct tsm_points part = *batch;
    if (!m->failures || !m->node)
        return __real_tsm_engine_write_to(e, policy, now, batch, reject, ctx, err);
    m->failures--;
    part.n = sim_below(batch->n + 1);
    int rc = __real_tsm_engine_write_to(e, policy, now, &part, reject, ctx, err);
    return rc == TSM_OK ? tsm_err_set(err, TSM_EIO, "the disk fails") : rc;
}

static void on_log(void *ctx, const char *message)
{
    struct member *m = ctx;
    if (m->talks)
        printf("%8.3f member %u: %s\n", (double)sim_now() / 1e9, m->number, message);
    if (!m->alarm[0] && !m->has_failed &&
        (strstr(message, "damage: ") || strstr(message, "lacks files")))
        snprintf(m->alarm, sizeof m->alarm, "%.199s", message);
    m->outdated |= strstr(message, "install a newer") != NULL;
    m->left_out |= strstr(message, "can join again with an empty directory") != NULL;
}

/* The API, for proxies and other groups. */
static int serve_http(struct member *m, struct tsm_data_node *node)
{
    struct tsm_routes *routes = tsm_alloc(sizeof *routes);
    *routes = tsm_cluster_routes(node);
    return member_serve(m, tsm_data_node_service(node), routes);
}

int member_serve(struct member *m, struct tsm_service *service, const struct tsm_routes *routes)
{
    char bind[8];
    snprintf(bind, sizeof bind, "m%u", m->number);
    struct tsm_http_options http = {.bind = bind, .threads = 1};
    struct tsm_api_options api = {.query_threads = 1, .query_memory = 4 << 20};
    return tsm_api_start(&http, &api, service, routes, &m->api, &m->err);
}

static void open_node(void *arg)
{
    struct member *m = arg;
    static char identity; /* the network is simulated */
    struct tsm_data_node *node;
    char address[24], url[24];
    struct tsm_buf join = {0};
    unsigned moves = sim_network_moves();
    snprintf(address, sizeof address, "%u.%u", m->number, moves);
    for (unsigned i = 0; i < m->listed && (m->bootstraps || moves); i++)
        tsm_buf_printf(&join, "%u.%u,", m->first + i, moves);
    if (m->join && !join.len)
        tsm_buf_printf(&join, "%u.%u", m->join, moves);
    struct tsm_data_node_options opt = {
        .fs = power_disk_fs(m->disk),
        .dir = m->alone       ? m->alone
               : m->unmounted ? "/unmounted"
                              : MEMBER_DIR,
        .memory = MEMORY,
        .log_bytes = LOG_BYTES,
        .entry_max = ENTRY_MOST,
        .flush_interval = 5 * TSM_SEC,
        .retention_interval = 5 * TSM_SEC,
        .compact_interval = 4 * TSM_SEC,
        .scrub_interval = 5 * TSM_SEC,
        .query_memory = 1 << 20,
        .jobs = 1,
        .address = m->alone ? NULL : address,
        .join = join.len && !m->alone ? tsm_buf_cstr(&join) : NULL,
        .expect = m->bootstraps ? m->listed : 0,
        .map = m->map,
        .url = url,
        .identity = m->alone ? NULL : (struct tsm_identity *)&identity,
        .log = on_log,
        .log_ctx = m,
    };
    snprintf(url, sizeof url, "http://m%u:8086", m->number);
    m->code = tsm_data_node_open(&opt, &node, &m->err);
    tsm_buf_release(&join);
    if (m->code == TSM_OK && m->map)
        m->code = serve_http(m, node);
    m->node = m->code == TSM_OK ? node : NULL;
    if (m->code != TSM_OK && m->talks)
        printf("%8.3f member %u does not start: %s\n", (double)sim_now() / 1e9, m->number,
               m->err.msg);
    sim_wake(m);
}

void member_init(struct member *m, unsigned number, unsigned join)
{
    *m = (struct member){.number = number, .disk = power_disk_new(), .join = join};
    power_disk_watch(m->disk, &watch, m);
    tsm_fs_make_dirs(power_disk_fs(m->disk), MEMBER_DIR, NULL);
}

void member_replace(struct member *m, unsigned join)
{
    struct power_disk *old = m->disk;
    m->disk = power_disk_new();
    m->machine++;
    m->join = join;
    power_disk_watch(m->disk, &watch, m);
    tsm_fs_make_dirs(power_disk_fs(m->disk), MEMBER_DIR, NULL);
    power_disk_free(old);
}

void member_start_alone(struct member *m, const char *dir)
{
    m->alone = dir;
    member_start(m);
}

void member_start(struct member *m)
{
    m->process = sim_process_new();
    sim_process_set_data(m->process, m);
    sim_process_set_place(m->process, m->number);
    sim_process_set_skew(m->process, m->skew);
    m->outdated = m->left_out = false;
    m->node = NULL;
    m->code = TSM_OK;
    m->starts++;
    m->serves = 0;
    m->late = (struct tsm_buf){0}; /* it was the process's */
    m->api = NULL;
    sim_spawn(m->process, m->is_proxy ? proxy_open : open_node, m);
}

void member_kill(struct member *m, bool power)
{
    if (!m->process)
        return;
    sim_network_hang_up(m->number);
    sim_process_kill(m->process);
    sim_process_free(m->process);
    m->process = NULL;
    m->node = NULL;
    m->stopped = false;
    m->stops_at = 0;
    sim_enter_world();
    if (power)
        power_disk_cut(m->disk, sim_random());
    else
        power_disk_kill(m->disk);
    sim_leave_world();
}

static void close_node(void *arg)
{
    struct member *m = arg;
    struct tsm_data_node *node = m->node;
    m->node = NULL;
    if (m->api)
        tsm_api_stop(m->api, GRACE_SECONDS * TSM_SEC);
    while (m->serves) /* no more requests come */
        sim_wait(m, TSM_SEC);
    tsm_data_node_close(node, &m->err);
    m->stopped = true;
}

void member_stop(struct member *m)
{
    if (!m->process || !m->node)
        return;
    m->stops_at = sim_now();
    sim_spawn(m->process, close_node, m);
}

void member_release(struct member *m)
{
    member_kill(m, false);
    power_disk_free(m->disk);
}

/* ---- requests -------------------------------------------------------------------------------- */

static struct request *all;

void request_finish(struct request *r, int code, const char *message)
{
    r->code = code;
    snprintf(r->message, sizeof r->message, "%.199s", message ? message : "");
    r->ended = sim_now();
    r->done = true;
    if (r->member->talks && r->kind >= REQUEST_FIND)
        printf("%8.3f member %u was asked (%d) about %s: %s %" PRId64 "\n", (double)sim_now() / 1e9,
               r->member->number, (int)r->kind, r->text, code == TSM_OK ? "done" : r->message,
               r->n ? r->values[0] : 0);
    sim_wake(r);
}

static void on_written(void *ctx, const struct tsm_write_result *result)
{
    struct request *r = ctx;
    r->rejected = result->rejected;
    request_finish(r, result->code, result->code == TSM_OK ? result->first_cause : result->message);
}

static void write_points(struct request *r, struct tsm_service *s)
{
    struct tsm_points points = {0};
    struct tsm_buf text = {0};
    struct tsm_line_options opt = {.unit = 1, .now = tsm_now()};
    tsm_buf_puts(&text, r->text);
    tsm_line_parse(tsm_buf_view(&text), &opt, &points, NULL, NULL);
    const struct tsm_write_to to = {
        .database = r->kind == REQUEST_WRITE_AGAIN ? TSM_STR("again") : TSM_STR("db"),
        .rp = tsm_str_of(r->kind == REQUEST_WRITE_SHORT ? "short" : "")};
    s->write(s->ctx, &to, &points, &text, on_written, r);
}

static void query(struct request *r, struct tsm_service *s)
{
    struct taker t;
    struct tsm_err err = {0};
    taker_init(&t, r);
    struct tsm_query_options opt = {
        .fs = power_disk_fs(r->member->disk),
        .backend = s->backend,
        .database = TSM_STR("db"),
        .now = tsm_now(),
        .jobs = 1,
        .memory = 4 << 20,
    };
    int rc = s->enter ? s->enter(s->ctx, TSM_STR(""), !r->weak, &err) : TSM_OK;
    if (rc == TSM_OK)
        rc = tsm_query_run(&opt, tsm_str_of(r->text), &t.sink, NULL, &err);
    request_finish(r, rc, t.error[0] ? t.error : err.msg);
}

static void change(struct request *r, struct tsm_service *s)
{
    struct tsm_err err = {0};
    struct tsm_change c = {
        .text = tsm_str_of(r->text), .now = tsm_now(), .database = TSM_STR("db")};
    int rc = s->backend->change(s->backend->ctx, &c, &err);
    request_finish(r, rc, err.msg);
}

static void find(struct request *r, struct tsm_data_node *n)
{
    struct tsm_raft_group_member members[TSM_RAFT_MEMBERS_MOST];
    size_t count = tsm_raft_group(n->raft, members, TSM_RAFT_MEMBERS_MOST);
    sim_enter_world();
    TSM_GROW(r->values, count + 1, r->cap);
    for (size_t i = 0; i < count; i++)
        if (strtoul(members[i].address, NULL, 10) == strtoul(r->text, NULL, 10))
            r->values[r->n++] = (int64_t)members[i].id;
    sim_leave_world();
    request_finish(r, TSM_OK, NULL);
}

static void change_member(struct request *r, struct tsm_data_node *n)
{
    struct tsm_err err = {0};
    uint64_t id = strtoull(r->text, NULL, 10);
    int rc = r->kind == REQUEST_LEAD
                 ? tsm_raft_transfer(n->raft, id, &err)
                 : tsm_raft_change_member(n->raft, id, NULL, TSM_RAFT_GONE, &err);
    request_finish(r, rc, err.msg);
}

/* As tsm-cluster backup does it. */
static void back_up(struct request *r, struct tsm_data_node *n)
{
    struct tsm_buf copy = {0};
    struct tsm_manifest list = {0};
    struct tsm_err err = {0};
    struct tsm_backup_run run = {.content.opt.fs = n->fs, .from = n->dir, .to = r->text};
    int rc = tsm_node_take_copy(n, &copy, &err);
    if (rc == TSM_OK) {
        rc = tsm_pin_copy(n->fs, n->dir, tsm_buf_view(&copy), &list, &err);
        tsm_copies_use(n->copies, tsm_get_be64(copy.data), true);
    }
    if (rc == TSM_OK)
        rc = tsm_backup_take(&run, &list, &err);
    tsm_manifest_release(&list);
    tsm_buf_release(&copy);
    request_finish(r, rc, err.msg);
}

static void serve(void *arg)
{
    struct request *r = arg;
    struct member *m = r->member;
    if (!m->node) {
        request_finish(r, TSM_EBUSY, "connection refused");
        return;
    }
    struct tsm_service *s = tsm_data_node_service(m->node);
    m->serves++;
    switch (r->kind) {
    case REQUEST_WRITE:
    case REQUEST_WRITE_SHORT:
    case REQUEST_WRITE_AGAIN:
        write_points(r, s);
        break;
    case REQUEST_READ:
        query(r, s);
        break;
    case REQUEST_CHANGE:
        change(r, s);
        break;
    case REQUEST_FIND:
        find(r, m->node);
        break;
    case REQUEST_REMOVE:
    case REQUEST_LEAD:
        change_member(r, m->node);
        break;
    case REQUEST_BACKUP:
        back_up(r, m->node);
    }
    m->serves--;
    sim_wake(m);
}

struct request *member_ask(struct member *m, enum request_kind kind, const char *text, bool weak)
{
    struct request *r = tsm_calloc(1, sizeof *r);
    struct sim_process *p = m->process;
    uint64_t starts = m->starts;
    int64_t until = sim_now() + PATIENCE_MS * TSM_MSEC;
    r->next = all;
    all = r;
    r->kind = kind;
    r->member = m;
    r->weak = weak;
    r->began = sim_now();
    snprintf(r->text, sizeof r->text, "%s", text);
    if (m->is_proxy) {
        proxy_ask(r);
        return r;
    }
    if (!p || !m->node) {
        request_finish(r, TSM_EBUSY, "connection refused");
        return r;
    }
    sim_spawn(p, serve, r);
    while (!r->done && m->process == p && m->starts == starts && sim_process_lives(p) &&
           sim_now() < until)
        sim_wait(r, 100 * TSM_MSEC);
    if (m->talks && sim_now() - r->began > TSM_SEC)
        printf("%8.3f member %u took %.3f s: %.30s: %s\n", (double)sim_now() / 1e9, m->number,
               (double)(sim_now() - r->began) / 1e9, r->text, r->message);
    if (r->done)
        return r;
    /* What comes later is not heard. */
    struct request *answer = tsm_alloc(sizeof *answer);
    *answer = *r;
    answer->next = all;
    answer->values = NULL;
    answer->n = answer->cap = 0;
    all = answer;
    request_finish(answer, TSM_EUNKNOWN, "no answer");
    answer->ended = INT64_MAX;
    return answer;
}

void requests_free(void)
{
    for (struct request *r; (r = all);) {
        all = r->next;
        tsm_free(r->values);
        tsm_free(r);
    }
}
