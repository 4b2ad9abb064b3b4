/*
 * tsm-query/policy.h: limits DELETE and DROP FIELD to the retention policy that the user has named.
 * The statements are rewritten, because servers ignore the parameter rp for them, as influxd does.
 */
#ifndef TSM_CMD_QUERY_POLICY_H
#define TSM_CMD_QUERY_POLICY_H

#include "cli/asker.h"

/* Rewrites DELETE and DROP FIELD in the query *text, so that measurements without a retention
 * policy get the one that the user chose, if any. A changed *text points into the buffer `room`. */
int tsm_policy_limit(const struct tsm_asker *a, struct tsm_str *text, struct tsm_buf *room,
                     struct tsm_err *err);

#endif
