/* cluster/flush_bounds.c: derives the thresholds for a flush from the overhead of its keys. */
#include "cluster/flush_bounds.h"

#include "base/num.h"
#include "base/banned.h"

enum {
    LOG_PER_OVERHEAD = 16,
    LOG_MB = 512,
    LONG_LOG_PER_OVERHEAD = 4,
    LONG_LOG_MB = 2048,
    CHEAP_MB = 16,       /* of overhead, */
    CHEAP_PER_VALUE = 8, /* or so many bytes for each value */
    MOST_INTERVALS = 6,
};

uint64_t tsm_flush_log_bytes(uint64_t overhead)
{
    uint64_t usual = tsm_min_u64(overhead * LOG_PER_OVERHEAD, (uint64_t)LOG_MB << 20);
    uint64_t longer = tsm_min_u64(overhead * LONG_LOG_PER_OVERHEAD, (uint64_t)LONG_LOG_MB << 20);
    return tsm_max_u64(usual, longer);
}

unsigned tsm_flush_intervals(struct tsm_memtable_shape s)
{
    bool cheap = s.overhead < (uint64_t)CHEAP_MB << 20 || s.overhead <= CHEAP_PER_VALUE * s.values;
    /* Waiting saves nothing for keys that come only once. */
    return cheap || s.values < s.columns + s.columns / 2 ? 1 : MOST_INTERVALS;
}

uint64_t tsm_flush_memory(const struct tsm_raft_group_member *members, size_t n, uint64_t least)
{
    uint64_t memory = 0;
    for (size_t i = 0; i < n; i++) {
        uint64_t has = members[i].report.memory > least ? members[i].report.memory : least;
        if (members[i].heard_ms >= 0 && (!memory || has < memory))
            memory = has;
    }
    return memory;
}
