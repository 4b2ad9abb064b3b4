/*
 * pool/store_client.h: requests to one store (objects/objects.h), by libcurl. Each function
 * tries once. One thread at a time.
 *
 * Codes besides those of the transfer itself: TSM_EBUSY: the store cannot be reached, or has
 * trouble; TSM_ENOSPC: it is full; TSM_EACCESS: it does not accept the key; TSM_ENOTFOUND. Messages
 * name the store.
 */
#ifndef TSM_POOL_STORE_CLIENT_H
#define TSM_POOL_STORE_CLIENT_H

#include "pool/transfer.h"

/* The object that tells readers which stores there are now. Who looks after the stores
 * (cluster/stores.h) puts it into each of them: "replicas N group ID", then a URL on each line. The
 * stores that are just leaving follow behind an empty line. */
#define TSM_STORE_LIST "~stores"

enum { TSM_STORE_SECRETS_MAX = 64 << 10 }; /* bytes of a key file */

struct tsm_store_client;

/* Clients that share this table wait for a silent store only once. It begins zeroed. */
struct tsm_silent_stores {
    struct {
        atomic_ullong url; /* a hash; 0: the slot is free */
        atomic_llong probe_at;
    } slots[256];
};

struct tsm_store_settings {
    const struct tsm_pool_options *opt; /* fs, insecure, stop; key_file, read after a refusal */
    struct tsm_str secrets; /* one a line; the first one that the store takes signs; may be empty */
    unsigned connect_seconds, silent_seconds; /* after which the store counts as gone */
    /* Called after n bytes have moved; not TSM_OK: the request ends. May be NULL. */
    int (*pace)(void *ctx, size_t n, struct tsm_err *err);
    void *ctx;
};

/* url: http://HOST:PORT or https://…. The settings and what they point to must stay valid.
 * TSM_EUSAGE: the URL is none. */
int tsm_store_client_new(const struct tsm_store_settings *s, const char *url,
                         struct tsm_store_client **c, struct tsm_err *err);
void tsm_store_client_free(struct tsm_store_client *c); /* NULL is allowed */

/* The newest version of an object in the store. */
struct tsm_store_object {
    uint64_t version, digest, size;
    bool gone; /* it was removed */
};

/* TSM_EEXISTS: there is a newer version, which *o gets. o->version and o->digest are those of m. */
int tsm_store_put(struct tsm_store_client *c, const char *name, const struct tsm_map_file *m,
                  struct tsm_store_object *o, struct tsm_err *err);

/* The same for bytes in memory, as the newest version. */
int tsm_store_put_bytes(struct tsm_store_client *c, const char *name, struct tsm_str bytes,
                        struct tsm_err *err);

/* TSM_ECORRUPT: the object is too short. */
int tsm_store_get(struct tsm_store_client *c, const char *name, struct tsm_store_range *range,
                  struct tsm_err *err);
/* Sends a question (objects/scan.h), and appends the answer. TSM_ELIMIT: it is too long. */
int tsm_store_ask(struct tsm_store_client *c, struct tsm_str question, struct tsm_buf *answer,
                  struct tsm_err *err);
/* With TSM_ENOTFOUND, o->gone tells whether the store knows that it was removed. */
int tsm_store_head(struct tsm_store_client *c, const char *name, struct tsm_store_object *o,
                   struct tsm_err *err);
/* Has the store fetch the object from another one, so many bytes a second (0: no limit). */
int tsm_store_copy(struct tsm_store_client *c, const char *name, const char *from, uint64_t limit,
                   struct tsm_err *err);
/* Has the store read its copy again, in its own time, and set it aside if it is damaged. */
int tsm_store_check(struct tsm_store_client *c, const char *name, struct tsm_err *err);
int tsm_store_remove(struct tsm_store_client *c, const char *name, uint64_t version,
                     struct tsm_err *err);
/* Leaves no mark, either. */
int tsm_store_forget(struct tsm_store_client *c, const char *name, uint64_t version,
                     struct tsm_err *err);

/* TSM_OK goes on; name is borrowed for the call. */
typedef int tsm_store_each_fn(void *ctx, const char *name, const struct tsm_store_object *o,
                              struct tsm_err *err);
int tsm_store_list(struct tsm_store_client *c, const char *prefix, tsm_store_each_fn *each,
                   void *ctx, struct tsm_err *err);

struct tsm_store_status {
    uint64_t free, total, checked, damaged; /* the first two in bytes, the others in objects */
    char version[32];                       /* of its program */
};
int tsm_store_status(struct tsm_store_client *c, struct tsm_store_status *st, struct tsm_err *err);

#endif
