/*
 * base/group_id.h: the id of a group. It is in the log of each member.
 *
 *   32 bits   random. They stand for the data, and stay when the group is made anew out of one
 *             member (raft/recover.h)
 *   16 bits   random, and new each time: when two members are each made a group by mistake, these
 *             groups have different ids
 *   16 bits   epoch: 1 at first, and one more each time
 */
#ifndef TSM_BASE_GROUP_ID_H
#define TSM_BASE_GROUP_ID_H

#include <stdint.h>

static inline unsigned tsm_group_epoch(uint64_t id)
{
    return id & 0xffff;
}

/* Whether both have, or had, the same data. */
static inline bool tsm_group_same_data(uint64_t a, uint64_t b)
{
    return a >> 32 == b >> 32;
}

/* before: the id that the group had; 0: it is a new group. */
static inline uint64_t tsm_group_new_id(uint64_t before, uint64_t random)
{
    uint64_t data = before ? before : random, epoch = tsm_group_epoch(before) + 1;
    return data >> 32 << 32 | (random & 0xffff) << 16 | (epoch & 0xffff);
}

#endif
