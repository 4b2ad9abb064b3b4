/* tsm-inspect/spares.h: finds intact copies of damaged files in a backup, for repair --from. */
#ifndef TSM_CMD_INSPECT_SPARES_H
#define TSM_CMD_INSPECT_SPARES_H

#include "backup/cluster.h"
#include "store/inspect/repair.h"

struct tsm_spare_files {
    const char *from, *pool;
    struct tsm_content content;
    struct tsm_cluster_backup cluster;
    struct tsm_manifest objects; /* the backup's files, if the backup is in a pool */
    bool is_pool;
    struct tsm_lock lock;
};

/* Opens `from`: a backup folder, a copy of a data directory, a cluster's backup, or a pool. `pool`
 * is the URL of the pool with the evicted files, or NULL. Close s also after an error. */
int tsm_spare_files_open(struct tsm_spare_files *s, const struct tsm_fs *fs, const char *from,
                         bool is_pool, const char *pool, struct tsm_err *err);
/* Searches the backup for an intact copy of the damaged file w->file, and writes it to the path
 * w->to unless that is NULL. Returns TSM_ENOTFOUND if there is no such copy. */
int tsm_spare_files_find(void *spares, struct tsm_repair_wish *w, struct tsm_err *err);
void tsm_spare_files_close(struct tsm_spare_files *s); /* accepts a zeroed struct */

#endif
