/* cli/influx_keys.c: lists the keys of influxdb.conf. docs/migration.md describes them. */
#include "cli/influx_keys.h"

#include <ctype.h>

#include "base/banned.h"

#define KEY(name, use, type, initial, option, advice)                      \
    {                                                                      \
        name, TSM_INFLUX_##use, TSM_INFLUX_##type, initial, option, advice \
    }
#define TUNES(name) KEY(name, TUNES, ANY, "", NULL, NULL)
#define TUNES_LIKE(name, option) KEY(name, TUNES, ANY, "", option, NULL)
#define MAPS(name, type, initial, option) KEY(name, MAPS, type, initial, option, NULL)
#define RULE(name, type, initial, option) KEY(name, RULE, type, initial, option, NULL)
#define WARNS(name, type, initial, advice) KEY(name, WARNS, type, initial, NULL, advice)

static const struct tsm_influx_key top[] = {
    MAPS("bind-address", TEXT, "127.0.0.1:8088", "backup-bind"),
    TUNES("reporting-disabled"),
    TUNES("reporting-enabled"),
};

static const struct tsm_influx_key meta[] = {
    RULE("dir", TEXT, "", "meta-dir"),
    WARNS("retention-autocreate", BOOL, "true",
          "CREATE DATABASE without WITH makes the policy autogen"),
    TUNES("logging-enabled"),
};

static const struct tsm_influx_key data[] = {
    RULE("dir", TEXT, "", "data-dir"),
    RULE("wal-dir", TEXT, "", "wal-dir"),
    MAPS("index-version", TEXT, "inmem", "index-version"),
    RULE("max-series-per-database", INT, "1000000", "max-series-per-database"),
    RULE("max-values-per-tag", INT, "100000", NULL),
    WARNS("validate-keys", BOOL, "false", "names with unprintable characters are accepted"),
    RULE("skip-field-size-validation", BOOL, "false", NULL),
    RULE("ingress-metric-by-measurement-enabled", BOOL, "false", NULL),
    WARNS("ingress-metric-by-login-enabled", BOOL, "false", "writes are not counted by user"),
    TUNES_LIKE("cache-max-memory-size", "memory"),
    TUNES_LIKE("cache-snapshot-write-cold-duration", "flush-interval"),
    TUNES_LIKE("compact-throughput", "compact-io-limit"),
    TUNES("engine"),
    TUNES("wal-fsync-delay"),
    TUNES("query-log-enabled"),
    TUNES("cache-snapshot-memory-size"),
    TUNES("compact-full-write-cold-duration"),
    TUNES("compact-throughput-burst"),
    TUNES("max-concurrent-compactions"),
    TUNES("max-concurrent-optimized-compactions"),
    TUNES("max-concurrent-deletes"),
    TUNES("max-index-log-file-size"),
    TUNES("trace-logging-enabled"),
    TUNES("tsm-use-madv-willneed"),
    TUNES("series-id-set-cache-size"),
    TUNES("series-file-max-concurrent-snapshot-compactions"),
    TUNES("strict-error-handling"),
    TUNES("aggressive-points-per-block"),
    TUNES("tar-stream-buffer-size"),
};

static const struct tsm_influx_key coordinator[] = {
    MAPS("max-concurrent-queries", INT, "0", "max-concurrent-queries"),
    MAPS("query-timeout", DURATION, "0", "query-timeout"),
    MAPS("log-queries-after", DURATION, "0", "log-queries-after"),
    MAPS("max-select-point", INT, "0", "max-select-points"),
    MAPS("max-select-series", INT, "0", "max-select-series"),
    MAPS("max-select-buckets", INT, "0", "max-select-buckets"),
    TUNES("write-timeout"),
    TUNES("termination-query-log"),
    TUNES("log-timedout-queries"),
};

static const struct tsm_influx_key retention[] = {
    RULE("enabled", BOOL, "true", "retention-interval"),
    RULE("check-interval", DURATION, "30m", "retention-interval"),
};

static const struct tsm_influx_key shard_precreation[] = {
    TUNES("enabled"),
    TUNES("check-interval"),
    TUNES("advance-period"),
};

static const struct tsm_influx_key monitor[] = {
    RULE("store-enabled", BOOL, "true", "monitor-interval"),
    RULE("store-interval", DURATION, "10s", "monitor-interval"),
    WARNS("store-database", TEXT, "_internal", "statistics go to the database _internal"),
};

