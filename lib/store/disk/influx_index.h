/*
 * store/disk/influx_index.h: keeps influxd's own indexes from lying when a user goes back to it.
 *
 *   SHARD/fields.idx, fields.idxl   the fields and their types. influxd trusts them over the files
 *   SHARD/index/                    the series, with index-version = "tsi1"
 *
 * tsmkit reads and writes neither. influxd fills both from the files when fields.idx is missing,
 * but never takes a series out that way. It takes a shard without the folder for one of the kind
 * inmem, and from 1.7.2 on refuses all deletes in a database with both kinds.
 */
#ifndef TSM_STORE_INFLUX_INDEX_H
#define TSM_STORE_INFLUX_INDEX_H

#include "meta/meta_db.h"

/* Before points leave a shard: removes the fields, and empties the index. The caller has the
 * shard's delete.lock. Before points are added, tsm_data_remove_fields() is enough. */
int tsm_influx_index_reset(const struct tsm_fs *fs, const char *shard_dir, struct tsm_err *err);
/* If influxd has used tsi1 in the directory, gives an empty index to the shards that have none of
 * either kind. DIR/meta/tsi1 remembers that, as influxd's shards expire. The caller has
 * DIR/lock. */
int tsm_influx_index_complete(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *meta,
                              struct tsm_err *err);
/* Makes DIR/meta/tsi1 for an operator who says so. Shards that influxd has left still decide. */
int tsm_influx_index_choose_tsi1(const struct tsm_fs *fs, const char *dir, struct tsm_err *err);

#endif
