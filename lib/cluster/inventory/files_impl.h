/*
 * cluster/inventory/files_impl.h: the internals of files.h. Each file calls only those above it.
 *
 *   files_list.c       keeps the state of each shard
 *   files_state.c      keeps the group's inventory in log entries and snapshots
 *   files_damage.c     finds damage, and blocks reads of damaged shards
 *   files_pool.c       fetches files from the pool
 *   files_fetch.c      fetches files from other members, and serves them
 *   files_offer.c      lists this member's files of a shard as of a flush
 *   files_reconcile.c  installs the files of the group's list
 *   files_propose.c    chooses the group's lists, on the leader
 *   scrub.c            verifies all files
 *   files.c            runs the background thread
 */
#ifndef TSM_CLUSTER_FILES_IMPL_H
#define TSM_CLUSTER_FILES_IMPL_H

#include "base/job.h"
#include "cluster/inventory/files.h"
#include "cluster/transfer/exchange.h"
#include "pool/pool.h"
#include "store/inventory/inventory.h"

#define TSM_FILES_HOLDER "tsm-raftd" /* the holder's name in a shard's lock files */
enum { TSM_FILES_CUTS = 1024 /* the number of recent flushes that a node remembers */ };

/* The reasons for which the leader replaces the group's file list of a shard. */
#define TSM_REASON_EDIT "edit"     /* A new file list records the leader's own changes. */
#define TSM_REASON_CHOICE "choice" /* The leader has chosen the best files of any member. */
#define TSM_REASON_LOSS "loss"     /* An operator has accepted a loss of points. */

/* A cut pairs the log index of a `flush` entry with the engine's write position at that entry. */
struct tsm_files_cut {
    uint64_t index, mark;
};

/* The count and digest of a shard's points, independent of how they are divided into files. */
struct tsm_files_points {
    uint64_t count, digest; /* A digest of 0 means that the points are unknown. */
};

/* How the local files relate to the group's file list. Change it with tsm_files_set_match(). */
enum tsm_files_match {
    TSM_MATCH_PENDING, /* The files must be made to match the group's file list, if any. */
    TSM_MATCH_DONE,    /* The files need no further comparison with the group's file list. */
    TSM_MATCH_DOUBTED, /* The files may have diverged; a new file list is being requested. */
};

/* The pending damage check of a shard's files. Change it with tsm_files_set_probe(). */
enum tsm_files_probe {
    TSM_FILES_PROBE_IDLE,
    TSM_FILES_PROBE_DUE,         /* The shard's folder is to be compared with its inventory. */
    TSM_FILES_PROBE_SUSPECT_DUE, /* The folder is to be checked, and all files read for damage. */
    TSM_FILES_PROBE_SUSPECT,     /* The running damage check has yet to read all files in full. */
};

/* Whether a shard's inventory on this node is reliable, or was lost or rolled back. */
enum tsm_files_journal { TSM_JOURNAL_TRUSTED, TSM_JOURNAL_LOST };

/* The state of one shard's files. An item stays valid while tsm_files.work or .mutex is held. */
struct tsm_files_item {
    uint64_t shard;
    char *db, *rp, *folder;

    /* The group's agreed file list for the shard, guarded by tsm_files.mutex: */
    uint64_t edit; /* the raft log index of the shard's agreed file list; 0 if none */
    uint64_t hash; /* the hash of the shard's agreed file list, or 0 if unknown */
    /* The shard's agreed file list, encoded; empty if its log entry precedes the raft snapshot. */
    struct tsm_buf agreed;
    uint64_t cut; /* the log index of the flush as of which the agreed file list holds */
    bool wanted;  /* true if some member has requested a new file list */

    /* The state of this member's local files, guarded by tsm_files.mutex: */
    enum tsm_files_match match;
    enum tsm_files_probe probe;
    enum tsm_files_journal journal;
    /* The hash of the local file list when it was last a candidate for the group's list, or 0. */
    uint64_t own;
    uint64_t base; /* the log index of the last agreed list that the local files matched */
    /* Raft log entries up to this index may have had another effect on this copy of the shard than
     * on other members, for example because it was damaged. 0 means that there is no such doubt. */
    uint64_t unsure;
    uint64_t id, version; /* the local inventory's last fsynced state; id 0 matches any id */
    bool typed;           /* true once a write has found the shard's field types readable */
    char *cause;          /* the description of the first damage, or NULL */
    bool in_tail;         /* true if the damage is in the local part of a file in object storage */
    size_t damaged;       /* the number of damaged files */
    int64_t damaged_since, tried_at; /* monotonic times of detection and of the last repair try */

