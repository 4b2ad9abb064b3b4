/*
 * meta/meta_db.h: meta/meta.db, InfluxDB's protobuf message meta.Data: databases, retention
 * policies, shard groups, users. Fields that tsmkit does not know are kept and written back.
 * Source: influxdb v1.8 services/meta/internal/meta.proto and services/meta/data.go.
 *
 * The format has no checksum: a flipped bit may move a shard group in time or rename a database. So
 * a file that tsmkit writes begins with a seal. The seal is a field of Data that InfluxDB does not
 * know. InfluxDB skips it, and leaves it out when it writes the file again:
 *
 *   field TSM_META_SEAL, fixed64: the XXH3-64 of everything after it
 *
 * A flipped bit must not make a sealed file look like one without a seal. So the first byte of a
 * file without a seal must be the tag of Term, as InfluxDB writes it. A file that begins with
 * neither is damaged.
 *
 * While a directory may have dense files, a mark stands before the message. influxd cannot
 * parse it, in the file or in a backup (meta/dense_guard.h).
 */
#ifndef TSM_META_DB_H
#define TSM_META_DB_H

#include "base/arena.h"
#include "base/buf.h"
#include "meta/dense_guard.h"
#include "meta/meta_map.h"
#include "sys/fs.h"

struct tsm_shard_group {
    uint64_t id;
    int64_t start, end;   /* nanoseconds, [start, end) */
    int64_t deleted_at;   /* 0: live */
    int64_t truncated_at; /* 0: not truncated */
    uint64_t *shards;     /* one on a single node */
    size_t nshards;
    struct tsm_str *shard_bytes; /* each shard's message as it was read; p is NULL for a new one */
    struct tsm_str unknown;      /* encoded fields that tsmkit does not know; the same below */
};

struct tsm_subscription {
    struct tsm_str name, mode; /* "ALL" or "ANY" */
    struct tsm_str *destinations;
    size_t ndestinations;
    uint64_t created; /* tells it from an earlier one of its name; 0: there is no map */
    struct tsm_str unknown;
};

/* How far from the time of its write a point may be, in nanoseconds; 0: any distance. */
struct tsm_write_limits {
    int64_t future, past;
};

struct tsm_rp {
    struct tsm_str name;
    int64_t duration;             /* 0: infinite */
    int64_t shard_group_duration; /* > 0 */
    uint32_t replica_n;
    struct tsm_write_limits limits;
    bool states_limits;             /* the file has their fields, even if they are 0 */
    struct tsm_shard_group *groups; /* ascending by end (or truncation), then start */
    size_t ngroups, capgroups;
    struct tsm_subscription *subscriptions;
    size_t nsubscriptions, capsubscriptions;
    uint64_t created; /* as that of a database */
    int64_t restored; /* when a restore brought it back; 0: never (meta/expiry.h) */
    struct tsm_str unknown;
};

struct tsm_continuous {
    struct tsm_str name;
    struct tsm_str query; /* CREATE CONTINUOUS QUERY …, all names of measurements complete */
    /* The user with whose rights it runs. Empty: with all rights, because an administrator created
     * it, or somebody without a name. This field is tsmkit's own: influxd leaves it out when it
     * writes the file again. */
    struct tsm_str owner;
    /* A sweep replaces no result before either time (query/sweep.h). 0: it is not set. influxd
     * leaves these out, too. */
    int64_t start;   /* The results before it were there when the first sweep came. */
    int64_t expired; /* The end of the newest shard of its sources that has expired. */
    struct tsm_str unknown;
};

struct tsm_database {
    struct tsm_str name;
    struct tsm_str default_rp; /* empty: none */
    struct tsm_rp *rps;
    size_t nrps, caprps;
    struct tsm_continuous *continuous;
    size_t ncontinuous, capcontinuous;
    /* In a cluster of several groups: a number that no other database or policy ever gets. It is
     * made from the time. So a name that was dropped and made again is another database. 0: there
     * is no map. */
    uint64_t created;
    struct tsm_placement *placements; /* of its measurements: meta/placements.h */
    size_t nplacements, capplacements;
    struct tsm_placement_index placed;
    struct tsm_str unknown;
};

struct tsm_privilege {
    struct tsm_str database;
    int32_t privilege; /* influxql: 0 none, 1 read, 2 write, 3 all */
};

struct tsm_user {
    struct tsm_str name;
    struct tsm_str hash; /* bcrypt */
    bool admin;
    struct tsm_privilege *privileges;
    size_t nprivileges, capprivileges;
    struct tsm_str unknown;
};

/* Everything is owned by the arena; arrays grow inside it. A zeroed struct is an empty meta.db. */
struct tsm_meta {
    struct tsm_arena arena;
    uint64_t term, index, cluster_id;
    uint64_t max_node_id;
    uint64_t max_shard_group_id, max_shard_id; /* the next new one gets the next number */
    struct tsm_database *databases; /* in the order of their creation, as influxd shows them */
    size_t ndatabases, capdatabases;
    struct tsm_user *users;
    size_t nusers, capusers;
    struct tsm_group_map map;             /* of a cluster with several groups */
    struct tsm_shared_placements *shared; /* owns the placements, unless it is NULL */
    struct tsm_store_entries stores;
    struct tsm_credential_entries credentials;
    enum tsm_dense dense; /* of this directory or group alone */
    struct tsm_str unknown;
};

