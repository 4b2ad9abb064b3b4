/*
 * store/read/sources.h: finds the shards that an operand on the command line stands for. The
 * operand is a data directory, another directory with TSM files, or a TSM file.
 */
#ifndef TSM_STORE_SOURCES_H
#define TSM_STORE_SOURCES_H

#include "store/read/shard.h"

/* One shard. All texts belong to the list. */
struct tsm_shard_source {
    struct tsm_str db, rp; /* empty outside of a data directory */
    uint64_t id;           /* the number of the shard; 0 outside of a data directory */
    const char *path;      /* its folder; may be missing if wal exists, or if lost */
    const char *wal;       /* its log folder, or NULL */
    char **files;          /* loose files instead of a folder */
    size_t nfiles;
    bool lost; /* the folder is missing, but meta.db and an inventory have the shard */
    /* The caller may set these, for its own use. */
    bool unselected;
    struct tsm_share share;
};

struct tsm_sources {
    struct tsm_shard_source *items;
    size_t n, cap;
    struct tsm_arena arena;
};

/*
 * Adds what path stands for:
 * - A data directory: its shards, by database, policy and number. db and rp choose among them,
 *   unless they are empty. TSM_ENOTFOUND when there is no such shard.
 * - Any other directory: each directory in it that has TSM files.
 * - TSM files: all of them together are one shard, in which a later file wins.
 *
 * db and rp only matter for a data directory, as they may come from the environment. TSM_ENOTFOUND
 * when a directory has nothing of this kind.
 */
int tsm_sources_add(const struct tsm_fs *fs, const char *path, struct tsm_str db, struct tsm_str rp,
                    struct tsm_sources *s, struct tsm_err *err);
void tsm_sources_release(struct tsm_sources *s);

int tsm_source_open(const struct tsm_fs *fs, const struct tsm_shard_source *s,
                    const struct tsm_damage *damage, struct tsm_shard **shard, struct tsm_err *err);

/* *is: whether path is a directory. A missing path is none. Any other failure is an error, so that
 * nothing is skipped because the disk failed. */
int tsm_is_dir(const struct tsm_fs *fs, const char *path, bool *is, struct tsm_err *err);
/* DIR has a folder data or a meta/meta.db. */
bool tsm_is_data_dir(const struct tsm_fs *fs, const char *dir);

#endif
