/*
 * cluster/files.h: all members of a group have the same files.
 *
 * At an entry `flush` all members write their points to files. Then the leader lists the shards
 * that have changed, and proposes the lists as entries `files`. Most members have made the same
 * files by then. Who has others gets the leader's, and puts them in the place of its own
 * (cluster/transfer/exchange.h).
 *
 * A list belongs to the flush after which it was made. A member may take it over as long as its own
 * files of that shard have nothing newer. Else it leaves them alone: a later list settles it. Who
 * waits for one in vain, as after a restart, names the shard in a new entry `flush`.
 *
 * Entry `files`: 8 bytes index of the flush, big-endian; then for each shard: uvarint length; a
 * snapshot of this shard alone (backup/snapshot.h), without index, meta.db and times.
 *
 * Another member may ask (raft/peers.h):
 *
 *   "bytes DIGEST SIZE"   the content of the file with this digest (decimal) and size
 */
#ifndef TSM_CLUSTER_FILES_H
#define TSM_CLUSTER_FILES_H

#include "cluster/data_node_impl.h"

struct tsm_files;

struct tsm_files *tsm_files_new(struct tsm_data_node *n);
/* Before the start: the last snapshot, whose digests need not be computed again. */
void tsm_files_remember(struct tsm_files *f, struct tsm_str snapshot);
int tsm_files_start(struct tsm_files *f, struct tsm_err *err); /* its thread */
void tsm_files_stop(struct tsm_files *f);                      /* NULL is allowed, as below */
void tsm_files_free(struct tsm_files *f);

/* ---- by who applies entries ---- */

/* An entry `flush` with this index and body; mark (tsm_engine_mark()) stands behind its points. */
void tsm_files_flushed(struct tsm_files *f, uint64_t index, uint64_t mark, struct tsm_str body);
/* An entry `files`. */
int tsm_files_agree(struct tsm_files *f, struct tsm_str body, struct tsm_err *err);
/* Nothing works on files between these two. Then nothing is known of them any more. */
void tsm_files_pause(struct tsm_files *f);
void tsm_files_resume(struct tsm_files *f);

/* ---- by any thread ---- */

/* The files of some shard have changed, though no points have come. */
void tsm_files_look(struct tsm_files *f);
/* A tool may have changed files while this member led, and the group has not heard of it: shards
 * whose folders have changed are compared with the leader's again. */
void tsm_files_compare_changed(struct tsm_files *f);
/* Reads a file, and reports what is wrong with it. */
bool tsm_node_is_damaged(struct tsm_data_node *n, const char *path);
/* A file of a shard is damaged: it comes from another member. Until then this one does not lead, if
 * somebody else can. */
void tsm_files_damaged(struct tsm_files *f, uint64_t shard, struct tsm_str name);
/* The same for the thread that deletes: who works on files may wait for that one. False: somebody
 * does; try again later. */
bool tsm_files_try_damaged(struct tsm_files *f, uint64_t shard, struct tsm_str name);
/* Whether a file is known to be damaged, and no sound one has come yet. */
bool tsm_files_has_damage(struct tsm_files *f);
/* Whether a member that asks for a copy of all files has to wait, because one is damaged. With that
 * member the group would leave behind the voter that has the points, which then gets the damage,
 * too. The wait is bounded, as nobody may have them. */
bool tsm_files_withhold(struct tsm_files *f);
/* Something was done to files here that may differ from what others did: all lists are compared. */
void tsm_files_doubt(struct tsm_files *f);
/* Answers "bytes". */
bool tsm_files_answer(struct tsm_files *f, struct tsm_str question, struct tsm_raft_answer *answer);

#endif
