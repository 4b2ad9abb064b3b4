/*
 * proxy/mirror/loss_detection.h: which of the servers that should each have everything have lost their data.
 *
 * Nothing is kept on the servers for this. The proxy notes when each one was started, which
 * databases it has, and which of these have measurements. A server lacks data
 * - when it has less after a start than before, and another one still has that;
 * - when it is first seen without any measurement, and another one had some before this proxy
 *   gave it any;
 * - when it reports damaged files that it cannot fetch again, and another one has none.
 * That stays so until it is declared whole. The notes are in a file for each server:
 * docs/format/spool.md. Any thread may call. Servers are numbered in the order of their adding.
 */
#ifndef TSM_PROXY_HOLDINGS_H
#define TSM_PROXY_HOLDINGS_H

#include "client/target.h"
#include "sys/fs.h"

enum tsm_holding {
    TSM_HOLDING_WHOLE,
    TSM_HOLDING_LACKING, /* it gets writes, and is not read */
    TSM_HOLDING_FILLING, /* it gets a copy; writes wait in the spool */
    TSM_HOLDINGS,
};
const char *tsm_holding_name(enum tsm_holding h);
enum tsm_holding tsm_holding_of(struct tsm_str name); /* TSM_HOLDINGS: none */

struct tsm_holdings_options {
    const struct tsm_fs *fs;
    void (*lost)(void *ctx, size_t server, const char *why); /* it was whole until now */
    void *ctx;
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
};

struct tsm_holdings;

struct tsm_holdings *tsm_holdings_new(const struct tsm_holdings_options *opt);
void tsm_holdings_free(struct tsm_holdings *h); /* NULL is allowed */
/* Reads the notes in the server's folder. TSM_ECORRUPT: they are damaged. */
int tsm_holdings_add(struct tsm_holdings *h, struct tsm_target *t, const char *dir,
                     struct tsm_err *err);
/* After the last one was added, and before anything below. Looks at servers that are new. */
int tsm_holdings_begin(struct tsm_holdings *h, struct tsm_err *err);

/* Comes before a server is read or written: finds out whether it has started anew, and then what it
 * has. An answer of a moment ago counts. TSM_EACCESS: it waits for its first administrator. Any
 * other error: it does not answer. */
int tsm_holdings_check(struct tsm_holdings *h, size_t server, struct tsm_err *err);
/* The same, but it finds a start of a moment ago as well. Comes before a statement: what that drops
 * would look lost by the start. */
int tsm_holdings_check_now(struct tsm_holdings *h, size_t server, struct tsm_err *err);
/* The same, and it notes what the server has now. After a change, and now and then. */
int tsm_holdings_note(struct tsm_holdings *h, size_t server, struct tsm_err *err);
/* The server is about to get a database that it does not have: it lacks the points of others. */
void tsm_holdings_miss(struct tsm_holdings *h, size_t server, struct tsm_str database);

/* Asks the server whether it has such damaged files. False also if it does not tell. */
bool tsm_holdings_is_damaged(struct tsm_holdings *h, size_t server);

enum tsm_holding tsm_holdings_get(struct tsm_holdings *h, size_t server);
/* Durable. With TSM_HOLDING_WHOLE what the server had before is forgotten. */
int tsm_holdings_set(struct tsm_holdings *h, size_t server, enum tsm_holding state,
                     struct tsm_err *err);
/* How often the server was found to have started anew. */
uint64_t tsm_holdings_starts(struct tsm_holdings *h, size_t server);

#endif
