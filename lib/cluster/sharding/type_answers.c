/* cluster/sharding/type_answers.c: looks into the shard, then among the reservations. */
#include "cluster/sharding/type_answers.h"

#include "base/alloc.h"
#include "base/pack.h"
#include "base/time.h"
#include "meta/split_fields.h"
#include "store/read/measurement.h"
#include "base/banned.h"

#define RESERVED (10 * TSM_SEC) /* by then the write is stored, or has failed */
enum { RESERVATIONS_BYTES = 4 << 20 };

void tsm_type_question_pack(struct tsm_buf *out, const struct tsm_type_question *q)
{
    tsm_pack_text(out, q->database);
    tsm_pack_text(out, q->rp);
    tsm_pack_text(out, q->measurement);
    tsm_pack_text(out, q->field);
    tsm_pack_number(out, (uint64_t)q->time);
    tsm_buf_byte(out, q->type);
}

static bool unpack(struct tsm_unpacker *u, struct tsm_type_question *q)
{
    uint64_t time = 0;
    bool whole = tsm_unpack_text(u, &q->database) && tsm_unpack_text(u, &q->rp) &&
                 tsm_unpack_text(u, &q->measurement) && tsm_unpack_text(u, &q->field) &&
                 tsm_unpack_number(u, UINT64_MAX, &time) && tsm_unpack_byte(u, &q->type);
    q->time = (int64_t)time;
    return whole && (q->type <= TSM_UNSIGNED || q->type == TSM_TYPE_FREE);
}

/* ---- reservations ---------------------------------------------------------------------------- */

struct tsm_reservations {
    pthread_mutex_t mutex;
    uint64_t changes; /* of the node: each may be a delete, which frees the types */
    struct tsm_name_set keys;
    struct tsm_arena arena;
    struct reservation {
        uint8_t type;
        int64_t until; /* monotonic */
    } * items;
    size_t cap;
};

struct tsm_reservations *tsm_reservations_new(void)
{
    struct tsm_reservations *r = tsm_calloc(1, sizeof *r);
    pthread_mutex_init(&r->mutex, NULL);
    return r;
}

static void forget(struct tsm_reservations *r)
{
    tsm_name_set_release(&r->keys);
    tsm_arena_release(&r->arena);
}

void tsm_reservations_free(struct tsm_reservations *r)
{
    if (!r)
        return;
    forget(r);
    tsm_free(r->items);
    pthread_mutex_destroy(&r->mutex);
    tsm_free(r);
}

static uint8_t reserve(struct tsm_sharding *n, struct tsm_reservations *r, const struct tsm_rp *rp,
                       const struct tsm_type_question *q)
{
    struct tsm_account *account = tsm_account_enter(NULL);
    struct tsm_buf key = {0};
    tsm_split_field_key(&key, rp, q->measurement, q->field, q->time);
    pthread_mutex_lock(&r->mutex);
    uint64_t changes = atomic_load(n->statements);
    if (changes != r->changes || r->arena.bytes > RESERVATIONS_BYTES)
        forget(r);
    r->changes = changes;
    size_t before = r->keys.n;
    size_t at = tsm_name_set_add(&r->keys, tsm_arena_str(&r->arena, tsm_buf_view(&key)), 0);
    int64_t now = tsm_monotonic();
    TSM_GROW(r->items, r->keys.n, r->cap);
    if (at == before || r->items[at].until < now || r->items[at].type == q->type)
        r->items[at] = (struct reservation){q->type, now + RESERVED};
    uint8_t type = r->items[at].type;
    pthread_mutex_unlock(&r->mutex);
    tsm_buf_release(&key);
    tsm_account_enter(account);
    return type;
}

/* ---- stored values --------------------------------------------------------------------------- */

static int compare_field(const void *name, const void *field)
{
    return tsm_str_cmp(*(const struct tsm_str *)name,
                       ((const struct tsm_shard_field *)field)->name);
}

struct reading {
    struct tsm_sharding *sharding;
    const struct tsm_meta *meta;
    const struct tsm_database *db;
    const struct tsm_rp *rp;
    bool copies;
    struct tsm_damage damage;
    struct tsm_shard *shard; /* stays open for the next question */
};

/* As for the engine, a damaged file has no types, unless another member can be asked. */
static int begin_reading(struct reading *r, struct tsm_sharding *n, struct tsm_err *err)
{
    *r = (struct reading){.sharding = n, .damage.skip = !n->service->has_peers(n->node)};
    return tsm_engine_meta(n->engine, &r->meta, err);
}

