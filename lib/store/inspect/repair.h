/*
 * store/inspect/repair.h: repairs damaged files with what is still sound in them.
 *
 * Sound files are left alone. A damaged file is replaced by a new one with a single rename, so its
 * name always stands for the damaged file or for the repaired one. Before that, its bytes are kept
 * beside it as NAME.bad (or .bad.2 and so on), durably. A file in which nothing is sound is renamed
 * to NAME.bad.
 *
 * - TSM files: keeps the sound blocks that belong to a key (store/inspect/salvage.h), in a file
 *   with a seal.
 * - Tails of evicted files: made again from their objects, without a NAME.bad. A tail is never
 *   removed. A shard in which influxd has written beside tails is settled (store/disk/evict.h).
 * - Tombstone files: keeps the sound gzip members. Deleted values may come back when the others are
 *   lost.
 * - Segments of tsmkit's log: keeps the sound records. Empty records take the place of lost ones,
 *   so that the sequence has no gap.
 * - Segments of influxd's log: keeps the sound records.
 * - Files that differ from the inventory (store/inventory/inventory.h): taken from a backup, or
 *   given up on request. Every change of a shard's files is an edit of its inventory.
 * - meta.db is not repaired: a guess there would be worse than an error.
 *
 * Locks are only taken when something has to be changed: SHARD/lock for the files of a shard,
 * DIR/lock and those of store/disk/shard_wal.h for a log.
 */
#ifndef TSM_STORE_REPAIR_H
#define TSM_STORE_REPAIR_H

#include "base/err.h"
#include "sys/fs.h"

enum tsm_repair_state {
    TSM_REPAIR_WHOLE,      /* nothing is lost */
    TSM_REPAIR_PART,       /* something is lost */
    TSM_REPAIR_NOTHING,    /* nothing was sound; the file was renamed */
    TSM_REPAIR_IMPOSSIBLE, /* the file stays as it is */
};

/* "whole", "part", "nothing left", "not repaired" */
const char *tsm_repair_state_name(enum tsm_repair_state s);

/* A damaged file. In a log, `blocks` counts records. In a tombstone file it counts gzip members,
 * and `values` counts ranges of times. */
struct tsm_repaired {
    const char *path;
    enum tsm_repair_state state;
    const char *cause; /* the first thing that is wrong with it */
    /* where its old bytes are; NULL in a dry run, or when the file stays as it is */
    const char *kept_as;
    const char *warning; /* a consequence that the user should know, or NULL */
    uint64_t keys, blocks, values;
    uint64_t lost_keys, lost_blocks, lost_bytes;
    int64_t lost_tmin, lost_tmax; /* of lost blocks whose times are known; tmin > tmax: none */
};

/* A damaged file that is looked for in a backup. */
struct tsm_repair_wish {
    struct tsm_inventory *inventory;
    const struct tsm_listed_file *file;
    const char *to; /* gets the bytes, durably; NULL: they are only checked */
    bool older;     /* of tombstones: any that the backup has for the identical data file will do */
    bool whole;     /* result: they are not those of the tail, but of its evicted file */
};

struct tsm_repair {
    const struct tsm_fs *fs;
    const char *holder; /* for the locks: "tsm-inspect, process 4711" */
    bool dry_run;
    struct tsm_str db, rp; /* in a data directory look only at these; empty: all */
    /* Gets each damaged file after its repair. An error stops the run. */
    int (*report)(void *ctx, const struct tsm_repaired *r, struct tsm_err *err);
    /* Gets each lost block, as text; may be NULL. */
    void (*lost)(void *ctx, const char *line);
    void *ctx;
    bool accept_loss; /* files that cannot be brought back leave the inventory */
    /* NULL: there is no backup. TSM_ENOTFOUND: it has no intact copy. */
    int (*find)(void *backup, struct tsm_repair_wish *w, struct tsm_err *err);
    void *backup;
    /* Applies the deletes that files have missed (query/change/missed.h); may be NULL. */
    int (*catch_up)(const struct tsm_fs *fs, const char *folder, uint64_t shard, const char *holder,
                    struct tsm_err *err);
    struct tsm_buf *told; /* private: the reported names of the current folder */
    /* Each call adds to these. */
    uint64_t files; /* files that were checked */
    uint64_t damaged, lossy;
};

/* path is a data directory, any other directory with TSM files or logs, or a file. TSM_ELOCKED when
 * a writer, a compaction or a delete works on something that needs repair; everything before that
 * has been repaired. */
int tsm_repair_path(struct tsm_repair *r, const char *path, struct tsm_err *err);

/* Repairs a TSM file, or the log that has this segment, in a directory that no other program can
 * use yet. Takes no locks. */
int tsm_repair_unshared(struct tsm_repair *r, const char *path, struct tsm_err *err);

/* For callers that repair something themselves. Renames path to a free name beside it, durably
 * (*aside, tsm_free). */
int tsm_repair_move(const struct tsm_repair *r, const char *path, char **aside,
                    struct tsm_err *err);
/* Counts and reports a repair. */
int tsm_repair_tell(struct tsm_repair *r, struct tsm_repaired *what, struct tsm_err *err);
/* Checks that the data directory around `path` may be repaired, and sets its leftovers aside. */
int tsm_repair_check(const struct tsm_repair *r, const char *path, struct tsm_err *err);

#endif
