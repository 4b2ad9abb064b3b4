/*
 * tests/world/world.h: a whole group in one process: the program of tsm-raftd with its engine, over
 * simulated disks, network, clocks and threads. Everything comes from one seed.
 *
 * Clients write to and ask any member, while members are killed, lose their power, are stopped and
 * come back; disks fail, fill up and hang; links are cut, also one way. Checked is that
 * - what was acknowledged is there at the end, on all members, and what was refused is not;
 * - histories of reads and writes are linearizable: so nothing is lost, taken back or done twice;
 * - all members have the same files in the end, with the same content;
 * - no member reports damage in a run that has none;
 * - the group answers again within seconds after the last fault.
 */
#ifndef WORLD_WORLD_H
#define WORLD_WORLD_H

#include <stdint.h>

/* What goes wrong in a way that must be noticed. */
enum sabotage {
    HONEST,
    NO_FSYNC,        /* disks that lie */
    FORGETS_VOTES,   /* a vote is not durable when it is given */
    IGNORES_TERMS,   /* a leader takes what another one has written for its own */
    READS_AT_ONCE,   /* strong reads do not ask the group */
    APPLIES_TWICE,   /* a write comes again after later ones */
    LOSES_WRITES,    /* a follower passes over one of many */
    BELIEVES_SIZES,  /* files of the same size count as equal */
    FORGETS_SENDERS, /* a group takes a write that comes again for a new one */
    SABOTAGES
};

struct world_options {
    uint64_t seed;
    unsigned groups;  /* 1; or 2, with proxies in front of them */
    unsigned members; /* of each: 1, 3 or 5; 3 when there are two */
    enum sabotage sabotage;
    bool damages; /* files are damaged, and disks rolled back (damage.h) */
    bool slow;    /* nothing fails, but something stays slow (slowness.h) */
    bool talks;   /* members print what they tell the administrator */
};

enum world_count {
    WRITTEN,
    READ,
    EMPTIED_LISTS,
    REFUSED,
    UNANSWERED,
    CUTS,
    KILLS,
    STOPS,
    PARTITIONS,
    FAILURES,
    HELD_BACK,
    HANGS,
    SLOWED,
    FILLED,
    DAMAGED,
    ROLLED_BACK,
    SKEWED,
    LED,
    MOVED,
    SPOOLED,
    REPLACED,
    RESIZED,
    FORMED,
    READDRESSED,
    RESTORED,
    RENAMED,
    WORLD_COUNTS
};

struct world_result {
    char fault[600]; /* empty: all is well */
    uint64_t counts[WORLD_COUNTS];
};

/* What the program of the present run does wrong. */
enum sabotage world_sabotage(void);

/* The run has failed; the first fault counts. */
void world_blame(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
void world_count(enum world_count what, uint64_t n);

void world_run(const struct world_options *opt, struct world_result *r);

#endif
