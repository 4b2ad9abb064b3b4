/*
 * store/inventory/inventory.h: the inventory says which data files, tails and tombstones a shard has,
 * with size and digest as they were written. A folder is only checked against it.
 *
 * It is a journal of edits, DIR/meta/inventory/DB/RP/SHARD (docs/format/inventory.md). An edit is
 * announced before its files change, and recorded afterwards. In between, both states of these
 * files are valid. So readers need no lock, and a crash raises no alarm.
 *
 * Whoever edits holds the shard's delete.lock (store/disk/shard_lock.h), except a flush, which only
 * adds files. A shard gets its inventory with the first edit or adoption. A folder whose path is
 * not DIR/data/DB/RP/SHARD has none: all functions then succeed without it.
 */
#ifndef TSM_STORE_INVENTORY_H
#define TSM_STORE_INVENTORY_H

#include "base/arena.h"
#include "sys/fs.h"

#define TSM_INVENTORY_FOLDER "meta/inventory"
#define TSM_INVENTORY_UNLISTED "the file is not in the inventory"
#define TSM_INVENTORY_LOSSY "a repair has given up points, and the group has not agreed yet"
#define TSM_INVENTORY_LOST "the inventory is damaged, so files may be missing"

enum tsm_listed_state {
    TSM_LISTED_INTACT, /* as far as it was checked */
    /* The rest is damage. */
    TSM_LISTED_MISSING,
    TSM_LISTED_CHANGED,
    TSM_LISTED_UNREADABLE,
    TSM_LISTED_STALE, /* a data file that is back, and has missed deletes */
};

struct tsm_listed_file {
    const char *name;
    uint64_t size;
    uint64_t digest; /* XXH3-64; 0: the file was adopted, and has not been read yet */
    enum tsm_listed_state state;
    bool noted;       /* the journal says that it was found damaged */
    uint64_t version; /* of the inventory, before the line that has listed it */
};

enum tsm_inventory_verb { TSM_INVENTORY_FLUSH, TSM_INVENTORY_WRITE, TSM_INVENTORY_REMOVE };

/* A file of an edit that is announced, and not recorded. */
struct tsm_pending_file {
    const char *name;
    enum tsm_inventory_verb verb;
};

/* A delete that could not be applied to a damaged file. */
struct tsm_missed_delete {
    const char *name;         /* of the data file */
    struct tsm_str statement; /* as in struct tsm_delete */
};

struct tsm_name_list {
    const char **names;
    size_t n, cap;
};
void tsm_name_list_add(struct tsm_name_list *l, const char *name); /* which is not copied */

/* Files that programs without an inventory leave. The journal has these numbers. */
enum tsm_trace {
    TSM_TRACE_LOCK,
    TSM_TRACE_FIELDS,
    TSM_TRACE_FIELD_LOG,
    TSM_TRACE_LOG,
    TSM_TRACE_BACKUP,
    TSM_TRACE_SERIES,
    TSM_TRACES,
};

/* A zeroed struct is empty. Texts are in the arena. */
struct tsm_inventory {
    const struct tsm_fs *fs;
    const char *folder;
    const char *dir, *path; /* data directory and journal; NULL: the folder can have no inventory */
    uint64_t id;            /* drawn when the inventory begins; 0: there is none yet */
    uint64_t version;       /* rises with every line of the journal */
    bool lossy;             /* an operator has given up points, which other members may have */
    struct tsm_listed_file *files; /* ascending by name */
    size_t n, cap;
    struct tsm_pending_file *pending;
    size_t npending, cappending;
    struct tsm_missed_delete *missed;
    size_t nmissed, capmissed;
    struct tsm_name_list vanished; /* removed by another program; nobody has logged them yet */
    uint64_t traces[TSM_TRACES];   /* their digests; 0: there was none */
    size_t bytes;                  /* of the journal */
    bool torn;                     /* its last line has no end */
    bool lost;     /* it is damaged, or has begun anew after that, and no repair has run since */
    bool adopted;  /* it has begun with whatever was in the folder, and was never rewritten */
    bool anchored; /* it has removed a file, so its name is durable */

    /* Results of tsm_inventory_check(): */
    bool replicated; /* known only if something differs */
    bool touched;    /* a member's file is newer than the journal, so all of it was read */
    size_t damaged;  /* listed files that are not intact */
    struct tsm_name_list unlisted; /* files that no edit has made, and that are not adopted */
    struct tsm_buf adoption;       /* the edit that tsm_inventory_recover() would record */
    struct tsm_arena arena;
};

