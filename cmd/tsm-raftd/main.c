/*
 * tsm-raftd: InfluxDB's HTTP API over a data directory, with a raft log as its write-ahead log.
 */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "addresses.h"
#include "base/alloc.h"
#include "base/time.h"
#include "cli/dense.h"
#include "cli/foreign.h"
#include "cli/influx_env.h"
#include "cli/away.h"
#include "cli/login.h"
#include "cli/running.h"
#include "cluster/routes/cluster_routes.h"
#include "cluster/data_node.h"
#include "influxql/extension.h"
#include "influxql/parser.h"
#include "meta/meta_db.h"
#include "net/api/api.h"
#include "net/backup/backup.h"
#include "net/client/credential.h"
#include "net/http/listen.h"
#include "net/inlet/monitor.h"
#include "net/inlet/udp.h"
#include "net/objects/objects.h"
#include "net/page/page.h"
#include "raft/identity.h"
#include "start.h"
#include "store/disk/data_dir.h"
#include "sys/changed.h"
#include "sys/machine.h"
#include "sys/owner.h"
#include "sys/socket_note.h"
#include "udp_options.h"
#include "base/banned.h"

enum {
    PENDING_SHARE = 8,     /* of the memory */
    SUBSCRIBER_SHARE = 16, /* for each queue */
    REST_MB = 16,
    GRACE_SECONDS = 10,
};

struct values {
    struct tsm_common common;
    const char *role, *bind, *socket, *page, *backup_bind, *address, *raft_bind, *cluster_key,
        *join, *map, *url, *raft_certificate, *raft_key, *raft_authority, *tls_certificate,
        *tls_key, *tls_min_version, *jwt_secret, *allow_origins, *pool_keys, *password_file, *dense;
    bool auth, ping_auth, metrics_auth, log_requests, flush;
    int64_t continuous_catch_up;
    int64_t flush_interval, retention_interval, continuous_interval, compact_interval,
        monitor_interval, scrub_interval, future_limit, store_timeout, query_timeout,
        log_queries_after, subscriber_timeout;
    uint64_t threads, max_connections, max_body, max_rows, query_memory, request_memory,
        max_queries, max_points, max_series, max_buckets, compact_io_limit, replicas, expect,
        store_io_limit, database_series;
    struct tsm_reserve reserve;
    struct udp_options udp;
};

/* main() fits those for memory to the machine. */
static struct values defaults = {
    .common = {.influxdb_version = "1.8",
               .data = "./tsm-data",
               .memory = (uint64_t)512 << 20,
               .pool_cache = TSM_POOL_CACHE_DEFAULT},
    .role = "data",
    .bind = "127.0.0.1:8086",
    .socket = "yes",
    .backup_bind = "127.0.0.1:8088",
    .udp = {.bind = "none", .database = "udp", .rp = "", .precision = "ns"},
    .page = "yes",
    .tls_min_version = "1.0",
    .reserve = TSM_RESERVE_DEFAULT,
    .flush_interval = 10 * TSM_MINUTE,
    .retention_interval = 30 * TSM_MINUTE,
    .continuous_interval = TSM_SEC,
    .continuous_catch_up = TSM_DAY,
    .compact_interval = TSM_HOUR,
    .scrub_interval = 7 * TSM_DAY,
    .subscriber_timeout = 10 * TSM_SEC,
    .store_timeout = 10 * TSM_MINUTE,
    .replicas = 2,
    .store_io_limit = (uint64_t)100 << 20,
    .max_connections = 2500,
    .max_body = 25000000,
    .query_memory = (uint64_t)512 << 20,
};

static struct values opt;

