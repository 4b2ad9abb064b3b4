/*
 * api/gate.h: what a body has to be before a route reads points, or a question of remote read, from
 * it. A lenient decoder would take the wrong bytes for an odd or empty message, and report success.
 */
#ifndef TSM_NET_API_GATE_H
#define TSM_NET_API_GATE_H

struct tsm_err;
struct tsm_request;

enum tsm_gate {
    TSM_GATE_LINES,
    TSM_GATE_OTLP,
    TSM_GATE_REMOTE_WRITE,
    TSM_GATE_REMOTE_READ,
    TSM_GATE_OPENTSDB, /* the only one for a request that is no call of the API */
};

/* True: r->body is unpacked, and nothing shows that it is meant for another route. False: an answer
 * has been set. Call it once for a request. */
[[nodiscard]] bool tsm_gate_passes(struct tsm_request *r, enum tsm_gate gate);
/* Answers after a decoder has failed. */
void tsm_gate_undecoded(struct tsm_request *r, int rc, const struct tsm_err *err);

#endif
