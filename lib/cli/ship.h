/*
 * cli/ship.h: the work of tsm-ship: it keeps files and backups of a data directory in a pool
 * (pool/pool.h).
 *
 *   DB/RP/SHARD/000000007-000000002-DIGEST.tsm   a file as it is; DIGEST: its XXH3-64, in hex
 *                                                Tombstones are there, too.
 *   ~list/NAME                                   a backup: meta.db and the list of its files, as in
 *                                                backup/snapshot.h; then their XXH3-64, 8 bytes
 *   ~list/finished                               the backup of the files that need not stay in the
 *                                                directory: what is merged, and what was evicted
 *   ~owner                                       the directory that has the backup `finished`
 *   ~loose/DIGEST                                the same for files that perhaps no backup needs
 *   ~user/HOST-PROCESS                           a run that changes the pool at this moment
 *
 * No object ever changes, but for ~list/NAME. An object is only deleted because a list in ~loose
 * names it, and no list in ~list does. Before a run uploads, it puts its list into ~loose. So what
 * a killed run has uploaded is used or deleted by the next one.
 *
 * Evicted files have no copy but their objects. `finished` names all of them before the first one
 * goes, and only the directory that owns the pool may renew it (cli/ship_owner.c). A shard whose
 * folder is not there, although meta.db has the shard, keeps its part of the list: perhaps a disk
 * is not mounted.
 */
#ifndef TSM_CLI_SHIP_H
#define TSM_CLI_SHIP_H

#include <stdatomic.h>

#include "cli/options.h"
#include "cli/progress.h"
#include "base/map.h"
#include "backup/snapshot.h"
#include "pool/pool.h"
#include "sys/output.h"

#define TSM_SHIP_LISTS "~list/"
#define TSM_SHIP_LOOSE "~loose/"
#define TSM_SHIP_USERS "~user/"
#define TSM_SHIP_OWNER "~owner"
#define TSM_SHIP_FINISHED "finished" /* the name of a backup */

struct tsm_ship_totals {
    uint64_t files, bytes;             /* of the backup */
    uint64_t moved_files, moved_bytes; /* that were uploaded or fetched */
    uint64_t evicted_files, freed;     /* freed: bytes */
    uint64_t deleted, different;       /* objects */
    uint64_t delayed;                  /* files: a compaction has the shard */
};

struct tsm_ship {
    const struct tsm_program *program;
    const struct tsm_fs *fs;
    struct tsm_common common; /* data NULL: not given */
    const char *to, *endpoint, *region, *profile;
    const char *key_file;                  /* of stores; NULL: none */
    uint64_t replicas;                     /* in stores; 0: the default */
    const char *backup, *restore, *forget; /* names of backups */
    bool list, check, read, path_style;
    bool evict, fetch, plan, take_over;
    const char *run;        /* a file with a plan; "-": stdin */
    int64_t older_than;     /* nanoseconds */
    const char *newer_than; /* a time */
    uint64_t io_limit;
    atomic_bool *stop; /* a signal has come */

    char group[24]; /* of the directory's daemon, when it has peers; else empty */

    /* filled by tsm_ship_start() */
    struct tsm_pool *pool;
    struct tsm_output out;
    struct tsm_progress progress;
    struct tsm_ship_totals totals;
    uint64_t moving;       /* bytes that the pool has moved, for the progress line */
    char *user;            /* the name of the object in ~user, or NULL */
    int64_t renewed;       /* monotonic */
    struct tsm_map chosen; /* lines of the plan, without their sizes */
    struct tsm_arena texts;
};

/* Completes the options and opens the pool. s must stay in place from then on. */
int tsm_ship_start(struct tsm_ship *s, struct tsm_err *err);
void tsm_ship_end(struct tsm_ship *s);

/* The commands. Each returns TSM_OK, or the error that ended it. */
/* Without s->backup: uploads what is finished, as the backup `finished`, and evicts if asked to. */
int tsm_ship_backup(struct tsm_ship *s, struct tsm_err *err);
int tsm_ship_fetch(struct tsm_ship *s, struct tsm_err *err);
/* Does what the lines of the plan s->run say. */
int tsm_ship_run(struct tsm_ship *s, struct tsm_err *err);
int tsm_ship_restore(struct tsm_ship *s, struct tsm_err *err);
int tsm_ship_forget(struct tsm_ship *s, struct tsm_err *err);
int tsm_ship_list(struct tsm_ship *s, struct tsm_err *err);
/* Prints what differs, and counts it in the totals. */
int tsm_ship_check(struct tsm_ship *s, struct tsm_err *err);

