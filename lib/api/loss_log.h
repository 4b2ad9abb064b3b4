/* api/loss_log.h: logs what senders of metrics lose, as they hardly show what they are told. */
#ifndef TSM_API_LOSS_LOG_H
#define TSM_API_LOSS_LOG_H

#include <stdint.h>

#include "base/str.h"

struct tsm_request;

/* At most one line a minute. points 0: the whole request is refused, with its status. */
void tsm_loss_log(struct tsm_request *r, uint64_t points, struct tsm_str cause);

#endif
