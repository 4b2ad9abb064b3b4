/* edit/reader.h: what an edit asks of its database. Values come through the copier. */
#ifndef TSM_EDIT_READER_H
#define TSM_EDIT_READER_H

#include "edit/chunk.h"
#include "edit/command.h"
#include "net/client/copier.h"
#include "query/context/row_sink.h"

struct tsm_edit_policy {
    struct tsm_str name;
    int64_t duration, shard_duration;
    bool mixed; /* a field of the source or target has several types */
};

struct tsm_edit_reader {
    struct tsm_copier copier;
    struct tsm_str database;
    struct tsm_edit_policy *policies;
    size_t npolicies, cappolicies;
    struct tsm_arena arena;
};

/* Lists the policies, or only rp unless it is NULL. r is to be released in any case. */
int tsm_edit_reader_open(struct tsm_edit_reader *r, const struct tsm_edit_store *store,
                         const char *database, const char *rp, struct tsm_err *err);
void tsm_edit_reader_release(struct tsm_edit_reader *r);
/* tsm_edit_command_bind() with the names that the database has. Sets `mixed`. */
int tsm_edit_reader_bind(struct tsm_edit_reader *r, struct tsm_edit_command *c,
                         struct tsm_err *err);
int tsm_edit_ask(struct tsm_edit_reader *r, struct tsm_str text, tsm_row_fn *take, void *ctx,
                 struct tsm_err *err);

/* Some values of one field in one series. Later calls have later times. */
struct tsm_edit_values {
    struct tsm_str field;
    const int64_t *times;
    struct tsm_cells cells; /* has no nulls */
    size_t n;
};

struct tsm_edit_scan {
    /* 1: values() is to be called for this series; 0; or an error. key is empty if no line can name
     * the series. NULL: all are wanted. */
    int (*series)(void *ctx, const struct tsm_series *s, struct tsm_str key, struct tsm_err *err);
    void (*values)(void *ctx, const struct tsm_edit_values *v);
    void *ctx;
};

/* The part lies in one shard, and its fields ascend. Its database need not be set. */
int tsm_edit_scan(struct tsm_edit_reader *r, struct tsm_copier_part part,
                  const struct tsm_edit_scan *scan, struct tsm_err *err);

/* Gives take() the stored values of those columns of the chunk for which wanted() is true, and
 * maybe of others. Sets `stored` in their series. The part needs no condition. */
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
    struct tsm_name_set types; /* the kind is the type */
    uint64_t *counts;
    size_t cap;
    struct tsm_arena arena;
};
void tsm_edit_tally_add(struct tsm_edit_tally *t, struct tsm_str field, enum tsm_type type,
                        uint64_t n);
int tsm_edit_tally(struct tsm_edit_reader *r, struct tsm_copier_part part, struct tsm_edit_tally *t,
                   struct tsm_err *err);
void tsm_edit_tally_release(struct tsm_edit_tally *t); /* leaves it empty */

/* The measurement and the field of one side of a command. */
struct tsm_copier_part tsm_edit_part(const struct tsm_edit_command *c, enum tsm_edit_side side,
                                     struct tsm_str rp, int64_t from, int64_t to);

#endif
