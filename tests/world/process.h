/*
 * tests/world/process.h: simulated processes: threads, clocks and memory of a program that does not
 * know that it is simulated.
 *
 * The linker gives the program these functions instead of the system's (WORLD_WRAPS in the
 * Makefile). Threads take turns on one real thread. They change where one of them waits, and
 * sometimes where one takes a mutex. One seed decides whose turn it is, so a run can be repeated.
 * The clock stands still while anybody works, and jumps when all wait.
 *
 * A process can be killed at any moment: its threads vanish, and its memory is freed.
 */
#ifndef WORLD_PROCESS_H
#define WORLD_PROCESS_H

#include <stdint.h>

struct sim_process;

/* Runs world() as the first thread, which belongs to no process, until it returns. Then all others
 * vanish. False: all threads waited for each other, for ever. */
bool sim_run(uint64_t seed, void (*world)(void *ctx), void *ctx);

uint64_t sim_random(void);
uint64_t sim_below(uint64_t n); /* in [0, n) */
/* Nanoseconds since the beginning. */
int64_t sim_now(void);
void sim_sleep(int64_t nanoseconds);
/* Once in so many times that a thread takes a mutex, another one goes first; 0: never. */
void sim_set_haste(unsigned times);

/* Called every second, between two turns. It changes nothing, and takes no mutex. */
void sim_set_observer(void (*observe)(void));

/* ---- processes ---- */

struct sim_process *sim_process_new(void);
/* All threads of it vanish, and its memory. Does not return when the caller is one of them. The
 * struct stays until sim_process_free(). */
void sim_process_kill(struct sim_process *p);
void sim_process_free(struct sim_process *p); /* it was killed */
bool sim_process_lives(const struct sim_process *p);
/* How much its clock is ahead, nanoseconds. */
void sim_process_set_skew(struct sim_process *p, int64_t skew);
/* Where its threads are, for who looks for a fault. */
void sim_process_print(const struct sim_process *p);
/* Its address (network.h); 0: it has none, as who belongs to no process (p NULL). */
void sim_process_set_place(struct sim_process *p, unsigned place);
unsigned sim_process_place(const struct sim_process *p);
/* Anything of the world's, for the functions that take the place of others. */
void sim_process_set_data(struct sim_process *p, void *data);
void *sim_process_data(const struct sim_process *p);
/* Of the calling thread; NULL: it is the world's. */
struct sim_process *sim_process_here(void);

/* A new thread of a process, or of the world (NULL). Nobody waits for its end. */
void sim_spawn(struct sim_process *p, void (*body)(void *arg), void *arg);

/* ---- for what belongs to the world, not to a process, as disks and the network ---- */

/* Until the call of sim_leave_world() the thread allocates memory of the world, and keeps its turn
 * unless it waits. May be nested. */
void sim_enter_world(void);
void sim_leave_world(void);
/* Waits until somebody calls sim_wake() for the same address, or the time has come. */
void sim_wait(const void *what, int64_t nanoseconds);
void sim_wake(const void *what);

#endif
