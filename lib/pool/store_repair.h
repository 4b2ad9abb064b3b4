/*
 * pool/store_repair.h: sees to it that each object has its copies in the stores where it belongs
 * (store_order.h): copies what is missing, from store to store, and removes what is too much.
 *
 * It looks at what the stores have, and needs no other list. Nothing is removed because it is not
 * on a list: a copy goes when enough others are there, or when a mark says that the object was
 * removed.
 */
#ifndef TSM_POOL_STORE_REPAIR_H
#define TSM_POOL_STORE_REPAIR_H

#include "pool/store_client.h"

struct tsm_repair_store {
    const char *url;
    struct tsm_store_client *client; /* NULL: it does not answer; what it has is not known */
    bool takes;                      /* objects belong there; else others get what it has */
    uint64_t objects, bytes;         /* filled: what it has */
};

struct tsm_store_repair {
    struct tsm_repair_store *stores;
    size_t n;
    unsigned replicas;
    uint64_t io_limit; /* bytes a second; 0: no limit */
    /* Called after each object: false ends the repair. */
    bool (*go_on)(void *ctx, const struct tsm_store_repair *r);
    void *ctx;

    /* filled, also after an error */
    uint64_t objects, bytes; /* without further copies */
    /* Copies that are still missing. Those in stores that do not answer are among them. */
    uint64_t missing, missing_bytes;
    uint64_t copied, copied_bytes, removed; /* copies */
};

/* TSM_EBUSY: a store did not answer; TSM_ESTOP: go_on() has ended it. Copies that could not be made
 * stay among the missing ones. */
int tsm_repair_run(struct tsm_store_repair *r, struct tsm_err *err);

#endif
