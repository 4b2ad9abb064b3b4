/*
 * proxy/parcel.h: what goes to a target: points of one retention policy, or a statement. Several
 * queues may have the same one, and nobody changes it any more.
 */
#ifndef TSM_PROXY_PARCEL_H
#define TSM_PROXY_PARCEL_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/buf.h"
#include "format/line.h"
#include "format/write_id.h"
#include "meta/meta_db.h"
#include "api/rejected.h"

enum tsm_parcel_kind {
    TSM_PARCEL_POINTS = 1, /* content: line protocol with times in nanoseconds */
    TSM_PARCEL_STATEMENT,  /* content: InfluxQL that changes something */
};

/* Bytes of points that go to a group in one request: it applies them as a whole. */
enum { TSM_PARCEL_MOST = 1 << 20 };

/* How a client wants the answer to its statement: the header Accept, and parameters of /query. */
struct tsm_answer_form {
    const char *accept; /* or NULL */
    struct tsm_str epoch, chunked, chunk_size, time_format;
    bool pretty;
    bool get; /* the answer then warns of that method */
    /* The credentials of a user who is no administrator, else empty. They are never spooled. */
    struct tsm_str authorization;
    bool personal; /* the answer may depend on who asks */
};

/* What the client asks of a write, as in struct tsm_write_to. It is never spooled. */
struct tsm_parcel_terms {
    struct tsm_write_id id; /* a parcel with one is not joined with others */
    enum tsm_ignored ignore_limits;
    bool all;
    bool lists; /* The writer needs the list of rejected points. It is not joined either. */
};

struct tsm_parcel {
    atomic_uint users;
    enum tsm_parcel_kind kind;
    /* The database as tsm_parcel_database() gives it, or its name alone. rp empty: the default
     * policy. */
    struct tsm_str database, rp;
    char *names; /* holds both */
    struct tsm_buf content;
    bool any_number; /* its points have TSM_FIT_ANY, which lines cannot say */
    uint64_t points;
    uint64_t *series; /* hashes (write_order.h); parcels that share one keep their order */
    size_t nseries;
    uint64_t write; /* identifies the write of which it is a piece */
    struct tsm_parcel_terms terms;
    const struct tsm_answer_form *form; /* of a statement, while its client waits; or NULL */
    uint32_t *places; /* with `series`: of each point in the client's write, from 1 */
};

/* The database of a parcel for a group has these parts, with zero bytes between them. */
struct tsm_parcel_address {
    struct tsm_str name;
    struct tsm_str created;    /* meta/meta_db.h: a later database with this name has another */
    struct tsm_str map;        /* EPOCH.VERSION of the map by which the group was chosen */
    struct tsm_str rp_created; /* of the policy, if the parcel may wait in a spool */
    struct tsm_str owner;      /* of the continuous queries that a statement creates */
    /* Only of points that were accepted by a catalog that may have been out of date: */
    bool by_default;  /* their client named no policy */
    int64_t accepted; /* as tsm_catalog_cut_off() gives it */
};
/* created, rp_created 0: not known. */
void tsm_parcel_database(struct tsm_buf *out, const struct tsm_group_map *map, struct tsm_str name,
                         uint64_t created, uint64_t rp_created);
/* Adds the last two parts to that, unless accepted is 0. */
void tsm_parcel_date(struct tsm_buf *out, bool by_default, int64_t accepted);
/* Without that time: parcels that are equal in the rest can be sent together. */
struct tsm_str tsm_parcel_undated(struct tsm_str database);
/* The address for a statement of a user who is no administrator. */
void tsm_parcel_owned(struct tsm_buf *out, struct tsm_str database, struct tsm_str owner);
/* Takes that apart; what is missing is empty. */
struct tsm_parcel_address tsm_parcel_split(struct tsm_str database);
/* Whether the order of the two does not matter: they are points for different policies. */
bool tsm_parcels_commute(const struct tsm_parcel *a, const struct tsm_parcel *b);
/* Finds the very database and policy of a parcel. TSM_ENOTFOUND: m lacks one of them. */
int tsm_parcel_find(const struct tsm_meta *m, struct tsm_str database, struct tsm_str rp,
                    const struct tsm_database **db, struct tsm_err *err);
/* If that fails: the policy that had replaced the parcel's when it was accepted, or NULL. */
const struct tsm_rp *tsm_parcel_successor(const struct tsm_meta *m, const struct tsm_parcel *p);

/* Appends the points of a content, or of a part of it. Each line has been parsed before, when it
 * came from the client: none can be wrong. */
void tsm_parcel_parse(struct tsm_str content, struct tsm_points *out);

/* Whether the statements may be sent again to a server that may have carried them out. */
bool tsm_may_repeat(struct tsm_str statements);

/* The caller is the first user, and adds the content before anybody else sees it. */
struct tsm_parcel *tsm_parcel_new(enum tsm_parcel_kind kind, struct tsm_str database,
                                  struct tsm_str rp);
struct tsm_parcel *tsm_parcel_ref(struct tsm_parcel *p); /* one user more */
void tsm_parcel_unref(struct tsm_parcel *p);             /* one less; NULL is allowed */

#endif