static const struct tsm_influx_key subscriber[] = {
    MAPS("enabled", BOOL, "true", "subscriptions"),
    MAPS("http-timeout", DURATION, "30s", "subscriber-timeout"),
    RULE("ca-certs", TEXT, "", "ca-file"),
    RULE("insecure-skip-verify", BOOL, "false", NULL),
    TUNES("write-concurrency"),
    TUNES("write-buffer-size"),
    TUNES("total-buffer-bytes"),
};

static const struct tsm_influx_key http[] = {
    RULE("enabled", BOOL, "true", "bind"),
    RULE("bind-address", TEXT, ":8086", "bind"),
    MAPS("auth-enabled", BOOL, "false", "auth"),
    MAPS("ping-auth-enabled", BOOL, "false", "ping-auth"),
    RULE("pprof-auth-enabled", BOOL, "false", "metrics-auth"),
    MAPS("shared-secret", TEXT, "", "jwt-secret"),
    RULE("https-enabled", BOOL, "false", "tls-certificate"),
    RULE("https-certificate", TEXT, "/etc/ssl/influxdb.pem", "tls-certificate"),
    RULE("https-private-key", TEXT, "", "tls-key"),
    MAPS("log-enabled", BOOL, "true", "log-requests"),
    MAPS("max-body-size", INT, "25000000", "max-body-size"),
    MAPS("max-row-limit", INT, "0", "max-row-limit"),
    RULE("max-connection-limit", INT, "0", "max-connections"),
    RULE("unix-socket-enabled", BOOL, "false", "socket"),
    WARNS("flux-enabled", BOOL, "false", "Flux queries are refused; use InfluxQL"),
    WARNS("realm", TEXT, "InfluxDB", "the realm is InfluxDB"),
    WARNS("headers", TABLE, "", "let a reverse proxy add these headers"),
    WARNS("access-log-path", TEXT, "", "requests are logged on standard error"),
    WARNS("access-log-status-filters", LIST, "", "log-enabled logs all requests"),
    WARNS("suppress-write-log", BOOL, "false", "log-enabled logs all requests"),
    WARNS("user-query-bytes-enabled", BOOL, "false", "responses are not counted by user"),
    TUNES("prom-read-auth-enabled"),
    TUNES("write-tracing"),
    TUNES("pprof-enabled"),
    TUNES("debug-pprof-enabled"),
    TUNES("flux-log-enabled"),
    TUNES("flux-testing"),
    TUNES("https-insecure-certificate"),
    TUNES("bind-socket"),
    TUNES("unix-socket-group"),
    TUNES("unix-socket-permissions"),
    TUNES("max-concurrent-write-limit"),
    TUNES("max-enqueued-write-limit"),
    TUNES("enqueued-write-timeout"),
};

static const struct tsm_influx_key tls[] = {
    RULE("min-version", TEXT, "", "tls-min-version"),
    RULE("max-version", TEXT, "", NULL),
    RULE("ciphers", LIST, "", NULL),
};

static const struct tsm_influx_key logging[] = {
    WARNS("format", TEXT, "auto", "the log is plain text"),
    TUNES("level"),
    TUNES("suppress-logo"),
};

static const struct tsm_influx_key continuous_queries[] = {
    RULE("enabled", BOOL, "true", "continuous-interval"),
    RULE("run-interval", DURATION, "1s", "continuous-interval"),
    WARNS("query-stats-enabled", BOOL, "false", "the measurement cq_query is not written"),
    TUNES("log-enabled"),
};

static const struct tsm_influx_key ifql[] = {
    WARNS("enabled", BOOL, "false", "there is no IFQL service; use InfluxQL"),
    TUNES("log-enabled"),
    TUNES("bind-address"),
};

static const struct tsm_influx_key flux_controller[] = {
    TUNES("query-concurrency"),      TUNES("query-initial-memory-bytes"),
    TUNES("query-max-memory-bytes"), TUNES("total-max-memory-bytes"),
    TUNES("query-queue-size"),
};

static const struct tsm_influx_key udp[] = {
    RULE("enabled", BOOL, "false", "udp-bind"),
    MAPS("bind-address", TEXT, ":8089", "udp-bind"),
    MAPS("database", TEXT, "udp", "udp-database"),
    MAPS("retention-policy", TEXT, "", "udp-retention-policy"),
    MAPS("precision", TEXT, "", "udp-precision"),
    TUNES("batch-size"),
    TUNES("batch-pending"),
    TUNES("batch-timeout"),
    TUNES("read-buffer"),
    TUNES("writers"),
};

