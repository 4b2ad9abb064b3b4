/*
 * format/collectd_files.h: reads the two text files of collectd.
 *
 *   types.db    type source:KIND:min:max[, source:KIND:min:max ...]
 *   auth-file   user: password
 *
 * As in influxd, comments and malformed lines are skipped, and the last line of a name counts.
 */
#ifndef TSM_FORMAT_COLLECTD_FILES_H
#define TSM_FORMAT_COLLECTD_FILES_H

#include "base/map.h"
#include "format/decoded.h"

enum {
    TSM_COLLECTD_SOURCES_MAX = 256, /* of a type */
    TSM_COLLECTD_SOURCE_MAX = 255,  /* bytes in the name of one */
};

/* The names of a type's sources, or the one password of a user. */
struct tsm_collectd_entry {
    const struct tsm_str *words;
    size_t n;
};

/* Zeroed, it is empty. It owns its texts. */
struct tsm_collectd_table {
    struct tsm_map names;
    struct tsm_collectd_entry *entries;
    size_t n, cap;
    struct tsm_arena arena;
};

void tsm_collectd_add_types(struct tsm_collectd_table *t, struct tsm_str file);
void tsm_collectd_add_users(struct tsm_collectd_table *t, struct tsm_str file);
/* NULL: there is no such name. */
const struct tsm_collectd_entry *tsm_collectd_find(const struct tsm_collectd_table *t,
                                                   struct tsm_str name);
void tsm_collectd_table_release(struct tsm_collectd_table *t); /* leaves it empty */

#endif
