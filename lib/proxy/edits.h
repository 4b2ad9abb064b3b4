/* proxy/edits.h: forwards tsm-edit's requests to raft groups, bypassing the write queues. */
#ifndef TSM_PROXY_EDITS_H
#define TSM_PROXY_EDITS_H

#include "api/edit.h"
#include "proxy/group_lanes.h"
#include "proxy/placer.h"

/* Forwards one POST /edit request (prepare, watch, write or remove) to the groups it affects. */
int tsm_proxy_edit(struct tsm_group_lanes *lanes, struct tsm_placer *placer,
                   const struct tsm_edit_request *e, struct tsm_buf *token, struct tsm_err *err);

#endif
