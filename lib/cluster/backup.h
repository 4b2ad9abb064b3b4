/*
 * cluster/backup.h: a backup: an ordinary data directory, with a list of its files.
 *
 *   DIR/backup         the list (backup/snapshot.h), with all digests
 *   DIR/backup.new/N   files on their way, until all are there
 *
 * A later backup into the same directory takes only what is new. On one disk a file is a hard link.
 * Tombstones are copied: influxd writes to them in place.
 */
#ifndef TSM_CLUSTER_BACKUP_H
#define TSM_CLUSTER_BACKUP_H

#include "backup/snapshot.h"
#include "sys/fs.h"

struct tsm_backup_run {
    const struct tsm_fs *fs;
    const char *from;         /* a data directory, or: */
    bool numbered;            /* a folder with files 0, 1, … in the order of the list */
    const char *to;           /* new, empty, or a backup */
    bool dry_run;             /* only counts */
    void (*alive)(void *ctx); /* called between files; may be NULL */
    void *ctx;
    uint64_t files, linked, copied; /* all; those that were new */
    uint64_t copied_bytes;
};

/* Makes r->to what the list says. TSM_EEXISTS: there is something else. After an error it can be
 * done again; until then the old backup is there, or a part of the new one, which a restore
 * refuses. */
int tsm_backup_take(struct tsm_backup_run *r, struct tsm_snapshot *list, struct tsm_err *err);
/* Reads and checks all files that the backup r->from has of this database (empty: of all), and
 * counts them: files, copied_bytes. TSM_ECORRUPT; TSM_ENOTFOUND: it is no backup. */
int tsm_backup_verify(struct tsm_backup_run *r, struct tsm_str database, struct tsm_err *err);
/* A new data directory out of a backup. Every file is read and checked: TSM_ECORRUPT. */
int tsm_backup_restore(struct tsm_backup_run *r, struct tsm_err *err);

#endif
