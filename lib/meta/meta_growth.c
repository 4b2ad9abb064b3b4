/* meta/meta_growth.c: copies that share placements, and the edit between two of them. */
#include "meta/meta_growth.h"

#include "base/alloc.h"
#include "base/protobuf.h"
#include "meta/meta_rules.h"
#include "meta/placements_encoded.h"
#include "base/banned.h"

static int copy_whole(const struct tsm_meta *m, struct tsm_meta *copy, struct tsm_err *err)
{
    struct tsm_buf bytes = {0};
    tsm_meta_encode(m, &bytes);
    int rc = tsm_meta_decode(bytes.data, bytes.len, copy, err);
    tsm_buf_release(&bytes);
    return rc;
}

/* Copies all but the placements, which are in the shared memory. */
static int copy_rest(const struct tsm_meta *m, struct tsm_shared_placements *shared,
                     struct tsm_meta *copy, struct tsm_err *err)
{
    struct tsm_meta rest = *m;
    rest.databases = tsm_calloc(m->ndatabases + 1, sizeof *rest.databases);
    for (size_t i = 0; i < m->ndatabases; i++) {
        rest.databases[i] = m->databases[i];
        rest.databases[i].nplacements = 0;
    }
    int rc = copy_whole(&rest, copy, err);
    tsm_free(rest.databases);
    if (rc != TSM_OK)
        return rc;
    for (size_t i = 0; i < m->ndatabases; i++) {
        const struct tsm_database *from = &m->databases[i];
        struct tsm_database *to = &copy->databases[i];
        size_t size = from->placed.ntallies * sizeof *from->placed.tallies;
        to->placements = from->placements;
        to->nplacements = from->nplacements;
        to->capplacements = from->capplacements;
        to->placed = from->placed;
        to->placed.tallies = tsm_meta_grow(&copy->arena, from->placed.tallies, size, size + 1);
        to->placed.captallies = from->placed.ntallies;
    }
    atomic_fetch_add(&shared->users, 1);
    copy->shared = shared;
    return TSM_OK;
}

int tsm_meta_copy(const struct tsm_meta *m, struct tsm_meta *copy, struct tsm_err *err)
{
    return m->shared ? copy_rest(m, m->shared, copy, err) : copy_whole(m, copy, err);
}

int tsm_meta_share_placements(struct tsm_meta *m, struct tsm_err *err)
{
    struct tsm_meta rest;
    if (m->shared)
        return TSM_OK;
    struct tsm_shared_placements *s = tsm_calloc(1, sizeof *s);
    tsm_placements_tally(m);
    int rc = copy_rest(m, s, &rest, err);
    if (rc != TSM_OK) {
        tsm_free(s);
        return rc;
    }
    s->arena = m->arena;
    for (size_t i = 0; i < rest.ndatabases; i++)
        rest.databases[i].placed.encoded = tsm_encoded_placements_add(s);
    s->epoch = m->map.epoch;
    s->version = m->map.version;
    *m = rest;
    return TSM_OK;
}

/* ---- the edit -------------------------------------------------------------------------------- */

bool tsm_map_edit_only_adds(const struct tsm_map_edit *e)
{
    if (e->kind == TSM_MAP_FOLLOW)
        return e->reaches != 0;
    return e->kind == TSM_MAP_PLACE && e->owners.n && !e->group && !e->slots.n;
}

static void list_added(const struct tsm_database *db, struct tsm_arena *a, struct tsm_map_edit *e)
{
    for (size_t i = db->nplacements; i-- > 0 && db->placements[i].added_to >= e->after;) {
        TSM_META_ROOM(a, e->databases.items, e->databases.n, e->databases.cap);
        TSM_META_ROOM(a, e->measurements.items, e->measurements.n, e->measurements.cap);
        TSM_META_ROOM(a, e->owners.items, e->owners.n, e->owners.cap);
        e->databases.items[e->databases.n++] = db->name;
        e->measurements.items[e->measurements.n++] = db->placements[i].measurement;
        e->owners.items[e->owners.n++] = db->placements[i].slots.items[0];
    }
}

bool tsm_meta_encode_growth(const struct tsm_meta *m, const struct tsm_map_version *known,
                            struct tsm_buf *out)
{
    const struct tsm_shared_placements *s = m->shared;
    if (!s || !known->known || known->epoch != s->epoch || known->epoch != m->map.epoch ||
        known->version < s->version || known->version >= m->map.version)
        return false;
    struct tsm_arena a = {0};
    struct tsm_map_edit e = {.kind = TSM_MAP_FOLLOW,
                             .epoch = known->epoch,
                             .after = known->version,
                             .reaches = m->map.version};
    for (size_t i = 0; i < m->ndatabases; i++)
        list_added(&m->databases[i], &a, &e);
    tsm_map_edit_encode(&e, out);
    tsm_arena_release(&a);
    return true;
}

bool tsm_meta_is_growth(struct tsm_str bytes)
{
    return bytes.n && bytes.p[0] == (1 << 3 | TSM_PB_VARINT); /* the kind of an edit */
}

int tsm_meta_follow_growth(struct tsm_meta *m, const struct tsm_map_edit *e, struct tsm_err *err)
{
    size_t n = e->measurements.n;
    bool fits = e->epoch == m->map.epoch && e->after <= m->map.version &&
                m->map.version < e->reaches && e->databases.n == n && e->owners.n == n;
    for (size_t i = 0; i < n && fits; i++)
        fits = tsm_meta_database(m, e->databases.items[i]) != NULL;
    if (!fits)
        return tsm_err_set(err, TSM_EQUERY, "the new placements do not continue this map");
    m->map.version = e->reaches - 1; /* the newest map that may lack them */
    for (size_t i = 0; i < n; i++)
        tsm_placements_add(m, tsm_meta_database(m, e->databases.items[i]), e->measurements.items[i],
                           e->owners.items[i]);
    m->map.version = e->reaches;
    return TSM_OK;
}

int tsm_meta_copy_grown(const struct tsm_meta *m, struct tsm_str growth, struct tsm_meta *copy,
                        struct tsm_err *err)
{
    struct tsm_arena a = {0};
    struct tsm_map_edit e;
    int rc = tsm_meta_copy(m, copy, err);
    if (rc == TSM_OK)
        rc = tsm_meta_share_placements(copy, err);
    if (rc == TSM_OK)
        rc = tsm_map_edit_decode(growth, &a, &e, err);
    if (rc == TSM_OK)
        rc = tsm_meta_follow_growth(copy, &e, err);
    if (rc != TSM_OK)
        tsm_meta_release(copy);
    tsm_arena_release(&a);
    return rc;
}
