/* api/otlp_json.h: OTLP's JSON for metrics as the protobuf message that api/otlp.h reads. */
#ifndef TSM_NET_API_OTLP_JSON_H
#define TSM_NET_API_OTLP_JSON_H

#include "base/buf.h"
#include "base/err.h"

/* Appends the message. Any bytes may come. TSM_EPARSE: they are no JSON, or a value has the wrong
 * type. TSM_EUSAGE: the JSON has something else than metrics. Also fails as tsm_account_check(). */
[[nodiscard]] int tsm_otlp_from_json(struct tsm_str json, struct tsm_buf *out, struct tsm_err *err);

#endif
