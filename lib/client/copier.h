/* client/copier.h: reads the points of a server by SELECT, with their stored names and types.
 * It needs only READ. */
#ifndef TSM_NET_CLIENT_COPIER_H
#define TSM_NET_CLIENT_COPIER_H

#include "format/line.h"
#include "query/context/sink.h"
#include "store/disk/damage.h"

struct tsm_copier {
    void *ctx;
    /* Runs statements on the server, and returns an error if any of them fails. */
    int (*ask)(void *ctx, struct tsm_str text, struct tsm_sink *sink, struct tsm_err *err);
    bool ours; /* true if the server is tsmkit, which streams typed rows instead of MessagePack */
    /* Receives whole lines of line protocol for one measurement, with times in nanoseconds. */
    int (*write)(void *ctx, struct tsm_str lines, struct tsm_err *err);
    /* If set, receives the same points instead of write(). They are valid during the call. */
    int (*store)(void *ctx, const struct tsm_points *points, struct tsm_err *err);
    /* Sets the shard duration of the copy, so that its shards end where those of the server do:
     * a field may change its type there. The last call restores shard_duration. */
    int (*set_shard_duration)(void *ctx, int64_t duration, struct tsm_err *err);
    int64_t duration, shard_duration; /* the settings of the destination's policy, in nanoseconds */
    /* Data that cannot be read exactly is reported here and skipped; NULL makes it TSM_EQUERY. */
    const struct tsm_damage *damage;
    /* Unless NULL, wants() selects what tsm_copier_run() copies: it returns 1 for the fields of
     * wanted measurements, 0 for others, or an error. `only`, if set, limits the tags and times. */
    int (*wants)(void *ctx, struct tsm_str measurement, struct tsm_str field, struct tsm_err *err);
    const struct tsm_copier_part *only;
    uint64_t points; /* the number of points copied so far */
};

int tsm_copier_run(struct tsm_copier *c, struct tsm_str database, struct tsm_str rp,
                   struct tsm_err *err);

/* These read part of a measurement as typed rows. They need a tsmkit server, and `damage` NULL. */

struct tsm_copier_part {
    struct tsm_str database, rp, measurement;
    const struct tsm_str *fields;
    size_t nfields;           /* 0 selects all fields */
    struct tsm_str condition; /* an InfluxQL condition on tags; may be empty */
    int64_t from, to;         /* the time range, inclusive */
};

struct tsm_copier_shards {
    struct tsm_copier_shard {
        int64_t from, to; /* the time range, inclusive */
        bool overlaps;    /* true for several overlapping shards, whose field types may differ */
    } * items;            /* sorted by time; the caller calls tsm_free(), also after an error */
    size_t n, cap;
};

/* Appends s to the list or, if `joins` is true, merges s into the last item. */
void tsm_copier_shards_add(struct tsm_copier_shards *l, struct tsm_copier_shard s, bool joins);
/* Lists the time ranges of all shards that have p's measurement, ignoring p->from and p->to. */
int tsm_copier_shards(struct tsm_copier *c, const struct tsm_copier_part *p,
                      struct tsm_copier_shards *out, struct tsm_err *err);
/* Streams the rows that p selects, which must lie in one shard, to the sink. Replaces sink->message
 * to turn warnings into errors. For a name that InfluxQL cannot express, the sink also gets other
 * measurements or fields. */
int tsm_copier_read(struct tsm_copier *c, const struct tsm_copier_part *p, struct tsm_sink *sink,
                    struct tsm_err *err);
/* Returns the string in column i of a result row, or an empty string if there is none. */
struct tsm_str tsm_copier_cell(const struct tsm_series_head *h, const struct tsm_cells *c, size_t i,
                               size_t row);
/* Appends p's database, policy and measurement as the source of a FROM clause. */
void tsm_copier_source(struct tsm_buf *out, const struct tsm_copier_part *p);
/* Returns true if the name is safe to quote in InfluxQL: it is nonempty UTF-8 without CR or NUL, is
 * not "time", and does not begin with an underscore. */
bool tsm_copier_can_name(struct tsm_str name);

#endif
