/* store/inspect/verify_inventory.h: the part of store/inspect/verify.h that compares a folder with
 * its inventory. */
#ifndef TSM_STORE_VERIFY_INVENTORY_H
#define TSM_STORE_VERIFY_INVENTORY_H

#include "store/inventory/inventory.h"
#include "store/inspect/verify.h"

struct tsm_verify_listed {
    struct tsm_verify *v, outer;
    struct tsm_inventory inventory;
    bool *named; /* for each file of the inventory, true if a finding has reported it */
};

/* These compare a shard's folder with its list of expected files. Call them before and after the
 * folder's other checks, so that no faulty file is reported twice. Call tsm_verify_listed_end()
 * even after an error: pass the error as rc, and it is returned. */
int tsm_verify_listed_begin(struct tsm_verify_listed *l, struct tsm_verify *v, const char *folder,
                            struct tsm_err *err);
int tsm_verify_listed_end(struct tsm_verify_listed *l, int rc, struct tsm_err *err);
/* Records that a finding reports the file at `path`. A tail may go by the name of its file. */
void tsm_verify_mark_reported(struct tsm_verify *v, const char *path);

#endif
