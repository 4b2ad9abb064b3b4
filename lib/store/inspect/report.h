/*
 * store/inspect/report.h: counts what is in a data directory: series and their cardinality, values,
 * bytes, encodings.
 *
 * Series and tag values are counted by the XXH3-64 of their names. Each distinct one needs
 * 16 to 32 bytes of memory, whatever its length. Deleted values count until a compaction removes
 * them.
 */
#ifndef TSM_STORE_REPORT_H
#define TSM_STORE_REPORT_H

#include "codec/values.h"
#include "store/read/shard.h"

struct tsm_report; /* one thread at a time */

struct tsm_report_tag {
    struct tsm_str db, measurement, name;
    uint64_t values; /* distinct */
    uint64_t series; /* series with the tag */
};

struct tsm_report_measurement {
    struct tsm_str db, name;
    uint64_t series, fields, tags;  /* distinct */
    uint64_t blocks, values, bytes; /* in TSM files */
};

/* The part of the files that a measurement or a field takes. What belongs to no single key, such as
 * summaries, is divided evenly among the blocks of its file. */
struct tsm_report_size {
    struct tsm_str db, measurement, field; /* field is empty for a whole measurement */
    uint64_t values;
    uint64_t bytes;   /* on this disk; all add up to file_bytes, but for rounding */
    uint64_t evicted; /* bytes of blocks that are only in a pool */
};

struct tsm_report_encoding {
    enum tsm_type type;
    const char *time_encoding, *value_encoding;
    uint64_t blocks, values, time_bytes, value_bytes;
};

/* The whole report. It belongs to struct tsm_report. */
struct tsm_report_view {
    uint64_t shards, files, file_bytes, series, blocks, values;
    uint64_t summaries;                          /* blocks that have one */
    uint64_t indexed;                            /* files with an index of their series */
    int64_t tmin, tmax;                          /* tmin > tmax: no values */
    struct tsm_report_measurement *measurements; /* most series first */
    size_t nmeasurements;
    struct tsm_report_tag *tags; /* most values first */
    size_t ntags;
    struct tsm_report_encoding *encodings; /* by type, then most values first */
    size_t nencodings;
    struct tsm_report_size *measurement_sizes, *field_sizes; /* most bytes first */
    size_t nfields;
};

struct tsm_report *tsm_report_new(void);
/* Adds a shard. `jobs` threads read its blocks. */
int tsm_report_add(struct tsm_report *r, struct tsm_str db, const struct tsm_shard *shard,
                   unsigned jobs, struct tsm_err *err);
/* Sorts the report. Nothing can be added afterwards. */
const struct tsm_report_view *tsm_report_finish(struct tsm_report *r);
void tsm_report_free(struct tsm_report *r);

#endif
