/*
 * tsm-query/held_rows.h: holds the rows of one table in frames (query/exec/frames/frames.h), for a
 * query of plain aggregates. If the input or the query turns out to need more, the rows go to the
 * private engine, where those of one series and time get their hidden numbers.
 */
#ifndef TSM_CMD_QUERY_HELD_ROWS_H
#define TSM_CMD_QUERY_HELD_ROWS_H

#include "query/exec/frames/frames.h"
#include "table/needs.h"
#include "tsm-query/scratch.h"

struct tsm_held_rows {
    struct tsm_temp_engine *scratch;
    const struct tsm_csv_needs *needs;
    struct tsm_frames *frames;    /* NULL: the engine has the rows */
    struct tsm_csv_origin origin; /* of those in the frames */
    struct tsm_csv_run *run;
};

/* Returns the target for a load with these needs, which must have `defers`. */
struct tsm_load_target tsm_held_rows_open(struct tsm_held_rows *h, struct tsm_temp_engine *scratch,
                                          const struct tsm_csv_needs *needs, size_t memory);
/* Readies `query` after the load. Beside frames the engine has only the names, for hints. */
int tsm_held_rows_finish(struct tsm_held_rows *h, struct tsm_query_options *query,
                         struct tsm_err *err);
/* Whether the last query has failed, as the frames cannot answer it. h may be zeroed. */
bool tsm_held_rows_refused(const struct tsm_held_rows *h);
/* Then this moves the rows into a new engine, and points `query` at that. */
int tsm_held_rows_store(struct tsm_held_rows *h, struct tsm_query_options *query,
                        struct tsm_err *err);
void tsm_held_rows_close(struct tsm_held_rows *h); /* h may be zeroed */

#endif