    /* The following members are guarded by tsm_files.work. */
    struct tsm_names corrupt; /* files whose content was found to be damaged */
    char *finding;            /* the error message for the first corrupt file */
    int64_t say_at, read_at;  /* earliest monotonic times of the next warning and full read */
    int64_t pool_at;          /* the earliest monotonic time of the next fetch from the pool */
    /* The monotonic time at which the leader began to wait for members that may yet report a more
     * reliable file list of the shard; 0 if it is not waiting. */
    int64_t polled_since;
    unsigned failures; /* consecutive failures to read the local inventory */
    uint64_t counted;  /* the hash of the file list whose points were last counted */
    struct tsm_files_points points;

    /* The time of the last check for overwritten files, or 0. Files modified later are suspect. */
    atomic_llong compared_at;
};

struct tsm_files {
    struct tsm_data_node *node;
    atomic_bool replicated; /* true if the data directory is marked as having raft peers */
    atomic_ullong healed;
    pthread_mutex_t work;  /* the lock held while files are checked or changed */
    pthread_mutex_t mutex; /* the lock for the members below; taken after `work` */
    pthread_cond_t changed;
    struct tsm_job thread;
    bool closing, woken;
    bool look;           /* true if the leader may have new file lists to propose */
    bool urgent;         /* true if new file lists must be requested without delay */
    uint64_t old_shards; /* shards up to this id predate the replication of file lists */
    /* Rises when any shard's remembered inventory version is reset, so that a thread which read an
     * inventory without the lock can tell that its result is stale. */
    uint64_t epoch;
    struct tsm_files_item **items; /* one item for each shard, sorted by shard id */
    size_t n, cap;
    /* True if shards were added to this struct since it was last compared with the catalog. A
     * snapshot or a delayed file list may bring back a shard that has been dropped. */
    atomic_bool added;
    /* The last flushes; the newest is at (ncuts - 1) % TSM_FILES_CUTS. */
    struct tsm_files_cut cuts[TSM_FILES_CUTS];
    size_t ncuts;
    /* The monotonic time of the last warning that damage keeps a peer from copying files, or 0. */
    int64_t withheld_at;
    struct {
        struct tsm_job thread;
        uint64_t begun, ended; /* the numbers of scrub rounds started and finished */
        struct tsm_buf result; /* the last round's result, as members of a JSON object */
    } scrub;                   /* the scrub that an administrator has requested */

    const struct tsm_meta *meta; /* the catalog last scanned for shards, or NULL; under `work` */
    /* Only the background thread uses the following members. */
    bool led; /* true if this node was the leader in the last pass */
    /* Monotonic times of becoming leader, the next folder check and the next file list request. */
    int64_t led_since, check_at, ask_at;
    unsigned asked; /* the number of consecutive requests for file lists */
};

/* ---- files_list.c ---- */

/* The functions of this paragraph require the caller to hold f->mutex. */
void tsm_files_set_match(struct tsm_files_item *item, enum tsm_files_match to);
void tsm_files_set_probe(struct tsm_files_item *item, enum tsm_files_probe to);
bool tsm_files_is_suspect(const struct tsm_files_item *item);
void tsm_files_make_due(struct tsm_files_item *item); /* Schedules a check of the folder. */
struct tsm_files_item *tsm_files_find(const struct tsm_files *f, uint64_t shard);
/* Returns the in-memory state of the shard's files, and creates it if necessary. */
struct tsm_files_item *tsm_files_take(struct tsm_files *f, struct tsm_str db, struct tsm_str rp,
                                      uint64_t shard);
