/* cli/influx_env.c: a table of influxd's variables and our options. */
#include "cli/influx_env.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/running.h"
#include "base/banned.h"

#define PREFIX "INFLUXDB_"

struct row {
    const char *pattern; /* of the name without the prefix */
    const char *option;  /* NULL: there is none */
    const char *advice;  /* for a row without an option; may be NULL */
};

#define DIRECTORY "meta, data and wal are side by side in the directory of tsm-raftd --data"
#define ADMIN "run CREATE USER ... WITH ALL PRIVILEGES once, and use option --auth"
#define USER "run CREATE USER and GRANT once, and use option --auth"

/* The first row that matches counts. */
static const struct row rows[] = {
    {"HTTP_AUTH_ENABLED", "auth", NULL},
    {"HTTP_PING_AUTH_ENABLED", "ping-auth", NULL},
    {"HTTP_PPROF_AUTH_ENABLED", "metrics-auth", NULL},
    {"HTTP_SHARED_SECRET", "jwt-secret", NULL},
    {"HTTP_HTTPS_ENABLED", "tls-certificate", NULL},
    {"HTTP_HTTPS_CERTIFICATE", "tls-certificate", NULL},
    {"HTTP_HTTPS_PRIVATE_KEY", "tls-key", NULL},
    {"TLS_MIN_VERSION", "tls-min-version", NULL},
    {"HTTP_BIND_ADDRESS", "bind", NULL},
    {"HTTP_UNIX_SOCKET_ENABLED", "socket", NULL},
    {"HTTP_LOG_ENABLED", "log-requests", NULL},
    {"HTTP_MAX_BODY_SIZE", "max-body-size", NULL},
    {"HTTP_MAX_ROW_LIMIT", "max-row-limit", NULL},
    {"HTTP_MAX_CONNECTION_LIMIT", "max-connections", NULL},
    {"BIND_ADDRESS", "backup-bind", NULL},
    {"META_DIR", NULL, DIRECTORY},
    {"DATA_DIR", NULL, DIRECTORY},
    {"DATA_WAL_DIR", NULL, DIRECTORY},
    {"DATA_CACHE_MAX_MEMORY_SIZE", "memory", NULL},
    {"DATA_CACHE_SNAPSHOT_WRITE_COLD_DURATION", "flush-interval", NULL},
    {"DATA_COMPACT_THROUGHPUT", "compact-io-limit", NULL},
    {"DATA_MAX_SERIES_PER_DATABASE", "max-series-per-database", NULL},
    {"COORDINATOR_QUERY_TIMEOUT", "query-timeout", NULL},
    {"COORDINATOR_LOG_QUERIES_AFTER", "log-queries-after", NULL},
    {"COORDINATOR_MAX_CONCURRENT_QUERIES", "max-concurrent-queries", NULL},
    {"COORDINATOR_MAX_SELECT_POINT", "max-select-points", NULL},
    {"COORDINATOR_MAX_SELECT_SERIES", "max-select-series", NULL},
    {"COORDINATOR_MAX_SELECT_BUCKETS", "max-select-buckets", NULL},
    {"RETENTION_ENABLED", "retention-interval", NULL},
    {"RETENTION_CHECK_INTERVAL", "retention-interval", NULL},
    {"CONTINUOUS_QUERIES_ENABLED", "continuous-interval", NULL},
    {"CONTINUOUS_QUERIES_RUN_INTERVAL", "continuous-interval", NULL},
    {"MONITOR_STORE_ENABLED", "monitor-interval", NULL},
    {"MONITOR_STORE_INTERVAL", "monitor-interval", NULL},
    {"SUBSCRIBER_HTTP_TIMEOUT", "subscriber-timeout", NULL},
    {"SUBSCRIBER_CA_CERTS", "ca-file", NULL},
    {"UDP*_ENABLED", "udp-bind", NULL}, /* UDP_0_ENABLED is that of the first listener */
    {"UDP*_BIND_ADDRESS", "udp-bind", NULL},
    {"UDP*_DATABASE", "udp-database", NULL},
    {"UDP*_RETENTION_POLICY", "udp-retention-policy", NULL},
    {"UDP*_PRECISION", "udp-precision", NULL},
    {"CONFIG_PATH", "config", NULL},
    /* The Docker image's script. */
    {"DB", NULL, "run CREATE DATABASE once"},
    {"ADMIN_USER", NULL, ADMIN},
    {"ADMIN_PASSWORD", NULL, ADMIN},
    {"USER", NULL, USER},
    {"USER_PASSWORD", NULL, USER},
    {"READ_USER*", NULL, USER},
    {"WRITE_USER*", NULL, USER},
    /* The rest of the sections of influxdb.conf. */
    {"HTTP_*", NULL, NULL},
    {"TLS_*", NULL, NULL},
    {"META_*", NULL, NULL},
    {"DATA_*", NULL, NULL},
    {"COORDINATOR_*", NULL, NULL},
    {"CONTINUOUS_QUERIES_*", NULL, NULL},
    {"SHARD_PRECREATION_*", NULL, NULL},
    {"MONITOR_*", NULL, NULL},
    {"SUBSCRIBER_*", NULL, NULL},
    {"LOGGING_*", NULL, NULL},
    {"FLUX_CONTROLLER_*", NULL, NULL},
    {"UDP_*", NULL, NULL},
    {"GRAPHITE_*", NULL, NULL},
    {"COLLECTD_*", NULL, NULL},
    {"OPENTSDB_*", NULL, NULL},
};

