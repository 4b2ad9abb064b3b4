/*
 * client/remote_copy.h: a copy of a node's files as of one moment, read over HTTP. The node
 * keeps the files until the copy is closed.
 */
#ifndef TSM_NET_CLIENT_REMOTE_COPY_H
#define TSM_NET_CLIENT_REMOTE_COPY_H

#include "backup/manifest.h"
#include "base/job.h"
#include "client/target.h"

/* Must not be moved while it is open. */
struct tsm_remote_copy {
    struct tsm_target *member;
    char number[24];
    struct tsm_manifest m;
    struct tsm_job keeper;
    uint64_t fetched, fetched_bytes;
    uint64_t io_limit, reserve; /* as in struct tsm_content; the caller may set them once open */
    int64_t due;
};

/* Asks the members of g in turn, until one makes a copy. c is zeroed, also after a failure. */
int tsm_remote_copy_open(struct tsm_remote_copy *c, const struct tsm_group_map *map,
                         const struct tsm_group_entry *g, const struct tsm_client_options *opt,
                         struct tsm_err *err);
/* Pins all files of c->m on this machine: in the earlier backup `folder` if that has the same
 * bytes, else in the folder `scratch`, to which they are fetched. scratch NULL: only
 * counts. */
int tsm_remote_copy_fetch(struct tsm_remote_copy *c, const struct tsm_fs *fs, const char *folder,
                          const char *scratch, struct tsm_err *err);
void tsm_remote_copy_close(struct tsm_remote_copy *c); /* accepts and leaves a zeroed struct */

#endif