/* Frees the in-memory state of all shards. The caller holds both f->mutex and f->work. */
void tsm_files_forget_all(struct tsm_files *f);
void tsm_files_wake(struct tsm_files *f);
/* Returns true if the local files are certainly the group's list plus later local changes. */
bool tsm_files_descend(const struct tsm_files *f, const struct tsm_files_item *item);
/* Records that the local files match, or once matched, the group's current file list. */
void tsm_files_note_equal(struct tsm_files_item *item);

/* The remaining functions of files_list.c are called without f->mutex. */
bool tsm_files_is_closing(struct tsm_files *f);
/* Returns true if the group's feature version includes the replicated inventory. */
bool tsm_files_have_begun(const struct tsm_files *f);
/* Returns true if this member has applied every log entry whose effects its files may contain. */
bool tsm_files_are_current(const struct tsm_files *f);
/* Logs the error rc, at most once a minute per shard, unless it is transient or TSM_ENOTFOUND.
 * Requires f->work. Returns true if rc is TSM_OK. */
bool tsm_files_note_result(struct tsm_files *f, struct tsm_files_item *item, int rc,
                           const struct tsm_err *err);
bool tsm_files_is_live(struct tsm_files *f, uint64_t shard);
/* Adds and removes per-shard state to match the catalog's shards. The caller holds f->work. */
void tsm_files_follow_meta(struct tsm_files *f);
/* Finds the flush with this log index (0 for the newest). Returns false if it is not remembered. */
bool tsm_files_find_cut(struct tsm_files *f, uint64_t index, struct tsm_files_cut *cut);
/* Iterates over the shards' states, starting with *shard = 0. Returns each with the lock f->work
 * held, and briefly releases it between shards. At the end, returns NULL with f->work released. */
struct tsm_files_item *tsm_files_next(struct tsm_files *f, uint64_t *shard);
/* Appends to snapshot s a shard with the files of inventory v, and returns that shard. */
struct tsm_snapshot_shard *tsm_files_list(const struct tsm_inventory *v, struct tsm_str db,
                                          struct tsm_str rp, uint64_t shard,
                                          struct tsm_snapshot *s);
/* Returns a hash of the names, sizes and digests of the shard's files. The hash is never 0. */
uint64_t tsm_files_hash(const struct tsm_snapshot_shard *s);
uint64_t tsm_files_hash_inventory(const struct tsm_inventory *v);

/* ---- files_state.c ---- */

/* Loads the shard's inventory into v. A member with peers also fsyncs it and remembers its version,
 * or sets TSM_JOURNAL_LOST if the inventory was replaced or rolled back. */
int tsm_files_track(struct tsm_files *f, uint64_t shard, const char *folder,
                    struct tsm_inventory *v, struct tsm_err *err);

/* ---- files_damage.c: callers hold f->work, except for thread-safe functions ---- */

/* Compares the shard's folder with its inventory, which it loads into v, and marks the files known
 * to be corrupt. Records new damage, but never clears any. Returns true if the shard is intact.
 * v->fs is NULL if the check could not run. */
bool tsm_files_check(struct tsm_files *f, struct tsm_files_item *item, struct tsm_inventory *v);
/* Clears the shard's damage, once its files are intact and the engine has reloaded them. */
void tsm_files_end_damage(struct tsm_files *f, struct tsm_files_item *item);
/* Returns a text on how the damage is or can be repaired. Thread-safe; do not hold f->mutex. */
const char *tsm_files_repair_advice(struct tsm_files *f, bool in_tail, bool unavailable);
/* Reports the number of damaged files to the other members. Thread-safe. */
void tsm_files_report(struct tsm_files *f);
/* Removes `name` from the shard's list of corrupt files, or all names if it is NULL. */
void tsm_files_forget_corrupt(struct tsm_files_item *item, const char *name);
/* Returns TSM_ECORRUPT if the file exists and has an unreadable block. Thread-safe. */
int tsm_files_verify_blocks(const struct tsm_fs *fs, const char *path, struct tsm_err *err);
/* The storage engine calls this before it reads a shard. Returns TSM_EBUSY if the shard is damaged
 * and the node has peers, or while the node replaces all its files. Thread-safe. */
int tsm_files_admit(void *files, uint64_t shard, const char *folder,
                    const struct tsm_inventory_verdict *verdict, struct tsm_err *err);

/* ---- files_fetch.c ---- */