/* ---- reading; release the struct also after an error ---- */

int tsm_inventory_load(const struct tsm_fs *fs, const char *folder, struct tsm_inventory *v,
                       struct tsm_err *err);
/* Loads it, and compares the folder: names, sizes, and the digests of tombstones. Damage is a
 * result, not an error. Outside of a group, v shows the changes of other programs as adopted.
 * Nothing is written. */
int tsm_inventory_check(const struct tsm_fs *fs, const char *folder, struct tsm_inventory *v,
                        struct tsm_err *err);
void tsm_inventory_release(struct tsm_inventory *v);

struct tsm_listed_file *tsm_inventory_find(const struct tsm_inventory *v, const char *name);
/* The data file or tail whose name begins as this one does, up to the dot; or NULL. */
struct tsm_listed_file *tsm_inventory_data_file(const struct tsm_inventory *v, const char *name);
/* The same for the tombstone file. */
struct tsm_listed_file *tsm_inventory_tombstone(const struct tsm_inventory *v, const char *name);
/* Whether an inventory lists files of such a name. */
bool tsm_inventory_is_name(const char *name);
bool tsm_inventory_is_tombstone(const char *name);
/* Whether, by their names, a compaction may have made the listed file out of that other one. */
bool tsm_inventory_may_descend(const struct tsm_listed_file *f, const char *name);
/* The path of a file of the shard, in the arena. */
const char *tsm_inventory_path(struct tsm_inventory *v, const char *name);
/* What is wrong with a file in this state; NULL: it is intact. */
const char *tsm_inventory_cause(enum tsm_listed_state state);
/* TSM_ECORRUPT, with path and cause, unless the file is intact. */
int tsm_inventory_fault(const struct tsm_inventory *v, const struct tsm_listed_file *f,
                        struct tsm_err *err);
/* TSM_ECORRUPT for the first difference that would change an answer without any error: a missing,
 * stale, overwritten or unlisted file, or changed tombstones. Readers notice most other damage; on
 * a member with peers any change counts. */
int tsm_inventory_complete(const struct tsm_inventory *v, struct tsm_err *err);
/* What a reader keeps of a check. */
struct tsm_inventory_verdict {
    uint64_t id, version;
    char *lack; /* why the shard is incomplete, or cannot be checked; NULL: all is well; tsm_free */
};
struct tsm_inventory_verdict tsm_inventory_judge(const struct tsm_fs *fs, const char *folder);
/* Reads a whole file that a check has found intact, and sets its state by the digest. A file that
 * an edit has replaced meanwhile counts as intact. Returns tsm_inventory_fault(). */
int tsm_inventory_read_file(struct tsm_inventory *v, struct tsm_listed_file *f,
                            struct tsm_err *err);
/* Sets f->size and f->digest by the file at path. */
int tsm_inventory_measure(const struct tsm_fs *fs, const char *path, struct tsm_listed_file *f,
                          struct tsm_err *err);

/* ---- edits ---- */

struct tsm_inventory_edit {
    const struct tsm_fs *fs;
    const char *reason; /* one word */
    enum tsm_inventory_verb verb;
    /* In one shard. The tombstone file of a data file comes and goes with it, unnamed. */
    const char *const *paths;
    size_t n;
    /* NULL, or the temporary file that is going to be renamed to the only path. */
    const char *source;
    bool lossy; /* points are given up */
    /* private: */
    struct tsm_inventory inventory;
    struct tsm_listed_file content;
};

/* Announce, change the files durably, and record, also after an error or without any change. rc is
 * the result so far, and is returned if it is an error: tsm_inventory_lock() then finds out how
 * far the edit has come. */
int tsm_inventory_announce(struct tsm_inventory_edit *e, struct tsm_err *err);
int tsm_inventory_record(struct tsm_inventory_edit *e, int rc, struct tsm_err *err);
/* A whole edit of one file: renames temporary to path, or removes path if that is NULL. e needs fs
 * and reason. It keeps the inventory for the next file of the shard, and the caller releases it. */
int tsm_inventory_edit_file(struct tsm_inventory_edit *e, const char *temporary, const char *path,
                            struct tsm_err *err);

/* Whole edits, which also change the folder durably. */
int tsm_inventory_remove_file(const struct tsm_fs *fs, const char *reason, const char *path,
                              struct tsm_err *err);
