/* store/inspect/repair_tail.c: a damaged tail is made again from its object. */
#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "format/file_verify.h"
#include "pool/pool.h"
#include "store/disk/evict.h"
#include "store/inspect/repair_impl.h"
#include "base/banned.h"

static int add_to_digest(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    (void)err;
    XXH3_64bits_update(ctx, p, n);
    return TSM_OK;
}

/* The index of a file of influxd has no checksum. Only the digest of the whole object tells that
 * the object is right, and the tail wrong. */
static int check_object(struct tsm_pool *pool, const struct tsm_remote_object *o,
                        struct tsm_err *err)
{
    XXH3_state_t state;
    XXH3_64bits_reset(&state);
    char *name = tsm_strndup(o->name.p, o->name.n);
    int rc = pool->get(pool, name, 0, o->size, add_to_digest, &state, err);
    if (rc == TSM_OK && XXH3_64bits_digest(&state) != o->digest)
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: %s: the object is damaged", pool->url, name);
    tsm_free(name);
    return rc;
}

static int remake(const struct tsm_repair *r, const char *path, const struct tsm_map_file *old,
                  struct tsm_err *err)
{
    struct tsm_tail t;
    struct tsm_pool *pool = NULL;
    bool made = true;
    if (!tsm_tail_get_head(old->data, old->size, &t))
        return tsm_err_set(err, TSM_ECORRUPT, "its head, which names the object, is damaged");
    char *url = tsm_strndup(t.object.pool.p, t.object.pool.n);
    char *file = tsm_strndup(path, strlen(path) - strlen(TSM_TAIL_SUFFIX));
    struct tsm_pool_options opt = {.fs = r->fs, .url = url, .patience = TSM_REMOTE_PATIENCE};
    int rc = tsm_pool_open(&opt, &pool, err);
    if (rc == TSM_OK && !memmem(old->data, old->size, TSM_SEAL_MAGIC, strlen(TSM_SEAL_MAGIC)))
        rc = check_object(pool, &t.object, err);
    if (rc == TSM_OK && !r->dry_run)
        rc = tsm_evict_make_tail(r->fs, pool, file, &t.object, &made, err);
    if (rc == TSM_OK && !made)
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: the object is not the evicted file", url);
    tsm_pool_free(pool);
    tsm_free(file);
    tsm_free(url);
    return rc;
}

static int check(const struct tsm_repair *r, const char *path, struct tsm_err *err)
{
    struct tsm_reader *reader = NULL;
    int rc = tsm_file_first_fault(r->fs, path, TSM_VERIFY_SECTIONS, err);
    if (rc == TSM_OK)
        rc = tsm_reader_open_bare(r->fs, path, &reader, err);
    if (rc == TSM_OK)
        rc = tsm_evict_compare(reader, err);
    tsm_reader_close(reader);
    if (rc == TSM_EAWAY && r->lost)
        r->lost(r->ctx, err->msg);
    return rc == TSM_EAWAY ? TSM_OK : rc;
}

int tsm_repair_tail(struct tsm_repair *r, const char *path, bool act, bool *damaged,
                    struct tsm_err *err)
{
    struct tsm_err cause = {0};
    struct tsm_map_file old;
    int rc = check(r, path, &cause);
    *damaged = rc == TSM_ECORRUPT;
    if (rc != TSM_OK && !*damaged)
        return tsm_err_set(err, rc, "%s", cause.msg);
    if (!*damaged || !act)
        return TSM_OK;
    rc = tsm_map_open(r->fs, path, &old, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_repaired what = {
        .path = path,
        .cause = "the tail of an evicted file is damaged",
        .lost_tmin = INT64_MAX,
        .lost_tmax = INT64_MIN,
    };
    if (remake(r, path, &old, &cause) != TSM_OK) {
        what.state = TSM_REPAIR_IMPOSSIBLE;
        what.cause = cause.msg;
        what.warning = "keep it: " TSM_TAIL_CURE;
    }
    tsm_map_close(&old);
    return tsm_repair_tell(r, &what, err);
}
