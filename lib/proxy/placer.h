/*
 * proxy/placer.h: writes that cannot go to their groups yet. Either no group has a measurement:
 * then the first group is asked to place it, so that all proxies agree. Or a measurement is moving:
 * then its points wait until it has moved. A thread does both, for all waiting writes at once.
 */
#ifndef TSM_PROXY_PLACER_H
#define TSM_PROXY_PLACER_H

#include "meta/meta_db.h"
#include "proxy/catalog.h"

/* A write that waits; the first member of the caller's own struct. */
struct tsm_placing {
    struct tsm_placing *next;
    struct tsm_str database;
    struct tsm_texts missing; /* measurements without a group; none: something moves */
    int64_t until;            /* monotonic: then it is given up; set by tsm_placer_add() */
    bool asked;               /* the placer's own */
    /* Tries the write again: the catalog is new. It may be added once more. code: why the write
     * fails, or TSM_OK. */
    void (*again)(struct tsm_placing *p, int code, const char *message);
};

struct tsm_placer;

int tsm_placer_open(struct tsm_target *first, struct tsm_catalog *catalog, struct tsm_placer **p,
                    struct tsm_err *err);
void tsm_placer_close(struct tsm_placer *p); /* NULL is allowed; fails what waits */
void tsm_placer_add(struct tsm_placer *p, struct tsm_placing *w);
/* Places measurements now, and refreshes the catalog. Any thread. */
int tsm_placer_place(struct tsm_placer *p, struct tsm_str database, struct tsm_texts missing,
                     struct tsm_err *err);
/* The same by any edit of the map. */
int tsm_placer_edit(struct tsm_placer *p, const struct tsm_map_edit *e, struct tsm_err *err);

#endif
