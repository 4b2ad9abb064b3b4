/*
 * net/client/subscribers.h: sends written points to the destinations of CREATE SUBSCRIPTION:
 * Kapacitor, or another server.
 *
 * Each destination has a thread and a queue, and gets the writes in their order, one after the
 * other: http://HOST:PORT by POST /write, udp://HOST:PORT as datagrams. With ANY the destinations
 * take turns. While a destination cannot be reached its writes wait. A write that does not fit the
 * queue, or that a destination refuses, is lost for it; this is logged and counted.
 */
#ifndef TSM_NET_SUBSCRIBERS_H
#define TSM_NET_SUBSCRIBERS_H

#include "meta/meta_db.h"

struct tsm_subscribers;

/* memory: bytes that may wait for one destination. */
struct tsm_subscribers *
tsm_subscribers_new(size_t memory, void (*log)(void *ctx, const char *message), void *log_ctx);
/* Gives what is waiting two seconds to get out. NULL is allowed. */
void tsm_subscribers_free(struct tsm_subscribers *s);

/* Takes points that were written to a database and policy, as line protocol with times in
 * nanoseconds. Any thread may call. Never waits. */
void tsm_subscribers_send(void *subscribers, struct tsm_str database, const struct tsm_rp *rp,
                          struct tsm_str lines);

#endif
