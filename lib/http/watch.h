/* http/watch.h: notices clients that close their connection while their request is worked
 * on. */
#ifndef TSM_NET_HTTP_WATCH_H
#define TSM_NET_HTTP_WATCH_H

struct tsm_watch;
struct tsm_request;

/* gone() is called on a thread of the watch. NULL: no more descriptors or threads. */
struct tsm_watch *tsm_watch_new(void (*gone)(struct tsm_request *r));
/* From now on gone(r) is called once when the other end of the socket closes. */
void tsm_watch_add(struct tsm_watch *w, int fd, struct tsm_request *r);
/* gone(r) does not run any more when this returns. May be called again, and without an add
 * before. */
void tsm_watch_remove(struct tsm_watch *w, struct tsm_request *r);
void tsm_watch_free(struct tsm_watch *w); /* NULL is allowed */

#endif
