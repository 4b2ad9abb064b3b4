/*
 * store/engine/churn.h: finds out when most series in the active memtable have ended, as those of
 * replaced containers do. Keeping them saves a flush nothing, and slows a restart and the first
 * query.
 *
 * A series counts as ended if its newest value is two minutes behind those of others. Series that
 * report more seldom look alike, and early flushes would write their keys again and again. So some
 * keys are remembered, and if they return, no series counts as ended any more.
 */
#ifndef TSM_STORE_CHURN_H
#define TSM_STORE_CHURN_H

#include "base/buf.h"

struct tsm_engine;

enum { TSM_CHURN_COLUMNS = 200000 }; /* A memtable with fewer is not looked at. */

/* A zeroed struct is ready. */
struct tsm_churn {
    uint64_t table, values; /* the memtable's number and size at the last look */
    bool mistaken;
    /* Packed keys of ended series. Those of earlier memtables come first, and take so many bytes: */
    struct tsm_buf ended;
    size_t earlier;
};

/* For the thread that writes to an engine with readers. It is cheap enough for each write. */
bool tsm_churn_found(struct tsm_churn *c, struct tsm_engine *e);
void tsm_churn_release(struct tsm_churn *c);

#endif
