/* move/move_map.c: the steps of a move in the map. */
#include <inttypes.h>

#include "base/time.h"
#include "base/wait.h"
#include "move/move_impl.h"
#include "query/change/change.h"
#include "base/banned.h"

int tsm_move_look(struct tsm_move *m, struct tsm_err *err)
{
    struct tsm_meta meta;
    int rc = m->opt->get_map(m->opt->ctx, &meta, err);
    if (rc != TSM_OK)
        return rc == TSM_ENOTFOUND ? TSM_EIO : rc;
    const struct tsm_database *db = tsm_meta_database(&meta, m->portion.database);
    const struct tsm_placement *p = db ? tsm_placement_find(db, m->portion.measurement) : NULL;
    if (!tsm_portion_exists(&m->portion, &meta))
        rc = tsm_err_set(err, TSM_ENOTFOUND, "the database was dropped");
    else if (!p || p->move != m->place.move)
        rc = tsm_err_set(
            err, TSM_EBUSY,
            "somebody else moves it, or this took too long: nothing is lost; try again");
    if (rc != TSM_OK) { /* the old version keeps this move behind the fence */
        tsm_meta_release(&meta);
        return rc;
    }
    tsm_meta_release(&m->newer);
    m->newer = meta;
    m->meta = &m->newer;
    m->portion.map = (struct tsm_map_version){true, meta.map.epoch, meta.map.version};
    return TSM_OK;
}

static int set(struct tsm_move *m, uint64_t closed, uint64_t step, struct tsm_err *err)
{
    struct tsm_map_edit e = {.kind = TSM_MAP_SET,
                             .database = m->portion.database,
                             .measurements = {&m->portion.measurement, 1, 1},
                             .tag = m->place.tag,
                             .slots = m->place.slots,
                             .closed = closed,
                             .after = m->place.move,
                             .move = step};
    if (step)
        e.transit = m->place.transit;
    return m->opt->edit_map(m->opt->ctx, &e, err);
}

int tsm_move_step(struct tsm_move *m, uint64_t closed, struct tsm_err *err)
{
    uint64_t before = m->place.move, now = (uint64_t)tsm_now();
    int told = set(m, closed, now > before ? now : before + 1, err);
    m->place.move = now > before ? now : before + 1;
    /* Without an answer it may have been done all the same. */
    int rc = tsm_move_look(m, told == TSM_OK ? err : NULL);
    if (rc != TSM_OK)
        m->place.move = before;
    return rc == TSM_OK || told == TSM_OK ? rc : told;
}

int tsm_move_end(struct tsm_move *m, struct tsm_err *err)
{
    return set(m, 0, 0, err);
}
