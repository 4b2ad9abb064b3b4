/*
 * backup/nested.h: a backup folder on a file system that cannot hold its data directory as it is,
 * for the name of a database or a policy, or for the link that guards dense files.
 *
 * The data directory is then DIR/content, with escaped names and without the link. DIR/data and
 * DIR/meta/meta.db are text files, on which every program fails that takes DIR for a data
 * directory.
 */
#ifndef TSM_BACKUP_NESTED_H
#define TSM_BACKUP_NESTED_H

#include "backup/manifest.h"

#define TSM_NESTED "content"

/* Tries in a subfolder of `folder`. TSM_ELIMIT names what does not fit. */
int tsm_nested_check_fit(const struct tsm_fs *fs, const char *folder, const struct tsm_meta *meta,
                         struct tsm_err *err);
/* The same before a restore to DIR, which may be missing. Tries in DIR/WORK, which the restore must
 * accept as its own after a kill. Else nothing is left behind. */
int tsm_nested_check_restore(const struct tsm_fs *fs, const char *dir, const char *work,
                             const struct tsm_meta *meta, struct tsm_err *err);
/* Whether DIR has that layout. While a renewal is pending, only the manifest tells. */
bool tsm_nested_is(const struct tsm_fs *fs, const char *dir);
/* Whether DIR is the folder `content` of such a backup. */
bool tsm_nested_is_content(const struct tsm_fs *fs, const char *dir);
/* f with the names that the backup's data directory has for it. */
struct tsm_backup_file tsm_stored_file(struct tsm_arena *a, bool nested, struct tsm_backup_file f);
/* The data directory of the backup DIR, and the folder and the path of a file in it; tsm_free. */
char *tsm_stored_dir(const char *dir, bool nested);
char *tsm_stored_folder(const char *dir, bool nested, const struct tsm_backup_file *f);
char *tsm_stored_path(const char *dir, bool nested, const struct tsm_backup_file *f);
/* Fills the empty `stored` with the files of m in their order, as DIR/content names them. */
int tsm_nested_rename(const struct tsm_manifest *m, struct tsm_manifest *stored,
                      struct tsm_err *err);
/* Gives DIR the layout, and removes the data directory that it was. May be done again. */
int tsm_nested_make(const struct tsm_fs *fs, const char *dir, struct tsm_err *err);

#endif
