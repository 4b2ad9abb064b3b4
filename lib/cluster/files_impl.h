/* cluster/files_impl.h: the inside of cluster/files.h, shared by files*.c alone. */
#ifndef TSM_CLUSTER_FILES_IMPL_H
#define TSM_CLUSTER_FILES_IMPL_H

#include "base/job.h"
#include "cluster/files.h"

#define TSM_FILES_HOLDER "tsm-raftd" /* of a shard's locks */
enum { TSM_FILES_CUTS = 1024 /* flushes that are remembered */ };

/* A flush by the log: after it, files have all points up to the mark. */
struct tsm_files_cut {
    uint64_t index, mark;
};

/* What is known of the files of one shard. */
struct tsm_files_item {
    uint64_t shard;
    char *db, *rp;
    struct tsm_snapshot own; /* the shard's files as listed last; n 0: there were none */
    int64_t mtime;           /* the folder's at that time; 0: not listed */

    char *agreed; /* as in an entry; NULL: not known */
    size_t nagreed;
    uint64_t cut; /* the flush that it belongs to */
    bool settled; /* own is as agreed */
    bool wanted;  /* some member wants the list once more */
    bool doubt;   /* nothing will come by itself */
    bool unsure;  /* known digests may be wrong: all files are read again */

    struct tsm_names damaged; /* files that nobody is to get; changed with both mutexes */
};

struct tsm_files {
    struct tsm_data_node *node;
    pthread_mutex_t work;  /* held while files are looked at or changed */
    pthread_mutex_t mutex; /* for what follows; taken after the other one */
    pthread_cond_t changed;
    struct tsm_job thread;
    bool closing;
    bool look;                     /* there may be something to tell */
    struct tsm_files_item **items; /* by shard, ascending */
    size_t n, cap;
    /* The last flushes; the newest is at (ncuts - 1) % TSM_FILES_CUTS. */
    struct tsm_files_cut cuts[TSM_FILES_CUTS];
    size_t ncuts;
    int64_t reread_at;   /* monotonic: when a leader reads its damaged files again; with `work` */
    int64_t withheld_at; /* monotonic, under the mutex: since when no copy is given; 0: never */

    /* of the thread: */
    const struct tsm_meta *meta; /* of which items has all shards; NULL: of none */
    struct tsm_snapshot before;  /* of the last checkpoint at the start, for its digests */
    struct tsm_buf before_bytes; /* its texts */
    bool led;                    /* at the last look */
    int64_t ask_at, ask_after;   /* monotonic; nanoseconds */
    int64_t led_since, stay;     /* the same: so long it leads in spite of damage */
};

/* ---- files_list.c; the caller holds the mutex, unless it says otherwise ---- */

bool tsm_files_is_closing(struct tsm_files *f); /* takes the mutex */
/* Where a shard is among the items, or would be. */
size_t tsm_files_place(const struct tsm_files *f, uint64_t shard);
struct tsm_files_item *tsm_files_find(const struct tsm_files *f, uint64_t shard);
/* Makes the item when there is none. */
struct tsm_files_item *tsm_files_take(struct tsm_files *f, struct tsm_str db, struct tsm_str rp,
                                      uint64_t shard);
void tsm_files_free_item(struct tsm_files_item *i);
bool tsm_files_is_live(const struct tsm_meta *m, uint64_t shard);
bool tsm_files_is_as_agreed(const struct tsm_files_item *item);
void tsm_files_encode(const struct tsm_files_item *item, struct tsm_buf *out);
/* With `work`, without the mutex: */

void tsm_files_follow_meta(struct tsm_files *f);
bool tsm_files_is_unchanged(const struct tsm_files *f, const struct tsm_files_item *item);
int tsm_files_examine(struct tsm_files *f, struct tsm_files_item *item, uint64_t mark,
                      struct tsm_err *err);

/* ---- files_damage.c ---- */

/* Without any mutex. Forgets damage that is not there any more: a read may fail only once, and a
 * delete or an operator may remove or replace the file. Most calls do nothing. */
void tsm_files_reread_damaged(struct tsm_files *f);

/* ---- files_settle.c ---- */

/* Without any mutex: all shards whose files are not as agreed. */
void tsm_files_settle_all(struct tsm_files *f);

#endif
