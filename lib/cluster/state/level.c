/* cluster/state/level.c: the level that this program knows. */
#include "cluster/state/entry.h"

#include "base/banned.h"

/* It goes up by one when a release does something else with an entry, or has a new kind of them.
 * meta/level.h has the features of each level. Tests replace this function, to have a program of
 * the future. */
uint64_t tsm_entry_level_known(void)
{
    return 8;
}
