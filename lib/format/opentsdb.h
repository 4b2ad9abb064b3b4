/*
 * format/opentsdb.h: turns OpenTSDB's two forms of a point into line protocol.
 *
 *   line   put metric time value [tag=value ...]
 *   JSON   {"metric": "…", "timestamp": time, "value": number, "tags": {"tag": "value"}}
 *
 * docs/loading.md has the rules. Source: influxdb v1.8 services/opentsdb.
 */
#ifndef TSM_FORMAT_OPENTSDB_H
#define TSM_FORMAT_OPENTSDB_H

#include "format/decoded.h"

/* Whether the line is the command "version", by which senders test their connection. */
bool tsm_opentsdb_asks_version(struct tsm_str line);
/* Decodes one line. A blank one and "version" add nothing. */
void tsm_opentsdb_decode_line(struct tsm_str line, struct tsm_decoded *out);
/* Decodes the body of /api/put: one point, or an array of them. TSM_EPARSE: it is not JSON, and
 * what was added to `out` is not to be used. */
int tsm_opentsdb_decode_json(struct tsm_str body, struct tsm_decoded *out, struct tsm_err *err);

#endif
