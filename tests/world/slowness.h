/* tests/world/slowness.h: slow disks, links and name lookups, and forgotten connections. */
#ifndef WORLD_SLOWNESS_H
#define WORLD_SLOWNESS_H

#include "member.h"
#include "world.h"

enum { SLOW_EPISODES = 4 }; /* of one group; so many seeds in a row play each of them */

/* One more trouble among others. It may be so bad that nothing is served while it lasts. */
void slowness_draw(struct member *m);
/* Makes something slow in a healthy world, and checks that work goes on. It may stay slow.
 * machines: the members, and behind them the proxies. */
void slowness_play(struct member *machines, const struct world_options *opt);

#endif
