/* api/request_tracker.h: counts who sends writes and queries, for /debug/requests. */
#ifndef TSM_NET_API_REQUEST_TRACKER_H
#define TSM_NET_API_REQUEST_TRACKER_H

struct tsm_request;
struct tsm_request_tracker;

struct tsm_request_tracker *tsm_request_tracker_new(void);
void tsm_request_tracker_free(struct tsm_request_tracker *t); /* NULL is allowed */

/* A write or a query has come. Costs next to nothing while nobody asks for /debug/requests. */
void tsm_request_track(struct tsm_request *r, bool write);

#endif
