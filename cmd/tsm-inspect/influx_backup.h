/*
 * tsm-inspect/influx_backup.h: what a folder of `influxd backup` should have.
 *
 * With -portable, each backup leaves in the folder:
 *
 *   NAME.manifest    JSON: the other files, and the shard that each holds
 *   NAME.meta        protobuf: field 1 is meta.db
 *   NAME.sN.tar.gz   the files of shard N, named db/rp/N/…
 *
 * Without -portable it leaves meta.NN (see backup_port/backup.h, answer 1) and db.rp.SHARD.NN, tar
 * archives. NN counts from 00 for each name. Neither kind records whether it was made with -since.
 *
 * For `influx backup` of InfluxDB 2 see tsm-inspect/buckets_manifest.h.
 */
#ifndef TSM_CMD_INSPECT_INFLUX_BACKUP_H
#define TSM_CMD_INSPECT_INFLUX_BACKUP_H

#include "backup/manifest.h"
#include "base/arena.h"
#include "store/inspect/verify.h"
#include "tsm-inspect/buckets.h"

struct tsm_influx_part {
    const char *path;
    uint64_t shard;  /* 0: it has meta.db */
    uint64_t backup; /* a later one has a larger number */
    /* Of InfluxDB 2, where it depends on the bucket whether a part is needed: */
    const char *bucket;     /* its id */
    const char *missing_in; /* the manifest that lists it in vain; NULL: it is there */
};

struct tsm_influx_backup {
    bool rescue; /* set by the caller: files that no manifest lists are taken by their names */
    struct tsm_manifest found; /* has a gap for each archive that is missing or damaged */
    bool portable;
    bool of_buckets;               /* of InfluxDB 2: one part for each shard, none for meta.db */
    struct tsm_buckets buckets;    /* of each the newest backup */
    struct tsm_influx_part *parts; /* those that are there, by shard, then the oldest first */
    size_t n, cap;
    struct tsm_arena arena;
};

/* Reports to v each part that is missing and each manifest that is damaged; that is no error.
 * incremental: earlier backups are needed, too. TSM_ENOTFOUND: the folder has no such backup.
 * b begins zeroed. Release it also after an error. */
int tsm_influx_backup_list(struct tsm_verify *v, const char *dir, bool incremental,
                           struct tsm_influx_backup *b, struct tsm_err *err);
void tsm_influx_backup_add_gap(struct tsm_influx_backup *b, uint64_t shard);
void tsm_influx_backup_release(struct tsm_influx_backup *b);

#endif
