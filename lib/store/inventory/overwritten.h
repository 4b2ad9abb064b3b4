/* store/inventory/overwritten.h: detects listed data files that were overwritten with other valid
 * data files, which readers would accept without an error. */
#ifndef TSM_STORE_INVENTORY_OVERWRITTEN_H
#define TSM_STORE_INVENTORY_OVERWRITTEN_H

#include "store/inventory/inventory.h"

/* Loads a shard's inventory into v, and compares `folder` with it. A node without peers also hashes
 * the files modified after the inventory or a nonzero time `since`, and records as damaged those
 * that were overwritten with other valid data files. */
int tsm_overwritten_check(const struct tsm_fs *fs, const char *folder, int64_t since,
                          struct tsm_inventory *v, struct tsm_err *err);
/* Records f, whose digest did not match, as damaged if it is a valid data file, in which readers
 * would find no fault. Does nothing on a member with peers. */
int tsm_overwritten_note(struct tsm_inventory *v, struct tsm_listed_file *f, struct tsm_err *err);

#endif
