/*
 * cluster/recovery/folders.h: whether the folders meta, data and wal still belong to the log in DIR/raft.
 *
 * Scripts for InfluxDB replace those three and know nothing of the log. meta.db shows this: it
 * counts its versions, and each start makes a new one.
 */
#ifndef TSM_CLUSTER_FOLDERS_H
#define TSM_CLUSTER_FOLDERS_H

#include "store/engine/engine.h"

struct tsm_folders {
    const struct tsm_fs *fs;
    const char *dir;
    bool grouped; /* else releases up to 0.4.0 replayed on the newest catalog */
    bool repairs; /* the caller keeps meta.db, and begins a new log */
    bool yields;  /* see struct tsm_data_node_options */
    bool dry_run; /* tsm_folders_reconcile() only judges */
    void (*warn)(void *ctx, const char *message);
    void *ctx;
};

/* Call this with the lock of the directory, before anything reads meta.db.
 * - A member with peers gets the catalog of its log.
 * - Otherwise, after a clean stop, the log gets the catalog of the folders. If they were replaced,
 *   the former catalog goes to DIR/raft/replaced-N. The inventory comes and goes with meta.
 * - So it does after a kill, if it is a single node's log of an older release, or if others have
 *   changed meta.db and the entries only add data.
 * - TSM_ECORRUPT: tsm_folders_conflict(), or they were replaced after a kill, or the log is an
 *   older copy with entries to replay. So it is if a copy was unpacked over the directory.
 *   Nothing has changed.
 * - With `yields`, a log that no longer fits after a kill goes to DIR/set-aside-N instead, unless
 *   meta may be on a disk that is not mounted. */
int tsm_folders_reconcile(const struct tsm_folders *f, struct tsm_err *err);
/* Whether others have changed meta.db after a kill, and the log has statements that might undo
 * their work; or a copy was unpacked over the directory. Changes nothing. */
bool tsm_folders_conflict(const struct tsm_folders *f, struct tsm_err *cause);
/* After a flush. TSM_EUNFLUSHED: a member's log has points or statements that are not in its files,
 * as only its group can tell whether they are committed. */
int tsm_folders_check_complete(const struct tsm_fs *fs, const char *dir, struct tsm_err *err);
/* Makes meta.db the catalog on which the log is replayed. */
int tsm_folders_adopt(const struct tsm_folders *f, struct tsm_err *err);
/* Appends that catalog of a log without a snapshot. False: it is meta.db as it is. */
bool tsm_folders_first_catalog(const struct tsm_folders *f, struct tsm_buf *out);

/* Writes DIR/raft/started, before any entry behind the snapshot at `index` is applied. That the
 * disk does not take it is an error only if the log has no other catalog. */
int tsm_folders_note_start(const struct tsm_fs *fs, const char *dir, struct tsm_engine *e,
                           uint64_t index, struct tsm_err *err);
/* That index. Other programs may have changed the files after the entries up to it, so these must
 * never be applied again. False: it is not known. */
bool tsm_folders_started_at(const struct tsm_fs *fs, const char *dir, uint64_t *index);
/* Tells DIR/meta of a snapshot that is durable. */
void tsm_folders_note_snapshot(const struct tsm_fs *fs, const char *dir, uint64_t index);

/* Without peers: warns of the files of the last snapshot that have gone together with their entries
 * in the inventory, and lists them there again. shard 0: all. Returns their number. */
size_t tsm_folders_recall(const struct tsm_folders *f, uint64_t shard, bool dry_run);

#endif
