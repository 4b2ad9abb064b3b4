/* client/remote_reserve.h: finds out how much of a disk a daemon keeps free for its data. */
#ifndef TSM_NET_CLIENT_REMOTE_RESERVE_H
#define TSM_NET_CLIENT_REMOTE_RESERVE_H

#include "client/client.h"
#include "sys/fs.h"

/* The bytes that a backup must leave free at `path`: 0, unless the data is on that disk. Asks the
 * daemon at opt.url, or without a URL that of `dir`. If it does not tell, `dir` has the default. */
uint64_t tsm_backup_find_reserve(const struct tsm_fs *fs, struct tsm_client_options opt,
                                 const char *dir, const char *path);

#endif