static void close_shard(struct reading *r)
{
    if (r->shard)
        tsm_engine_release_shard(r->sharding->engine, r->shard);
    r->shard = NULL;
}

static void choose_policy(struct reading *r, struct tsm_str database, struct tsm_str policy)
{
    r->db = tsm_meta_database(r->meta, database);
    r->rp = r->db ? tsm_meta_rp(r->db, policy) : NULL;
}

static int find_measurement(struct reading *r, const struct tsm_shard_group *g, struct tsm_str name,
                            const struct tsm_measurement **m, struct tsm_err *err)
{
    struct tsm_sharding *n = r->sharding;
    *m = NULL;
    if (!g || !g->nshards || g->deleted_at)
        return TSM_OK;
    if (!r->shard || r->shard->id != g->shards[0]) {
        close_shard(r);
        int rc = tsm_engine_read_series(n->engine, r->db->name, r->rp->name, g->shards[0],
                                        &r->damage, &r->shard, err);
        if (rc != TSM_OK)
            return rc == TSM_ENOTFOUND ? TSM_OK : rc;
        const struct tsm_group_entry *own = tsm_group_by_id(&r->meta->map,
                                                            tsm_node_group_id(n->node));
        if (own && !r->copies)
            r->shard->share = (struct tsm_share){r->db, own->number};
    }
    return tsm_shard_check(r->shard, tsm_measurement_find(r->shard, name, m, err), err);
}

static int find_stored(struct reading *r, const struct tsm_type_question *q, uint8_t *type,
                       struct tsm_err *err)
{
    const struct tsm_measurement *m;
    int rc = find_measurement(r, tsm_rp_group_at(r->rp, q->time), q->measurement, &m, err);
    if (rc != TSM_OK || !m || !m->nfields)
        return rc;
    const struct tsm_shard_field *f = bsearch(&q->field, m->fields, m->nfields, sizeof *f,
                                              compare_field);
    if (f)
        *type = (uint8_t)f->type;
    return TSM_OK;
}

int tsm_node_answer_types(struct tsm_sharding *n, struct tsm_reservations *r, bool copies,
                          struct tsm_str questions, struct tsm_buf *types, struct tsm_err *err)
{
    const uint8_t *p = (const uint8_t *)(questions.n ? questions.p : "");
    struct tsm_unpacker u = {p, p + questions.n};
    struct reading in;
    int rc = begin_reading(&in, n, err);
    in.copies = copies;
    while (rc == TSM_OK && u.p < u.end) {
        struct tsm_type_question q;
        uint8_t type = TSM_TYPE_FREE;
        if (!unpack(&u, &q)) {
            rc = tsm_err_set(err, TSM_EQUERY, "a question for a type is malformed");
            break;
        }
        choose_policy(&in, q.database, q.rp);
        if (in.rp)
            rc = find_stored(&in, &q, &type, err);
        if (rc == TSM_OK && in.rp && r && type == TSM_TYPE_FREE && q.type != TSM_TYPE_FREE)
            type = reserve(n, r, in.rp, &q);
        tsm_buf_byte(types, type);
    }
    close_shard(&in);
    tsm_meta_unref(in.meta);
    return rc;
}

int tsm_node_shard_types(struct tsm_sharding *n, struct tsm_str database, struct tsm_str policy,
                         struct tsm_str measurement, struct tsm_buf *table, struct tsm_err *err)
{
    struct tsm_arena a = {0};
    struct tsm_type_spans spans = {0};
    struct reading in;
    int rc = begin_reading(&in, n, err);
    if (rc != TSM_OK)
        return rc;
    choose_policy(&in, database, policy);
    const struct tsm_placement *p = in.db ? tsm_placement_find(in.db, measurement) : NULL;
    in.copies = p && p->move;
    for (size_t i = 0; in.rp && i < in.rp->ngroups && rc == TSM_OK; i++) {
        const struct tsm_shard_group *g = &in.rp->groups[i];
        const struct tsm_measurement *m;
        rc = find_measurement(&in, g, measurement, &m, err);
        for (size_t k = 0; rc == TSM_OK && m && k < m->nfields; k++) {
            const struct tsm_type_span s = {in.rp->created, tsm_arena_str(&a, m->fields[k].name),
                                            g->start, g->end - 1, (uint8_t)m->fields[k].type};
            tsm_type_spans_add(&spans, s, &a);
        }
    }
    tsm_buf_str(table, tsm_type_spans_encode(&spans, &a));
    tsm_arena_release(&a);
    close_shard(&in);
    tsm_meta_unref(in.meta);
    return rc;
}
