/* query/plan/shard_index.c: groups shards with equal keys into kinds, and reads each kind once. */
#include "query/plan/shard_index.h"

#include "base/alloc.h"
#include "store/read/measurement.h"
#include "base/banned.h"

enum {
    LEAST_SHARDS = 3, /* with fewer there is little to skip */
    /* Without a daemon, digests cost about as much as asking for so many measurements. */
    MANY_MEASUREMENTS = 16,
    ROOM = 16 << 20, /* bytes that the query must have to spare for its own digests */
};

struct tsm_shard_kind {
    size_t shard;                             /* the last one; it descends from kind to kind */
    const struct tsm_series_digests *digests; /* NULL: the kind is one shard, which must be asked */
    struct tsm_series_digests *own;           /* the same, if no daemon keeps it */
    const struct tsm_series_digest *current;
    size_t hint;
    bool repeats; /* later shards are known to have all its series, of all measurements */
};

static bool has_room(void)
{
    return tsm_account_fits(ROOM, &(struct tsm_err){0}) == TSM_OK;
}

static struct tsm_shard_kind classify_shard(const struct tsm_shard_index *x, size_t i,
                                            uint64_t *budget)
{
    struct tsm_shard_kind k = {.shard = i};
    const struct tsm_shard *s = x->shards[i];
    /* In another database a group may see other series of the same keys. */
    if (x->n < LEAST_SHARDS || s->share.db != x->shards[0]->share.db)
        return k;
    if (s->table)
        k.digests = tsm_series_digests_kept(s, budget);
    else if (x->covered >= MANY_MEASUREMENTS && has_room())
        k.digests = k.own = tsm_series_digests_new(s, budget);
    return k;
}

static void find_kinds(struct tsm_shard_index *x, uint64_t budget)
{
    struct tsm_digest_set seen = {0};
    size_t *kind_of_digest = tsm_calloc(x->n + 1, sizeof *kind_of_digest);
    x->nkinds = 0;
    for (size_t i = x->n; i-- > 0;) {
        struct tsm_shard_kind k = classify_shard(x, i, &budget);
        size_t n = seen.n, digest = k.digests ? tsm_digest_set_add(&seen, k.digests->digest) : n;
        if (digest == n) {
            kind_of_digest[digest] = x->nkinds;
            x->kinds[x->nkinds++] = k;
        } else {
            tsm_free(k.own);
        }
        x->kind_of[i] = kind_of_digest[digest];
    }
    tsm_free(kind_of_digest);
    tsm_digest_set_release(&seen);
}

void tsm_shard_index_init(struct tsm_shard_index *x, struct tsm_shard *const *shards, size_t n,
                          uint64_t budget)
{
    *x = (struct tsm_shard_index){.shards = tsm_calloc(2 * n + 1, sizeof(struct tsm_shard *)),
                                  .n = n,
                                  .kinds = tsm_calloc(n + 1, sizeof *x->kinds),
                                  .kind_of = tsm_calloc(n + 1, sizeof *x->kind_of)};
    for (size_t i = 0; i < n; i++)
        x->shards[i] = shards[i];
    find_kinds(x, budget);
}

void tsm_shard_index_release(struct tsm_shard_index *x)
{
    for (size_t i = 0; i < x->nkinds; i++)
        tsm_free(x->kinds[i].own);
    tsm_free(x->kinds);
    tsm_free(x->kind_of);
    tsm_free(x->shards);
    *x = (struct tsm_shard_index){0};
}

/* ---- a measurement --------------------------------------------------------------------------- */

void tsm_shard_index_seek(struct tsm_shard_index *x, struct tsm_str name)
{
    for (struct tsm_shard_kind *k = x->kinds; k < x->kinds + x->nkinds; k++)
        k->current = k->digests ? tsm_series_digests_find(k->digests, name, &k->hint) : NULL;
}

const struct tsm_series_digest *tsm_shard_index_at(const struct tsm_shard_index *x, size_t i)
{
    return x->kinds[x->kind_of[i]].current;
}

void tsm_shard_index_cover(struct tsm_shard_index *x, struct tsm_str name)
{
    struct tsm_digest_set seen = {0};
    if (++x->covered == MANY_MEASUREMENTS && x->n && !x->shards[0]->table)
        find_kinds(x, TSM_DIGESTS_BUDGET);
    x->cover = x->shards + 2 * x->n; /* the second half of the array, filled from its end */
    x->ncover = 0;
    for (struct tsm_shard_kind *k = x->kinds; k < x->kinds + x->nkinds; k++) {
        const struct tsm_series_digest *m =
            k->digests && !k->repeats ? tsm_series_digests_find(k->digests, name, &k->hint) : NULL;
        if (k->digests && (!m || tsm_digest_set_has_series(&seen, m)))
            continue;
        if (m)
            tsm_digest_set_add_series(&seen, m);
        *--x->cover = x->shards[k->shard];
        x->ncover++;
    }
    tsm_digest_set_release(&seen);
}

/* ---- all names ------------------------------------------------------------------------------- */

/* Adds a measurement from the series digests, unless the share hides all its series. */
static int add_if_seen(struct tsm_shard_index *x, struct tsm_str name, struct tsm_name_set *names,
                       struct tsm_err *err)
{
    struct tsm_share_rule rule = tsm_share_rule(&x->shards[0]->share, name);
    const struct tsm_measurement *m = NULL;
    int rc = TSM_OK;
    if (rule.place && rule.own) {
        tsm_shard_index_cover(x, name);
        for (size_t i = x->ncover; i-- > 0 && !m && rc == TSM_OK;)
            rc = tsm_measurement_find(x->cover[i], name, &m, err);
    }
    if (m || !rule.place)
        tsm_name_set_add(names, name, 0);
    return rc;
}

/* Adds the measurement names of o, and returns true if all its series were seen before. This reads
 * memory in order, which is much faster than a lookup for each measurement. */
static bool add_names(const struct tsm_series_digests *o, struct tsm_digest_set *seen,
                      struct tsm_name_set *names)
{
    /* Series of one measurement, and of all. Others are compared when they are asked for. */
    enum { FEW = 1024, MOST = 16384 };
    bool repeats = true;
    for (const struct tsm_series_digest *m = o->measurements; m < o->measurements + o->n; m++) {
        if (tsm_digest_set_has_series(seen, m))
            continue;
        repeats = false;
        tsm_name_set_add(names, m->name, 0);
        if (m->nseries <= FEW && seen->n < MOST)
            tsm_digest_set_add_series(seen, m);
    }
    return repeats;
}

int tsm_shard_index_names(struct tsm_shard_index *x, struct tsm_query_control *control,
                          struct tsm_arena *a, struct tsm_name_set *names, struct tsm_err *err)
{
    struct tsm_name_set held = {0};
    struct tsm_digest_set seen = {0};
    int rc = TSM_OK;
    for (size_t i = 0; i < x->nkinds && rc == TSM_OK; i++) {
        if (x->kinds[i].digests)
            x->kinds[i].repeats = add_names(x->kinds[i].digests, &seen, &held);
        else
            rc = tsm_measurement_names(x->shards[x->kinds[i].shard], a, names, err);
        if (rc == TSM_OK)
            rc = tsm_control_check(control, 0, err);
    }
    for (size_t i = 0; i < held.n && rc == TSM_OK; i++)
        rc = add_if_seen(x, held.items[i].s, names, err);
    tsm_digest_set_release(&seen);
    tsm_name_set_release(&held);
    return rc;
}
