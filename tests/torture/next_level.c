/* tests/torture/next_level.c: a tsm-raftd of the future, which knows one more level of entries
 * (lib/cluster/state/entry.h). */
#include <stdint.h>

uint64_t __real_tsm_entry_level_known(void);
uint64_t __wrap_tsm_entry_level_known(void);
uint64_t __wrap_tsm_entry_level_known(void)
{
    return __real_tsm_entry_level_known() + 1;
}
