/*
 * store/read/shard_cache.h: shards that stay open between queries. The least recently used ones are
 * closed first, when memory or mappings run short. A shard stays while it is read, so that all its
 * readers share its files.
 */
#ifndef TSM_STORE_SHARD_CACHE_H
#define TSM_STORE_SHARD_CACHE_H

#include <pthread.h>

#include "base/map.h"
#include "store/read/live.h"
#include "store/read/open_files.h"

/* The texts of keys that only memory has. Tables share them. */
struct tsm_extra_texts {
    _Atomic unsigned shares;
    struct tsm_arena arena;
};

/* All keys of a shard, in files and in memory, numbered. A table never changes, and counts its
 * users. */
struct tsm_key_table {
    _Atomic unsigned shares;
    struct tsm_open_files *files;
    struct tsm_extra_texts *texts;
    struct tsm_extra_key *extras; /* ascending */
    size_t nextras;
    /* The keys have no numbers, as in struct tsm_shard, until somebody needs them. Then they are
     * below, under the mutex. */
    bool unread;
    pthread_mutex_t mutex;
    size_t nkeys;
    /* as in struct tsm_shard; those of the files when there are no extras */
    struct tsm_place *places;
    uint32_t *first;
    struct tsm_measurements *measurements; /* store/read/measurement.h */
};

/* How far a memtable's list of new columns has been read (tsm_memtable_made()). */
struct tsm_table_read {
    uint64_t table; /* number of the memtable */
    size_t n;
    size_t cleared; /* tsm_memtable_cleared() */
};

/* A shard in the cache. */
struct tsm_cached_shard {
    struct tsm_cached_shard *chain;         /* the next shard with the same slot */
    struct tsm_cached_shard *newer, *older; /* by last use */
    char *dir;
    uint64_t hash;
    size_t users;
    size_t bytes;
    bool dropped; /* no longer in the cache */

    pthread_mutex_t mutex; /* for the members below */
    struct tsm_key_table *table;
    struct tsm_extra_texts *texts;
    struct tsm_map extra_map; /* of their keys */
    struct tsm_table_read *read;
    size_t nread;
    struct tsm_open_files *next; /* the files after the last flush; NULL: nothing new */
    uint64_t looked;             /* the number of flushes when the folder was last looked at */
    /* While a delete works on the folder, readers use these files. */
    struct tsm_open_files *kept;
};

struct tsm_shard_cache;

struct tsm_shard_cache *tsm_shard_cache_new(const struct tsm_fs *fs, size_t limit);
/* NULL is allowed; nobody uses a shard any more */
void tsm_shard_cache_free(struct tsm_shard_cache *c);

/* Takes the shard in folder dir. The caller gives it back, and after that it may be closed. Any
 * thread. */
struct tsm_cached_shard *tsm_shard_cache_take(struct tsm_shard_cache *c, const char *dir);
/* The same, but NULL when the shard is not in the cache. */
struct tsm_cached_shard *tsm_shard_cache_find(struct tsm_shard_cache *c, const char *dir);
void tsm_shard_cache_give(struct tsm_shard_cache *c, struct tsm_cached_shard *s);
/* Counts the memory of a taken shard anew. The caller does not hold its mutex. */
void tsm_shard_cache_count(struct tsm_shard_cache *c, struct tsm_cached_shard *s);
/* Removes all shards that nobody uses. */
void tsm_shard_cache_empty(struct tsm_shard_cache *c);
/* Removes the shards in dir and below it from the cache. */
void tsm_shard_cache_drop(struct tsm_shard_cache *c, const char *dir);
/* Removes shards whose folder has changed: open files that others have removed would keep their
 * room on the disk. dir: only the shard in this folder; NULL: all. */
void tsm_shard_cache_sweep(struct tsm_shard_cache *c, const char *dir);

/* Makes a table of the keys in files and the extra keys: those of `old` and the fresh ones, which
 * may be in any order. Their texts are in `texts`, which is shared. */
struct tsm_key_table *tsm_key_table_new(struct tsm_open_files *files, struct tsm_extra_texts *texts,
                                        const struct tsm_key_table *old,
                                        struct tsm_extra_key *fresh, size_t nfresh);
/* Gives a shard of this table the numbers of its keys. Any thread. */
int tsm_key_table_number(struct tsm_key_table *t, struct tsm_shard *s, struct tsm_err *err);
struct tsm_key_table *tsm_key_table_share(struct tsm_key_table *t);
void tsm_key_table_free(struct tsm_key_table *t); /* gives it up; NULL is allowed */
struct tsm_extra_texts *tsm_extra_texts_new(void);
void tsm_extra_texts_free(struct tsm_extra_texts *t);

#endif
