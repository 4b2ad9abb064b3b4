/* store/inspect/survey.h: the inventory checks that verify and repair share. */
#ifndef TSM_STORE_SURVEY_H
#define TSM_STORE_SURVEY_H

#include "store/inventory/inventory.h"

/* Loads a shard's inventory (its list of expected files) into v, and marks the files that differ in
 * `folder`. Unlike tsm_inventory_check(), returns TSM_ECORRUPT if the list itself is damaged. */
int tsm_survey_begin(const struct tsm_fs *fs, const char *folder, struct tsm_inventory *v,
                     struct tsm_err *err);
/* Reads file f and compares its hash with the inventory's, even if f is known to lack a delete.
 * Only TSM_ECORRUPT means damage; other errors mean that the check could not be made. */
int tsm_survey_read(struct tsm_inventory *v, struct tsm_listed_file *f, struct tsm_err *err);

#endif
