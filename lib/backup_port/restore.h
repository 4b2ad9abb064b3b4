/*
 * backup_port/restore.h: takes in what `influxd restore` sends: databases, then the points of their
 * shards. The points are written as if clients had sent them, so this also works in a group.
 *
 * The client waits for no shard, and announces neither their number nor its end. It leaves out
 * those that the backup lacks or the user has not chosen, and sends one again for each increment of
 * a legacy backup. But it sends them without a pause. So a restore ends when the port falls silent,
 * and its databases have the mark of meta/restoring.h until then.
 */
#ifndef TSM_NET_RESTORE_H
#define TSM_NET_RESTORE_H

#include <stdatomic.h>

#include "backup_port/backup.h"

enum { TSM_BACKUP_MAGIC = 0x59590101 };

/* From and to where; empty: everything, and the same name. */
struct tsm_restore_names {
    const char *database, *new_database, *rp, *new_rp;
};

/* The last restore. A zeroed struct has none. */
struct tsm_restore {
    struct tsm_meta meta; /* of the backup */
    struct tsm_restore_target *targets;
    struct tsm_restore_shard *shards;
    size_t ntargets, nshards, capshards;
    /* The client sends shard i under this number plus i. It is random, and so shows that a sender
     * is that client, although the kernel knows no owner of a socket that is closed. */
    uint64_t first_number;
    int64_t ends; /* monotonic: unless a shard has come by then; 0: it has ended */
};
void tsm_restore_release(struct tsm_restore *r);

/* Begins a restore in place of r, which has ended: makes the databases of a backup with their
 * retention policies and marks. meta: the bytes of its meta.db. Appends the answer to `out`, also
 * after an error: the client then says that nothing was changed. TSM_EEXISTS: a database of that
 * name is there. */
int tsm_restore_meta(const struct tsm_backup_options *opt, const struct tsm_restore_names *names,
                     struct tsm_str meta, struct tsm_restore *r, struct tsm_buf *out,
                     struct tsm_err *err);
/* Stores the points of the shard that comes from fd. Needs room for its files in the data
 * directory. After an error its database stays unfinished. TSM_EACCESS: it is no shard of r. */
int tsm_restore_shard(const struct tsm_backup_options *opt, struct tsm_restore *r, int fd,
                      const atomic_bool *stopping, struct tsm_err *err);
/* Takes the marks off the databases that are whole, and logs the outcome. Call it at r->ends, if no
 * client waits to be accepted. Returns false if a database stays unfinished. */
bool tsm_restore_end(const struct tsm_backup_options *opt, struct tsm_restore *r,
                     const atomic_bool *stopping);

#endif
