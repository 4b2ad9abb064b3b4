/* meta/level.c: the rules of each feature version. docs/format/raft-log.md lists the versions. */
#include "meta/level.h"

#include "base/banned.h"

struct tsm_log_rules tsm_rules_at(uint64_t level)
{
    return (struct tsm_log_rules){.old_catalog = level < 3,
                                  .extensions = level >= 4,
                                  .old_types = level < 5,
                                  .spans = level >= 5,
                                  .maps_types = level >= 5,
                                  .inventory = level >= 5,
                                  .notes_drops = level >= 5,
                                  .exact_replay = level >= 5,
                                  .prunes = level >= 7,
                                  .restores = level >= 7};
}
