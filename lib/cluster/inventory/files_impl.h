/*
 * cluster/inventory/files_impl.h: the inside of cluster/inventory/files.h. Each file calls only those above it.
 *
 *   files_list.c     what is known of each shard
 *   files_state.c    the group's inventory, in entries and snapshots
 *   files_damage.c   finds damage, and keeps readers from it
 *   files_fetch.c    files from other members, and for them
 *   files_offer.c    this member's files of a shard as of a flush
 *   files_settle.c   takes over the listed files
 *   files_tell.c     the leader chooses the lists
 *   scrub.c          reads all files again
 *   files.c          the thread
 */
#ifndef TSM_CLUSTER_FILES_IMPL_H
#define TSM_CLUSTER_FILES_IMPL_H

#include "base/job.h"
#include "cluster/inventory/files.h"
#include "cluster/transfer/exchange.h"
#include "pool/pool.h"
#include "store/inventory/inventory.h"

#define TSM_FILES_HOLDER "tsm-raftd" /* of a shard's locks */
enum { TSM_FILES_CUTS = 1024 /* flushes that are remembered */ };

/* Why a list of the group is replaced. */
#define TSM_REASON_EDIT "edit"     /* by the leader's own edits of the last list */
#define TSM_REASON_CHOICE "choice" /* by the best result that any member has */
#define TSM_REASON_LOSS "loss"     /* by files whose gaps an operator has accepted */

/* A flush by the log: after it, files have all points up to the mark. */
struct tsm_files_cut {
    uint64_t index, mark;
};

/* The points of a shard, in whichever files they are. */
struct tsm_files_points {
    uint64_t count, digest; /* digest 0: not known */
};

/* What is known of the files of one shard. It lives as long as `work` or the mutex is held. */
struct tsm_files_item {
    uint64_t shard;
    char *db, *rp, *folder;

    /* The group's list; under the mutex. */
    uint64_t edit;         /* index of its entry; 0: none since the inventory has begun */
    uint64_t hash;         /* tsm_files_hash(); 0: not known */
    struct tsm_buf agreed; /* as in that entry; empty: it came before the snapshot */
    uint64_t cut;          /* the flush that it belongs to */
    bool wanted;           /* some member wants a new one */

    /* This member's files; under the mutex. */
    uint64_t own;         /* their hash when they were last offered */
    uint64_t base;        /* the last `edit` that they have been equal to */
    uint64_t unsure;      /* entries up to this index may have had another effect here; 0: none */
    bool settled;         /* nothing is to be done about the group's list */
    bool doubt;           /* no usable list will come by itself */
    uint64_t id, version; /* of the own inventory, as far as it is durable; id 0: any will do */
    bool lost;            /* the own inventory is older than that, so it proves nothing */
    bool typed;           /* a write was admitted while they were intact */
    char *cause;          /* the first damage; NULL: there is none */
    size_t damaged;       /* files */
    int64_t damaged_since, tried_at; /* monotonic; the last try to restore them */
    bool due, suspect;               /* a check is wanted; all files are to be read for it */

    /* With `work`. */
    struct tsm_names corrupt; /* files whose content was found to be damaged */
    char *finding;            /* about the first of them */
    int64_t say_at, read_at;  /* monotonic: not before */
    int64_t pool_at;          /* the same, for asking the pool */
    int64_t polled_since;     /* monotonic: the leader waits for better offers; 0: it does not */
    unsigned failures;        /* in a row, to read the own inventory */
    uint64_t counted;         /* hash of the files that have these points: */
    struct tsm_files_points points;

    atomic_llong compared_at; /* a file with a later time may have been overwritten; 0: never */
};