static const struct tsm_option options[] = {
    TSM_OPT_DATA(&opt.common),
    TSM_OPT_CONFIG(&opt.common),
    {0, "role", TSM_OPT_CHOICE, "ROLE",
     "data: a database; meta: only the map of a cluster; store: keeps finished files for others "
     "(default data)",
     "data meta store", NULL, &opt.role},
    {0, "bind", TSM_OPT_ADDRESS, "ADDRESS",
     "address for HTTP, as HOST:PORT or :PORT; none: no TCP (default 127.0.0.1:8086)", "none", NULL,
     &opt.bind},
    {0, "socket", TSM_OPT_CHOICE, "WHETHER",
     "also serve the Unix socket DIR/raftd.sock (default yes)", "yes no", NULL, &opt.socket},
    {0, "backup-bind", TSM_OPT_ADDRESS, "ADDRESS",
     "address for 'influxd backup -host' (default 127.0.0.1:8088)", "none", NULL, &opt.backup_bind},
    {0, "udp-bind", TSM_OPT_SEVERAL, "ADDRESS",
     "address for line protocol by UDP, e.g. :8089; may be repeated; none: no UDP (default none)",
     "none", NULL, &opt.udp.bind},
    {0, "udp-database", TSM_OPT_SEVERAL, "NAME",
     "database for UDP points; one, or one per address (default udp)", NULL, NULL,
     &opt.udp.database},
    {0, "udp-retention-policy", TSM_OPT_SEVERAL, "NAME",
     "retention policy for UDP points; one, or one per address (default: the database's default)",
     NULL, NULL, &opt.udp.rp},
    {0, "udp-precision", TSM_OPT_SEVERAL, "UNIT",
     "unit of UDP timestamps: ns, u, ms, s, m or h; one, or one per address (default ns)", NULL,
     NULL, &opt.udp.precision},
    {0, "page", TSM_OPT_CHOICE, "WHETHER", "serve a page for browsers at / (default yes)", "yes no",
     NULL, &opt.page},
    {0, "tls-certificate", TSM_OPT_STRING, "FILE", "serve HTTPS with this certificate (PEM)", NULL,
     NULL, &opt.tls_certificate},
    {0, "tls-key", TSM_OPT_STRING, "FILE", "the certificate's private key (PEM)", NULL, NULL,
     &opt.tls_key},
    {0, "tls-min-version", TSM_OPT_CHOICE, "VERSION",
     "oldest version of TLS for HTTPS clients (default 1.0)", "1.0 1.1 1.2 1.3", NULL,
     &opt.tls_min_version},
    TSM_OPT_CA_FILE(&opt.common),
    {0, "auth", TSM_OPT_FLAG, NULL, "requests over TCP need a user name and a password", NULL, NULL,
     &opt.auth},
    {0, "ping-auth", TSM_OPT_FLAG, NULL, "with --auth: /ping and /health need credentials, too",
     NULL, NULL, &opt.ping_auth},
    {0, "metrics-auth", TSM_OPT_FLAG, NULL,
     "with --auth: /metrics and /debug/vars need credentials, too", NULL, NULL, &opt.metrics_auth},
    {0, "jwt-secret", TSM_OPT_STRING, "TEXT",
     "accept JSON web tokens that are signed with this secret", NULL, "TSM_JWT_SECRET",
     &opt.jwt_secret},
    {0, "allow-origins", TSM_OPT_NAMES, "LIST",
     "origins of web pages that may change data, e.g. 'http://grafana:3000'; *: all "
     "(default: none)",
     NULL, NULL, &opt.allow_origins},
    {0, "threads", TSM_OPT_COUNT, "N", "threads that serve HTTP (default: usable CPUs)", "0..1024",
     NULL, &opt.threads},
    {0, "max-connections", TSM_OPT_COUNT, "N", "maximum connections at a time (default 2500)",
     "16..1000000", NULL, &opt.max_connections},
    {0, "max-body-size", TSM_OPT_SIZE, "SIZE",
     "largest body of a request; 0: no limit (default 25000000)", NULL, NULL, &opt.max_body},
    {0, "max-row-limit", TSM_OPT_COUNT, "N",
     "maximum rows in a response that is not chunked; 0: no limit (default 0)", NULL, NULL,
     &opt.max_rows},
    TSM_OPT_INFLUXDB_VERSION(&opt.common),
    {0, "query-memory", TSM_OPT_SIZE, "SIZE",
     "memory limit of one query (default 512M; less in a small cgroup)", "1M..", NULL,
     &opt.query_memory},
    {0, "request-memory", TSM_OPT_SIZE, "SIZE",
     "memory limit of all requests together: bodies, queries, responses; 0: twice --query-memory "
     "(default 0)",
     NULL, NULL, &opt.request_memory},
    {0, "query-timeout", TSM_OPT_DURATION, "INTERVAL",
     "longest time for a query; 0: no limit (default 0)", "0, 1ms..", NULL, &opt.query_timeout},
    TSM_OPT_POOL_CACHE(&opt.common),
    {0, "pool-keys", TSM_OPT_STRING, "FILE",
     "access keys for evicted files (default: ~/.aws/credentials, or AWS_* in the environment)",
     NULL, "AWS_SHARED_CREDENTIALS_FILE", &opt.pool_keys},
    {0, "max-concurrent-queries", TSM_OPT_COUNT, "N",
     "maximum queries at a time, others are refused; 0: others wait (default 0)", "0..1000000",
     NULL, &opt.max_queries},
    {0, "max-select-points", TSM_OPT_COUNT, "N",
     "maximum values that a SELECT may read; 0: no limit (default 0)", NULL, NULL, &opt.max_points},
    {0, "max-select-series", TSM_OPT_COUNT, "N",
     "maximum series that a SELECT may read; 0: no limit (default 0)", NULL, NULL, &opt.max_series},
    {0, "max-select-buckets", TSM_OPT_COUNT, "N",
     "maximum intervals of GROUP BY time(); 0: no limit (default 0)", NULL, NULL, &opt.max_buckets},
    {0, "log-queries-after", TSM_OPT_DURATION, "INTERVAL",
     "log queries that take longer; 0: none (default 0)", NULL, NULL, &opt.log_queries_after},
    {0, "log-requests", TSM_OPT_FLAG, NULL, "log every request", NULL, NULL, &opt.log_requests},
    {0, "flush-interval", TSM_OPT_DURATION, "INTERVAL",
     "how long points may wait until they are in TSM files (default 10m; 0s: no limit)",
     "0, 100ms..", NULL, &opt.flush_interval},
    {0, "retention-interval", TSM_OPT_DURATION, "INTERVAL",
     "how often to remove expired shards (default 30m; 0s: never)", "0, 100ms..", NULL,
     &opt.retention_interval},
    {0, "continuous-interval", TSM_OPT_DURATION, "INTERVAL",
     "how often to look for continuous queries that are due (default 1s; 0s: never)", "0, 100ms..",
     NULL, &opt.continuous_interval},
    {0, "continuous-catch-up", TSM_OPT_DURATION, "TIME",
     "how far back to catch up on missed runs of continuous queries (default 1d)", "0, 1s..", NULL,
     &opt.continuous_catch_up},
    {0, "compact-interval", TSM_OPT_DURATION, "INTERVAL",
     "longest time between compactions, as by tsm-compact (default 1h; 0s: never)", "0, 100ms..",
     NULL, &opt.compact_interval},
    TSM_OPT_DENSE(&opt.dense),
    {0, "compact-io-limit", TSM_OPT_SIZE, "SIZE",
     "write at most SIZE per second while compacting; 0: no limit (default 0)", "0, 1K..", NULL,
     &opt.compact_io_limit},
    {0, "scrub-interval", TSM_OPT_DURATION, "INTERVAL",
     "how often to read all files again, to find damage (default 7d; 0s: never)", "0, 1s..", NULL,
     &opt.scrub_interval},
    {0, "future-limit", TSM_OPT_DURATION, "TIME",
     "reject points that are further ahead of the clock (default 0s: no limit)", "0, 1s..", NULL,
     &opt.future_limit},
    {0, "max-series-per-database", TSM_OPT_COUNT, "N",
     "reject points of new series beyond N series; 0: no limit (default 0)", NULL, NULL,
     &opt.database_series},
    {0, "subscriber-timeout", TSM_OPT_DURATION, "TIME",
     "time limit of a request to a destination of a subscription (default 10s)", "1s..", NULL,
     &opt.subscriber_timeout},
    {0, "monitor-interval", TSM_OPT_DURATION, "INTERVAL",
     "how often to store the daemon's own metrics in the database _internal (default 0s: never)",
     "0, 1s..", NULL, &opt.monitor_interval},
    {0, "reserve", TSM_OPT_RESERVE, "SIZE",
     "free space to leave on the disk, e.g. 1G or 10% (default 256M or 5%, whichever is less)",
     NULL, NULL, &opt.reserve},
    {0, "raft-address", TSM_OPT_ADDRESS, "ADDRESS",
     "address of this node for the other members of its group, as HOST:PORT", NULL, NULL,
     &opt.address},
    {0, "raft-bind", TSM_OPT_ADDRESS, "ADDRESS",
     "listen for members here, e.g. :8090 (default: --raft-address)", NULL, NULL, &opt.raft_bind},
    {0, "cluster-key", TSM_OPT_STRING, "FILE",
     "file with the key that all members share, at least 32 bytes; a second line may hold another "
     "accepted key",
     NULL, NULL, &opt.cluster_key},
    {0, "raft-tls-certificate", TSM_OPT_STRING, "FILE",
     "certificate of this node for the other members, instead of the key (PEM)", NULL, NULL,
     &opt.raft_certificate},
    {0, "raft-tls-key", TSM_OPT_STRING, "FILE", "that certificate's private key (PEM)", NULL, NULL,
     &opt.raft_key},
    {0, "raft-tls-ca", TSM_OPT_STRING, "FILE",
     "certificate of the authority that signs for this group alone (PEM)", NULL, NULL,
     &opt.raft_authority},
    {0, "join", TSM_OPT_LIST, "ADDRESS",
     "raft addresses at which to look for the group, e.g. a:8090,b:8090; may include this node",
     NULL, NULL, &opt.join},
    {0, "bootstrap-expect", TSM_OPT_COUNT, "N",
     "the N nodes of --join create a group if none of them has one; 0: never (default 0)", "0..16",
     NULL, &opt.expect},
    {0, "map", TSM_OPT_LIST, "ADDRESS",
     "in a cluster of several groups: members of the metadata group, e.g. a:8086,b:8086; the same "
     "for all nodes",
     NULL, NULL, &opt.map},
    {0, "url", TSM_OPT_STRING, "URL",
     "with --map: where proxies and other groups reach this node (default: the host of "
     "--raft-address, the port of --bind)",
     NULL, NULL, &opt.url},
    {'u', "user", TSM_OPT_STRING, "NAME",
     "with --map: the administrator who enrols this node; the password is in $TSM_PASSWORD", NULL,
     "TSM_USER", &opt.common.user},
    TSM_OPT_PASSWORD_FILE(&opt.password_file),
    {0, "store-timeout", TSM_OPT_DURATION, "INTERVAL",
     "replicate a store's files to other stores after it is unreachable for this time "
     "(default 10m)",
     "1s..", NULL, &opt.store_timeout},
    {0, "replicas", TSM_OPT_COUNT, "N", "copies of each file in the stores (default 2)", "1..100",
     NULL, &opt.replicas},
    {0, "store-io-limit", TSM_OPT_SIZE, "SIZE",
     "copy at most SIZE per second between stores; 0: no limit (default 100M)", "0, 1K..", NULL,
     &opt.store_io_limit},
    {0, "flush", TSM_OPT_FLAG, NULL, "write all points of the log to TSM files, and exit", NULL,
     NULL, &opt.flush},
    TSM_OPT_JOBS(&opt.common),
    TSM_OPT_MEMORY(&opt.common, "64M.."),
    TSM_OPT_QUIET(&opt.common),
};

