/* store/inventory/overwritten.h: detects listed data files that were overwritten with other valid
 * data files, which readers would accept without an error. */
#ifndef TSM_STORE_DISK_OVERWRITTEN_H
#define TSM_STORE_DISK_OVERWRITTEN_H

#include "store/inventory/inventory.h"

/* Works like tsm_inventory_check(), but also finds files overwritten at the same size, and records
 * them as damaged. Reads the files newer than the journal, or than a nonzero `since`. */
int tsm_overwritten_check(const struct tsm_fs *fs, const char *folder, int64_t since,
                          struct tsm_inventory *v, struct tsm_err *err);
/* Records f, whose digest did not match, as damaged if it is still a valid data file. */
int tsm_overwritten_note(struct tsm_inventory *v, struct tsm_listed_file *f, struct tsm_err *err);

#endif