struct tsm_files {
    struct tsm_data_node *node;
    atomic_bool replicated; /* tsm_inventory_is_replicated() */
    atomic_ullong healed;
    pthread_mutex_t work;  /* held while files are looked at or changed */
    pthread_mutex_t mutex; /* for what follows; taken after the other one */
    pthread_cond_t changed;
    struct tsm_job thread;
    bool closing, woken;
    bool look;                     /* there may be something to tell */
    bool urgent;                   /* lists are to be asked for at once */
    uint64_t old_shards;           /* shards up to this id are older than the group's inventory */
    uint64_t epoch;                /* rises when `id` and `version` of any item are forgotten */
    struct tsm_files_item **items; /* by shard, ascending */
    size_t n, cap;
    /* Items were added since they were compared with the catalog. A snapshot or a late list may
     * bring back a shard that has gone. */
    atomic_bool added;
    /* The last flushes; the newest is at (ncuts - 1) % TSM_FILES_CUTS. */
    struct tsm_files_cut cuts[TSM_FILES_CUTS];
    size_t ncuts;
    int64_t withheld_at; /* monotonic: when it was last logged that no copy is given; 0: never */
    struct {
        struct tsm_job thread;
        uint64_t begun, ended; /* rounds */
        struct tsm_buf result; /* of the last round: members of a JSON object */
    } scrub;                   /* that an administrator has asked for */

    const struct tsm_meta *meta; /* with `work`: of which items has all shards; NULL: of none */
    /* of the thread: */
    bool led;                            /* at the last look */
    int64_t led_since, check_at, ask_at; /* monotonic */
    unsigned asked;                      /* times in a row */
};

/* ---- files_list.c ---- */

/* The caller holds the mutex: */
struct tsm_files_item *tsm_files_find(const struct tsm_files *f, uint64_t shard);
/* Makes the item when there is none. */
struct tsm_files_item *tsm_files_take(struct tsm_files *f, struct tsm_str db, struct tsm_str rp,
                                      uint64_t shard);
void tsm_files_forget_all(struct tsm_files *f); /* and `work` */
void tsm_files_wake(struct tsm_files *f);
/* Whether the own files are the group's list with this member's later edits, for certain. */
bool tsm_files_descend(const struct tsm_files *f, const struct tsm_files_item *item);
/* The own files are equal to the group's list, or have been. */
void tsm_files_note_equal(struct tsm_files_item *item);

/* The caller does not hold it: */
bool tsm_files_is_closing(struct tsm_files *f);
bool tsm_files_have_begun(const struct tsm_files *f); /* the group has an inventory */
/* Whether this member has applied all entries that its files may have something of. */
bool tsm_files_are_current(const struct tsm_files *f);
/* With `work`. Logs a failure that is tried again, at most once a minute. Returns rc == TSM_OK. */
bool tsm_files_note_result(struct tsm_files *f, struct tsm_files_item *item, int rc,
                           const struct tsm_err *err);
bool tsm_files_is_live(struct tsm_files *f, uint64_t shard);
/* With `work`: makes the items those of the catalog. */
void tsm_files_follow_meta(struct tsm_files *f);
/* Index 0 is the newest flush. False: this process has not seen it. */
bool tsm_files_find_cut(struct tsm_files *f, uint64_t index, struct tsm_files_cut *cut);
/* The next item from *shard on, with `work`, which it releases for a moment if *shard is not 0.
 * NULL, without `work`: that was all. Begin with *shard 0. */
struct tsm_files_item *tsm_files_next(struct tsm_files *f, uint64_t *shard);
/* Appends a shard with the files of v, and returns it. */
struct tsm_snapshot_shard *tsm_files_list(const struct tsm_inventory *v, struct tsm_str db,
                                          struct tsm_str rp, uint64_t shard,
                                          struct tsm_snapshot *s);
/* Of names, sizes and digests; never 0. */
uint64_t tsm_files_hash(const struct tsm_snapshot_shard *s);
uint64_t tsm_files_hash_inventory(const struct tsm_inventory *v);

/* ---- files_state.c ---- */

/* As tsm_inventory_load(). Remembers how far the inventory has come, or finds it `lost`. */
int tsm_files_track(struct tsm_files *f, uint64_t shard, const char *folder,
                    struct tsm_inventory *v, struct tsm_err *err);

/* ---- files_damage.c; with `work`, unless it says otherwise ---- */

/* As tsm_inventory_check(), with all that is known of contents. Reports new damage, but does not
 * end the old. Returns whether the shard is intact. v->fs is NULL if nothing could be checked. */
