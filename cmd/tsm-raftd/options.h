/* The options of tsm-raftd. */
#ifndef RAFTD_OPTIONS_H
#define RAFTD_OPTIONS_H

#include "cli/options.h"
#include "cli/running.h"
#include "cli/security.h"
#include "folders.h"
#include "listener_options.h"

struct values {
    struct tsm_common common;
    const char *role, *bind, *socket, *page, *backup_bind, *address, *raft_bind, *cluster_key,
        *join, *map, *url, *raft_certificate, *raft_key, *raft_authority, *tls_certificate,
        *tls_key, *tls_min_version, *jwt_secret, *allow_origins, *pool_keys, *password_file, *dense;
    bool auth, no_auth, no_tls, ping_auth, metrics_auth, remote_first_admin, log_requests,
        stale_reads, flush;
    int64_t continuous_catch_up;
    int64_t flush_interval, retention_interval, continuous_interval, compact_interval,
        monitor_interval, scrub_interval, future_limit, store_timeout, query_timeout,
        log_queries_after, subscriber_timeout, election_timeout;
    uint64_t threads, max_connections, max_body, max_rows, query_memory, request_memory,
        max_queries, max_points, max_series, max_buckets, compact_io_limit, replicas, expect,
        store_io_limit, database_series;
    const char *meta_dir, *data_dir, *wal_dir;
    const char *influxdb_config, *subscriptions;
    bool print_config;
    const char *index_version;
    struct tsm_reserve reserve;
    struct listener_options listeners[TSM_INLET_KINDS];
};

/* The current options; only for the main thread, as a reload changes them. */
extern struct values opt;
extern const struct tsm_program program;

/* Parses the options into the global `opt`, or exits with a usage error. Returns true if the
 * default memory limits were lowered to fit the machine. */
bool options_read(int argc, char **argv);

/* Returns true if the option was set by an argument, the environment or a configuration file. */
bool options_has(const char *name);
/* Returns --memory in bytes, without the increase that its default gets on a large machine. */
uint64_t options_base_memory(void);
struct tsm_security options_security(void);

/* Prints the options as YAML, for --print-config. Returns the exit status. */
int options_print(const struct folders *chosen);

/* Returns the state needed to reload the options on SIGHUP. The caller adds the callback that
 * applies new values (`take`, `ctx`) and the TLS certificate to watch. */
struct tsm_running options_for_reload(int argc, char **argv);

struct folders options_folders(void);
/* Overrides the data directory (option -d) with dir, now and at each reload of the options. */
void options_use_dir(const char *dir);

bool serves_tcp(void);
bool is_store(void);
bool has_group(void);

#endif