static const struct row *find_row(const char *name)
{
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (fnmatch(rows[i].pattern, name, 0) == 0)
            return &rows[i];
    return NULL;
}

static const struct tsm_option *find_option(const struct tsm_program *p, const char *name)
{
    for (size_t i = 0; name && i < p->noptions; i++)
        if (strcmp(p->options[i].name, name) == 0)
            return &p->options[i];
    return NULL;
}

/* influxd takes 0, f and false, in several cases. Whatever else it is, somebody may rely on it. */
static bool is_off(const char *value)
{
    return strcmp(value, "0") == 0 || strcasecmp(value, "f") == 0 ||
           strcasecmp(value, "false") == 0;
}

static void warn(const struct tsm_program *p, const char *name, const char *value)
{
    const struct row *row = find_row(name);
    if (!row)
        return;
    const struct tsm_option *o = find_option(p, row->option);
    bool is_switch = o && (o->kind == TSM_OPT_FLAG || strcmp(name, "HTTP_HTTPS_ENABLED") == 0);
    bool on = is_switch && (o->kind == TSM_OPT_FLAG ? *(bool *)o->value
                                                    : tsm_given(*(const char **)o->value) != NULL);
    if (is_switch && on != is_off(value))
        return;
    if (!row->option)
        tsm_running_say(p, "warning: " PREFIX "%s is ignored: %s", name,
                        row->advice ? row->advice : "there is no such setting");
    else if (on)
        tsm_running_say(p, "warning: " PREFIX "%s is ignored: option --%s is set", name, o->name);
    else
        tsm_running_say(p, "warning: " PREFIX "%s is ignored%s: use option --%s%s", name,
                        strcmp(row->option, "auth") == 0 ? ", and nobody needs a password" : "",
                        row->option, o ? "" : " of tsm-raftd");
}

void tsm_influx_env_warn(const struct tsm_program *p)
{
    for (char **e = environ; e && *e; e++) {
        char name[128];
        const char *equals = strchr(*e, '=');
        if (strncmp(*e, PREFIX, strlen(PREFIX)) != 0 || !equals || !equals[1])
            continue;
        const char *rest = *e + strlen(PREFIX);
        snprintf(name, sizeof name, "%.*s", (int)(equals - rest), rest);
        warn(p, name, equals + 1);
    }
}
