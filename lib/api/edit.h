/* api/edit.h: a request to POST /edit (docs/format/node-requests.md), as a service gets it. */
#ifndef TSM_NET_API_EDIT_H
#define TSM_NET_API_EDIT_H

#include "api/service.h"
#include "query/change/claim.h"
#include "query/change/edit_plan.h"
#include "query/change/removal.h"

#define TSM_DISTURBED "another client has changed these points, or the watch on them is lost"

enum tsm_edit_step { TSM_STEP_WATCH, TSM_STEP_WRITE, TSM_STEP_REMOVE, TSM_STEP_PREPARE };
enum { TSM_WATCH_MEASUREMENTS = 16 }; /* the maximum number of measurements in one watch */

/* The request is validated: the user is authorized, the body is well-formed, and the database and
 * policy exist. A watch detects changes by other clients to the points being edited. */
struct tsm_edit_request {
    enum tsm_edit_step step;
    const struct tsm_meta *meta; /* the catalog, at least as new as the request */
    const struct tsm_database *db;
    struct tsm_write_to to;
    /* This token names the watch (the server's tracking of other clients' changes) that a write or
     * removal is checked against, or that a new watch replaces. */
    struct tsm_str token;
    uint64_t number; /* the sequence number of this write or removal under its token, from 1 */
    struct tsm_str body;
    /* The members below hold the parsed request. `step` decides which of them are set. */
    /* The server is to detect other clients' changes to these measurements, if any are given. */
    struct tsm_str measurements[TSM_WATCH_MEASUREMENTS];
    size_t nmeasurements;
    struct tsm_edit_claim claim; /* whether to block other edits and deletes; from the URL */
    struct tsm_edit_plan plan;   /* the edit to check in step "prepare", which may warn */
    struct tsm_points points;
    struct tsm_removal removal;
    int64_t first, last; /* the earliest and latest time of all points or removed spans */
};

/* Returns the step's name in the URL parameter `step`. */
static inline struct tsm_str tsm_edit_step_name(enum tsm_edit_step step)
{
    static const char *const names[] = {"watch", "write", "remove", "prepare"};
    return tsm_str_of(names[step]);
}

/* Stores the cause of the first rejected line in ctx, which is a zeroed struct tsm_err. */
tsm_reject_fn tsm_edit_request_reject;

#endif