enum { TSM_META_SEAL = 0x54534D }; /* "TSM" */

/* The content of a file, with or without a seal; TSM_ECORRUPT names offset and cause. */
int tsm_meta_decode(const uint8_t *p, size_t len, struct tsm_meta *m, struct tsm_err *err);
/* The message without a seal: what influxd would write. */
void tsm_meta_encode(const struct tsm_meta *m, struct tsm_buf *out);
/* For those who get no files with it: proxies, other groups, influxd. It borrows from m. */
static inline struct tsm_meta tsm_meta_for_others(const struct tsm_meta *m)
{
    struct tsm_meta copy = *m;
    copy.dense = TSM_DENSE_OFF;
    return copy;
}
/* Appends the content of a file: seal and message. */
void tsm_meta_encode_sealed(const struct tsm_meta *m, struct tsm_buf *out);
/* Reads DIR/meta/meta.db. A missing file gives what influxd starts with: no databases, and a random
 * cluster id. But it is an error when DIR/data has databases: new shards would get the numbers of
 * the old ones, and their data would be mixed. On failure *m is empty. */
int tsm_meta_load(const struct tsm_fs *fs, const char *dir, struct tsm_meta *m,
                  struct tsm_err *err);
/* Adds 1 to the index, seals the file and installs it atomically. Makes DIR/meta when it is
 * missing. Sets or lifts the guard of dense files. */
int tsm_meta_save(const struct tsm_fs *fs, const char *dir, struct tsm_meta *m,
                  struct tsm_err *err);
void tsm_meta_release(struct tsm_meta *m);

/*
 * A meta.db that many threads read and nobody changes any more. The last user frees it.
 * Accounts (base/account.h): if the thread that shares it is in an account, the memory is counted
 * there, and all users must belong to that account. Else the memory is not counted.
 */
/* Takes over *m, which is empty afterwards. The caller is the first user. */
const struct tsm_meta *tsm_meta_share(struct tsm_meta *m);
/* One user more. Returns the same pointer. */
const struct tsm_meta *tsm_meta_ref(const struct tsm_meta *shared);
/* One user less. NULL is allowed. */
void tsm_meta_unref(const struct tsm_meta *shared);

/* NULL: none */
struct tsm_database *tsm_meta_database(const struct tsm_meta *m, struct tsm_str name);
/* The same, but a missing database is an error: TSM_EQUERY, "database not found". */
int tsm_meta_need_database(const struct tsm_meta *m, struct tsm_str name, struct tsm_database **db,
                           struct tsm_err *err);
/* name empty: the default policy. NULL: none. */
struct tsm_rp *tsm_meta_rp(const struct tsm_database *db, struct tsm_str name);

/* The functions below change *m in memory; tsm_meta_save() makes the changes durable. Errors
 * (TSM_EQUERY) have influxd's texts, and leave *m as it was. Pointers into *m's arrays may move. */
struct tsm_rp_spec {
    struct tsm_str name;
    const int64_t *duration, *shard_group_duration; /* NULL: not given */
    const int64_t *future_limit, *past_limit;
    const uint32_t *replica_n;
    bool make_default;
};
/* As in influxd, an existing database is a success, if rp is NULL or describes its default policy.
 * rp NULL: autogen with infinite duration and shards of 7 days. An empty name in rp means autogen.
 * The policy becomes the default, whatever make_default says. */
int tsm_meta_create_database(struct tsm_meta *m, struct tsm_str name, const struct tsm_rp_spec *rp,
                             struct tsm_err *err);
/* TSM_ENOTFOUND, which influxd ignores */
int tsm_meta_drop_database(struct tsm_meta *m, struct tsm_str name);
int tsm_meta_create_rp(struct tsm_meta *m, struct tsm_str db, const struct tsm_rp_spec *rp,
                       struct tsm_err *err);
int tsm_meta_alter_rp(struct tsm_meta *m, struct tsm_str db, const struct tsm_rp_spec *rp,
                      struct tsm_err *err);
int tsm_meta_drop_rp(struct tsm_meta *m, struct tsm_str db, struct tsm_str name); /* the same */

/* Finds a shard. False when it is unknown. */
bool tsm_meta_find_shard(const struct tsm_meta *m, uint64_t shard, struct tsm_database **db,
                         struct tsm_rp **rp, struct tsm_shard_group **group);
/* Removes a shard from its group. When it was the last one, the group is marked as deleted at
 * `now`. TSM_ENOTFOUND for an unknown shard. */
