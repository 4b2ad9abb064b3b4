/* tsm-inspect/influx_engine.h: copies the shards of a directory of InfluxDB 2, and changes nothing
 * there. */
#ifndef TSM_CMD_INSPECT_INFLUX_ENGINE_H
#define TSM_CMD_INSPECT_INFLUX_ENGINE_H

#include "store/disk/influx2.h"
#include "store/inspect/verify.h"
#include "tsm-inspect/buckets.h"

struct tsm_influx_engine {
    /* Set by the caller. */
    struct tsm_verify *v; /* gets the findings */
    struct tsm_influx2 from;
    const char *to; /* NULL: only verify */
    /* Results. */
    uint64_t bolt;         /* its digest at the start */
    uint64_t files, bytes; /* that were copied */
};

/* Reads the buckets. TSM_ELOCKED: an influxd runs on the directory. TSM_EUSAGE: `to` is in it. */
int tsm_influx_engine_open(struct tsm_influx_engine *e, struct tsm_buckets *l, struct tsm_err *err);
/* Verifies and copies TSM files, tombstones and logs of the buckets that are taken. Damage and
 * points without a place are findings. TSM_ELOCKED: an influxd was started meanwhile. */
int tsm_influx_engine_copy(struct tsm_influx_engine *e, const struct tsm_buckets *l,
                           struct tsm_err *err);

#endif
