/* tsm-query/insert.h: writes the point of the shell's INSERT to a directory or a server. */
#ifndef TSM_CMD_QUERY_INSERT_H
#define TSM_CMD_QUERY_INSERT_H

#include "cli/asker.h"

struct tsm_insert {
    struct tsm_str database, rp; /* they must exist; an empty rp is the default policy */
    struct tsm_str line;         /* line protocol */
    int64_t unit;                /* nanoseconds per unit of the line's timestamp; 0: not named */
};

/* Writes the point of an INSERT, which is durable after TSM_OK. A rejected point is an error. */
int tsm_insert_run(struct tsm_asker *a, const struct tsm_insert *in, struct tsm_err *err);

#endif
