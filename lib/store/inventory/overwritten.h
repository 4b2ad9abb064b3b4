/* store/inventory/overwritten.h: valid data files in the place of listed ones. No reader fails at
 * them. */
#ifndef TSM_STORE_DISK_OVERWRITTEN_H
#define TSM_STORE_DISK_OVERWRITTEN_H

#include "store/inventory/inventory.h"

/* As tsm_inventory_check(). It also finds such a file of the listed size, and records that for all
 * later checks. It reads files that are newer than the journal, or than `since` if that is not
 * 0. */
int tsm_overwritten_check(const struct tsm_fs *fs, const char *folder, int64_t since,
                          struct tsm_inventory *v, struct tsm_err *err);
/* For a file of v that has another digest: records that, if all its blocks can be read. */
int tsm_overwritten_note(struct tsm_inventory *v, struct tsm_listed_file *f, struct tsm_err *err);

#endif
