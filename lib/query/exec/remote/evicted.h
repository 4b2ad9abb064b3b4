/*
 * query/exec/remote/evicted.h: shards whose files have been evicted to stores (pool/pool.h) are
 * read by the stores, where that moves fewer bytes than their blocks have: for conditions on
 * fields, and for functions that summaries cannot answer.
 *
 * The files of a shard are split into parts, of which no two have rows of one series at the same
 * time. So each part can be read alone, like a machine of its own (machines.c), by one store that
 * has all of its files. A shard is read here, block by block, if
 *
 * - one of its files is here, or in a bucket or a folder;
 * - a file has deletes, or memory or the log has points: stores know nothing of these;
 * - its answer would be long: rows without a condition on fields, or a function that needs all
 *   values, such as integral(). percentile(), median() and mode() need only some when all values
 *   of an interval are in one part (struct tsm_run, whole);
 * - the blocks are few, or no store answers.
 *
 * The statement must read one measurement, and must not have SLIMIT.
 */
#ifndef TSM_QUERY_EVICTED_H
#define TSM_QUERY_EVICTED_H

#include "query/exec/source.h"

/* The shards that the query's backend opens (tsm_source_shards()), with the help of stores. */
const struct tsm_select_source *tsm_source_evicted(void);

#endif