/* What a running daemon takes from its configuration when it gets SIGHUP. */
static const char *const reloaded[] = {
    "tls-certificate",   "tls-key",           "auth",           "ping-auth",
    "metrics-auth",      "jwt-secret",        "allow-origins",  "max-body-size",
    "max-row-limit",     "query-memory",      "request-memory", "query-timeout",
    "max-select-points", "max-select-series", "jobs",           "max-select-buckets",
    "log-queries-after", "log-requests",      "quiet",          "max-series-per-database",
    "tls-min-version",
};

static const struct tsm_program program = {
    .name = "tsm-raftd",
    .synopsis = "[OPTION]...",
    .summary = "Serve a data directory over InfluxDB 1.8's HTTP API. An acknowledged point is in\n"
               "the raft log, and fsynced.",
    .details = "signals: TERM and INT stop it cleanly, HUP reloads the configuration\n"
               "\n"
               "examples:\n"
               "  tsm-raftd -d /srv/tsm\n"
               "  tsm-raftd -c /etc/tsmkit/tsm-raftd.yaml\n"
               "  tsm-raftd --flush -d /srv/tsm\n"
               "\n"
               "exit status: 0 stopped cleanly, 1 failed, 2 usage error, 5 damage was found,\n"
               "75 another process holds the data directory\n",
    .options = options,
    .noptions = sizeof options / sizeof *options,
    .common = &opt.common,
};

