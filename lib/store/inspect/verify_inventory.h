/* store/inspect/verify_inventory.h: the part of store/inspect/verify.h that compares a folder with
 * its inventory. */
#ifndef TSM_STORE_VERIFY_INVENTORY_H
#define TSM_STORE_VERIFY_INVENTORY_H

#include "store/inventory/inventory.h"
#include "store/inspect/verify.h"

struct tsm_verify_listed {
    struct tsm_verify *v, outer;
    struct tsm_inventory inventory;
    bool *named; /* for each listed file: some finding has named it */
};

/* The other checks of the folder run between the two. A file in which they find a fault is not
 * reported again. The end follows also after an error, rc, and then returns that. */
int tsm_verify_listed_begin(struct tsm_verify_listed *l, struct tsm_verify *v, const char *folder,
                            struct tsm_err *err);
int tsm_verify_listed_end(struct tsm_verify_listed *l, int rc, struct tsm_err *err);

#endif
