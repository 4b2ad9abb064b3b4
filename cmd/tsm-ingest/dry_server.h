/*
 * tsm-ingest/dry_server.h: a dry run for a server. An engine without files checks the points, by
 * the server's retention policies. Points whose fields have other types in the server's shard are
 * rejected before. The server is only read.
 */
#ifndef TSM_CMD_INGEST_DRY_SERVER_H
#define TSM_CMD_INGEST_DRY_SERVER_H

#include "client/client.h"
#include "store/engine/load.h"

struct tsm_dry_server;

/* The directory of that engine: it does not exist, and cannot be made. */
#define TSM_DRY_DIRECTORY "/proc/self/no-directory"

/* The client and the engine, which has no database yet, are borrowed. If the server cannot be
 * asked, warn() is told once, and the input is checked by itself. */
struct tsm_dry_server *tsm_dry_server_new(struct tsm_client *c, struct tsm_engine *engine,
                                          void (*warn)(void *ctx, const char *message));
void tsm_dry_server_free(struct tsm_dry_server *d); /* NULL is allowed */

/* Call its use() before the first points. */
struct tsm_load_target tsm_load_into_dry_server(struct tsm_dry_server *d);

#endif