/* ---- telling ---- */

#define say(...) tsm_running_say(&program, __VA_ARGS__)

static void log_line(void *ctx, const char *message)
{
    (void)ctx;
    say("%s", message);
}

/* ---- options ---- */

static bool serves_tcp(void)
{
    return *opt.bind && strcmp(opt.bind, "none") != 0;
}

static bool is_store(void)
{
    return strcmp(opt.role, "store") == 0;
}

static bool has_group(void)
{
    return !is_store() && (tsm_given(opt.cluster_key) || tsm_given(opt.raft_certificate));
}

/* What is wrong with the options as a whole; NULL: nothing. */
static const char *fault_of_options(void)
{
    if (!tsm_given(opt.tls_certificate) != !tsm_given(opt.tls_key))
        return "the options --tls-certificate and --tls-key belong together";
    if (!tsm_given(opt.raft_certificate) != !tsm_given(opt.raft_key) ||
        !tsm_given(opt.raft_certificate) != !tsm_given(opt.raft_authority))
        return "the options --raft-tls-certificate, --raft-tls-key and --raft-tls-ca belong "
               "together";
    if (has_group() && !tsm_given(opt.address) && !tsm_given(opt.raft_bind))
        return "the options --cluster-key and --raft-tls-certificate need --raft-address";
    if (tsm_given(opt.join) && !has_group())
        return "the option --join needs --cluster-key or --raft-tls-certificate";
    if (!serves_tcp() && (is_store() || strcmp(opt.socket, "no") == 0))
        return "with --bind none and --socket no, or --role store, there is nothing to serve";
    const char *fault = udp_options_read(&opt.udp, &opt.common.texts, &(struct tsm_udp_options){0});
    return fault ? fault : addresses_fault_of_join(tsm_given(opt.join), opt.expect);
}

