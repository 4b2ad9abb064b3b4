/*
 * api/routed.h: whether a request is for the whole cluster, or for the group of this node. It
 * is for the group if somebody has routed it (map=, group=), or if it asks for that (local=true).
 */
#ifndef TSM_NET_API_ROUTED_H
#define TSM_NET_API_ROUTED_H

#include "api/call.h"

/* Whether a proxy, a node or a move has sent it to this node. */
bool tsm_call_was_routed(const struct tsm_request *r);
bool tsm_call_wants_local(const struct tsm_request *r);
/* The pool for a query or a change. One for the cluster waits for requests to this node. So it
 * must not have the threads that those need. */
enum tsm_api_pool tsm_call_pool(const struct tsm_request *r);
/* As begin_query() of the service. NULL for a request to the group. */
struct tsm_query_scope *tsm_call_scope(struct tsm_request *r, struct tsm_str database);
/* Before a read: waits until a member has all that its group has acknowledged, unless the client
 * takes a stale answer. False: an answer has been set. */
bool tsm_call_await_writes(struct tsm_request *r);
/* For the statements of a scope, which may be NULL. */
const struct tsm_backend *tsm_call_backend(const struct tsm_request *r,
                                           const struct tsm_query_scope *scope);
/* The header X-Tsm-Index, unless it is of another group of the cluster. A query for the cluster
 * reads all that this other group has acknowledged anyway. */
struct tsm_str tsm_call_seen(const struct tsm_request *r);
/* Whether a read that has failed with this code shall get 503, so that another member is asked. */
bool tsm_call_gives_way(const struct tsm_request *r, int code);

#endif
