/* pool/s3_process.h: a thread-safe cache of the keys that credential_process commands print. */
#ifndef TSM_POOL_S3_PROCESS_H
#define TSM_POOL_S3_PROCESS_H

#include <stdatomic.h>

#include "base/err.h"

struct tsm_s3_keys {
    char *key, *secret;
    char *token; /* the session token, or NULL */
};

/* A zeroed cache is empty. */
struct tsm_s3_key_cache {
    struct tsm_s3_process *_Atomic first;
};

/* Copies unexpired S3 credentials to *to. First runs `command`, which prints new ones, if the
 * cached ones are due for renewal. `refused` is an access key that S3 has rejected, or NULL. */
int tsm_s3_process_keys(struct tsm_s3_key_cache *cache, const char *command, const char *refused,
                        const atomic_bool *stop, struct tsm_s3_keys *to, struct tsm_err *err);
void tsm_s3_key_cache_release(struct tsm_s3_key_cache *cache);

#endif
