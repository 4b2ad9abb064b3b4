/*
 * cluster/health/ingress.h: the points and values that a node has stored since its start, by
 * measurement, for SHOW STATS. One thread counts; any may read.
 */
#ifndef TSM_CLUSTER_INGRESS_H
#define TSM_CLUSTER_INGRESS_H

#include "format/line.h"
#include "query/context/sink.h"

struct tsm_ingress;

struct tsm_ingress *tsm_ingress_new(void);
void tsm_ingress_free(struct tsm_ingress *g); /* NULL is allowed */
/* rejected: for each point whether it is left out; NULL: none is. Memory is bounded: when the names
 * fill it, further measurements are counted together, with empty names. */
void tsm_ingress_add(struct tsm_ingress *g, struct tsm_str database, struct tsm_str rp,
                     const struct tsm_points *points, const bool *rejected);
/* Gives a series "ingress" for each measurement. */
int tsm_ingress_give(struct tsm_ingress *g, struct tsm_sink *sink, struct tsm_err *err);

#endif
