/*
 * store/disk/home.h: finds the "home" of a meta, data or wal folder: the data directory that has
 * its lock and raft log. The home is the folder's parent, or has a symbolic link to the folder.
 *
 * A daemon that is given separate folders writes a marker file into each, with the home's relative
 * path, and locks the markers while it runs. A marker is valid only if the home links back, so a
 * copied folder has no home. This module needs real paths, so it does not use struct tsm_fs.
 */
#ifndef TSM_STORE_HOME_H
#define TSM_STORE_HOME_H

#include "base/arena.h"
#include "sys/fs.h"

#define TSM_HOME_MARKER ".tsmkit-home" /* the marker file, also named in tsm_fs_is_foreign() */
#define TSM_HOME_INNER "tsmkit"        /* the name of a data directory that lies inside meta */

enum tsm_home_part { TSM_HOME_META, TSM_HOME_DATA, TSM_HOME_WAL, TSM_HOME_PARTS };
const char *tsm_home_part_name(enum tsm_home_part part);

/* Returns true if dir has tsmkit's raft, tiering or restore files; mere folders do not count. */
bool tsm_home_has_state(const char *dir);
/* Returns true if dir has tsmkit's raft, tiering or restore files, or tsmkit has locked it. */
bool tsm_home_is_ours(const char *dir);
/* Returns the data directory whose meta, data or wal folder (`part`) this is, or NULL. The folder's
 * marker file names it; for a meta folder without one, the subfolder TSM_HOME_INNER is tried. */
const char *tsm_home_of(const char *folder, enum tsm_home_part part, struct tsm_arena *a);
/* Returns the data directory of a path in a data or wal folder with a marker file, or NULL. Unless
 * `way` is NULL, *way gets an equivalent path that goes through the data directory. */
const char *tsm_home_above(const char *path, const char **way, struct tsm_arena *a);
/* If dir is a meta, data or wal folder that a daemon has linked to a data directory, or is the
 * parent of one, returns that data directory. Otherwise returns dir. */
const char *tsm_home_follow(const char *dir, struct tsm_arena *a);
bool tsm_home_has_marker(const char *folder);
/* Returns a path on the disk that stores dir's meta, data or wal folder: that folder if a marker
 * file shows that it was configured separately, and otherwise dir. */
const char *tsm_home_disk(const char *dir, enum tsm_home_part part, struct tsm_arena *a);
/* Fails if dir or one of its folders belongs to another data directory, or a link is dangling. */
int tsm_home_check(const char *dir, struct tsm_err *err);

#endif
