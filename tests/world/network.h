/*
 * tests/world/network.h: what members say to each other, in the place of raft/peers.c. Messages are
 * lost, late, doubled and reordered; links are cut, also one way. As there, bulk messages have a
 * connection of their own.
 *
 * An address is "NUMBER.MOVES": the number of a member, from 1, and how often all have moved.
 */
#ifndef WORLD_NETWORK_H
#define WORLD_NETWORK_H

#include <stddef.h>
#include <stdint.h>

enum { SIM_PLACES = 10 };

/* How a machine reaches the other ones; clients are not affected. Times are in nanoseconds. */
struct sim_link {
    int64_t delay, byte_time; /* in each direction */
    int64_t lookup;           /* of a name, for a new HTTP connection */
    int64_t forgot_at;        /* its older HTTP connections are silent, and one of raft */
};

void sim_network_begin(void);
void sim_network_end(void);
/* The process there is about to be killed. */
void sim_network_hang_up(unsigned place);
/* Messages from one member to another are lost. */
void sim_network_cut(unsigned from, unsigned to, bool cut);
bool sim_network_is_cut(unsigned from, unsigned to);
/* Of 1000 messages so many are lost, and some are late or come twice. */
void sim_network_set_lossy(unsigned lossy);
/* Nanoseconds that a request waits at its server. Some wait for longer than their client. */
int64_t sim_network_wait(void);
/* The caller may change it. All is 0 after sim_network_heal(). */
struct sim_link *sim_network_link(unsigned place);
/* Queues bytes behind those under way. Returns the nanoseconds until they have left. */
int64_t sim_network_occupy(unsigned from, unsigned to, size_t bytes);
int64_t sim_network_delay(unsigned from, unsigned to);
void sim_network_heal(void);
/* All addresses change; nobody listens at the old ones. */
void sim_network_move(void);
unsigned sim_network_moves(void);

#endif