static struct tsm_http_options http_options(const char *socket_path)
{
    return (struct tsm_http_options){
        .bind = serves_tcp() ? opt.bind : NULL,
        .socket_path = socket_path,
        .tls_certificate = tsm_given(opt.tls_certificate),
        .tls_key = tsm_given(opt.tls_key),
        .tls_min_version = opt.tls_min_version,
        .allow_origins = tsm_given(opt.allow_origins),
        .threads = (unsigned)opt.threads,
        .max_connections = opt.max_connections,
        .max_body = opt.max_body,
        .log = log_line,
    };
}

static struct tsm_udp *udp;

static struct tsm_identity *identity; /* NULL: it has no group */

static void more_metrics(void *listeners, struct tsm_buf *out)
{
    tsm_identity_metrics(identity, out);
    if (listeners)
        tsm_udp_metrics(listeners, out);
}

static struct tsm_api_options api_options(void)
{
    return (struct tsm_api_options){
        .metrics = more_metrics,
        .metrics_ctx = udp,
        .auth_enabled = opt.auth,
        .jwt_secret = tsm_given(opt.jwt_secret),
        .ping_auth = opt.ping_auth,
        .metrics_auth = opt.metrics_auth,
        .query_threads = tsm_jobs(&program),
        .max_row_limit = opt.max_rows,
        .query_memory = opt.query_memory,
        .query_timeout = opt.query_timeout,
        .max_queries = opt.max_queries,
        .max_select_points = opt.max_points,
        .max_select_series = opt.max_series,
        .max_select_buckets = opt.max_buckets,
        .log_queries_after = opt.log_queries_after,
        .log_requests = opt.log_requests,
        .dialect = tsm_dialect_of(opt.common.influxdb_version),
    };
}

static struct tsm_account requests; /* of all of them */
static struct tsm_away away;
static struct tsm_credential *credential; /* NULL: there is no map */

static void limit_requests(void)
{
    uint64_t limit = opt.request_memory ? opt.request_memory : 2 * opt.query_memory;
    atomic_store(&requests.limit, (size_t)limit);
}

/* They live as long as the program. */
static struct addresses own_addresses(void)
{
    static struct tsm_arena texts;
    struct addresses a = {.raft = tsm_given(opt.address),
                          .raft_bind = tsm_given(opt.raft_bind),
                          .url = tsm_given(opt.url),
                          .bind = opt.bind,
                          .https = tsm_given(opt.tls_certificate)};
    addresses_complete(&a, &texts);
    if (has_group() && a.raft != opt.address && !opt.common.quiet)
        say("members are told to call %s; --raft-address HOST:PORT sets another address", a.raft);
    return a;
}

static int find_login(struct tsm_data_node_options *o, struct tsm_err *err)
{
    struct tsm_credential_options c = {
        .fs = &tsm_fs_posix,
        .dir = opt.common.data,
        .holder = tsm_arena_printf(&opt.common.texts, "node %s",
                                   tsm_login_hide(&opt.common, o->url)),
        .log = log_line};
    int rc = tsm_login_find(&opt.common, opt.password_file, opt.map, &o->client, err);
    if (rc == TSM_OK && o->client.user && !opt.auth)
        say("without --auth everybody who reaches this node acts as user %s", o->client.user);
    if (rc == TSM_OK)
        rc = tsm_credential_open(&c, &credential, err);
    o->client.credential = credential;
    return rc;
}

static struct tsm_data_node_options node_options(struct tsm_tasks *tasks)
{
    size_t pending = opt.common.memory / PENDING_SHARE;
    struct addresses own = own_addresses();
    return (struct tsm_data_node_options){
        .fs = &away.fs,
        .dir = opt.common.data,
        .memory = opt.common.memory - pending - ((size_t)REST_MB << 20),
        .pending = pending,
        .flush_interval = opt.flush_interval,
        .retention_interval = opt.retention_interval,
        .continuous_interval = opt.continuous_interval,
        .continuous_catch_up = opt.continuous_catch_up,
        .query_memory = opt.query_memory,
        .compact_interval = opt.compact_interval,
        .scrub_interval = opt.scrub_interval,
        .future_limit = opt.future_limit,
        .max_series = opt.database_series,
        .subscriber_memory = opt.common.memory / SUBSCRIBER_SHARE,
        .subscriber_timeout = opt.subscriber_timeout,
        .ingress = tsm_dialect_of(opt.common.influxdb_version) == TSM_DIALECT_1_12,
        .compact_io_limit = opt.compact_io_limit,
        .dense = tsm_dense_option(opt.dense),
        .address = own.raft,
        .raft_bind = own.raft_bind,
        .expect = (unsigned)opt.expect,
        .join = tsm_given(opt.join),
        .map = tsm_given(opt.map),
        .map_only = strcmp(opt.role, "meta") == 0,
        .url = own.url,
        .identity = identity,
        .stores = {opt.store_timeout, (unsigned)opt.replicas, opt.store_io_limit,
                   tsm_given(opt.cluster_key), tsm_given(opt.jwt_secret)},
        .jobs = tsm_jobs(&program),
        .reserve = opt.reserve,
        .tasks = tasks,
        .requests = &requests,
        .log = log_line,
    };
}

