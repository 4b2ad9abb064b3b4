/*
 * tsm-query/policy.h: limits DELETE and DROP FIELD to the retention policy that the user has named.
 * The statements are rewritten, because servers ignore the parameter rp for them, as influxd does.
 */
#ifndef TSM_CMD_QUERY_POLICY_H
#define TSM_CMD_QUERY_POLICY_H

#include "cli/asker.h"

/* Adds the policy a->options.rp, if set, to the sources of DELETE and DROP FIELD that name none. If
 * the query changes, *text then points into the buffer `room`. */
int tsm_policy_limit(const struct tsm_asker *a, struct tsm_str *text, struct tsm_buf *room,
                     struct tsm_err *err);

#endif
