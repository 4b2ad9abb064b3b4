/*
 * raft/bootstrap.h: how nodes with the same list of addresses found exactly one group.
 *
 * Each step needs an answer of every listed node, and none of them may know any members.
 * 1. The founder stores a group id that is derived from its node id.
 * 2. The others see that, and store the same id. A node never stores another one.
 * 3. The founder sees that all have, and begins the group. The others join it.
 *
 * So all disks have the id before the group takes a write. While one of them is left, no node that
 * comes back empty can found another group.
 */
#ifndef TSM_RAFT_BOOTSTRAP_H
#define TSM_RAFT_BOOTSTRAP_H

#include "base/buf.h"

/* What an address of the list has answered lately. */
struct tsm_listed {
    const char *address;
    uint64_t id; /* 0: nothing */
    uint64_t group;
    bool has_members, has_data;
    bool twin; /* it has the id of who asked, and is another node */
};

enum tsm_bootstrap_step { TSM_BOOTSTRAP_WAIT, TSM_BOOTSTRAP_PLEDGE, TSM_BOOTSTRAP_FOUND };

/* The id of the group that this node would found. */
uint64_t tsm_bootstrap_group(uint64_t node);

/* What a node without members does next. *group: the id that it has stored, or 0; after PLEDGE, the
 * one to store. expect: nodes that the list must have; 0: it only joins. n 0: there is no list.
 * After WAIT `why` has the cause, unless the next step is just another node's. */
enum tsm_bootstrap_step tsm_bootstrap_next(const struct tsm_listed *list, size_t n, unsigned expect,
                                           uint64_t self, uint64_t *group, struct tsm_buf *why);

#endif
