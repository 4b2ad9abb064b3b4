/* proxy/edits.h: the steps of an edit go straight to their groups, past queues and spools. */
#ifndef TSM_PROXY_EDITS_H
#define TSM_PROXY_EDITS_H

#include "net/api/edit.h"
#include "proxy/group_lanes.h"
#include "proxy/placer.h"

/* Sends one step of an edit to the groups that it affects, as edit() of struct tsm_service. */
int tsm_proxy_edit(struct tsm_group_lanes *lanes, struct tsm_placer *placer,
                   const struct tsm_edit_request *e, struct tsm_buf *token, struct tsm_err *err);

#endif
