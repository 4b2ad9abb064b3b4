/* proxy/writing.h: a write on its way, as one parcel or several. It is answered when all targets
 * have said what became of theirs. */
#ifndef TSM_PROXY_WRITING_H
#define TSM_PROXY_WRITING_H

#include "meta/split_fields.h"
#include "api/service.h"
#include "proxy/queue.h"

struct tsm_writing;

/* parts: each parcel has other points, instead of all. any: to be in a spool is enough. */
struct tsm_writing *tsm_writing_new(bool parts, bool any, tsm_written_fn *done, void *ctx);
/* Before the points are cut: the terms go along with them. map: by which they are divided. */
void tsm_writing_set_terms(struct tsm_writing *w, const struct tsm_parcel_terms *terms,
                           const struct tsm_group_map *map);
/* All targets get the same points. differs() is called before done() if they may not have stored
 * the same ones. */
void tsm_writing_compare(struct tsm_writing *w,
                         void (*differs)(void *ctx, struct tsm_str database, struct tsm_str cause),
                         void *ctx);
/* A parcel for one target. */
void tsm_writing_add(struct tsm_writing *w, struct tsm_queue *q, struct tsm_parcel *p);
/* Before the points are cut: if they give two types to a field of a split measurement, they are
 * sent in rounds, so that the first type wins. */
void tsm_writing_find_rounds(struct tsm_writing *w, const struct tsm_split_fields *fields,
                             const struct tsm_points *points);
/* The points, with groups (per point) only those of one group, as parcels of at most
 * TSM_PARCEL_MOST bytes, or one point. All calls for a write must pass the same points. */
void tsm_writing_cut(struct tsm_writing *w, struct tsm_queue *q, struct tsm_str db,
                     struct tsm_str rp, const struct tsm_points *points, const uint64_t *groups,
                     uint64_t group);
/* All is added. It frees itself after done(). */
void tsm_writing_send(struct tsm_writing *w, enum tsm_queue_way way);

/* The points as one parcel; groups as above. The parcel lists no series, so it keeps its order only
 * in a spool or in a queue with the option `single`. */
struct tsm_parcel *tsm_writing_pack(struct tsm_str db, struct tsm_str rp,
                                    const struct tsm_points *points, const uint64_t *groups,
                                    uint64_t group);

#endif