/* ---- reading the certificate of HTTP again ---- */

static struct tsm_watched_certificate certificate = {&opt.tls_certificate, &opt.tls_key, {0}};

struct serving {
    struct tsm_api *server;     /* NULL: it is a store */
    struct tsm_objects *store;  /* or NULL */
    struct tsm_data_node *node; /* with the server */
    const char *socket_path;
};

static int take_options(void *ctx, struct tsm_err *err)
{
    const struct serving *s = ctx;
    struct tsm_http_options http = http_options(s->socket_path);
    struct tsm_api_options api = api_options();
    tsm_watch_certificate(&certificate);
    int rc = s->store ? tsm_objects_reload(s->store, &http, err)
                      : tsm_api_reload(s->server, &http, &api, err);
    if (rc == TSM_OK && s->node)
        rc = tsm_data_node_limit_series(s->node, opt.database_series, err);
    if (rc == TSM_OK)
        limit_requests();
    return rc;
}

/* ---- reading the configuration again ---- */

/* A file that somebody is just writing may lack any line, so nobody is let in by that. NULL: nobody
 * is. */
static const char *weakened(const struct values *before)
{
    if (before->auth && !opt.auth)
        return "option --auth: it takes a restart to switch it off";
    if (before->ping_auth && !opt.ping_auth)
        return "option --ping-auth: it takes a restart to switch it off";
    if (before->metrics_auth && !opt.metrics_auth)
        return "option --metrics-auth: it takes a restart to switch it off";
    return NULL;
}

static const char *fault_of_change(const void *before)
{
    const char *fault = fault_of_options();
    return fault ? fault : weakened(before);
}

/* ---- the work ---- */

static int failure(const struct tsm_err *err, int rc)
{
    tsm_complain(&program, "%s", err->msg);
    return tsm_exit_status(rc);
}

static int close_node(struct tsm_data_node *node, int status)
{
    struct tsm_err err = {0};
    int rc = tsm_data_node_close(node, &err);
    if (rc == TSM_OK)
        return status;
    say("%s", err.msg);
    say("not everything is in files; what was acknowledged is in the log, the next start takes it "
        "from "
        "there");
    return TSM_EXIT_FAILED;
}

/* Makes the directory, and goes on as its owner, also when root runs this. */
static int become_owner(const char *dir, struct tsm_err *err)
{
    char name[64];
    bool changed = false;
    int rc = tsm_fs_make_dirs(&tsm_fs_posix, dir, err);
    if (rc == TSM_OK)
        rc = tsm_become_owner(dir, &changed, name, sizeof name, err);
    if (changed && !opt.common.quiet)
        say("%s belongs to user %s: going on as that one", dir, name);
    return rc;
}

static int open_node(struct tsm_data_node_options *o, struct tsm_data_node **node,
                     struct tsm_err *err)
{
    int rc = o->map ? find_login(o, err) : TSM_OK;
    if (rc == TSM_OK)
        rc = become_owner(o->dir, err);
    if (rc != TSM_OK)
        return rc;
    return opt.flush ? tsm_data_node_open(o, node, err) : start_node(&program, o, node, err);
}

static void warn_of_extension(struct tsm_str database, const struct tsm_continuous *c)
{
    struct tsm_ast ast;
    const char *form = NULL;
    if (tsm_parse_query(c->query, &ast, NULL) == TSM_OK && ast.nstatements == 1 &&
        ast.statements->kind == TSM_STATEMENT_CREATE_CONTINUOUS_QUERY)
        form = tsm_select_extension(ast.statements->u.continuous.select);
    tsm_ast_release(&ast);
    if (!form)
        return;
    struct tsm_buf name = {0};
    tsm_quote_ident(&name, c->name);
    tsm_buf_puts(&name, " ON ");
    tsm_quote_ident(&name, database);
    say("warning: influxd cannot run the continuous query %s: it has %s", tsm_buf_cstr(&name),
        form);
    tsm_buf_release(&name);
}

/* For the way back to influxd. It is only advice, so a meta.db that cannot be read is no error. */
static void warn_of_extensions(void)
{
    struct tsm_meta m = {0};
    if (tsm_meta_load(&tsm_fs_posix, opt.common.data, &m, NULL) == TSM_OK)
        for (size_t i = 0; i < m.ndatabases; i++)
            for (size_t k = 0; k < m.databases[i].ncontinuous; k++)
                warn_of_extension(m.databases[i].name, &m.databases[i].continuous[k]);
    tsm_meta_release(&m);
}