void tsm_ship_summary(const struct tsm_ship *s);

/* ---- for these ---- */

/* "tsm-ship: …" on stderr in place of the progress line. */
void tsm_ship_say(struct tsm_ship *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Takes the pool with this URL from now on. */
int tsm_ship_use_pool(struct tsm_ship *s, const char *url, struct tsm_err *err);

/* Before and after files of the directory are changed. Fills s->group. TSM_EBUSY: another member of
 * the group leads it, or this one is stopped. */
int tsm_ship_ask_group(struct tsm_ship *s, struct tsm_err *err);

/* Keeps other runs from changing the pool. TSM_ELOCKED names the one that does. Ended by
 * tsm_ship_end(). */
int tsm_ship_hold(struct tsm_ship *s, struct tsm_err *err);
/* Shows the others that this run still works. To be called before each file. */
int tsm_ship_renew(struct tsm_ship *s, struct tsm_err *err);

/* A plan has a line for each file: action, bytes, file; with tabs between them. The file is
 * DB/RP/SHARD/NAME, where db and policy are parts of a pool's name. */
#define TSM_SHIP_UPLOAD "upload"
#define TSM_SHIP_EVICT "evict"
#define TSM_SHIP_FETCH "fetch"
/* Whether to do this now: true without a plan, or when it has this line. With --plan the line is
 * printed instead, and the result is false. */
bool tsm_ship_is_chosen(struct tsm_ship *s, const char *action,
                        const struct tsm_snapshot_shard *shard,
                        const struct tsm_snapshot_file *file);

/* Makes sure that the pool's backup `finished` is that of this directory. TSM_ELOCKED: it belongs
 * to another one, or this directory is an old copy. */
int tsm_ship_own(struct tsm_ship *s, struct tsm_err *err);

/* The name of a file's object, for which `name` is cleared; terminated. */
char *tsm_ship_object(struct tsm_buf *name, const struct tsm_snapshot_shard *shard,
                      const struct tsm_snapshot_file *file);

/* A list of ~list or ~loose. A zeroed struct is empty. */
struct tsm_ship_files {
    struct tsm_buf bytes;
    struct tsm_snapshot snapshot; /* borrows from bytes */
};
/* TSM_ENOTFOUND: there is no such object. */
int tsm_ship_read_files(struct tsm_ship *s, const char *name, struct tsm_ship_files *f,
                        struct tsm_err *err);
void tsm_ship_files_release(struct tsm_ship_files *f);
/* "~list/NAME" for the name of a backup; tsm_free. */
char *tsm_ship_list_name(const char *backup);
/* Puts a list into ~loose. */
int tsm_ship_put_loose(struct tsm_ship *s, const struct tsm_buf *bytes, struct tsm_err *err);
/* Deletes what the lists of ~loose name and no backup does; then these lists. The caller holds the
 * pool. */
int tsm_ship_sweep(struct tsm_ship *s, struct tsm_err *err);

/* The files of a data directory as of one moment, by hard links in DIR/ship/copy. Others may work
 * on the directory meanwhile. Evicted files are listed as what they are in the pool. A zeroed
 * struct is empty. */
struct tsm_ship_copy {
    const struct tsm_fs *fs;
    char *dir; /* DIR/ship/copy: a data directory without meta.db */
    struct tsm_lock lock;
    struct tsm_buf meta;
    struct tsm_snapshot snapshot;
};
/* before: an earlier list of this directory, which knows the digests of some files; or NULL. */
int tsm_ship_copy_make(struct tsm_ship *s, const struct tsm_snapshot *before,
                       struct tsm_ship_copy *c, struct tsm_err *err);
void tsm_ship_copy_remove(struct tsm_ship_copy *c);
/* Leaves out what compactions will replace soon: files of level 1, and their tombstones. */
void tsm_ship_copy_finished(struct tsm_ship_copy *c);

/* Evicts the files of the copy that are old enough. The pool has them all, and a backup that names
 * them. */
int tsm_ship_evict(struct tsm_ship *s, const struct tsm_ship_copy *c, struct tsm_err *err);
/* Whether the directory has an evicted file. */
int tsm_ship_any_evicted(struct tsm_ship *s, bool *any, struct tsm_err *err);
/* Brings an object to `path`. */
int tsm_ship_fetch_file(struct tsm_ship *s, const char *path, const struct tsm_snapshot_file *f,
                        const char *object, struct tsm_err *err);

#endif
