/*
 * backup/pin.h: the one walk that decides what a shard consists of. Every kind of backup, and the
 * copy for a new member of a group, begins here.
 *
 * A file is pinned by an open descriptor. So it stays readable when a compaction, a DROP or an
 * eviction removes it, on any file system, and a killed process leaves nothing behind. Files for
 * which there are too few descriptors are parked (backup/parking.h).
 */
#ifndef TSM_BACKUP_PIN_H
#define TSM_BACKUP_PIN_H

#include "backup/manifest.h"

/* Adds the TSM files, tails and tombstones of a shard as of one moment, and with `logs` its WAL
 * segments. Files get the digests of the inventory. One that differs from it gets a fault, and is
 * added also if it is missing. TSM_EBUSY: a link to the folder leads nowhere, the shard does not stop
 * changing, or its group has yet to agree on a loss. A damaged inventory adds TSM_WHOLE_SHARD.
 * The caller sorts the list. */
int tsm_pin_shard(const struct tsm_fs *fs, const char *dir, const struct tsm_backup_file *shard,
                  bool logs, struct tsm_manifest *m, struct tsm_err *err);
/* Adds what can be read of a shard that the daemon has stopped, and TSM_WHOLE_SHARD. */
void tsm_pin_stopped(const struct tsm_fs *fs, const char *dir, const struct tsm_backup_file *shard,
                     struct tsm_manifest *m);
/* Pins all shards, sorted. m is empty, and also gets the directory's meta.db. */
int tsm_pin_directory(const struct tsm_fs *fs, const char *dir, bool logs, struct tsm_manifest *m,
                      struct tsm_err *err);
/* The same for the answer of a daemon that has made a copy (cluster/transfer/copy.h).
 * TSM_ENOTFOUND: a file without a link has changed since; another copy is needed. */
int tsm_pin_copy(const struct tsm_fs *fs, const char *dir, struct tsm_str answer,
                 struct tsm_manifest *m, struct tsm_err *err);
/* Sets m->replacement, m->lineages and m->omitted, once the files are pinned. */
int tsm_pin_replacement(const struct tsm_fs *fs, const char *dir, struct tsm_manifest *m,
                        struct tsm_err *err);
/* TSM_ECORRUPT for the first file that has a fault, or is stale. */
int tsm_pin_check_faults(const struct tsm_manifest *m, struct tsm_err *err);
/* RAFT/copy-NUMBER/FILE; tsm_free. */
#define TSM_PIN_COPY "copy-"
char *tsm_pin_copy_path(const char *raft, uint64_t number, uint64_t file);
/* Opens a listed file at this path. *st: what is there. */
int tsm_pin_open(struct tsm_manifest *m, struct tsm_backup_file *f, const char *path,
                 struct tsm_fs_stat *st, struct tsm_err *err);

/* Replaces each tail by the evicted file that it stands for. TSM_ECORRUPT: its head is damaged, or
 * another file has its name. */
int tsm_pin_resolve(struct tsm_manifest *m, struct tsm_err *err);
/* The evicted file that a pinned tail stands for. Texts are in the arena of m. */
int tsm_pin_evicted(struct tsm_manifest *m, const struct tsm_backup_file *tail,
                    struct tsm_backup_file *file, struct tsm_err *err);
/* Makes a hard link to a file that is open. False: that is not possible. */
bool tsm_pin_link(const struct tsm_fs *fs, const struct tsm_backup_file *f, const char *to);
/* Maps a file that is open. */
int tsm_pin_map(const struct tsm_fs *fs, const struct tsm_backup_file *f, struct tsm_map_file *map,
                struct tsm_err *err);

/* TSM_EBUSY when the folder of a shard is missing because a symbolic link leads nowhere. */
int tsm_pin_check_links(const struct tsm_fs *fs, const char *folder, struct tsm_err *err);
/* Whether `before` (may be NULL) has files of another installation. A daemon that was started on an
 * empty mount point is one, and must not replace the backup. */
bool tsm_pin_is_foreign(const struct tsm_manifest *m, const struct tsm_manifest *before);
/* Whether m has the shard of f, a file of the earlier list `before`, but `dir` lacks its folder
 * and no inventory has said so. */
bool tsm_pin_lacks(const struct tsm_manifest *m, const char *dir, const struct tsm_manifest *before,
                   const struct tsm_backup_file *f);
/* TSM_EBUSY when that is so for any file of `before` (may be NULL): a disk may not be mounted. */
int tsm_pin_check_complete(const struct tsm_manifest *m, const char *dir,
                           const struct tsm_manifest *before, struct tsm_err *err);

#endif
