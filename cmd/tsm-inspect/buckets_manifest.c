/* tsm-inspect/buckets_manifest.c: a bucket and its shard groups, from JSON. */
#include "tsm-inspect/buckets_manifest.h"

#include <stdckdint.h>
#include <string.h>

#include "base/time.h"
#include "store/disk/influx2.h"
#include "base/banned.h"

static const char *text_of(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

static json_int_t number_of(const json_t *object, const char *name)
{
    const json_t *number = json_object_get(object, name);
    return json_is_integer(number) ? json_integer_value(number) : -1;
}

static bool is_list(const json_t *list)
{
    return json_is_array(list) || json_is_null(list);
}

/* The first and the last group of all reach beyond what nanoseconds can tell. */
static bool read_time(const json_t *object, const char *name, int64_t *t)
{
    int64_t seconds, nanos;
    if (!tsm_parse_instant(NULL, tsm_str_of(text_of(object, name)), &seconds, &nanos))
        return false;
    if (ckd_mul(t, seconds, TSM_SEC) || ckd_add(t, *t, nanos))
        *t = seconds < 0 ? INT64_MIN : INT64_MAX;
    return true;
}

static bool read_group(struct tsm_arena *a, const json_t *item, struct tsm_shard_group *g)
{
    const json_t *shards = json_object_get(item, "shards");
    bool ok = number_of(item, "id") > 0 && is_list(shards) &&
              read_time(item, "startTime", &g->start) && read_time(item, "endTime", &g->end) &&
              g->start < g->end &&
              (!text_of(item, "deletedAt") || read_time(item, "deletedAt", &g->deleted_at)) &&
              (!text_of(item, "truncatedAt") || read_time(item, "truncatedAt", &g->truncated_at));
    g->id = (uint64_t)number_of(item, "id");
    g->nshards = json_array_size(shards);
    g->shards = tsm_arena_calloc(a, (g->nshards + 1) * sizeof *g->shards);
    g->shard_bytes = tsm_arena_calloc(a, (g->nshards + 1) * sizeof *g->shard_bytes);
    for (size_t i = 0; i < g->nshards && ok; i++) {
        const json_t *shard = json_array_get(shards, i);
        g->shards[i] = (uint64_t)number_of(shard, "id");
        ok = number_of(shard, "id") > 0 && text_of(shard, "fileName");
    }
    return ok;
}

static bool read_policy(struct tsm_arena *a, const json_t *item, struct tsm_rp *rp)
{
    const json_t *groups = json_object_get(item, "shardGroups");
    *rp = (struct tsm_rp){.duration = number_of(item, "duration"),
                          .shard_group_duration = number_of(item, "shardGroupDuration"),
                          .ngroups = json_array_size(groups)};
    rp->groups = tsm_arena_calloc(a, (rp->ngroups + 1) * sizeof *rp->groups);
    bool ok = rp->duration >= 0 && rp->shard_group_duration >= 0 && is_list(groups);
    for (size_t i = 0; i < rp->ngroups && ok; i++)
        ok = read_group(a, json_array_get(groups, i), &rp->groups[i]);
    return ok;
}

static bool is_known(const struct tsm_buckets *l, const char *id, const char *name, const char *org)
{
    for (const struct tsm_v2_bucket *b = l->items; b && b < l->items + l->n; b++)
        if (strcmp(b->id, id) == 0 || (strcmp(b->name, name) == 0 && strcmp(b->org, org) == 0))
            return true;
    return false;
}

int tsm_buckets_add_item(struct tsm_buckets *l, const json_t *item, tsm_manifest_shard_fn *each,
                         void *ctx, struct tsm_err *err)
{
    const char *id = text_of(item, "bucketID"), *name = text_of(item, "bucketName"),
               *org_id = text_of(item, "organizationID"), *org = text_of(item, "organizationName");
    const json_t *policies = json_object_get(item, "retentionPolicies"),
                 *policy = json_array_get(policies, 0);
    struct tsm_v2_bucket *b = NULL;
    struct tsm_rp rp;
    if (!id || !tsm_influx2_is_id(tsm_str_of(id)) || !name || !org_id || !org)
        return tsm_err_set(err, TSM_ECORRUPT, "a bucket lacks its id, name or organization");
    if (json_array_size(policies) != 1 || !read_policy(&l->meta.arena, policy, &rp))
        return tsm_err_set(err, TSM_ECORRUPT, "bucket '%s' has no valid list of shards", name);
    if (!is_known(l, id, name, org)) {
        b = tsm_buckets_add(l, id, name, org_id, org);
        b->shards = rp;
    }
    int rc = TSM_OK;
    for (size_t i = 0; i < rp.ngroups; i++) {
        const struct tsm_shard_group *g = &rp.groups[i];
        const json_t *shards = json_object_get(
            json_array_get(json_object_get(policy, "shardGroups"), i), "shards");
        for (size_t k = 0; k < g->nshards && rc == TSM_OK; k++)
            rc = each(ctx, b && !g->deleted_at ? b->id : NULL, g->shards[k],
                      text_of(json_array_get(shards, k), "fileName"), err);
    }
    return rc;
}