struct tsm_files_source {
    struct tsm_files *files;
    uint64_t shard;
};
/* Fetches a file from a peer, for struct tsm_exchange. `source` is a struct tsm_files_source. */
int tsm_files_fetch(void *source, const struct tsm_snapshot_file *file, struct tsm_file *to,
                    struct tsm_err *err);
/* Checks the shard, and repairs the damaged files that can be fetched now. Requires f->work. */
void tsm_files_heal(struct tsm_files *f, struct tsm_files_item *item);
bool tsm_files_answer_content(struct tsm_files *f, struct tsm_str question,
                              struct tsm_raft_answer *answer);

/* ---- files_offer.c ---- */

/* How far a member's files can be trusted, from worst to best. Members exchange these numbers. */
enum tsm_offer_rank {
    TSM_OFFER_LATER,    /* The member cannot list its files as of the requested flush now. */
    TSM_OFFER_DAMAGED,  /* A file in the member's inventory is damaged. */
    TSM_OFFER_LOST,     /* The inventory was lost or rolled back, so it may lack files. */
    TSM_OFFER_UNLISTED, /* The shard's folder has files that the inventory does not list. */
    TSM_OFFER_LOSSY,    /* An operator has accepted a loss of points. */
    TSM_OFFER_UNSURE,   /* The files may differ from other members', as after damage. */
    TSM_OFFER_SURE,
};

/* An offer is a member's file list of a shard as of a flush: a candidate for the group's list. */
struct tsm_files_offer {
    enum tsm_offer_rank rank;
    uint64_t base, hash;
    struct tsm_files_points points;
    struct tsm_snapshot list; /* the shard's files, if they could be listed; caller releases */
};

/* Lists in `offer` the shard's local files as of the flush at the engine's write position `mark`.
 * With `count`, it also counts the points of intact files. The caller holds f->work. Returns
 * TSM_ENOTFOUND if the files have newer points. */
int tsm_files_offer(struct tsm_files *f, struct tsm_files_item *item, uint64_t mark, bool count,
                    struct tsm_files_offer *offer, struct tsm_err *err);
/* Asks a peer for its list of the shard's files as of the flush at raft log index `cut`, and with
 * `count` for their number of points. Returns false without a valid response. */
bool tsm_files_ask_offer(struct tsm_files *f, const char *address, uint64_t shard, uint64_t cut,
                         bool count, struct tsm_files_offer *offer);
bool tsm_files_answer_offer(struct tsm_files *f, struct tsm_str question,
                            struct tsm_raft_answer *answer);
/* Reads all points of the files in a shard folder, and returns their count and digest. */
struct tsm_files_points tsm_files_count(struct tsm_files *f, const char *folder);

/* ---- files_reconcile.c: callers hold f->work ---- */

/* Compares the local files with a new list of the group, and installs the files that differ. */
void tsm_files_reconcile(struct tsm_files *f, struct tsm_files_item *item, bool leads);
/* Sets aside the files in the shard's folder that its inventory does not list, except those whose
 * name and digest are in `but` (may be NULL). */
int tsm_files_keep_unlisted(struct tsm_files *f, const struct tsm_files_item *item,
                            const struct tsm_snapshot_shard *but, struct tsm_err *err);

/* ---- files_propose.c ---- */

/* On the leader, proposes a raft log entry with the file lists of all changed shards, as of the
 * flush `cut`. Returns false if some shards need another call. */
bool tsm_files_propose_lists(struct tsm_files *f, const struct tsm_files_cut *cut);
bool tsm_files_answer_tails(struct tsm_files *f, struct tsm_str question,
                            struct tsm_raft_answer *answer);

/* ---- scrub.c ---- */

bool tsm_scrub_answer(struct tsm_files *f, struct tsm_str question, struct tsm_raft_answer *answer);

/* ---- files_pool.c ---- */

/* Streams the file's pool object to take(), unverified. Returns TSM_ENOTFOUND if the object is
 * missing or no pool is known. */
int tsm_files_read_pool(const struct tsm_data_node *n, const struct tsm_backup_file *file,
                        tsm_pool_take_fn *take, void *ctx, struct tsm_err *err);

#endif
