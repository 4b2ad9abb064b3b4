/*
 * tsm-inspect/buckets_manifest.h: the manifest of `influx backup`, from InfluxDB 2.1 on.
 *
 *   NAME.manifest        JSON: manifestVersion 2, kv, buckets[].retentionPolicies[].shardGroups[]
 *                        .shards[]; kv and each shard have a fileName
 *   NAME.bolt[.gz]       the copy of influxd.bolt, which alone has the mappings
 *   NAME.N.tar[.gz]      the files of shard N, named BUCKET_ID/autogen/N/…
 */
#ifndef TSM_CMD_INSPECT_BUCKETS_MANIFEST_H
#define TSM_CMD_INSPECT_BUCKETS_MANIFEST_H

#include <jansson.h>

#include "tsm-inspect/buckets.h"

/* Gets a shard of the manifest. bucket: the id, valid as long as the list; NULL: the shard is not
 * needed. */
typedef int tsm_manifest_shard_fn(void *ctx, const char *bucket, uint64_t shard, const char *file,
                                  struct tsm_err *err);

/* Adds one item of a manifest's buckets, unless the list has one with its id, or with its name and
 * organization: give the newest manifest first. TSM_ECORRUPT: the item is malformed, and nothing
 * was added. */
int tsm_buckets_add_item(struct tsm_buckets *l, const json_t *item, tsm_manifest_shard_fn *each,
                         void *ctx, struct tsm_err *err);

#endif
