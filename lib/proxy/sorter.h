/*
 * proxy/sorter.h: keeps spooled points in the spool of the group that owns them.
 *
 * Order holds within a queue. So when the map gives a measurement to another group, or forgets a
 * group, a thread takes the points out of the old spool and appends them to the new one. No write
 * or delete goes by the new map before that. The old group need not answer.
 * The same pass readdresses points whose database or policy had been created again, unknown to this
 * proxy, before it accepted them.
 *
 * Points are in both spools for a moment. The file `sorting` has the map meanwhile, and a start
 * finishes with that map: copies that went on by a newer one could come out of order.
 */
#ifndef TSM_PROXY_SORTER_H
#define TSM_PROXY_SORTER_H

#include "proxy/group_lanes.h"
#include "proxy/placer.h"

struct tsm_sorter;

/* Both outlive it. The thread also opens the lanes of new groups. */
struct tsm_sorter *tsm_sorter_new(struct tsm_group_lanes *lanes, struct tsm_placer *placer);
int tsm_sorter_start(struct tsm_sorter *s, struct tsm_err *err);
/* Fails what waits, and what is added from now on. Here and below s may be NULL: without a spool
 * all may go on. */
void tsm_sorter_stop(struct tsm_sorter *s);
void tsm_sorter_free(struct tsm_sorter *s);

/* Whether the spools are in the order of this map. If so, and with `spools`, they are not sorted
 * again before tsm_sorter_leave(). */
bool tsm_sorter_enter(struct tsm_sorter *s, const struct tsm_meta *m, bool spools);
void tsm_sorter_leave(struct tsm_sorter *s);
/* w is tried again in a moment, once the spools are sorted, or that has failed. */
void tsm_sorter_add(struct tsm_sorter *s, struct tsm_placing *w);
/* The same for a caller that can wait. Gives the map; tsm_meta_unref(). s is not NULL. */
int tsm_sorter_await(struct tsm_sorter *s, int64_t until, const struct tsm_meta **m,
                     struct tsm_err *err);

/* Why the spools cannot be sorted; TSM_OK: nothing has failed. */
int tsm_sorter_trouble(struct tsm_sorter *s, struct tsm_err *err);
/* As tsm_steer_fn. */
int tsm_sorter_steer(struct tsm_sorter *s, uint64_t group, struct tsm_backlog_batch *b,
                     bool refused, struct tsm_err *err);

#endif
