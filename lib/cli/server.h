/*
 * cli/server.h: finds the server that a program has to ask: that of --host, or the daemon that has
 * the data directory.
 */
#ifndef TSM_CLI_SERVER_H
#define TSM_CLI_SERVER_H

#include "base/time.h"
#include "cli/options.h"
#include "client/client.h"

#define TSM_TIMEOUT_DEFAULT (5 * TSM_MINUTE)
#define TSM_OPT_TIMEOUT(c, ...)                                                            \
    {                                                                                      \
        0, "timeout", TSM_OPT_DURATION, "INTERVAL",                                        \
            __VA_ARGS__ "how long to wait for a silent server (default 5m)", "1s..", NULL, \
            &(c)->timeout                                                                  \
    }

/* The credentials and TLS settings of the command line, without a URL. */
struct tsm_client_options tsm_server_options(const struct tsm_common *common);
/* *c is the client to use; NULL: the program works on the directory itself. stop and warn are those
 * of struct tsm_client_options, and may be NULL. TSM_EUSAGE. TSM_EACCESS: there is a daemon, but
 * this user may not use it. */
int tsm_server_client(const struct tsm_common *common, const struct tsm_client_options *opt,
                      struct tsm_client **c, struct tsm_err *err);

/* For work on the files of a data directory that can do without the newest points: a daemon writes
 * them to files first. If that fails, a warning says why, unless -q. */
void tsm_server_settle(const struct tsm_program *p, const struct tsm_fs *fs, const char *dir);
/* Has the daemon of the data directory drop one of its shards. stop may be NULL. */
int tsm_server_drop_shard(const struct tsm_common *common, const atomic_bool *stop, uint64_t shard,
                          struct tsm_err *err);

#endif
