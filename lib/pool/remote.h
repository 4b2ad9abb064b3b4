/*
 * pool/remote.h: reads parts of objects, which are in any pools, through a cache on disk.
 *
 * The cache has a file with holes for each object: what was read stands where it stands in the
 * object. Nobody notes which bytes are there. The caller has a checksum, and where that is wrong
 * the bytes are fetched. So a cache may be shared by processes, cut off by a crash and deleted at
 * any time. When it is larger than it may be, the files that were written to longest ago are
 * removed. Running queries do not depend on the cache: see pool/spill.h.
 *
 * All functions may be called by several threads.
 */
#ifndef TSM_POOL_REMOTE_H
#define TSM_POOL_REMOTE_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"
#include "sys/fs.h"

enum {
    TSM_REMOTE_PATIENCE = 10,  /* seconds without a byte; then a pool counts as silent */
    TSM_REMOTE_RANGES = 32,    /* of one fetch */
    TSM_REMOTE_MOST = 8 << 20, /* bytes of one of them */
};

struct tsm_remote;

struct tsm_remote_options {
    const struct tsm_fs *fs;
    const char *cache;   /* its folder, which is made when it is needed; NULL: no cache */
    uint64_t cache_size; /* bytes */
    const char *profile; /* of ~/.aws/credentials; NULL: see pool/s3_account.h */
    const char *pool;    /* URL from which all objects are read; NULL: each from its own pool */
};

/* Reads nothing yet. The texts are copied. */
struct tsm_remote *tsm_remote_new(const struct tsm_remote_options *opt);
void tsm_remote_free(struct tsm_remote *r); /* NULL is allowed */
struct tsm_s3_key_cache *tsm_remote_keys(struct tsm_remote *r);

/* Between these two calls, fetched bytes are kept whatever the size of the cache, within the limits
 * of pool/spill.h. The calls may nest. r may be NULL. */
void tsm_remote_hold(struct tsm_remote *r);
void tsm_remote_release(struct tsm_remote *r);

/* When a pool has not answered, reads fail at once for TSM_REMOTE_PATIENCE seconds. After this call
 * the next read briefly tries the pool again. For the start of a query. */
void tsm_remote_retry(struct tsm_remote *r);

struct tsm_remote_object {
    struct tsm_str pool; /* URL */
    struct tsm_str name;
    uint64_t size, digest; /* XXH3-64 */
};

struct tsm_range {
    uint64_t offset, size;
};

struct tsm_remote_room {
    uint64_t bytes; /* that one fetch may read ahead */
    bool scarce;    /* bytes that are not read soon may be dropped */
};

/* Says what to fetch when bytes are missing. The first range must have the bytes that are wanted
 * now; the others are for later. Returns their number, 1 to TSM_REMOTE_RANGES. */
struct tsm_remote_plan {
    size_t (*ranges)(void *ctx, struct tsm_remote_room room,
                     struct tsm_range ranges[TSM_REMOTE_RANGES]);
    void *ctx;
};

struct tsm_remote_wish {
    const struct tsm_remote_object *object;
    struct tsm_range range;
    bool (*is_sound)(void *ctx, const uint8_t *p); /* whether these are the right bytes */
    void *ctx;
    const struct tsm_remote_plan *plan; /* NULL: only the range is fetched */
};

/* Reads wish->range.size bytes. TSM_ECORRUPT: the pool has wrong bytes. TSM_EAWAY: the pool cannot
 * be reached, refuses, or has no such object; the message names the pool. r may be NULL: then
 * everything is TSM_EAWAY. */
int tsm_remote_read(struct tsm_remote *r, const struct tsm_remote_wish *wish, uint8_t *to,
                    struct tsm_err *err);

/* tsm_pool.ask() of the pool with this URL. TSM_EUSAGE: the pool answers no questions. */
struct tsm_pool_question;
int tsm_remote_ask(struct tsm_remote *r, struct tsm_str pool, const struct tsm_pool_question *q,
                   struct tsm_buf *answer, struct tsm_err *err);

#endif
