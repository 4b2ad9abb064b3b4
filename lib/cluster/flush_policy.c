/*
 * cluster/flush_policy.c: when the points in memory are worth a flush.
 *
 * A flush writes the key, an entry and a summary of each column, however few values it has. So the
 * log may grow with that overhead. The bounds do not depend on options: members of a group must
 * agree, or a follower would flush by itself and get other files.
 */
#include "base/time.h"
#include "cluster/data_node_impl.h"
#include "base/banned.h"

enum {
    LOG_PER_OVERHEAD = 16,
    LOG_MOST_MB = 512, /* between two flushes; it bounds the time of a start after a kill */
};

static size_t worth_a_flush(const struct tsm_data_node *n, uint64_t overhead)
{
    const struct tsm_flush_policy *p = &n->policy;
    uint64_t bytes = overhead * LOG_PER_OVERHEAD, most = (uint64_t)LOG_MOST_MB << 20;
    if (p->fixed || bytes < p->least || (n->grouped && atomic_load(&n->level) < TSM_LEVEL_LIMITS))
        return p->least;
    return bytes < most ? bytes : most;
}

/* The log keeps its room while the memtable before this one is written. */
static void fit_log(struct tsm_data_node *n, uint64_t active, uint64_t frozen)
{
    struct tsm_flush_policy *p = &n->policy;
    size_t bytes = worth_a_flush(n, active > frozen ? active : frozen);
    if (bytes != p->log_for)
        tsm_raft_limit_log(n->raft, bytes / 2 * 3, 2 * bytes);
    p->log_for = bytes;
}

/* One such memtable may be an import. */
static void warn_of_crowding(struct tsm_data_node *n, uint64_t crowded)
{
    struct tsm_flush_policy *p = &n->policy;
    if (crowded > 1 && crowded != p->crowded && tsm_monotonic() >= p->next_warning) {
        tsm_node_say(n, "warning: the series do not fit into memory, so flushes write many keys "
                        "and few values: raise --memory");
        p->next_warning = tsm_monotonic() + TSM_HOUR;
    }
    p->crowded = crowded;
}

void tsm_node_look_at_size(struct tsm_data_node *n, size_t more)
{
    struct tsm_flush_policy *p = &n->policy;
    struct tsm_engine_shapes shapes = tsm_engine_shapes(n->engine);
    warn_of_crowding(n, shapes.crowded);
    fit_log(n, shapes.active.overhead, shapes.frozen.overhead);
    size_t due = worth_a_flush(n, shapes.active.overhead);
    bool full = tsm_engine_fills_up(n->engine);
    /* Gaps get a while to be filled by a batch that was overtaken: after the flush its points would
     * be late. */
    due += shapes.active.gaps ? due / 4 : 0;
    p->unflushed += more;
    if (!n->grouped) {
        /* A few bytes of the log may fill the memory. What went to files without a snapshot is
         * written once more after a kill. */
        if (full || p->unflushed >= due) {
            (void)tsm_raft_checkpoint(n->raft, 0, NULL);
            p->unflushed = 0;
        }
        return;
    }
    if (p->unflushed < due && (p->proposed || !full))
        return;
    if (p->unflushed >= due)
        p->unflushed -= due / 8; /* until the next look */
    if (tsm_node_leads(n) && tsm_node_flush(n, NULL) == TSM_OK) {
        p->proposed = true;
        p->unflushed = 0;
    }
}
