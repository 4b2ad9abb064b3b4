/*
 * store/disk/snapshot.h: a snapshot of a data node: meta.db, and the list of the files that have
 * everything up to an entry of the log. The content of the files is not in it.
 *
 *   byte      version, 1
 *   uvarint   index of the entry
 *   uvarint   length, meta.db (meta/meta_db.h, without a seal)
 *   uvarint   number of shards, each:
 *               uvarint length, database; uvarint length, retention policy; uvarint shard
 *               uvarint number of files, each:
 *                 uvarint length, name; uvarint bytes; svarint time of its last change
 *                 8 bytes XXH3-64 of its content, big-endian; 0: not known yet
 *   uvarint   level of the group (cluster/state/entry.h); missing: 1
 *   uvarint   length, senders (cluster/state/senders.h); missing: there are none
 *   uvarint   length, last runs of continuous queries (query/last_runs.h); missing: there are none
 *
 * From level 5 on the text of the senders wraps these two and the state of the inventory
 * (docs/format/raft-log.md). So an older program gets as far as to refuse the level. From level 8
 * on, the writes that wait for subscribers may follow there.
 */
#ifndef TSM_CLUSTER_SNAPSHOT_H
#define TSM_CLUSTER_SNAPSHOT_H

#include "base/arena.h"
#include "meta/meta_db.h"

struct tsm_snapshot_file {
    struct tsm_str name;
    uint64_t size, digest;
    int64_t mtime; /* nanoseconds */
};

struct tsm_snapshot_shard {
    struct tsm_str db, rp;
    uint64_t shard;
    struct tsm_snapshot_file *files; /* ascending by name */
    size_t n, cap;
};

/* Texts and arrays are in the arena, or what was decoded. A zeroed struct is empty. */
struct tsm_snapshot {
    uint64_t index;
    uint64_t level; /* 0 is 1 */
    struct tsm_str meta, senders, runs, inventory, unsent;
    struct tsm_snapshot_shard *shards; /* in the order of meta.db */
    size_t n, cap;
    struct tsm_arena arena;
};

void tsm_snapshot_encode(const struct tsm_snapshot *s, struct tsm_buf *out);
/* Texts borrow from p. Any bytes may be given: TSM_ECORRUPT. */
int tsm_snapshot_decode(const uint8_t *p, size_t len, struct tsm_snapshot *s, struct tsm_err *err);
void tsm_snapshot_release(struct tsm_snapshot *s);

/* Adds the files of all shards that meta names and that have a folder in dir. Digests are 0. */
int tsm_snapshot_list(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *meta,
                      struct tsm_snapshot *s, struct tsm_err *err);

/* The same for one shard. Nothing is added when it has no file. */
int tsm_snapshot_list_shard(const struct tsm_fs *fs, const char *dir, struct tsm_str db,
                            struct tsm_str rp, uint64_t shard, struct tsm_snapshot *s,
                            struct tsm_err *err);

/* Adds a shard of another snapshot, whose texts must live as long as s. */
void tsm_snapshot_add_shard(struct tsm_snapshot *s, const struct tsm_snapshot_shard *shard);

#endif
