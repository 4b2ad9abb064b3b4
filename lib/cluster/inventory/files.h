/*
 * cluster/inventory/files.h: keeps a node's files consistent with its inventory, and identical on
 * all members of a group. docs/design/inventory.md gives the reasons.
 *
 * Each member has a local inventory (store/inventory/inventory.h) with its results of flushes,
 * deletes and compactions. A damaged file is fetched by its digest from any member.
 *
 * The group's inventory changes by `files` log entries. Each has a shard's new file list as of a
 * `flush` entry, and names the list that it replaces. A member whose files differ installs the
 * listed ones (cluster/transfer/exchange.h). If its files have newer points, the member waits for a
 * later list, and if none comes, requests one by naming the shard in a new `flush` entry.
 *
 * docs/format/inventory.md specifies the entry and the requests between members.
 */
#ifndef TSM_CLUSTER_FILES_H
#define TSM_CLUSTER_FILES_H

#include "cluster/data_node_impl.h"

struct tsm_files;

struct tsm_files *tsm_files_new(struct tsm_data_node *n);
/* Starts the background thread that checks and repairs the node's files. */
int tsm_files_start(struct tsm_files *f, struct tsm_err *err);
/* Both tsm_files_stop() and tsm_files_free() accept NULL. */
void tsm_files_stop(struct tsm_files *f);
void tsm_files_free(struct tsm_files *f);

/* ---- snapshots ---- */

/* Adds to snapshot s the inventories of all shards of m, and the state of the group's inventory. */
void tsm_files_snapshot(struct tsm_files *f, const struct tsm_meta *m, struct tsm_snapshot *s);
/* Restores the group's inventory from a snapshot, before any later entry is applied. `own` is true
 * if this member took the snapshot. */
int tsm_files_restore(struct tsm_files *f, const struct tsm_snapshot *s, bool own,
                      struct tsm_err *err);

/* ---- for the thread that applies log entries ---- */

/* Starts replicating the shards' file lists, once the rules have an inventory. */
int tsm_files_begin(struct tsm_files *f, struct tsm_err *err);
/* Records the `flush` raft log entry at `index`. `mark` is the storage engine's write position at
 * that entry, and `body` has the ids of the shards for which a member requests a new file list. */
void tsm_files_flushed(struct tsm_files *f, uint64_t index, uint64_t mark, struct tsm_str body);
/* Applies a raft log entry with new file lists of shards. Returns TSM_EQUERY if malformed. */
int tsm_files_agree(struct tsm_files *f, uint64_t index, struct tsm_str body, struct tsm_err *err);
/* Prepares for replacing all files: forgets their state, and sets aside those that no inventory
 * lists. Work on files is blocked until tsm_files_resume(), which must follow even an error. */
int tsm_files_pause(struct tsm_files *f, struct tsm_err *err);
void tsm_files_resume(struct tsm_files *f);

/* ---- for any thread ---- */

/* Notifies the background thread that some shard's files have changed without a flush. */
void tsm_files_look(struct tsm_files *f);
/* Schedules a check of all shard folders, because a tool may have changed them. */
void tsm_files_check_soon(struct tsm_files *f);
/* Schedules a full read of the shard's files, because one of them seems to be damaged. */
void tsm_files_suspect(void *files, uint64_t shard);
/* Schedules a comparison of all shards with the group's file lists, as they may have diverged. */
void tsm_files_doubt(struct tsm_files *f);

struct tsm_inventory;
struct tsm_listed_file;
/* Reads all blocks of a file and compares its digest. Returns TSM_ECORRUPT for a damaged file. */
int tsm_files_verify(struct tsm_inventory *v, struct tsm_listed_file *file, struct tsm_err *err);

struct tsm_files_stats {
    uint64_t damaged;     /* the number of damaged files on this node */
    uint64_t unavailable; /* damaged files that no member could supply for a while */
    uint64_t healed;      /* files repaired by fetching a copy since the node started */
};
/* Returns the damage statistics. err (may be NULL) gets the first damage, if any, with advice. */
struct tsm_files_stats tsm_files_stats(struct tsm_files *f, struct tsm_err *err);
/* True if there are other members to repair files from. The caller must not hold the mutex. */
bool tsm_files_has_peers(struct tsm_files *f);
/* Returns TSM_EBUSY while this node replaces all its files from a snapshot, or if the shard is
 * known to be damaged and the node has peers. */
int tsm_files_check_usable(struct tsm_files *f, uint64_t shard, struct tsm_err *err);
/* Checks the disk, and returns TSM_EBUSY if the shard lacks files, even on a node without peers. */
int tsm_files_check_complete(struct tsm_files *f, struct tsm_str db, struct tsm_str rp,
                             uint64_t shard, struct tsm_err *err);
/* Returns TSM_EBUSY if a point goes to a shard whose field types are unreadable here, as this node
 * could acknowledge a point that others reject. Without an intact peer the write is allowed. */
int tsm_files_admit_write(struct tsm_files *f, struct tsm_str db, struct tsm_str rp,
                          const struct tsm_points *points, struct tsm_err *err);
/* Returns true if a backup has to wait for the repair of a shard. */
bool tsm_files_has_damage(struct tsm_files *f);
/* Returns true if a member that requests a copy of all files must wait, as a file is damaged. */
bool tsm_files_withhold(struct tsm_files *f);
/* Returns true if local file changes are safe from being undone, as each shard's files derive from
 * the raft group's latest file list. Damaged shards are ignored, unless their inventory is lost. */
bool tsm_files_follow_lists(struct tsm_files *f);
/* Waits until the raft group cannot undo the leader's file changes, and a majority refers to the
 * same files in object storage, and so needs no others. Returns TSM_EBUSY after 5 seconds. */
int tsm_files_wait_for_majority(struct tsm_files *f, struct tsm_err *err);
/* Handles another member's request about files. Returns false if no response was sent. */
bool tsm_files_answer(struct tsm_files *f, struct tsm_str question, struct tsm_raft_answer *answer);

#endif
