/* cluster/routes/measurement_routes.c: the sizes and field types of a group's measurements. */
#include "base/alloc.h"
#include "base/names.h"
#include "base/pack.h"
#include "cluster/sharding/sharding.h"
#include "cluster/routes/cluster_routes.h"
#include "cluster/sharding/type_answers.h"
#include "meta/succession.h"
#include "api/call.h"
#include "store/read/key_facts.h"
#include "base/banned.h"

typedef int answer_fn(struct tsm_request *r, struct tsm_buf *out, struct tsm_err *err);

static void serve(struct tsm_request *r, answer_fn *answer)
{
    struct tsm_sharding *n = tsm_node_sharding(r->ctx);
    struct tsm_err err = {0};
    if (tsm_request_may_change(r) && tsm_call_need_admin(r)) {
        int rc = tsm_node_settle(n->node, true, &err);
        struct tsm_buf out = {0};
        if (rc == TSM_OK)
            rc = answer(r, &out, &err);
        if (rc == TSM_OK) {
            tsm_request_status(r, TSM_HTTP_OK);
            r->type = "application/octet-stream";
            tsm_buf_str(&r->text, tsm_buf_view(&out));
        } else if (rc == TSM_EQUERY) {
            tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "%s", err.msg);
        } else {
            tsm_request_failed(r, rc, err.msg);
        }
        tsm_buf_release(&out);
    }
    tsm_request_done(r);
}

/* ---- types ----------------------------------------------------------------------------------- */

static bool is_behind(struct tsm_sharding *n, const struct tsm_map_version *by)
{
    const struct tsm_meta *m;
    bool is = tsm_engine_meta(n->engine, &m, NULL) == TSM_OK &&
              tsm_map_is_before(&m->map, by->epoch, by->version);
    tsm_meta_unref(m);
    return is;
}

static int answer_types(struct tsm_request *r, struct tsm_buf *out, struct tsm_err *err)
{
    struct tsm_sharding *n = tsm_node_sharding(r->ctx);
    struct tsm_map_version by = tsm_map_version_parse(tsm_parameter(&r->url, TSM_STR("reserve")));
    if (by.known && !tsm_node_leads(n->node))
        return tsm_err_set(err, TSM_EBUSY, "only the leader reserves types");
    if (by.known && is_behind(n, &by)) /* if it fails, a new policy is left to the next group */
        (void)tsm_follower_catch_up(n->follower, err);
    return tsm_node_answer_types(n, by.known ? n->reservations : NULL, false,
                                 tsm_buf_view(&r->body), out, err);
}

static void serve_types(struct tsm_request *r)
{
    serve(r, answer_types);
}

void tsm_cluster_post_types(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, serve_types);
}

/* The asker's map is in the log first, so no write of a type that it has withdrawn can follow. */
static int answer_shard_types(struct tsm_request *r, struct tsm_buf *out, struct tsm_err *err)
{
    struct tsm_sharding *n = tsm_node_sharding(r->ctx);
    struct tsm_map_version by = tsm_map_version_parse(tsm_parameter(&r->url, TSM_STR("known")));
    int rc = is_behind(n, &by) ? tsm_follower_catch_up(n->follower, err) : TSM_OK;
    if (rc == TSM_OK && is_behind(n, &by))
        rc = tsm_err_set(err, TSM_EBUSY, "this node does not have that map yet");
    if (rc != TSM_OK)
        return rc;
    return tsm_node_shard_types(n, tsm_parameter(&r->url, TSM_STR("db")),
                                tsm_parameter(&r->url, TSM_STR("rp")), tsm_buf_view(&r->body), out,
                                err);
}

static void serve_shard_types(struct tsm_request *r)
{
    serve(r, answer_shard_types);
}

void tsm_cluster_post_shard_types(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, serve_shard_types);
}

/* ---- sizes ----------------------------------------------------------------------------------- */

struct sizes {                 /* of one database */
    struct tsm_name_set names; /* escaped */
    struct tsm_key_cost *items;
    size_t cap;
    struct tsm_arena arena;
};

static struct tsm_key_cost *size_of(struct sizes *s, struct tsm_str key)
{
    struct tsm_str series, field;
    struct tsm_str name = tsm_series_measurement(tsm_key_split(key, &series, &field) ? series
                                                                                     : key);
    size_t at = tsm_name_set_find(&s->names, name, 0);
    if (at == SIZE_MAX) {
        at = tsm_name_set_add(&s->names, tsm_arena_str(&s->arena, name), 0);
        TSM_GROW(s->items, at + 1, s->cap);
        s->items[at] = (struct tsm_key_cost){0};
    }
    return &s->items[at];
}

static int add_shard(struct tsm_engine *e, struct tsm_str db, struct tsm_str rp, uint64_t id,
                     struct sizes *s, struct tsm_err *err)
{
    struct tsm_shard *shard;
    int rc = tsm_engine_read_shard(e, db, rp, id, NULL, &shard, err);
    if (rc != TSM_OK)
        return rc == TSM_ENOTFOUND ? TSM_OK : rc;
    struct tsm_key_room room = {0};
    for (size_t i = 0; i < shard->nkeys; i++)
        tsm_key_cost(shard, i, INT64_MIN, INT64_MAX, size_of(s, tsm_shard_key_in(shard, i, &room)));
    tsm_key_room_release(&room);
    rc = tsm_shard_check(shard, rc, err);
    tsm_engine_release_shard(e, shard);
    return rc;
}

static int pack_database(struct tsm_engine *e, const struct tsm_database *db, struct tsm_buf *out,
                         struct tsm_err *err)
{
    struct sizes s = {0};
    int rc = TSM_OK;
    for (size_t i = 0; i < db->nrps; i++)
        for (size_t k = 0; k < db->rps[i].ngroups; k++) {
            const struct tsm_shard_group *g = &db->rps[i].groups[k];
            for (size_t j = 0; j < g->nshards && !g->deleted_at && rc == TSM_OK; j++)
                rc = add_shard(e, db->name, db->rps[i].name, g->shards[j], &s, err);
        }
    for (size_t i = 0; i < s.names.n; i++) {
        tsm_pack_text(out, db->name);
        tsm_pack_text(out, tsm_unescape(s.names.items[i].s, TSM_MEASUREMENT_SPECIALS, &s.arena));
        tsm_pack_number(out, s.items[i].bytes);
        tsm_pack_number(out, s.items[i].cached);
    }
    tsm_name_set_release(&s.names);
    tsm_free(s.items);
    tsm_arena_release(&s.arena);
    return rc;
}

static int answer_sizes(struct tsm_request *r, struct tsm_buf *out, struct tsm_err *err)
{
    struct tsm_sharding *n = tsm_node_sharding(r->ctx);
    const struct tsm_meta *m;
    int rc = tsm_engine_meta(n->engine, &m, err);
    for (size_t i = 0; rc == TSM_OK && i < m->ndatabases; i++)
        rc = pack_database(n->engine, &m->databases[i], out, err);
    tsm_meta_unref(m);
    return rc;
}

static void serve_sizes(struct tsm_request *r)
{
    serve(r, answer_sizes);
}

void tsm_cluster_post_sizes(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, serve_sizes);
}
