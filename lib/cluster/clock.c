/*
 * cluster/clock.c: the time of a node, and of the entries that it takes in as the leader.
 *
 * It is the time that a majority of the voters has (tsm_raft_time()). A sole voter has only its
 * past to compare with: after a jump ahead, the old time remains possible for as long as retention
 * goes by it.
 *
 * A cluster has the time of its metadata group. Another group whose own time differs cannot know
 * which of the two is wrong, so it rejects, deletes and expires nothing by only one of them.
 *
 * Each time is higher than the one before, also when the leader has just begun to lead and its
 * clock is a little behind. So points without a time are in the order in which they were
 * acknowledged, whichever members they were sent to, and a query that ends at now() has them.
 */
#include <stdlib.h>

#include "base/time.h"
#include "cluster/data_node_impl.h"
#include "cluster/group.h"
#include "store/disk/expiry_clock.h"
#include "base/banned.h"

static bool has_jumped(struct tsm_data_node *n, int64_t now, int64_t *old)
{
    *old = tsm_uptime() + atomic_load(&n->booted);
    return llabs(now - *old) > TSM_MINUTE;
}

void tsm_node_watch_clock(struct tsm_data_node *n)
{
    int64_t old, ahead;
    if (n->retention_interval > 0 && has_jumped(n, tsm_now(), &old)) {
        old = tsm_expiry_now(n->fs, n->dir, false, &ahead);
        atomic_store(&n->booted, old - tsm_uptime());
    }
}

struct tsm_clock_reading tsm_node_cluster_time(struct tsm_data_node *n, struct tsm_clock_reading c)
{
    bool unheard = atomic_load(&n->sharding.first_unheard);
    int64_t offset = atomic_load(&n->sharding.first_clock), first = tsm_uptime() + offset;
    if (unheard)
        c.earliest = 0;
    else if (offset && llabs(c.now - first) > TSM_MINUTE)
        c = (struct tsm_clock_reading){first, first < c.earliest ? first : c.earliest,
                                       first > c.latest ? first : c.latest, true};
    return c;
}

static struct tsm_clock_reading adjust(struct tsm_data_node *n, struct tsm_raft_time t)
{
    struct tsm_clock_reading c = tsm_node_cluster_time(n, t.clock);
    int64_t old, step = tsm_clock_advance(&n->clock, c.now) - c.now;
    c.now += step, c.earliest += step, c.latest += step;
    if (t.alone && n->retention_interval > 0 && has_jumped(n, t.clock.now, &old) &&
        old < c.earliest)
        c.earliest = old;
    return c;
}

struct tsm_clock_reading tsm_node_time(void *node)
{
    struct tsm_data_node *n = node;
    return adjust(n, tsm_raft_time(n->raft));
}

void tsm_node_stamp(void *node, uint8_t *p, size_t len, uint64_t term, struct tsm_raft_time time)
{
    struct tsm_data_node *n = node;
    if (term) {
        struct tsm_clock_reading c = adjust(n, time);
        if (c.earliest == c.latest)
            tsm_entry_stamp(p, len, c.now);
        else
            tsm_entry_stamp_in_doubt(p, len, c);
    } else if (tsm_entry_time(p, len)) {
        tsm_clock_advance(&n->clock, tsm_entry_time(p, len));
    }
    tsm_watches_check(&n->watches, term, p, len);
}
