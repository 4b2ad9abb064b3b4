/* api/audit.h: the log of destructive requests and failed logins (docs/monitoring.md). */
#ifndef TSM_NET_API_AUDIT_H
#define TSM_NET_API_AUDIT_H

#include "api/call.h"
#include "query/change/change.h"

/* Remembers the client's address, for a request that may outlive its connection. */
void tsm_audit_note_client(struct tsm_request *r);
/* Returns the outcome to log for an error code: "ok", "failed" or "unknown". */
const char *tsm_audit_outcome(int code);
/* Logs the statement if it is destructive. `error` may be empty. */
void tsm_audit_statement(struct tsm_request *r, const struct tsm_statement *st,
                         struct tsm_str database, const char *outcome, const char *error);
/* Logs the statement of a change if it is destructive. `code` is the change's result. */
void tsm_audit_change(struct tsm_request *r, const struct tsm_change *c, int code,
                      const struct tsm_err *err);
/* Logs a completed /edit request that writes or removes values, unless its status is 4xx. A line
 * that repeats a recent one within the same minute is suppressed. */
void tsm_audit_edit(struct tsm_request *r);
/* Logs at most TSM_AUDITED different lines in a minute. `user` may be empty. */
void tsm_audit_failed_login(struct tsm_request *r, struct tsm_str user, const char *error);

#endif
