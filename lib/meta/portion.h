/*
 * meta/portion.h: a portion is the values of some slots of one measurement, in a range of time.
 * Groups exchange portions below the query layer. See docs/format/portions.md for the bytes.
 */
#ifndef TSM_META_PORTION_H
#define TSM_META_PORTION_H

#include "base/pack.h"
#include "meta/meta_db.h"

struct tsm_portion {
    struct tsm_str database, rp;     /* rp empty: all policies */
    uint64_t created;                /* of the policy, or without one of the database */
    struct tsm_str measurement, tag; /* unescaped; tag empty: there is only slot 0 */
    uint64_t slots;                  /* a bit for each */
    int64_t tmin, tmax;              /* inclusive */
    struct tsm_map_version map;      /* by which it was chosen; a later fence voids it */
    uint64_t tap;                    /* of the move that asks (cluster/tap.h); 0: none */
};

/* These slots in all policies and at all times. Texts are borrowed. */
struct tsm_portion tsm_portion_of(const struct tsm_meta *m, const struct tsm_database *db,
                                  const struct tsm_placement *p, uint64_t slots);
void tsm_portion_pack(struct tsm_buf *out, const struct tsm_portion *p);
bool tsm_portion_unpack(struct tsm_unpacker *u, struct tsm_portion *p);
/* False: its database or policy was dropped, even if the name exists again. */
bool tsm_portion_exists(const struct tsm_portion *p, const struct tsm_meta *m);
/* Whether a series key is of its measurement and slots. tags is working memory. */
bool tsm_portion_has(const struct tsm_portion *p, struct tsm_str series, struct tsm_tag_list *tags);
/* Appends the portions of a database of which a move keeps copies in a group. */
void tsm_portion_pack_copies(struct tsm_buf *out, const struct tsm_meta *m,
                             const struct tsm_database *db, uint64_t group);

/* ---- records: values, and what has happened to them ---- */

enum tsm_portion_record_kind {
    TSM_PORTION_BLOCKS = 1, /* body: pairs of texts, a TSM key and a block (codec/block.h) */
    TSM_PORTION_POINTS,     /* body: format/batch.h */
    TSM_PORTION_DELETE,     /* body: query/change/change.h; it has no policy and no times */
    TSM_PORTION_DROP,       /* the shard was dropped */
};

struct tsm_portion_record {
    enum tsm_portion_record_kind kind;
    struct tsm_str rp;
    uint64_t created;   /* of the policy */
    int64_t tmin, tmax; /* of the shard, inclusive */
    struct tsm_str body;
};

void tsm_portion_record_pack(struct tsm_buf *out, const struct tsm_portion_record *r);
bool tsm_portion_record_unpack(struct tsm_unpacker *u, struct tsm_portion_record *r);

/* ---- pages: a portion of one policy is read by shard, then by key, then by time ---- */

/* The place before a value. An empty key is the start or the end of all keys. */
struct tsm_portion_cursor {
    struct tsm_str key;
    int64_t time;
};

enum tsm_portion_want {
    TSM_WANT_BLOCKS, /* a page with its values */
    TSM_WANT_DIGEST, /* a page without them */
    TSM_WANT_CHECK,  /* the digest of [from, until) in all shards; stops above `most` values */
    TSM_WANT_TAP,    /* no page */
    TSM_WANT_BEGIN,  /* begins the tap */
    TSM_WANT_END,
};

struct tsm_portion_request {
    struct tsm_portion portion;
    enum tsm_portion_want want;
    struct tsm_portion_cursor from, until;
    uint64_t most;  /* bytes of a page; 0: a default */
    uint64_t taken; /* records of the tap that the caller has, and the node may forget */
};

struct tsm_portion_page {
    struct tsm_str tapped; /* records of the tap up to the moment of the page */
    bool behind;           /* more of them come first: there is no page, ask again */
    int64_t tmax;          /* without `from`, the range is cut at the next bound of a shard */
    struct tsm_portion_cursor next; /* within that range */
    uint64_t shards;                /* of the policy that end after it */
    uint64_t values, digest;        /* the digest depends on neither blocks nor shards */
    struct tsm_str records;         /* one of TSM_PORTION_BLOCKS, or none */
};

void tsm_portion_request_pack(struct tsm_buf *out, const struct tsm_portion_request *r);
bool tsm_portion_request_unpack(struct tsm_str bytes, struct tsm_portion_request *r);
void tsm_portion_page_pack(struct tsm_buf *out, const struct tsm_portion_page *p);
bool tsm_portion_page_unpack(struct tsm_str bytes, struct tsm_portion_page *p);

static inline struct tsm_unpacker tsm_portion_bytes(struct tsm_str s)
{
    const uint8_t *p = (const uint8_t *)(s.n ? s.p : "");
    return (struct tsm_unpacker){p, p + s.n};
}

#endif
