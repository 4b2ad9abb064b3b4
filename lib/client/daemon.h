/* client/daemon.h: the tsm-raftd that has a data directory, found by its Unix socket. Needs no
 * libcurl. */
#ifndef TSM_NET_DAEMON_H
#define TSM_NET_DAEMON_H

#include "base/buf.h"
#include "base/err.h"
#include "sys/fs.h"

/* *lives: a daemon listens on the directory's socket, of which url (may be NULL) gets the address
 * for tsm_client_new(). TSM_EACCESS: this user may not use the socket. */
int tsm_daemon_find(const char *dir, bool *lives, struct tsm_buf *url, struct tsm_err *err);
/* TSM_EBUSY, with the reason why none was found. */
int tsm_daemon_missing(const char *dir, struct tsm_err *err);

/* Waits until the directory's daemon, if one runs, has all that its group has acknowledged.
 * TSM_EBUSY: it cannot confirm that, as without a majority. */
int tsm_daemon_catch_up(const char *dir, struct tsm_err *err);

/* Makes sure that all points of a data directory are in TSM files: if some are only in a daemon's
 * log, the daemon is asked to flush. TSM_EUNFLUSHED: it does not run; the message says what to
 * do. */
int tsm_daemon_settle(const struct tsm_fs *fs, const char *dir, struct tsm_err *err);
/* The same for work that can do without the newest points. TSM_EBUSY after a few seconds if the
 * daemon gives no sign of life. */
int tsm_daemon_try_settle(const struct tsm_fs *fs, const char *dir, struct tsm_err *err);

#endif
