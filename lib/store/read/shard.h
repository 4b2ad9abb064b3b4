/*
 * store/read/shard.h: a shard that is open for reading: its TSM files, and what is in its
 * write-ahead logs.
 *
 * An open shard is a snapshot. New files are not seen, and files that are removed stay readable. To
 * open it, the logs are read first, then the directory is listed, then the files are mapped. If a
 * file has vanished by then, the directory is listed again. An open shard never changes, so any
 * number of threads may read it.
 */
#ifndef TSM_STORE_SHARD_H
#define TSM_STORE_SHARD_H

#include "codec/values.h"
#include "format/tsm_reader.h"
#include "store/disk/damage.h"
#include "store/read/share.h"

/* Where a key is: the number of a file, and the position of the key there. file == nfiles: the log,
 * or the keys that only memory has. */
struct tsm_place {
    uint32_t file, position;
};

/* Where a key is in a memtable. The last three members are only set for the first memtable. */
struct tsm_key_home {
    const struct tsm_mem_series *series; /* NULL: it has no column of the key's type */
    const struct tsm_field_def *field;   /* of that column */
    uint32_t position;                   /* as in struct tsm_made_column */
    uint8_t type;                        /* of the key, if any memtable has it */
    bool begins;                         /* it is the first key of its series */
    bool stored;                         /* a file has it, too */
};

/*
 * The keys of a shard are those of all its files and its log. They are numbered [0, nkeys) in
 * ascending order. A file counts as not having a key when its tombstones delete all of it. Use the
 * tsm_shard_key_*() functions below; places and first are for store/ alone.
 */
struct tsm_shard {
    uint64_t id; /* the number of its folder; 0 for loose files */
    /* the range of its shard group, [start, end), set by the opener; before that, all times */
    int64_t start, end;
    struct tsm_share share;    /* set by the opener, too: what may be seen */
    struct tsm_reader **files; /* ascending by name: a later one wins */
    size_t nfiles;
    struct tsm_log *log; /* values from the logs, which win over all files; NULL: none */
    /* values that an engine has in memory, which win over all files; NULL: none */
    struct tsm_live *live;
    struct tsm_live_views *views; /* of the keys that have numbers; NULL without live */
    /* The keys have no numbers: only a choice of series can be read (store/read/choice.h). */
    bool unread;
    size_t nkeys;
    /* The places of key i are [first[i], first[i + 1]), ascending by file. NULL: there is only one
     * file, and key i is its key i. */
    struct tsm_place *places;
    uint32_t *first;                       /* where the places of each key begin */
    const struct tsm_extra_key *extras;    /* the keys whose place is in memory */
    const struct tsm_key_home *homes;      /* nhomes for each key: in the first memtables */
    size_t nhomes;                         /* 0: memory has none of the keys */
    struct tsm_measurements *measurements; /* store/read/measurement.h */
    struct tsm_key_table *table;           /* that numbers the keys of a daemon's shard, or NULL */
    const struct tsm_damage *damage;       /* may be NULL: no damage is skipped */
    struct tsm_reported *reported;         /* damage that has been reported */
};

/* Opens the shard in folder path. wal_path: its log folder, or NULL. One of the folders may be
 * missing; TSM_ENOTFOUND when both are. damage must exist as long as the shard, and may be NULL.
 * TSM_ECORRUPT names file, offset and cause. */
int tsm_shard_open(const struct tsm_fs *fs, const char *path, const char *wal_path,
                   const struct tsm_damage *damage, struct tsm_shard **s, struct tsm_err *err);
/* Opens loose files, in the given order: a later one wins. */
int tsm_shard_open_files(const struct tsm_fs *fs, char *const *paths, size_t n,
                         const struct tsm_damage *damage, struct tsm_shard **s,
                         struct tsm_err *err);
/* As the two above, for queries: the keys are not read when the files have indexes of their series,
 * and there are no logs. Then the shard is `unread`. */
int tsm_shard_open_unread(const struct tsm_fs *fs, const char *path, const char *wal_path,
                          const struct tsm_damage *damage, struct tsm_shard **s,
                          struct tsm_err *err);
int tsm_shard_open_files_unread(const struct tsm_fs *fs, char *const *paths, size_t n,
                                const struct tsm_damage *damage, struct tsm_shard **s,
                                struct tsm_err *err);
/* tsm_reader_check() of all its files. If s->damage allows it, a failure is only reported. */
int tsm_shard_check(const struct tsm_shard *s, int rc, struct tsm_err *err);
void tsm_shard_close(struct tsm_shard *s); /* NULL is allowed */

/* As the functions of format/tsm_reader.h with these names. Texts live as long as the shard. */
struct tsm_str tsm_shard_key(const struct tsm_shard *s, size_t i);
struct tsm_str tsm_shard_key_in(const struct tsm_shard *s, size_t i, struct tsm_key_room *room);
int tsm_shard_compare(const struct tsm_shard *s, size_t i, struct tsm_str key);
bool tsm_shard_split(const struct tsm_shard *s, size_t i, struct tsm_str *series,
                     struct tsm_str *field);
struct tsm_str tsm_shard_key_series(const struct tsm_shard *s, size_t i, size_t length);
struct tsm_str tsm_shard_key_field(const struct tsm_shard *s, size_t i, size_t series_length);
/* the type in the newest file that has the key */
enum tsm_type tsm_shard_key_type(const struct tsm_shard *s, size_t i);
/* the first key >= key */
size_t tsm_shard_seek(const struct tsm_shard *s, struct tsm_str key, bool *found);

/* All keys of a measurement (unescaped name) are in [*from, *to). There may be keys of others among
 * them: measurement cpu$ comes between cpu without tags and cpu with tags. */
void tsm_shard_measurement(const struct tsm_shard *s, struct tsm_str measurement, size_t *from,
                           size_t *to);
/* The places of a key, ascending by file. *single is memory that the function may use for the
 * result. */
const struct tsm_place *tsm_shard_places(const struct tsm_shard *s, size_t key,
                                         struct tsm_place *single, size_t *n);

#endif
