/*
 * cluster/clock.c: the time of entries.
 *
 * The leader writes its time into each entry that comes to its log. Each time is higher than the
 * one before, also when the leader has just begun to lead and its clock is a little behind. So
 * points without a time are in the order in which they were acknowledged, whichever members they
 * were sent to.
 *
 * A clock that was far ahead must not decide for ever. So a time before that is more than a minute
 * ahead of the leader's clock does not count.
 */
#include "base/time.h"
#include "cluster/data_node_impl.h"
#include "base/banned.h"

enum { BELIEVED_SECONDS = 60 };

void tsm_node_stamp(void *node, uint8_t *p, size_t len, uint64_t term)
{
    struct tsm_data_node *n = node;
    int64_t now = tsm_now(), last = atomic_load(&n->clock);
    if (!term) {
        now = tsm_entry_time(p, len);
        if (now)
            atomic_store(&n->clock, now);
        tsm_watches_check(&n->watches, 0, p, len);
        return;
    }
    if (last >= now && last - now <= BELIEVED_SECONDS * TSM_SEC)
        now = last + 1;
    tsm_entry_stamp(p, len, now);
    atomic_store(&n->clock, now);
    tsm_watches_check(&n->watches, term, p, len);
}