static int flush_log(void)
{
    struct tsm_err err = {0};
    struct tsm_data_node *node = NULL;
    int rc = tsm_fs_exists(&tsm_fs_posix, opt.common.data)
                 ? tsm_data_unflushed(&tsm_fs_posix, opt.common.data, &err)
                 : tsm_err_set(&err, TSM_ENOTFOUND, "data directory '%s' does not exist",
                               opt.common.data);
    if (rc == TSM_OK && !opt.common.quiet)
        say("%s: everything is in files", opt.common.data);
    if (rc != TSM_EUNFLUSHED)
        return rc == TSM_OK ? TSM_EXIT_OK : failure(&err, rc);
    struct tsm_data_node_options o = node_options(NULL);
    o.retention_interval = o.continuous_interval = o.compact_interval = o.scrub_interval = 0;
    o.stores.timeout = 0;
    o.max_series = 0;
    rc = open_node(&o, &node, &err);
    return rc == TSM_OK ? close_node(node, TSM_EXIT_OK) : failure(&err, rc);
}

/* --flush */
static int flush(void)
{
    int status = flush_log();
    if (status == TSM_EXIT_OK && !opt.common.quiet)
        warn_of_extensions(); /* now meta.db has those that were only in the log */
    return status;
}

/* bind is NULL when only the socket at path serves, or nothing does. */
static void say_ready(const char *bind, const char *path, unsigned port, int64_t began)
{
    double seconds = (double)(tsm_monotonic() - began) / 1e9;
    const char *colon = bind ? strrchr(bind, ':') : NULL;
    if (bind)
        say("%s: ready on %.*s:%u after %.3f s", opt.common.data,
            (int)(colon ? colon - bind : (long)strlen(bind)), bind, port, seconds);
    else
        say("%s: ready on %s after %.3f s", opt.common.data, path ? path : "nothing", seconds);
}

/* Another daemon on this machine may have the port: then there are no backups by it. */
static struct tsm_backup *start_backup(struct tsm_service *service)
{
    struct tsm_err err;
    struct tsm_backup_options o = {
        .fs = &tsm_fs_posix, .dir = opt.common.data, .service = service, .log = log_line};
    if (!*opt.backup_bind || strcmp(opt.backup_bind, "none") == 0)
        return NULL;
    if (tsm_listen_tcp(opt.backup_bind, &o.sockets, &err) == TSM_OK) {
        if (opt.auth && !tsm_listening_on_loopback(&o.sockets))
            say("warning: --auth does not protect the backup port %s: whoever reaches it can read "
                "all data; use --backup-bind 127.0.0.1:8088 or none",
                opt.backup_bind);
        return tsm_backup_start(&o);
    }
    if (!opt.common.quiet)
        say("no port for influxd backup: %s", err.msg);
    return NULL;
}

static int start_udp(const struct tsm_service *service, struct tsm_arena *texts,
                     struct tsm_err *err)
{
    struct tsm_udp_options o = {.service = service, .log = log_line};
    (void)udp_options_read(&opt.udp, texts, &o); /* they have been checked */
    return tsm_udp_start(&o, &udp, err);
}

/* The daemon is ready. */
static void wait_for_end(struct serving *serving, int argc, char **argv)
{
    struct tsm_running running = {.program = &program,
                                  .argc = argc,
                                  .argv = argv,
                                  .values = &opt,
                                  .defaults = &defaults,
                                  .size = sizeof opt,
                                  .reloaded = reloaded,
                                  .nreloaded = sizeof reloaded / sizeof *reloaded,
                                  .fault = fault_of_change,
                                  .take = take_options,
                                  .certificate = &certificate,
                                  .ctx = serving};
    tsm_running_notify("READY=1");
    tsm_running_wait(&running);
}

