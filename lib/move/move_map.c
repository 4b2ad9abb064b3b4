/* move/move_map.c: the steps of a move in the map. */
#include "base/time.h"
#include "move/move_impl.h"
#include "base/banned.h"

void tsm_move_init(struct tsm_move *m, const struct tsm_placement *p)
{
    m->place = *p;
    memcpy(m->groups, p->slots.items, p->slots.n * sizeof *m->groups);
    m->place.slots.items = m->groups;
}

/* Reads the map. */
static int look(struct tsm_move *m, struct tsm_err *err)
{
    struct tsm_meta meta;
    int rc = m->opt->get_map(m->opt->ctx, &meta, err);
    if (rc != TSM_OK)
        return rc;
    const struct tsm_database *db = tsm_meta_database(&meta, m->db->name);
    const struct tsm_placement *p = db ? tsm_placement_find(db, m->measurement) : NULL;
    tsm_map_version_print(&meta.map, m->map);
    if (!p || p->move != m->place.move)
        rc = tsm_err_set(
            err, TSM_EBUSY,
            "somebody else moves it, or this took too long: nothing is lost; try again");
    tsm_meta_release(&meta);
    return rc;
}

bool tsm_move_again(struct tsm_move *m, unsigned *times, int *rc, struct tsm_err *err)
{
    enum { MOST = 10 };
    if (*rc != TSM_EMOVED || ++*times == MOST)
        return false;
    if (look(m, err) == TSM_OK)
        return true;
    *rc = TSM_EBUSY;
    return false;
}

static int set(struct tsm_move *m, uint64_t closed, uint64_t step, struct tsm_err *err)
{
    struct tsm_map_edit e = {.kind = TSM_MAP_SET,
                             .database = m->db->name,
                             .measurements = {&m->measurement, 1, 1},
                             .tag = m->place.tag,
                             .slots = m->place.slots,
                             .closed = closed,
                             .after = m->place.move,
                             .move = step};
    return m->opt->edit_map(m->opt->ctx, &e, err);
}

int tsm_move_step(struct tsm_move *m, uint64_t closed, struct tsm_err *err)
{
    uint64_t before = m->place.move, now = (uint64_t)tsm_now();
    int told = set(m, closed, now > before ? now : before + 1, err);
    m->place.move = now > before ? now : before + 1;
    /* Without an answer it may have been done all the same. */
    int rc = look(m, told == TSM_OK ? err : NULL);
    if (rc != TSM_OK)
        m->place.move = before;
    return rc == TSM_OK || told == TSM_OK ? rc : told;
}

int tsm_move_end(struct tsm_move *m, struct tsm_err *err)
{
    return set(m, 0, 0, err);
}
