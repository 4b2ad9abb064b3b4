/* store/inspect/survey.h: the inventory checks that verify and repair share. */
#ifndef TSM_STORE_SURVEY_H
#define TSM_STORE_SURVEY_H

#include "store/inventory/inventory.h"

/* Works like tsm_inventory_check(), but returns TSM_ECORRUPT if the journal itself is damaged. */
int tsm_survey_begin(const struct tsm_fs *fs, const char *folder, struct tsm_inventory *v,
                     struct tsm_err *err);
/* Reads a listed file and compares its digest, even if it has missed a delete. Only TSM_ECORRUPT
 * means that the file is damaged; other errors mean that the check could not be made. */
int tsm_survey_read(struct tsm_inventory *v, struct tsm_listed_file *f, struct tsm_err *err);

#endif