static int run(int argc, char **argv)
{
    struct tsm_err err = {0};
    struct tsm_data_node *node = NULL;
    struct tsm_api *server;
    struct tsm_tasks *tasks = tsm_tasks_new(opt.max_queries);
    struct tsm_data_node_options o = node_options(tasks);
    int64_t began = tsm_monotonic();
    int status = TSM_EXIT_OK;
    struct tsm_sockets tcp = {0};
    limit_requests();
    int rc = TSM_OK;
    /* The port comes first: without it the directory is not touched. Clients that come now wait. */
    if (serves_tcp())
        rc = tsm_listen_tcp(opt.bind, &tcp, &err);
    if (rc == TSM_OK)
        rc = open_node(&o, &node, &err);
    if (rc != TSM_OK || !node) {
        tsm_tasks_free(tasks);
        return rc == TSM_OK ? TSM_EXIT_OK : failure(&err, rc);
    }
    char *path = strcmp(opt.socket, "yes") == 0 ? tsm_path_socket(opt.common.data) : NULL;
    struct tsm_service *service = tsm_data_node_service(node);
    struct tsm_arena udp_texts = {0};
    struct tsm_http_options http = http_options(path);
    struct tsm_routes page = tsm_page_routes(), cluster = tsm_cluster_routes(node);
    cluster.next = strcmp(opt.page, "yes") == 0 ? &page : NULL;
    http.tcp = tcp;
    tsm_watch_certificate(&certificate);
    rc = start_udp(service, &udp_texts, &err);
    struct tsm_api_options api = api_options();
    if (rc == TSM_OK)
        rc = tsm_api_start(&http, &api, service, &cluster, &server, &err);
    if (rc == TSM_OK) {
        char *actual = path ? tsm_socket_note_follow(path) : NULL;
        if (!opt.common.quiet)
            say_ready(http.bind, actual && tsm_fs_exists(&tsm_fs_posix, actual) ? actual : NULL,
                      tsm_api_port(server), began);
        tsm_free(actual);
        struct tsm_backup *backup = start_backup(service);
        struct tsm_monitor *monitor = opt.monitor_interval
                                          ? tsm_monitor_start(opt.monitor_interval, server, service,
                                                              log_line, NULL)
                                          : NULL;
        wait_for_end(&(struct serving){.server = server, .node = node, .socket_path = path}, argc,
                     argv);
        tsm_monitor_stop(monitor);
        tsm_backup_stop(backup);
        tsm_udp_stop(udp); /* its last points may be routed through the server */
        tsm_api_stop(server, GRACE_SECONDS * TSM_SEC);
    } else {
        status = failure(&err, rc);
    }
    tsm_udp_free(udp);
    tsm_arena_release(&udp_texts);
    status = close_node(node, status);
    tsm_tasks_free(tasks);
    tsm_free(path);
    if (status == TSM_EXIT_OK && !opt.common.quiet)
        say("stopped; everything is in files");
    return status;
}

/* --role store */
static int run_store(int argc, char **argv)
{
    struct tsm_err err = {0};
    struct tsm_objects *store;
    struct tsm_http_options http = http_options(NULL);
    struct tsm_objects_options o = {
        .fs = &tsm_fs_posix,
        .dir = opt.common.data,
        .reserve = opt.reserve,
        .scrub_interval = opt.scrub_interval,
        .secret = tsm_given(opt.jwt_secret),
        .secret_file = tsm_given(opt.cluster_key),
    };
    int64_t began = tsm_monotonic();
    int rc = become_owner(opt.common.data, &err);
    if (rc == TSM_OK)
        rc = tsm_objects_start(&http, &o, &store, &err);
    if (rc != TSM_OK)
        return failure(&err, rc);
    if (!opt.common.quiet)
        say_ready(http.bind, NULL, tsm_objects_port(store), began);
    tsm_watch_certificate(&certificate);
    wait_for_end(&(struct serving){.store = store}, argc, argv);
    tsm_objects_stop(store, GRACE_SECONDS * TSM_SEC);
    return TSM_EXIT_OK;
}

int main(int argc, char **argv)
{
    tsm_program_start();
    /* Requests may hold three times the memory of a query: a quarter of the cgroup stays free. */
    bool tight = tsm_memory_fit(&defaults.common.memory, 4, 64);
    tight |= tsm_memory_fit(&defaults.query_memory, 6, 16);
    opt = defaults;
    int first = tsm_options_parse(&program, argc, argv);
    if (first < argc)
        tsm_usage(&program, "unexpected operand '%s'", argv[first]);
    const char *fault = fault_of_options();
    if (fault)
        tsm_usage(&program, "%s", fault);
    tsm_foreign_refuse(&program, opt.common.data);
    tsm_influx_env_warn(&program);
    tsm_running_start();
    if (tight)
        tsm_running_say_memory(&program, opt.query_memory);
    /* Large pieces of memory go back to the system when freed. Those of writes are used again
     * instead (net/api/spares.h). */
    mallopt(M_MMAP_THRESHOLD, 1 << 20);
    mallopt(M_TRIM_THRESHOLD, 32 << 20);
    struct tsm_identity_files files = {tsm_given(opt.cluster_key), tsm_given(opt.raft_certificate),
                                       tsm_given(opt.raft_key), tsm_given(opt.raft_authority)};
    struct tsm_err err = {0};
    int rc = has_group() ? tsm_identity_load(&files, log_line, NULL, &identity, &err) : TSM_OK;
    if (rc != TSM_OK)
        return failure(&err, rc);
    if (tsm_given(opt.pool_keys))
        setenv("AWS_SHARED_CREDENTIALS_FILE", opt.pool_keys, 1);
    tsm_away_start(&away, opt.common.data, opt.common.pool_cache);
    int status = is_store() ? run_store(argc, argv) : opt.flush ? flush() : run(argc, argv);
    tsm_away_end(&away);
    tsm_credential_close(credential);
    tsm_identity_free(identity);
    return status;
}