/* Renames a temporary file, which is durable, to path. */
int tsm_inventory_install_file(const struct tsm_fs *fs, const char *reason, const char *temporary,
                               const char *path, struct tsm_err *err);
/* A data file gets another name in its shard. A tombstone file of that name becomes its own. */
int tsm_inventory_rename_file(const struct tsm_fs *fs, const char *reason, const char *from,
                              const char *to, struct tsm_err *err);

/* These append to the journal of v, durably. */
/* These data files have missed a delete. */
int tsm_inventory_miss(struct tsm_inventory *v, const struct tsm_name_list *files,
                       struct tsm_str statement, struct tsm_err *err);
/* All deletes that this one has missed are applied now. */
int tsm_inventory_caught_up(struct tsm_inventory *v, const char *name, struct tsm_err *err);
/* After a check: the folder as it is becomes the inventory, for the files that are not intact or
 * not listed. */
int tsm_inventory_accept_loss(struct tsm_inventory *v, struct tsm_err *err);
/* A member knows that the journal lacks lines: a repair may begin it anew. */
int tsm_inventory_mark_lost(struct tsm_inventory *v, struct tsm_err *err);
/* A delete has written to influxd's log, which is no visit of influxd. */
int tsm_inventory_own_traces(struct tsm_inventory *v, struct tsm_err *err);
/* The group has agreed on these files: v is no longer lossy. */
int tsm_inventory_confirm(struct tsm_inventory *v, struct tsm_err *err);

/* The shard has just these files, or is about to get them. No flush may run in it. */
int tsm_inventory_replace(const struct tsm_fs *fs, const char *folder, const char *reason,
                          const struct tsm_listed_file *files, size_t n, struct tsm_err *err);
/* Before a shard's files are removed for good. Needs no room on the disk. */
int tsm_inventory_drop(const struct tsm_fs *fs, const char *folder, struct tsm_err *err);
/* Gives the journal a new id, or drops it if it cannot be written. No flush may be running. */
int tsm_inventory_change_id(struct tsm_inventory *v, struct tsm_err *err);
/* Makes durable all that v has been loaded from. is_new: the journal's name, too. */
int tsm_inventory_sync(const struct tsm_inventory *v, bool is_new, struct tsm_err *err);

/* ---- crashes and other programs ---- */

/* For store/disk/shard_lock.c: takes delete.lock. Then records how far
 * interrupted edits have come, and adopts what other programs have changed. */
int tsm_inventory_lock(const struct tsm_fs *fs, const char *folder, const char *holder,
                       struct tsm_lock *lock, struct tsm_err *err);
/* The same without keeping the lock, which it takes only if something is due. It also begins the
 * inventory of a folder that has none. say (may be NULL) is told once of each vanished file. */
int tsm_inventory_recover(const struct tsm_fs *fs, const char *folder, const char *holder,
                          void (*say)(void *ctx, const char *message), void *ctx,
                          struct tsm_err *err);
/* After a check: whether that has anything to do. */
bool tsm_inventory_needs_recovery(struct tsm_inventory *v);
/* After a check: whether all digests are known, and no unrecorded edit has changed a file. */
bool tsm_inventory_is_exact(struct tsm_inventory *v);
/* Reads an adopted file of v, and records its digest. Takes the lock. */
int tsm_inventory_learn(struct tsm_inventory *v, const struct tsm_listed_file *f,
                        const char *holder, struct tsm_err *err);
/* Rewrites a journal that has grown long, if the lock is free. No flush may run in the shard. */
int tsm_inventory_shorten(const struct tsm_fs *fs, const char *folder, struct tsm_err *err);

/* The shard had these files at some time. Sets TSM_LISTED_MISSING for those that have gone
 * together with their lines in the journal, and lists them again unless this is a dry run. */
int tsm_inventory_recall(const struct tsm_fs *fs, const char *folder, struct tsm_listed_file *files,
                         size_t n, bool dry_run, struct tsm_err *err);

/* The files of a member with peers belong to its group, so nothing is adopted there. The mark for
 * that is DIR/raft/replicated. */
bool tsm_inventory_is_replicated(const struct tsm_fs *fs, const char *dir);
int tsm_inventory_set_replicated(const struct tsm_fs *fs, const char *dir, bool is,
                                 struct tsm_err *err);

#endif