int tsm_meta_drop_shard(struct tsm_meta *m, uint64_t shard, int64_t now);
/* Removes the deleted groups that have no shards, except the one that each policy got first: its id
 * tells since when the policy is in use. A group with shards tells that their folders may go. */
void tsm_meta_prune_groups(struct tsm_meta *m);

/* ---- users, continuous queries, subscriptions: meta_admin.c ---- */

struct tsm_user *tsm_meta_user(const struct tsm_meta *m, struct tsm_str name); /* NULL: none */
bool tsm_meta_has_admin(const struct tsm_meta *m);
/* The user's privilege on a database; 0: none. */
int32_t tsm_user_privilege(const struct tsm_user *u, struct tsm_str database);
/* An existing user with the same hash and the same admin is a success. */
int tsm_meta_create_user(struct tsm_meta *m, struct tsm_str name, struct tsm_str hash, bool admin,
                         struct tsm_err *err);
int tsm_meta_drop_user(struct tsm_meta *m, struct tsm_str name, struct tsm_err *err);
int tsm_meta_set_password(struct tsm_meta *m, struct tsm_str name, struct tsm_str hash,
                          struct tsm_err *err);
int tsm_meta_set_admin(struct tsm_meta *m, struct tsm_str name, bool admin, struct tsm_err *err);
/* privilege may be 0: influxd stores a revoked privilege like that. */
int tsm_meta_set_privilege(struct tsm_meta *m, struct tsm_str user, struct tsm_str database,
                           int32_t privilege, struct tsm_err *err);

/* Creating the same query again is a success; the case of letters does not matter. If c has no
 * owner then, the query loses its owner. */
int tsm_meta_create_continuous(struct tsm_meta *m, struct tsm_str database,
                               const struct tsm_continuous *c, struct tsm_err *err);
/* Sets the start of the query with c's name and text, if it has none, and raises its `expired`.
 * TSM_ENOTFOUND: there is no such query. */
int tsm_meta_mark_continuous(struct tsm_meta *m, struct tsm_str database,
                             const struct tsm_continuous *c);
/* TSM_ENOTFOUND, which influxd ignores. */
int tsm_meta_drop_continuous(struct tsm_meta *m, struct tsm_str database, struct tsm_str name);

int tsm_meta_create_subscription(struct tsm_meta *m, struct tsm_str database, struct tsm_str rp,
                                 const struct tsm_subscription *s, struct tsm_err *err);
int tsm_meta_drop_subscription(struct tsm_meta *m, struct tsm_str database, struct tsm_str rp,
                               struct tsm_str name, struct tsm_err *err);

/* ---- several groups: meta_follow.c ---- */

/* What a group does with the meta.db of the first group. TSM_EQUERY: it is not newer than what this
 * one has taken over before. */
int tsm_meta_follow_check(const struct tsm_meta *m, const struct tsm_meta *first,
                          struct tsm_err *err);
/* Takes out what the first group has dropped. Adds the names to a list in the arena: a database and
 * a policy in turn; the policy is empty when all of the database was dropped. */
void tsm_meta_follow_drops(struct tsm_meta *m, const struct tsm_meta *first, struct tsm_arena *a,
                           struct tsm_texts *names);
/* Takes over the rest. index: of the entry in this group's log. */
void tsm_meta_follow(struct tsm_meta *m, const struct tsm_meta *first, uint64_t index);
/* Takes over the write limits, after tsm_meta_follow(). */
void tsm_meta_follow_limits(struct tsm_meta *m, const struct tsm_meta *first);

/* ---- write limits ---- */

/* Why a point of time t cannot be written at `now`; NULL: it can. */
const char *tsm_write_limits_check(const struct tsm_write_limits *l, int64_t now, int64_t t);
/* Appends " FUTURE LIMIT 1h PAST LIMIT 2h", without the limits that are 0. */
void tsm_write_limits_print(struct tsm_buf *out, const struct tsm_write_limits *l);

/* ---- shard groups ---- */

/* The live shard group of t, or NULL. Of overlapping groups, the one that ends first. */
struct tsm_shard_group *tsm_rp_group_at(const struct tsm_rp *rp, int64_t t);
/* Narrows [*start, *end), the times of the group of t, to a range around t that no other group
 * takes from it. */
void tsm_rp_group_range(const struct tsm_rp *rp, int64_t t, int64_t *start, int64_t *end);
/* Adds a group for t with one shard and the full shard duration, even if it overlaps others. */
struct tsm_shard_group *tsm_meta_add_whole_group(struct tsm_meta *m, struct tsm_rp *rp, int64_t t);
/* Adds a group for t, which has none. It covers [start, end), cut at its neighbours. */
void tsm_meta_add_group_within(struct tsm_meta *m, struct tsm_rp *rp, int64_t t, int64_t start,
                               int64_t end);
/* Returns the group for t. When there is none, creates one with one shard, cut at its neighbours.
 * *created tells. */
struct tsm_shard_group *tsm_meta_group_for(struct tsm_meta *m, struct tsm_rp *rp, int64_t t,
                                           bool *created);

#endif
