/*
 * format/line.h: parses InfluxDB line protocol.
 *
 *   measurement[,tag=value]* field=value[,field=value]* [timestamp]
 *
 * The parser takes a text of many lines, and makes a point of each line. A point borrows from the
 * text, which must stay in place until the points have been used. Only strings and names with
 * escapes are copied, into the arena.
 *
 * Source for syntax and error texts: influxdb v1.8 models/points.go.
 */
#ifndef TSM_FORMAT_LINE_H
#define TSM_FORMAT_LINE_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "codec/values.h"
#include "format/series_key.h"

struct tsm_field {
    struct tsm_str name; /* unescaped */
    enum tsm_type type;
    union tsm_value value; /* a string is unescaped */
};

struct tsm_point {
    struct tsm_str raw_key; /* measurement and tags as written */
    uint64_t hash;          /* tsm_hash(raw_key) */
    int64_t time;           /* nanoseconds */
    uint32_t first_field;   /* index into tsm_points.fields */
    uint32_t nfields;
    uint32_t line;       /* line number in the text, from 1 */
    struct tsm_str text; /* the whole line, without its end */
};

/* Which numbers of a write may take the other type that their field has in the shard
 * (format/number_fit.h). The raft log stores these values. */
enum tsm_fit {
    TSM_FIT_NONE,
    TSM_FIT_SIGN, /* 6u fits an integer field, and 6i an unsigned one */
    TSM_FIT_ANY,  /* also floats and integers fit each other, for protocols without field types */
};

/* Parsed points. The parsing threads hand them to the memtable in batches. */
struct tsm_points {
    struct tsm_point *points;
    size_t n, cap;
    struct tsm_field *fields;
    size_t nfields, capfields;
    struct tsm_arena arena; /* unescaped names and strings */
    /* Some points have the time TSM_TIME_OPEN, and get theirs by tsm_points_settle(), in whole
     * units of so many nanoseconds. 0: all have one. */
    int64_t open_unit;
    enum tsm_fit fit; /* Whoever stores the points converts such numbers in `fields`. */
};

/* No point has this time: influxd's begin later. */
#define TSM_TIME_OPEN INT64_MIN

void tsm_points_reset(struct tsm_points *b); /* keeps some memory for reuse */
void tsm_points_release(struct tsm_points *b);
/* Points whose time is open get this one, in whole units. */
void tsm_points_settle(struct tsm_points *b, int64_t now);

/* influxd's cause for points that are older than their retention policy allows. */
#define TSM_EXPIRED "points beyond retention policy"

/* A line that was not accepted. */
typedef void tsm_reject_fn(void *ctx, uint32_t line, struct tsm_str text, const char *cause);

struct tsm_line_options {
    int64_t unit; /* nanoseconds of one unit of the timestamps: tsm_precision_unit() */
    /* For points without a timestamp, already truncated to the unit. TSM_TIME_OPEN: whoever stores
     * them decides. */
    int64_t now;
    /* Gets each comment, beginning with its '#', in the order of the lines. ctx is that of
     * reject(). May be NULL. */
    void (*comment)(void *ctx, uint32_t line, struct tsm_str text);
};

/*
 * Parses all lines of text and appends their points to out. The last line may lack its end. A bad
 * line goes to reject() with influxd's message ("unable to parse 'cpu': missing fields"), and the
 * others go on.
 *
 * Skipped are blank lines, comments, and the mark that Windows puts before UTF-8 (EF BB BF). Joined
 * files have that mark at the start of any line.
 *
 * To be fast, this only looks for the end of a key. The caller calls tsm_line_key() for each raw
 * key that it has not seen before. When a line has two faults the message is still the one that
 * influxd gives.
 *
 * False: the points need more memory than this thread's account allows (tsm_account_check()), and
 * the rest of the text has not been parsed. Without an account the result is always true.
 */
bool tsm_line_parse(struct tsm_str text, const struct tsm_line_options *opt, struct tsm_points *out,
                    tsm_reject_fn *reject, void *ctx);

enum {
    /* In bytes. When a string is still open so far from the start of its line, it has no end. */
    TSM_LINE_MAX = 4 << 20
};

/* The length of the longest prefix of text that holds whole lines; 0 when there is none. A newline
 * inside a string does not end a line. At the end of the input the rest is a line, too. */
size_t tsm_line_records(struct tsm_str text);

/*
 * Checks a raw key and appends the series key to out: tags sorted, escapes as InfluxDB writes them.
 * Errors are, as in influxd: a tag twice, no measurement, a key over 65,535 bytes. err then has
 * only the cause ("missing tag value"), and the caller makes the message with tsm_line_error().
 */
int tsm_line_key(struct tsm_str raw_key, struct tsm_buf *out, struct tsm_err *err);

/* The name of the measurement that a raw key is stored in, without escapes. It points into the key
 * or the arena. */
struct tsm_str tsm_line_measurement(struct tsm_str raw_key, struct tsm_arena *a);

/* Appends "unable to parse '<line>': <cause>", with \0 for a zero byte. */
void tsm_line_error(struct tsm_buf *out, struct tsm_str line, const char *cause);

/* Appends a point as a line without its end: key, fields, time in nanoseconds. fields is the array
 * of the point's batch. */
void tsm_line_point(struct tsm_buf *out, const struct tsm_point *p, const struct tsm_field *fields);

/* Appends a value as line protocol writes it: 1.5, 12i, 12u, "text", true. */
void tsm_line_value(struct tsm_buf *out, enum tsm_type type, union tsm_value v);

#endif
