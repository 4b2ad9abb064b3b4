/* store/disk/remains.c: searches for undeleted values, first by the index and then in blocks. */
#include "store/disk/remains.h"

#include "base/banned.h"

static bool has_values(const struct tsm_reader *r, size_t key, const struct tsm_entry *e,
                       tsm_covers_fn *covers, const void *ctx, struct tsm_err *away)
{
    struct tsm_values v = {0};
    struct tsm_buf room = {0};
    struct tsm_err err;
    const uint8_t *p = NULL;
    size_t len = 0;
    if (r->away && !away)
        return true;
    int rc = tsm_reader_load(r, e, NULL, &room, &p, &len, &err);
    if (r->away && rc != TSM_OK && rc != TSM_ECORRUPT)
        *away = err;
    bool has = rc != TSM_OK || tsm_reader_decode_block(r, key, e, p, len, &v, NULL) != TSM_OK;
    for (size_t i = 0; !has && i < v.n; i++)
        has = !covers(ctx, v.t[i], v.t[i]);
    tsm_values_release(&v);
    tsm_buf_release(&room);
    return has;
}

bool tsm_remains_any(const struct tsm_reader *r, size_t key, tsm_covers_fn *covers, const void *ctx,
                     struct tsm_err *away)
{
    size_t n = tsm_reader_entries(r, key);
    for (size_t i = 0; i < n; i++) {
        struct tsm_entry e = tsm_reader_entry(r, key, i);
        if (!covers(ctx, e.tmin, e.tmin) || !covers(ctx, e.tmax, e.tmax))
            return true;
    }
    for (size_t i = 0; i < n; i++) {
        struct tsm_entry e = tsm_reader_entry(r, key, i);
        if (!covers(ctx, e.tmin, e.tmax) && has_values(r, key, &e, covers, ctx, away))
            return true;
    }
    return false;
}

struct tsm_tombstone tsm_remains_cover(const struct tsm_reader *r, size_t key, struct tsm_str name)
{
    return (struct tsm_tombstone){name, tsm_reader_entry(r, key, 0).tmin,
                                  tsm_reader_entry(r, key, tsm_reader_entries(r, key) - 1).tmax};
}

bool tsm_key_tombstones_cover(const void *ctx, int64_t tmin, int64_t tmax)
{
    const struct tsm_key_tombstones *t = ctx;
    size_t at = tsm_tombstones_reaching(t->all, t->from, t->to, tmax);
    return at < t->to && t->all->items[at].tmin <= tmin;
}
