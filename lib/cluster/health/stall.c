/* cluster/health/stall.c: finds lasting failures of shards, snapshots, dense files and the
 * sweep. */
#include "cluster/health/stall.h"

#include "base/time.h"
#include "store/disk/sweep.h"
#include "base/banned.h"

void tsm_node_find_stall(struct tsm_data_node *n, struct tsm_err *err)
{
    if (tsm_engine_stopped(n->engine, 0, err) != TSM_OK ||
        tsm_engine_trouble(n->engine, err) != TSM_OK ||
        tsm_engine_admit(n->engine, TSM_STR(""), TSM_STR(""), &(struct tsm_points){0}, err) !=
            TSM_OK)
        return;
    pthread_mutex_lock(&n->mutex);
    if (n->snapshot_failure.code != TSM_OK)
        tsm_err_set(err, TSM_EBUSY, "the log grows, as snapshots fail: %s",
                    n->snapshot_failure.msg);
    else if (n->unswept.code != TSM_OK && !err->msg[0])
        *err = n->unswept;
    pthread_mutex_unlock(&n->mutex);
}

void tsm_node_sweep(struct tsm_data_node *n, struct tsm_sweeping *s, int64_t now)
{
    enum { PAUSE = 5, PATIENCE = 60, FULL = 3600 }; /* seconds */
    const struct tsm_meta *m;
    struct tsm_err left = {0};
    bool full = now >= s->next_full;
    if (now < s->next || (atomic_exchange(&n->swept, true) && !full && !s->waits_since) ||
        tsm_engine_meta(n->engine, &m, NULL) != TSM_OK)
        return;
    if (tsm_data_sweep(n->fs, n->dir, m, full, &left) == TSM_OK)
        s->waits_since = 0;
    else if (!s->waits_since)
        s->waits_since = now;
    tsm_meta_unref(m);
    s->next = now + PAUSE * TSM_SEC;
    if (full)
        s->next_full = now + FULL * TSM_SEC;
    pthread_mutex_lock(&n->mutex);
    if (!s->waits_since || now - s->waits_since >= PATIENCE * TSM_SEC)
        n->unswept = left;
    pthread_mutex_unlock(&n->mutex);
}
