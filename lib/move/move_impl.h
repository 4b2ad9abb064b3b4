/*
 * move/move_impl.h: a measurement on its way from group to group. Private to this folder.
 *
 * Each step changes the map, and names the step before it. So two who move the same measurement do
 * not get into each other's way: the second one goes on, and the first one fails.
 */
#ifndef TSM_MOVE_MOVE_IMPL_H
#define TSM_MOVE_MOVE_IMPL_H

#include "base/job.h"
#include "move/move.h"
#include "move/portion_client.h"

struct tsm_move {
    const struct tsm_move_options *opt;
    struct tsm_portion portion; /* without slots; its map is that of `meta` */
    struct tsm_placement place; /* slots.items is groups; move names the last step */
    uint64_t groups[TSM_SLOTS];
    const struct tsm_meta *meta; /* as of the last step, or newer; any request may replace it */
    struct tsm_meta newer;
};

/* ---- move_map.c ---- */

/* Reads the map. TSM_EBUSY: somebody else moves the measurement, or the move took too long and was
 * given up. TSM_ENOTFOUND: the database was dropped. */
int tsm_move_look(struct tsm_move *m, struct tsm_err *err);
/* Tells the map m->place, and which slots are closed. Errors as above. */
int tsm_move_step(struct tsm_move *m, uint64_t closed, struct tsm_err *err);
/* No group has copies any more. */
int tsm_move_end(struct tsm_move *m, struct tsm_err *err);

/* ---- move_link.c: as portion_client.h, with the newest map, and repeated while that may help
 * ---- */

struct tsm_move_link {
    struct tsm_move *move;
    uint64_t group;
    /* Changes may fail over, while reads stay with the member that has the tap. */
    struct tsm_target *reads, *changes;
    struct tsm_buf room; /* of the last page */
    uint64_t taken;      /* records of the tap */
};

/* The caller closes it, also after an error. */
int tsm_move_link_open(struct tsm_move_link *l, struct tsm_move *m, uint64_t group,
                       struct tsm_err *err);
void tsm_move_link_close(struct tsm_move_link *l);
int tsm_move_link_ask(struct tsm_move_link *l, struct tsm_portion_request r,
                      struct tsm_portion_page *page, struct tsm_err *err);
int tsm_move_link_import(struct tsm_move_link *l, struct tsm_portion p, struct tsm_str records,
                         struct tsm_err *err);
int tsm_move_link_drop(struct tsm_move_link *l, struct tsm_portion p, struct tsm_str change,
                       struct tsm_err *err);

/* ---- mirror.c: makes the new group's portion equal to the old group's, and keeps it so ---- */

enum { TSM_FLIGHTS = 8, TSM_PAGE_LEAST = 14 << 10 };
enum { TSM_PAGE_MOST = 896 << 10 }; /* daemons take buffers of 1 MiB from the system each time */

/* A page on its way: the new group stores it, and tells the digest of what it has then. */
struct tsm_flight {
    struct tsm_job job;
    struct tsm_target *target;
    struct tsm_portion portion;
    struct tsm_portion_request check;
    struct tsm_portion_page page, copy;
    struct tsm_buf room, from, answer; /* of the page, the cursor of the check, and the copy */
    uint64_t most;                     /* the bytes that the page could have had */
    int64_t took;                      /* to store it */
    int rc;
    atomic_bool ended;
};

struct tsm_move_mirror {
    struct tsm_move *move;
    struct tsm_portion portion;
    struct tsm_move_link source, target;
    bool stale;              /* the target may have copies that no tap has kept current */
    struct tsm_portion *due; /* ranges that are not known to be equal */
    size_t ndue, capdue;
    struct tsm_arena names;
    struct tsm_flight flights[TSM_FLIGHTS]; /* a ring */
    uint64_t started, landed;
    uint64_t page_bytes, quick_pages; /* the present size, and how many in a row were quick */
    bool differs;                     /* the copy of a page that has landed */
    struct tsm_buf deferred; /* records of the source's tap that the target does not have yet */
    int64_t followed;        /* monotonic: when the target's tap was read */
    struct tsm_move_progress progress;
    int64_t rate;     /* for tsm_rate_delay() */
    int64_t deadline; /* monotonic, for catching up; 0: none */
};

/* The caller closes it, also after an error. */
int tsm_mirror_open(struct tsm_move_mirror *r, struct tsm_move *m, uint64_t from, uint64_t slots,
                    struct tsm_err *err);
void tsm_mirror_close(struct tsm_move_mirror *r);
/* TSM_EEXISTS: the target has values of these slots. */
int tsm_mirror_check_empty(struct tsm_move_mirror *r, uint64_t slots, struct tsm_err *err);
/* Begins new taps, and makes everything due. After TSM_ESTOP of the others it is needed again. */
int tsm_mirror_begin(struct tsm_move_mirror *r, struct tsm_err *err);
/* Compares and copies what is due, and follows the taps until little comes. */
int tsm_mirror_run(struct tsm_move_mirror *r, struct tsm_err *err);
/* Follows the taps once. If nothing is due then, both sides were equal at the call. */
int tsm_mirror_follow(struct tsm_move_mirror *r, size_t *bytes, struct tsm_err *err);

/* ---- flights.c ---- */

/* Sends off the page that the source has just given for q, and takes its room over. Fewer than
 * TSM_FLIGHTS are on their way. */
void tsm_flights_start(struct tsm_move_mirror *r, const struct tsm_portion_request *q,
                       const struct tsm_portion_page *page);
/* Takes the results of those that have ended, in order, and waits until at most `keep` are on their
 * way. After an error none is. */
int tsm_flights_land(struct tsm_move_mirror *r, unsigned keep, struct tsm_err *err);
void tsm_flights_abandon(struct tsm_move_mirror *r); /* waits for all, and ignores their results */
void tsm_flights_release(struct tsm_move_mirror *r);

#endif
