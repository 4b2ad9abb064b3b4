/* store/inspect/survey.h: what verify and repair ask of the inventory of a shard. */
#ifndef TSM_STORE_SURVEY_H
#define TSM_STORE_SURVEY_H

#include "store/inventory/inventory.h"

/* As tsm_inventory_check(). TSM_ECORRUPT: the journal itself is damaged. */
int tsm_survey_begin(const struct tsm_fs *fs, const char *folder, struct tsm_inventory *v,
                     struct tsm_err *err);
/* As tsm_inventory_read_file(), but it also reads a stale file. Any other error than TSM_ECORRUPT
 * says nothing about the file. */
int tsm_survey_read(struct tsm_inventory *v, struct tsm_listed_file *f, struct tsm_err *err);

#endif
