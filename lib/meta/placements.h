/*
 * meta/placements.h: the placements of a database as a table, in which one more costs the same
 * however many there are.
 *
 * A decoded table is sorted. New placements are appended, and found by a hash index. Copies of a
 * large map share its tables: each copy knows its own length, so it never sees what is appended
 * later. Only the newest copy may append, and no copy may change a placement.
 */
#ifndef TSM_META_PLACEMENTS_H
#define TSM_META_PLACEMENTS_H

#include "meta/meta_db.h"

/* A smaller map is copied, saved and sent as a whole. */
enum { TSM_PLACEMENTS_MANY = 1024 };
bool tsm_placements_are_many(const struct tsm_meta *m);
/* TSM_EQUERY: meta.db would become too large with these measurements. */
int tsm_placements_check_room(const struct tsm_meta *m, const struct tsm_texts *more,
                              struct tsm_err *err);

/* How many measurements a group has, whole or in part. */
size_t tsm_placements_count(const struct tsm_database *db, uint64_t group);
size_t tsm_placements_count_all(const struct tsm_meta *m, uint64_t group);
/* Counts anew, after placements were decoded or changed. */
void tsm_placements_tally(struct tsm_meta *m);

/* A group for each measurement, in the arena: its present one, else by the rule of the database,
 * else the one with the most room. down, if not NULL, marks groups of the map that are a last
 * resort. There must be a group. */
struct tsm_numbers tsm_placements_choose(const struct tsm_meta *m, const struct tsm_database *db,
                                         const struct tsm_texts *measurements, const bool *down,
                                         struct tsm_arena *a);
/* Gives a measurement to a group, unless it has a placement. Returns the placement. */
struct tsm_placement *tsm_placements_add(struct tsm_meta *m, struct tsm_database *db,
                                         struct tsm_str measurement, uint64_t group);
/* The placements from this position on, ascending by name. The caller frees the list. */
const struct tsm_placement **tsm_placements_sorted(const struct tsm_database *db, size_t from);

/* The memory of tables that copies share; see meta/meta_growth.h. */
struct tsm_shared_placements {
    atomic_uint users;
    struct tsm_arena arena;
    struct tsm_encoded_placements *encoded; /* a list */
    uint64_t epoch, version;                /* since this map, placements were only added */
};

#endif