static const struct tsm_influx_key graphite[] = {
    RULE("enabled", BOOL, "false", "graphite-bind"),
    MAPS("bind-address", TEXT, ":2003", "graphite-bind"),
    MAPS("database", TEXT, "graphite", "graphite-database"),
    MAPS("retention-policy", TEXT, "", "graphite-retention-policy"),
    MAPS("protocol", TEXT, "tcp", "graphite-protocol"),
    MAPS("separator", TEXT, ".", "graphite-separator"),
    MAPS("templates", LIST, "", "graphite-template"),
    MAPS("tags", LIST, "", "graphite-tag"),
    TUNES("batch-size"),
    TUNES("batch-pending"),
    TUNES("batch-timeout"),
    TUNES("consistency-level"),
    TUNES("udp-read-buffer"),
};

static const struct tsm_influx_key collectd[] = {
    RULE("enabled", BOOL, "false", "collectd-bind"),
    MAPS("bind-address", TEXT, ":25826", "collectd-bind"),
    MAPS("database", TEXT, "collectd", "collectd-database"),
    MAPS("retention-policy", TEXT, "", "collectd-retention-policy"),
    MAPS("typesdb", TEXT, "/usr/share/collectd/types.db", "collectd-typesdb"),
    MAPS("security-level", TEXT, "none", "collectd-security-level"),
    MAPS("auth-file", TEXT, "/etc/collectd/auth_file", "collectd-auth-file"),
    MAPS("parse-multivalue-plugin", TEXT, "split", "collectd-parse-multivalue-plugin"),
    TUNES("batch-size"),
    TUNES("batch-pending"),
    TUNES("batch-timeout"),
    TUNES("read-buffer"),
};

static const struct tsm_influx_key opentsdb[] = {
    RULE("enabled", BOOL, "false", "opentsdb-bind"),
    MAPS("bind-address", TEXT, ":4242", "opentsdb-bind"),
    MAPS("database", TEXT, "opentsdb", "opentsdb-database"),
    MAPS("retention-policy", TEXT, "", "opentsdb-retention-policy"),
    RULE("tls-enabled", BOOL, "false", "opentsdb-tls-certificate"),
    MAPS("certificate", TEXT, "/etc/ssl/influxdb.pem", "opentsdb-tls-certificate"),
    MAPS("private-key", TEXT, "", "opentsdb-tls-key"),
    TUNES("consistency-level"),
    TUNES("insecure-certificate"),
    TUNES("batch-size"),
    TUNES("batch-pending"),
    TUNES("batch-timeout"),
    TUNES("log-point-errors"),
};

#define KEYS(keys) keys, sizeof(keys) / sizeof *(keys)

const struct tsm_influx_section tsm_influx_sections[] = {
    {"", false, KEYS(top)},
    {"meta", false, KEYS(meta)},
    {"data", false, KEYS(data)},
    {"coordinator", false, KEYS(coordinator)},
    {"retention", false, KEYS(retention)},
    {"shard-precreation", false, KEYS(shard_precreation)},
    {"monitor", false, KEYS(monitor)},
    {"subscriber", false, KEYS(subscriber)},
    {"http", false, KEYS(http)},
    {"tls", false, KEYS(tls)},
    {"logging", false, KEYS(logging)},
    {"continuous_queries", false, KEYS(continuous_queries)},
    {"ifql", false, KEYS(ifql)},
    {"flux-controller", false, KEYS(flux_controller)},
    {"udp", true, KEYS(udp)},
    {"graphite", true, KEYS(graphite)},
    {"collectd", true, KEYS(collectd)},
    {"opentsdb", true, KEYS(opentsdb)},
    {0},
};

const char *tsm_influx_variable(const struct tsm_influx_section *s, const char *index,
                                const char *key, struct tsm_arena *a)
{
    char *name = tsm_arena_printf(a, TSM_INFLUX_PREFIX "%s%s%s%s%s", s->name, *s->name ? "_" : "",
                                  index, *index ? "_" : "", key);
    for (char *c = name; *c; c++)
        *c = (char)(*c == '-' ? '_' : toupper((unsigned char)*c));
    return name;
}
