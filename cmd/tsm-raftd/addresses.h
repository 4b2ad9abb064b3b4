/* tsm-raftd/addresses.h: where a node listens, and what it tells others to call. */
#ifndef TSM_RAFTD_ADDRESSES_H
#define TSM_RAFTD_ADDRESSES_H

#include <stdint.h>

#include "base/arena.h"

/* As the options give them; NULL: not given. */
struct addresses {
    const char *raft, *raft_bind;
    const char *url, *bind;
    bool https;
};

/* Fills in the defaults, and puts the machine's name in the place of a host that means "all
 * addresses" in raft and url. raft stays NULL if raft_bind is, too. */
void addresses_complete(struct addresses *a, struct tsm_arena *texts);

/* What is wrong with --join and --bootstrap-expect; NULL: nothing. */
const char *addresses_fault_of_join(const char *join, uint64_t expect);

#endif
