/*
 * tsm-inspect/server_copy.h: the points of a server as a data directory, for programs that work on
 * files.
 */
#ifndef TSM_CMD_INSPECT_SERVER_COPY_H
#define TSM_CMD_INSPECT_SERVER_COPY_H

#include "cli/options.h"
#include "cli/temp_dir.h"
#include "client/client.h"
#include "tsm-inspect/selection.h"

/* Copies the selected points of a database (empty: all but _internal) and policy (empty: all) into a new
 * directory below TMPDIR, or else /var/tmp. The caller removes it with tsm_temp_dir_remove(),
 * also after an error. When this process is killed before that, the directory goes, too. Call this
 * before starting any thread. damage is told what cannot be read. */
int tsm_server_copy(const struct tsm_fs *fs, struct tsm_client *c, struct tsm_str database,
                    struct tsm_str rp, struct tsm_selection *s, unsigned jobs,
                    const struct tsm_damage *damage, struct tsm_temp_dir *copy,
                    struct tsm_err *err);

#endif
