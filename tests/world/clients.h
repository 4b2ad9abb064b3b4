/*
 * tests/world/clients.h: clients that write, delete and read all the time, and what the answers may
 * be.
 *
 * Each writes numbers, which are never the same. A register (measurement r) is overwritten; a list
 * (measurement a, with the tag w) gets longer, and the last one is emptied now and then.
 */
#ifndef WORLD_CLIENTS_H
#define WORLD_CLIENTS_H

#include <stddef.h>
#include <stdint.h>

#include "member.h"

enum { LISTS = 3 };

/* Asks anybody who answers clients. */
typedef struct request *client_ask_fn(enum request_kind kind, const char *text);

void clients_start(client_ask_fn *ask);
/* From now on every request must succeed. */
void clients_expect_success(void);
/* They end with the request that is under way; true: all have ended. */
bool clients_stop(void);
void clients_release(void);

/* values: the numbers that a list, or all of them (LISTS), had at a moment of that time; they are
 * sorted here. who: for the blame. */
void clients_check(const char *who, unsigned list, int64_t *values, size_t n, int64_t from,
                   int64_t till);
/* Whether what was read of the registers is linearizable. */
void clients_check_registers(void);

#endif
