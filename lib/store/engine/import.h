/* store/engine/import.h: stores values that come from the shard of another group. */
#ifndef TSM_STORE_ENGINE_IMPORT_H
#define TSM_STORE_ENGINE_IMPORT_H

#include "meta/portion.h"
#include "store/engine/engine.h"

/*
 * Stores records of blocks and points, whatever their age. Those of a dropped policy are left out.
 * A missing shard gets the bounds of the record, as far as its neighbours allow. For the thread
 * that writes, of an engine without a log.
 *
 * Any bytes may be given: TSM_EQUERY. TSM_ECONFLICT: a field has another type in its shard. All
 * other values are stored then, because a replay may meet a type that came later.
 */
int tsm_engine_import(struct tsm_engine *e, const struct tsm_portion *p, struct tsm_str records,
                      struct tsm_err *err);

#endif
