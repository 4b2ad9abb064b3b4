/*
 * move/move_impl.h: a measurement on its way from group to group, as the map has it. Private to
 * this folder.
 *
 * Each step changes the map, and names the step before it. So two who move the same measurement do
 * not get into each other's way: the second one goes on, and the first one fails.
 */
#ifndef TSM_MOVE_MOVE_IMPL_H
#define TSM_MOVE_MOVE_IMPL_H

#include "move/move.h"

struct tsm_move {
    const struct tsm_move_options *opt;
    const struct tsm_database *db;
    struct tsm_str measurement;
    struct tsm_placement place;     /* slots.items is groups */
    uint64_t groups[TSM_SLOTS];     /* place.move names the last step */
    char map[TSM_MAP_VERSION_SIZE]; /* as of the last step, or newer */
};

/* Begins with what the map has. */
void tsm_move_init(struct tsm_move *m, const struct tsm_placement *p);
/* Tells the map the slots, and which ones are closed. TSM_EBUSY: somebody else moves the
 * measurement, or the move took too long and was given up. */
int tsm_move_step(struct tsm_move *m, uint64_t closed, struct tsm_err *err);
/* No group has copies any more. */
int tsm_move_end(struct tsm_move *m, struct tsm_err *err);
/* After a request that returned *rc: whether to send it again. That is so after TSM_EMOVED, when
 * another measurement has moved. The map has been read again then. *times is 0 before the first
 * request. *rc becomes TSM_EBUSY as above. */
bool tsm_move_again(struct tsm_move *m, unsigned *times, int *rc, struct tsm_err *err);

/* move_copies.c: drops the series of the slots `gone` that a group has and that belong to others;
 * all series, when nothing belongs to it any more. */
int tsm_move_drop_copies(struct tsm_move *m, struct tsm_client *client, uint64_t group,
                         uint64_t gone, struct tsm_err *err);

#endif