bool tsm_files_check(struct tsm_files *f, struct tsm_files_item *item, struct tsm_inventory *v);
/* The shard is intact, and the engine has read its files again. */
void tsm_files_end_damage(struct tsm_files *f, struct tsm_files_item *item);
/* Any thread, without the mutex: what is done about this damage, or what an operator can do. */
const char *tsm_files_cure(struct tsm_files *f, const char *cause, bool unavailable);
/* Any thread: tells the other members how many files are damaged. */
void tsm_files_report(struct tsm_files *f);
void tsm_files_forget_corrupt(struct tsm_files_item *item, const char *name); /* NULL: all */
/* Any thread: whether all blocks of the file can be read. */
int tsm_files_verify_blocks(const struct tsm_fs *fs, const char *path, struct tsm_err *err);
/* Any thread: for struct tsm_engine_guard. */
int tsm_files_admit(void *files, uint64_t shard, const char *folder,
                    const struct tsm_inventory_verdict *verdict, struct tsm_err *err);

/* ---- files_fetch.c ---- */

struct tsm_files_source {
    struct tsm_files *files;
    uint64_t shard;
};
/* For struct tsm_exchange, with such a source. */
int tsm_files_fetch(void *source, const struct tsm_snapshot_file *file, struct tsm_file *to,
                    struct tsm_err *err);
/* With `work`: checks the shard, and restores what is damaged, as far as that is possible now. */
void tsm_files_heal(struct tsm_files *f, struct tsm_files_item *item);
bool tsm_files_answer_content(struct tsm_files *f, struct tsm_str question,
                              struct tsm_raft_answer *answer);

/* ---- files_offer.c ---- */

/* From the worst to the best. These numbers are sent to other members. */
enum tsm_offer_rank {
    TSM_OFFER_LATER,    /* nothing can be said for this flush */
    TSM_OFFER_DAMAGED,  /* a listed file is not intact */
    TSM_OFFER_LOST,     /* the inventory may lack files */
    TSM_OFFER_UNLISTED, /* the folder has more files than the inventory */
    TSM_OFFER_LOSSY,    /* an operator has given up points */
    TSM_OFFER_UNSURE,   /* intact, but entries were applied while it was not */
    TSM_OFFER_SURE,
};

/* A member's files of a shard as of a flush. */
struct tsm_files_offer {
    enum tsm_offer_rank rank;
    uint64_t base, hash;
    struct tsm_files_points points;
    struct tsm_snapshot list; /* of one shard, unless the rank is TSM_OFFER_LATER; release it */
};

/* With `work`. count: also read the points. TSM_ENOTFOUND: the files have newer points. */
int tsm_files_offer(struct tsm_files *f, struct tsm_files_item *item, uint64_t mark, bool count,
                    struct tsm_files_offer *offer, struct tsm_err *err);
/* The same from another member. False: it does not answer. */
bool tsm_files_ask_offer(struct tsm_files *f, const char *address, uint64_t shard, uint64_t cut,
                         bool count, struct tsm_files_offer *offer);
bool tsm_files_answer_offer(struct tsm_files *f, struct tsm_str question,
                            struct tsm_raft_answer *answer);
/* Reads all points of the files in a folder. */
struct tsm_files_points tsm_files_count(struct tsm_files *f, const char *folder);

/* ---- files_settle.c; with `work` ---- */

/* Compares with the group's list, if that is due, and takes over what differs. */
void tsm_files_reconcile(struct tsm_files *f, struct tsm_files_item *item, bool leads);
/* Keeps aside the files that the inventory does not list. */
int tsm_files_keep_unlisted(struct tsm_files *f, const struct tsm_files_item *item,
                            const struct tsm_snapshot_shard *but, struct tsm_err *err);

/* ---- files_tell.c ---- */

/* Proposes the lists of all shards that have changed. False: some are still to come. */
bool tsm_files_propose_lists(struct tsm_files *f, const struct tsm_files_cut *cut);
bool tsm_files_answer_tails(struct tsm_files *f, struct tsm_str question,
                            struct tsm_raft_answer *answer);

/* ---- scrub.c ---- */

bool tsm_scrub_answer(struct tsm_files *f, struct tsm_str question, struct tsm_raft_answer *answer);

/* ---- files_pool.c ---- */

/* Gives the file's object to take(), unchecked. TSM_ENOTFOUND: there is none, or no pool. */
int tsm_files_read_pool(const struct tsm_data_node *n, const struct tsm_backup_file *file,
                        tsm_pool_take_fn *take, void *ctx, struct tsm_err *err);

#endif
