/*
 * api/write.h: the steps of a write that do not depend on the form in which the points came.
 *
 *   tsm_write_waits()     true: nothing more is to be done now
 *   tsm_write_begin()
 *   tsm_write_allowed()   false: an answer has been set
 *   tsm_gate_passes()     likewise (gate.h)
 *   tsm_write_points()    with points; or tsm_write_finish() without, when an answer has been set
 */
#ifndef TSM_NET_API_WRITE_H
#define TSM_NET_API_WRITE_H

#include "format/line.h"
#include "api/rejected.h"

struct tsm_maker_faults;
struct tsm_request;
struct tsm_write_result;

/* A member of a group may not have heard of a new database, policy or right yet. And a server may
 * have too many writes on their way. True: it waits, and the request's handler is called again. */
bool tsm_write_waits(struct tsm_request *r, struct tsm_str database, struct tsm_str rp);
void tsm_write_begin(struct tsm_request *r);
/* Whether there is such a database, and the caller may write to it. */
bool tsm_write_allowed(struct tsm_request *r, struct tsm_str database);
/* The limits that the caller asks to pass, and may pass. */
enum tsm_ignored tsm_write_ignores(const struct tsm_request *r);
/* Gives the points to the service, together with the body from which they borrow; the answer comes
 * when they are durable. rp empty: the default policy. */
void tsm_write_points(struct tsm_request *r, struct tsm_str database, struct tsm_str rp,
                      struct tsm_points *points);
void tsm_write_finish(struct tsm_request *r);

/* For decoders of other forms than lines. */

struct tsm_write_loss {
    uint64_t n;
    const char *cause;
};

/* Notes the faults, and those of the list that have occurred, for tsm_write_report(). */
void tsm_write_losses(struct tsm_request *r, const struct tsm_maker_faults *faults,
                      const struct tsm_write_loss *list, size_t n);
/* Returns the causes of all that a successful write has left out, in the request's arena; NULL:
 * nothing. Logs them if points are among that. */
const char *tsm_write_report(struct tsm_request *r, const struct tsm_write_result *result,
                             uint64_t stored);

#endif
