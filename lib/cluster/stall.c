/* cluster/stall.c: asks the shards, the last snapshot and the guard of dense files. */
#include "cluster/stall.h"

#include "base/banned.h"

void tsm_node_find_stall(struct tsm_data_node *n, struct tsm_err *err)
{
    if (tsm_engine_stopped(n->engine, 0, err) != TSM_OK ||
        tsm_engine_trouble(n->engine, err) != TSM_OK ||
        tsm_engine_admit(n->engine, TSM_STR(""), TSM_STR(""), &(struct tsm_points){0}, err) !=
            TSM_OK)
        return;
    if (tsm_engine_dense(n->engine) > TSM_DENSE_NONE &&
        tsm_guard_check(n->fs, n->dir, NULL) != TSM_OK)
        tsm_err_set(err, TSM_EBUSY,
                    "%s/data takes no dense files without the symbolic link " TSM_GUARD_NAME
                    ": restart on a file system with such links, or choose --dense none",
                    n->dir);
    pthread_mutex_lock(&n->mutex);
    if (n->snapshot_failure.code != TSM_OK)
        tsm_err_set(err, TSM_EBUSY, "the log grows, as snapshots fail: %s",
                    n->snapshot_failure.msg);
    pthread_mutex_unlock(&n->mutex);
}
