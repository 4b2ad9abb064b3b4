/*
 * tests/world/forming.h: members with the same options form a group. They start in any order, are
 * killed and lose their power, and the first one to have the group may come back with an empty
 * disk for a while. There must never be two groups.
 */
#ifndef WORLD_FORMING_H
#define WORLD_FORMING_H

#include "member.h"

/* They are down, and their disks are empty. Afterwards the group is founded, and all are
 * started. */
void forming_run(struct member *members, unsigned n);

#endif
