/* edit/reader.h: queries a database for the retention policies, schema and values to be edited. */
#ifndef TSM_EDIT_READER_H
#define TSM_EDIT_READER_H

#include "edit/chunk.h"
#include "edit/command.h"
#include "client/copier.h"
#include "query/context/row_sink.h"

struct tsm_edit_policy {
    struct tsm_str name;
    int64_t duration, shard_duration, past_limit;
    int64_t followed; /* From this time on its values are results that follow their raw points. */
    bool downsampled; /* It has summaries in another policy. */
    bool summaries;   /* It has those of a policy that is edited. */
    bool matched;     /* The edit selects values in it. */
    bool mixed;   /* A field has several types across the edit's source and target measurements. */
    bool edited;  /* tsm_edit_gather() has found values to change in it. */
    bool invalid; /* Some of those get no valid result. */
};

struct tsm_edit_reader {
    struct tsm_copier copier;
    struct tsm_str database;
    struct tsm_edit_policy *policies;
    size_t npolicies, nall, cappolicies; /* The first ones are edited; the others follow. */
    bool chosen;                         /* The user has named the policy. */
    struct tsm_arena arena;
};

/* Loads the policy rp, or all policies if rp is NULL. Release r even after an error. */
int tsm_edit_reader_open(struct tsm_edit_reader *r, const struct tsm_edit_store *store,
                         const char *database, const char *rp, struct tsm_err *err);
void tsm_edit_reader_release(struct tsm_edit_reader *r);
/* Queries the schema to resolve c's names to tags or fields. Sets `mixed` in each of r's policies
 * in which a field of c's measurements has several types. */
int tsm_edit_reader_bind(struct tsm_edit_reader *r, struct tsm_edit_command *c,
                         struct tsm_err *err);
int tsm_edit_query(struct tsm_edit_reader *r, struct tsm_str text, tsm_row_fn *take, void *ctx,
                   struct tsm_err *err);

/* This struct passes a batch of one field's values in one series. Batches arrive in time order. */
struct tsm_edit_values {
    struct tsm_str field;
    const int64_t *times;
    struct tsm_cells cells; /* the values, without nulls */
    size_t n;
};

struct tsm_edit_scan {
    /* Returns 1 to have values() called for this series, 0 to skip it, or an error. key is empty if
     * line protocol cannot express the series. A NULL callback selects all series. */
    int (*series)(void *ctx, const struct tsm_series *s, struct tsm_str key, struct tsm_err *err);
    void (*values)(void *ctx, const struct tsm_edit_values *v);
    void *ctx;
};

/* Passes the stored values that `part` selects in r's database to scan's callbacks. The time range
 * must lie in one shard, and the field names must be sorted. */
int tsm_edit_scan(struct tsm_edit_reader *r, struct tsm_copier_part part,
                  const struct tsm_edit_scan *scan, struct tsm_err *err);

/* tsm_edit_match() reads what the database now stores for `chunk`, a batch of points being edited.
 * It calls take() with the values of each column (one field of one series) that wanted() selects,
 * and maybe of others, and counts them in each series' `stored`. It builds its own tag filter. */
struct tsm_edit_match {
    struct tsm_edit_chunk *chunk;
    bool (*wanted)(void *ctx, const struct tsm_edit_column *k);
    void (*take)(void *ctx, struct tsm_edit_column *k, const struct tsm_edit_values *v);
    void *ctx;
};
int tsm_edit_match(struct tsm_edit_reader *r, struct tsm_copier_part part,
                   const struct tsm_edit_match *m, struct tsm_err *err);

/* Numbers of values by field and type. A zeroed struct is empty. */
struct tsm_edit_tally {
    struct tsm_name_set types; /* the distinct (field name, type) pairs that were counted */
    uint64_t *counts;
    size_t cap;
    struct tsm_arena arena;
};
void tsm_edit_tally_add(struct tsm_edit_tally *t, struct tsm_str field, enum tsm_type type,
                        uint64_t n);
int tsm_edit_tally(struct tsm_edit_reader *r, struct tsm_copier_part part, struct tsm_edit_tally *t,
                   struct tsm_err *err);
void tsm_edit_tally_release(struct tsm_edit_tally *t); /* The tally can be reused. */

/* Returns a selection of c's source (TSM_BEFORE) or target (TSM_AFTER) measurement and field. */
struct tsm_copier_part tsm_edit_part(const struct tsm_edit_command *c, enum tsm_edit_side side,
                                     struct tsm_str rp, int64_t from, int64_t to);

#endif
