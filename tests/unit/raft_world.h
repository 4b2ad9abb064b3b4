/*
 * tests/unit/raft_world.h: a raft group in one process: simulated time, network and disks,
 * everything from one seed.
 *
 * Messages are lost, late, doubled and reordered; links are cut, also one way; members lose their
 * power or are killed, and come back with what their disks kept; disks fail, fill up and are slow.
 * Links are also narrow or long, and one of a member's two connections goes silent.
 * Clients propose numbers to any member. Checked is all the time that
 * - members apply the same entries at the same indexes, each number once;
 * - checkpoints stand for the same state everywhere;
 * - whatever was acknowledged is there at the end, and whatever was proposed without faults;
 * - readers see what was acknowledged before they asked, on whichever member;
 * - the group goes on within seconds after the last fault;
 * - a follower that is then rolled back catches up.
 */
#ifndef RAFT_WORLD_H
#define RAFT_WORLD_H

#include <stdint.h>

/* What a member does wrong, to see that it is noticed. */
enum sabotage {
    HONEST,
    NO_FSYNC,
    FORGETS_VOTES,
    IMPATIENT,     /* proposes again what may be on its way */
    READS_AT_ONCE, /* answers readers without a barrier */
};

struct world_result {
    char fault[400]; /* empty: all is well */
    uint64_t acknowledged, reads, unknown, cuts, kills, partitions, failures, offers, changes;
};

/* One run with so many members, at most 5. */
void world_run(uint64_t seed, unsigned members, enum sabotage sabotage, struct world_result *r);

#endif
