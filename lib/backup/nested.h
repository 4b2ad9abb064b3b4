/*
 * backup/nested.h: the nested layout of a backup folder. It is used if the file system refuses the
 * name of a database or policy.
 *
 * The data directory is then DIR/content, with escaped names. DIR/data and
 * DIR/meta/meta.db are text files, so that no program can open DIR as a data directory.
 */
#ifndef TSM_BACKUP_NESTED_H
#define TSM_BACKUP_NESTED_H

#include "backup/manifest.h"

#define TSM_NESTED "content"

/* Tests in a subfolder of `folder` whether the file system accepts the names that the
 * catalog needs. Returns TSM_ELIMIT, naming the obstacle, if not. */
int tsm_nested_check_fit(const struct tsm_fs *fs, const char *folder, const struct tsm_meta *meta,
                         struct tsm_err *err);
/* Returns TSM_ELIMIT if the file system of the restore target DIR (which need not exist) refuses
 * the names that the catalog needs. Only a killed process leaves test files
 * behind, in DIR/WORK, so the restore must tolerate that folder. */
int tsm_nested_check_restore(const struct tsm_fs *fs, const char *dir, const char *work,
                             const struct tsm_meta *meta, struct tsm_err *err);
/* Returns true if the backup DIR has its data in DIR/content. While an update of the backup is
 * unfinished, only its manifest tells that reliably. */
bool tsm_nested_is(const struct tsm_fs *fs, const char *dir);
/* Returns true if DIR is the folder `content` of a nested backup. */
bool tsm_nested_is_content(const struct tsm_fs *fs, const char *dir);
/* Returns a copy of f, with escaped database and policy names if the backup is nested. */
struct tsm_backup_file tsm_stored_file(struct tsm_arena *a, bool nested, struct tsm_backup_file f);
/* These functions return the data directory of the backup DIR, and the folder and the path of file
 * f in that backup. The caller frees the result with tsm_free(). */
char *tsm_stored_dir(const char *dir, bool nested);
char *tsm_stored_folder(const char *dir, bool nested, const struct tsm_backup_file *f);
char *tsm_stored_path(const char *dir, bool nested, const struct tsm_backup_file *f);
/* Copies m into the empty manifest `stored`, in order, with the escaped names of DIR/content. */
int tsm_nested_rename(const struct tsm_manifest *m, struct tsm_manifest *stored,
                      struct tsm_err *err);
/* Creates DIR/content for a backup's data, and removes the data in DIR itself. Is idempotent. */
int tsm_nested_make(const struct tsm_fs *fs, const char *dir, struct tsm_err *err);

#endif
