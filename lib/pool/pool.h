/*
 * pool/pool.h: a pool keeps files outside of this machine. It is a bucket of an S3-compatible
 * object store, a folder, such as a mounted disk, or some machines with tsm-raftd as stores.
 *
 * An object is a run of bytes with a name. put() writes it as a whole: others see the complete
 * object or none, also when the writer is killed. So every put() can be repeated.
 *
 * A name has parts with slashes between them. Parts have only the characters A-Z a-z 0-9 - . _ ~,
 * so that every store takes them, and none is "." or "..". tsm_pool_add_part() makes such a part of
 * any text.
 *
 * A pool is used by one thread at a time. Requests that fail for a passing reason are tried again
 * for some seconds. After that the code is TSM_EBUSY.
 */
#ifndef TSM_POOL_H
#define TSM_POOL_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "sys/fs.h"

struct tsm_pool_entry {
    char *name;
    uint64_t size; /* bytes */
    int64_t time;  /* when it was written, nanoseconds since 1970 by the store's clock */
    bool few;      /* it has fewer copies than it should, as when an upload was interrupted */
    bool archived; /* its storage class allows no get() until the store has restored it */
};

struct tsm_pool_entries {
    struct tsm_pool_entry *items; /* ascending by name */
    size_t n, cap;
};

/* The name is copied. After the last one the list has to be sorted. */
void tsm_pool_add_entry(struct tsm_pool_entries *e, struct tsm_str name, uint64_t size,
                        int64_t time);
void tsm_pool_sort(struct tsm_pool_entries *e);
void tsm_pool_entries_release(struct tsm_pool_entries *e);
/* The entry with this name, or NULL. */
const struct tsm_pool_entry *tsm_pool_find(const struct tsm_pool_entries *e, const char *name);

/* Takes the next bytes of an object. An error ends the transfer and is returned. */
typedef int tsm_pool_take_fn(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err);

#define TSM_POOL_TO_END UINT64_MAX

/* A question about TSM files in the pool, for a store that can read them. */
struct tsm_pool_question {
    const struct tsm_str *objects; /* names of the files; of several, a later one wins */
    size_t nobjects;
    struct tsm_str text; /* query/exec/remote/question.h */
    size_t most;         /* bytes that the answer may have */
};

/* The functions of a kind of pool. All return TSM_ESTOP when the option `stop` is set meanwhile. */
struct tsm_pool {
    /* Writes an object, and replaces an old one. The store has verified the bytes when this
     * returns. m is the content; pages of the mapping that have been sent are given back. */
    int (*put)(struct tsm_pool *p, const char *name, const struct tsm_map_file *m,
               struct tsm_err *err);
    /* Reads `size` bytes from `offset` on. TSM_ENOTFOUND: there is no such object. TSM_ECORRUPT: it
     * is too short. With TSM_POOL_TO_END it reads all that follows. */
    int (*get)(struct tsm_pool *p, const char *name, uint64_t offset, uint64_t size,
               tsm_pool_take_fn *take, void *ctx, struct tsm_err *err);
    /* TSM_ENOTFOUND: there is no such object. */
    int (*head)(struct tsm_pool *p, const char *name, uint64_t *size, struct tsm_err *err);
    /* Absence is success. */
    int (*remove)(struct tsm_pool *p, const char *name, struct tsm_err *err);
    /* Adds the objects whose names begin with `prefix`, to an empty list. */
    int (*list)(struct tsm_pool *p, const char *prefix, struct tsm_pool_entries *out,
                struct tsm_err *err);
    void (*free)(struct tsm_pool *p);
    /* Has a store that keeps all of these files answer the question, and appends the answer
     * (query/context/rows_stream.h). After any error the caller reads the files itself; TSM_ELIMIT:
     * the answer would be too long. NULL: the pool only keeps files. */
    int (*ask)(struct tsm_pool *p, const struct tsm_pool_question *q, struct tsm_buf *answer,
               struct tsm_err *err);
    /* The last get() has given wrong bytes of this object: the next one asks another copy first.
     * May be NULL: there is one copy. */
    void (*distrust)(struct tsm_pool *p, const char *name);
    /* Its URL with everything that another process needs to find it, without keys. It may be given
     * to tsm_pool_open() again. Set by tsm_pool_open(). */
    char *url;
    /* Removes what killed calls of put() have left. Nobody else may write to the pool meanwhile.
     * NULL: they leave nothing. */
    int (*tidy)(struct tsm_pool *p, struct tsm_err *err);
    bool by_settings; /* a bucket's endpoint is from the profile or from AWS_ENDPOINT_URL_S3 */
};

struct tsm_pool_options {
    const struct tsm_fs *fs;
    /* s3://BUCKET/PREFIX, file:///PATH, or stores (objects/objects.h) as
     * http://HOST:PORT,http://HOST:PORT/PREFIX. Behind s3://… there may be parameters, which count
     * where the options below are missing:
     * ?endpoint=URL&region=NAME&path-style&host-style&insecure */
    const char *url;
    /* For s3 alone. NULL: from the environment, as other programs for S3 have it. */
    const char *endpoint; /* https://HOST:PORT; default: Amazon's */
    const char *region;
    const char *profile; /* of ~/.aws/credentials */
    bool typed;          /* the URL is the user's, not a stored one: see pool/s3_address.h */
    bool path_style;     /* https://HOST/BUCKET instead of https://BUCKET.HOST */
    bool host_style;     /* https://BUCKET.HOST, also where the path is the default */
    bool insecure;       /* https: any certificate */
    unsigned patience;   /* give up after so many seconds without a byte; 0: after some minutes */
    /* For stores alone; also as parameters of the URL: ?replicas=N&key=FILE */
    unsigned replicas;    /* copies of each object; 0: 2 */
    const char *key_file; /* what the stores have as --cluster-key; NULL: $TSM_JWT_SECRET */
    uint64_t io_limit;    /* bytes per second; 0: no limit */
    const atomic_bool *stop;
    void (*moved)(void *ctx,
                  uint64_t bytes); /* bytes that have just been sent or received; may be NULL */
    void *ctx;
    struct tsm_silent_stores *silent; /* pool/store_client.h; outlives the pool; may be NULL */
    struct tsm_s3_key_cache *keys;    /* outlives the pool; NULL: that of fs->remote, or its own */
};

/* The texts of the options must stay valid. TSM_EUSAGE: the URL is wrong, or there are no keys.
 * Connects to nothing yet. */
int tsm_pool_open(const struct tsm_pool_options *opt, struct tsm_pool **p, struct tsm_err *err);
void tsm_pool_free(struct tsm_pool *p); /* NULL is allowed */

/* Appends a text as a part of a name. Other characters become ~XX, with two upper-case hexadecimal
 * digits for each byte. */
void tsm_pool_add_part(struct tsm_buf *name, struct tsm_str text);
/* The text that the part stands for. False: it stands for none. */
bool tsm_pool_read_part(struct tsm_str part, struct tsm_buf *text);
/* Appends the bytes to ctx, a struct tsm_buf. */
tsm_pool_take_fn tsm_pool_collect;
/* put() and get() for small objects. get() refuses more than `limit` bytes. */
int tsm_pool_put_bytes(struct tsm_pool *p, const char *name, struct tsm_str bytes,
                       struct tsm_err *err);
int tsm_pool_get_bytes(struct tsm_pool *p, const char *name, size_t limit, struct tsm_buf *out,
                       struct tsm_err *err);

#endif
