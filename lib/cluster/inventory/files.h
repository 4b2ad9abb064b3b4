/*
 * cluster/inventory/files.h: a node keeps its files as the inventory says, and all members of a group have
 * the same files. docs/design/inventory.md gives the reasons.
 *
 * Each member has its own inventory (store/inventory/inventory.h), with its own results of flushes,
 * deletes and compactions. A damaged file is fetched by its digest from any member.
 *
 * The group's inventory changes by entries `files`. Each has the new list of a shard as of an entry
 * `flush`, and names the list that it replaces. A member whose own result differs takes over the
 * listed files (cluster/transfer/exchange.h), as long as its own have nothing newer. Else a later
 * list settles it. A member that waits for one in vain names the shard in a new entry `flush`.
 *
 * docs/format/inventory.md has the entry, and the questions that members ask each other.
 */
#ifndef TSM_CLUSTER_FILES_H
#define TSM_CLUSTER_FILES_H

#include "cluster/data_node_impl.h"

struct tsm_files;

struct tsm_files *tsm_files_new(struct tsm_data_node *n);
int tsm_files_start(struct tsm_files *f, struct tsm_err *err); /* its thread */
void tsm_files_stop(struct tsm_files *f);                      /* NULL is allowed, as below */
void tsm_files_free(struct tsm_files *f);

/* ---- snapshots ---- */

/* Adds the inventories of all shards of m, and the state of the group's inventory. */
void tsm_files_snapshot(struct tsm_files *f, const struct tsm_meta *m, struct tsm_snapshot *s);
/* Takes that state, before any later entry is applied. own: this member has taken the snapshot. */
int tsm_files_restore(struct tsm_files *f, const struct tsm_snapshot *s, bool own,
                      struct tsm_err *err);

/* ---- by who applies entries ---- */

/* The group has reached TSM_LEVEL_INVENTORY. */
int tsm_files_begin(struct tsm_files *f, struct tsm_err *err);
/* An entry `flush` with this index and body; mark (tsm_engine_mark()) stands behind its points. */
void tsm_files_flushed(struct tsm_files *f, uint64_t index, uint64_t mark, struct tsm_str body);
/* An entry `files`. TSM_EQUERY: it is malformed. */
int tsm_files_agree(struct tsm_files *f, uint64_t index, struct tsm_str body, struct tsm_err *err);
/* Before all files are replaced: forgets what is known of them, and keeps aside those that no
 * inventory lists. Nothing works on files until the second call, which follows an error too. */
int tsm_files_pause(struct tsm_files *f, struct tsm_err *err);
void tsm_files_resume(struct tsm_files *f);

/* ---- by any thread ---- */

/* The files of some shard have changed, though no points have come. */
void tsm_files_look(struct tsm_files *f);
/* All folders are checked soon: a tool may have changed them. */
void tsm_files_check_soon(struct tsm_files *f);
/* All files of the shard are read soon: one seems to be damaged. */
void tsm_files_suspect(void *files, uint64_t shard);
/* Something was done to files here that may differ from what others did: all lists are compared. */
void tsm_files_doubt(struct tsm_files *f);

struct tsm_inventory;
struct tsm_listed_file;
/* Reads all blocks of a file, and compares its digest. TSM_ECORRUPT: it is damaged. */
int tsm_files_verify(struct tsm_inventory *v, struct tsm_listed_file *file, struct tsm_err *err);

struct tsm_files_figures {
    uint64_t damaged;     /* files of this node */
    uint64_t unavailable; /* those of them that no member could supply for a while */
    uint64_t healed;      /* fetched since the start */
};
/* err (may be NULL) gets the first damage and its cure, if there is any. */
struct tsm_files_figures tsm_files_figures(struct tsm_files *f, struct tsm_err *err);
/* True if there are other members to repair files from. The caller must not hold the mutex. */
bool tsm_files_has_peers(struct tsm_files *f);
/* TSM_EBUSY: the shard is damaged here, and this member has peers. */
int tsm_files_check_usable(struct tsm_files *f, uint64_t shard, struct tsm_err *err);
/* TSM_EBUSY: the shard lacks files, with or without peers. Looks at the disk. */
int tsm_files_check_complete(struct tsm_files *f, struct tsm_str db, struct tsm_str rp,
                             uint64_t shard, struct tsm_err *err);
/* TSM_EBUSY: damage hides the field types of a shard of these points, so this member could
 * acknowledge a point that the others reject. Without an intact peer the write is admitted. */
int tsm_files_admit_write(struct tsm_files *f, struct tsm_str db, struct tsm_str rp,
                          const struct tsm_points *points, struct tsm_err *err);
/* Whether a backup has to wait for the repair of a shard. */
bool tsm_files_has_damage(struct tsm_files *f);
/* Whether a member that asks for a copy of all files has to wait, because one is damaged. */
bool tsm_files_withhold(struct tsm_files *f);
/* Whether this member's files descend from the group's lists. Else a list may undo their edits. */
bool tsm_files_follow_lists(struct tsm_files *f);
/* For the leader: waits until its files descend from the group's lists, and a majority has the same
 * evicted files. Then no other pool object is needed any more. TSM_EBUSY: not in time. */
int tsm_files_wait_for_majority(struct tsm_files *f, struct tsm_err *err);
/* Answers another member. False: there is no answer. */
bool tsm_files_answer(struct tsm_files *f, struct tsm_str question, struct tsm_raft_answer *answer);

#endif
