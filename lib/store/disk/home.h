/*
 * store/disk/home.h: from meta, data or wal to their home, the data directory with their lock and
 * log. It is their parent, or has symbolic links to them.
 *
 * A daemon that is given the folders leaves a note in each: the relative path of the home. It locks
 * the notes while it runs. A note counts only if the home leads back to the folder, so a copy of a
 * folder belongs to nobody. All this is about real paths, which struct tsm_fs does not know.
 */
#ifndef TSM_STORE_HOME_H
#define TSM_STORE_HOME_H

#include "base/arena.h"
#include "sys/fs.h"

#define TSM_HOME_NOTE ".tsmkit-home" /* tsm_fs_is_foreign() knows it */
#define TSM_HOME_INNER "tsmkit"      /* a home inside meta */

enum tsm_home_part { TSM_HOME_META, TSM_HOME_DATA, TSM_HOME_WAL, TSM_HOME_PARTS };
const char *tsm_home_part_name(enum tsm_home_part part);

/* Whether dir has a log or a pool of ours, and not just files of such names. */
bool tsm_home_has_state(const char *dir);
/* The same, or a program of ours has locked it before. */
bool tsm_home_is_ours(const char *dir);
/* The home that the note of the folder names, or NULL. */
const char *tsm_home_of(const char *folder, enum tsm_home_part part, struct tsm_arena *a);
/* The home of something in data or wal, or NULL. *way, if given, is its path through the home. */
const char *tsm_home_above(const char *path, const char **way, struct tsm_arena *a);
/* The home, if dir is one of its folders or their parent. Else dir. */
const char *tsm_home_follow(const char *dir, struct tsm_arena *a);
bool tsm_home_has_note(const char *folder);
/* The path on whose disk this part of dir lies: the folder if it has a note, else dir. */
const char *tsm_home_disk(const char *dir, enum tsm_home_part part, struct tsm_arena *a);
/* Fails if dir or a folder of it has another home, or if a link to a folder leads nowhere. */
int tsm_home_check(const char *dir, struct tsm_err *err);

#endif
