/*
 * client/remote_writer.h: points into a server: each batch is one POST of /write, sent again
 * until the server has acknowledged it. Every point has a time of its own by then, and every batch
 * an id (format/write_id.h), so that a daemon of ours stores it once.
 *
 * influxd says how many points of a batch it has not stored, not which: such a batch is sent again
 * in halves until those are alone, and they are rejected with the server's text. Database and
 * policy are made when the server does not know them, as tsm-ingest makes them in a directory.
 */
#ifndef TSM_NET_REMOTE_WRITER_H
#define TSM_NET_REMOTE_WRITER_H

#include "client/client.h"
#include "store/engine/load.h"

struct tsm_remote_writer;

/* The names and the client are borrowed. */
struct tsm_remote_writer *tsm_remote_writer_new(struct tsm_client *c, struct tsm_str database,
                                                struct tsm_str rp);
/* Whether the server did not know the database; NULL: false. */
bool tsm_remote_writer_made_database(const struct tsm_remote_writer *w);
/* For points that were accepted earlier: asks the daemon not to apply its write limits. */
void tsm_remote_writer_ignore_limits(struct tsm_remote_writer *w);
/* Database and policy are also made if no points come for them: when use() names others, and by
 * tsm_remote_writer_finish(). */
void tsm_remote_writer_make_empty(struct tsm_remote_writer *w);
int tsm_remote_writer_finish(struct tsm_remote_writer *w, struct tsm_err *err);
void tsm_remote_writer_free(struct tsm_remote_writer *w); /* NULL is allowed */

/* Runs a statement on the server. TSM_EACCESS, TSM_EQUERY with the server's text. */
int tsm_remote_writer_statement(struct tsm_remote_writer *w, struct tsm_str statement,
                                struct tsm_err *err);

/* What is written is durable when write() has returned. TSM_EBUSY, TSM_EUNKNOWN: the server has not
 * taken a batch for as long as the client is patient; TSM_EACCESS, TSM_EQUERY with the server's
 * text; TSM_ESTOP. */
struct tsm_load_target tsm_load_into_server(struct tsm_remote_writer *w);

#endif
