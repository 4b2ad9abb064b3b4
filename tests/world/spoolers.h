/*
 * tests/world/spoolers.h: a client for each proxy that stays with it, and mostly writes with
 * consistency=any. Its writes and deletes must take effect in the order of their answers, while
 * the measurement moves.
 */
#ifndef WORLD_SPOOLERS_H
#define WORLD_SPOOLERS_H

#include "member.h"

void spoolers_start(struct member *proxies, unsigned n);
/* Each ends when its spool has arrived; true: all have. */
bool spoolers_stop(void);

#endif
