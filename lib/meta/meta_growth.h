/*
 * meta/meta_growth.h: a large map gets new measurements without being copied or sent as a whole.
 *
 * Its copies share their placements (meta/placements.h), and others are sent only the new ones. Any
 * other change works on a decoded copy, which ends the sharing. Shared memory counts for no
 * account, so the thread that shares or adds must not be in one.
 */
#ifndef TSM_META_GROWTH_H
#define TSM_META_GROWTH_H

#include "meta/placements.h"

/* From now on copies of *m share its placements. */
int tsm_meta_share_placements(struct tsm_meta *m, struct tsm_err *err);
int tsm_meta_copy(const struct tsm_meta *m, struct tsm_meta *copy, struct tsm_err *err);

/* Whether an edit only adds placements, so that it may be applied to a map that shares them. */
bool tsm_map_edit_only_adds(const struct tsm_map_edit *e);

/* Appends an edit that makes *m out of the known map. False: that needs all of *m. */
bool tsm_meta_encode_growth(const struct tsm_meta *m, const struct tsm_map_version *known,
                            struct tsm_buf *out);
/* Tells such an edit from a sealed meta.db. */
bool tsm_meta_is_growth(struct tsm_str bytes);
/* Applies it. TSM_EQUERY: it does not continue this map, and *m is as it was. */
int tsm_meta_follow_growth(struct tsm_meta *m, const struct tsm_map_edit *e, struct tsm_err *err);
/* The same from bytes, on a new copy. *m must be the newest copy. */
int tsm_meta_copy_grown(const struct tsm_meta *m, struct tsm_str growth, struct tsm_meta *copy,
                        struct tsm_err *err);

#endif
