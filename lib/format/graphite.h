/*
 * format/graphite.h: turns Graphite's plaintext protocol into line protocol.
 *
 *   line       path value [seconds]
 *   template   [filter] pattern [tag=value,...]
 *
 * docs/loading.md has the rules. Source: influxdb v1.8 services/graphite.
 */
#ifndef TSM_FORMAT_GRAPHITE_H
#define TSM_FORMAT_GRAPHITE_H

#include "format/decoded.h"

/* The templates and tags of a listener. */
struct tsm_graphite;

/* Creates a converter in the arena, which must not move. The converter copies all strings. */
struct tsm_graphite *tsm_graphite_new(struct tsm_str separator, struct tsm_arena *a);
/* Both functions return TSM_EUSAGE for invalid text, and change nothing. A tag is "name=value". */
int tsm_graphite_add_template(struct tsm_graphite *g, struct tsm_str text, struct tsm_err *err);
int tsm_graphite_add_tag(struct tsm_graphite *g, struct tsm_str text, struct tsm_err *err);

/* Decodes one line. A blank one adds nothing. A line without a timestamp gets the time `now`. */
void tsm_graphite_decode(const struct tsm_graphite *g, struct tsm_str line, int64_t now,
                         struct tsm_decoded *out);

#endif
