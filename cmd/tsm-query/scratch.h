/*
 * tsm-query/scratch.h: a private storage engine that is loaded once and then only queried. It has
 * no write-ahead log and never syncs. Points that exceed its memory spill to a temporary directory.
 *
 * Its shards are those that tsm-ingest would make, because answers depend on them: a field has one
 * type in each shard, and wildcards look at single shards.
 */
#ifndef TSM_CMD_QUERY_SCRATCH_H
#define TSM_CMD_QUERY_SCRATCH_H

#include "cli/temp_dir.h"
#include "base/map.h"
#include "query/context/options.h"
#include "store/engine/load.h"

#define TSM_SCRATCH_READ_ONLY "input files cannot be changed: load them with tsm-ingest first"

struct tsm_temp_engine {
    struct tsm_temp_dir temp;
    struct tsm_engine *engine;
    struct tsm_backend backend;
    struct tsm_str database, rp; /* the defaults for input that names no database or policy */
    struct tsm_last_time {
        struct tsm_str measurement;
        int64_t time;
    } * last;
    size_t caplast;
    struct tsm_map measurements; /* from escaped names to places in `last` */
    struct tsm_arena names;
};

/* Opens the engine with the memory (at least 32M), jobs, database and policy of `query`, and makes
 * it the backend of `query`. Call this before starting any thread. */
int tsm_temp_engine_open(struct tsm_temp_engine *s, struct tsm_query_options *query,
                         struct tsm_err *err);
/* Returns callbacks by which the file loader writes to s, without saving or reporting progress. */
struct tsm_load_target tsm_load_into_scratch(struct tsm_temp_engine *s);
/* Readies the loaded engine for queries. Halves query->memory if the points stay in memory. */
int tsm_temp_engine_finish(struct tsm_temp_engine *s, struct tsm_query_options *query,
                           struct tsm_err *err);
/* Closes the engine and deletes its directory. Call it also after an error; s may be zeroed. */
void tsm_temp_engine_close(struct tsm_temp_engine *s);

#endif
