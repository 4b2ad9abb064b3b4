/*
 * cluster/orders.c: entries with which the leader has something done to the files of all members:
 * flushes, compactions, and lists of files.
 */
#include "base/alloc.h"
#include "cluster/compactor.h"
#include "cluster/continuous.h"
#include "cluster/data_node_impl.h"
#include "cluster/files.h"
#include "base/banned.h"

void tsm_node_forget_flush(struct tsm_data_node *n)
{
    tsm_meta_unref(n->flush.meta);
    tsm_buf_release(&n->flush.senders);
    tsm_buf_release(&n->flush.runs);
    n->flush = (struct tsm_node_flush){0};
}

/* Everything before this entry goes to files. The snapshot that follows has that, and no more. */
static int flush(struct tsm_data_node *n, uint64_t index, struct tsm_str body,
                 const struct tsm_own *own, struct tsm_err *err)
{
    const struct tsm_meta *meta;
    int rc = tsm_engine_flush(n->engine, err);
    if (rc == TSM_OK)
        rc = tsm_engine_meta(n->engine, &meta, err);
    if (rc != TSM_OK)
        return rc;
    uint64_t mark = tsm_engine_mark(n->engine);
    tsm_node_moment_comes(n, own, mark, meta);
    if (!n->grouped) { /* its snapshots need no such entry */
        tsm_meta_unref(meta);
        return TSM_OK;
    }
    tsm_node_forget_flush(n);
    n->flush = (struct tsm_node_flush){index, mark, atomic_load(&n->level), meta, {0}, {0}};
    tsm_senders_encode(n->senders, &n->flush.senders);
    tsm_node_runs_encode(n, &n->flush.runs);
    n->policy.unflushed = 0;
    n->policy.proposed = false;
    atomic_store(&n->dirty_since, 0);
    atomic_store(&n->flushed, index);
    tsm_files_flushed(n->files, index, n->flush.mark, body);
    return tsm_raft_checkpoint(n->raft, 0, err);
}

int tsm_node_order(struct tsm_data_node *n, uint64_t index, const struct tsm_raft_entry *entry,
                   struct tsm_own *own, bool *later, struct tsm_err *err)
{
    switch (entry->kind) {
    case TSM_ENTRY_FLUSH:
        return flush(n, index, entry->body, own, err);
    case TSM_ENTRY_FILES:
        return tsm_files_agree(n->files, index, entry->body, err);
    default:
        *later = true;
        tsm_compactor_add(n->compactor, entry->body, own);
        return TSM_OK;
    }
}
