/*
 * cli/policy_lines.h: all points of a retention policy, in a data directory that nobody writes to.
 */
#ifndef TSM_CLI_POLICY_LINES_H
#define TSM_CLI_POLICY_LINES_H

#include "base/err.h"
#include "sys/fs.h"

/* write() gets whole lines of line protocol; an error of it ends this. A policy without data has
 * none. */
int tsm_policy_lines(const struct tsm_fs *fs, const char *dir, struct tsm_str db, struct tsm_str rp,
                     int (*write)(void *ctx, struct tsm_str text, struct tsm_err *err), void *ctx,
                     struct tsm_err *err);

#endif
