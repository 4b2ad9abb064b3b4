/*
 * format/series_key.h: series keys as InfluxDB stores them, and the keys of a TSM index.
 *
 *   series key   measurement[,tag=value]*     tags in ascending byte order of their names
 *                measurement: ',' and ' ' escaped by '\'; tag names and values: ',', '=' and ' '
 *   TSM key      series key "#!~#" field name (raw)
 *
 * Source: influxdb v1.8 models/points.go (MakeKey, parseTags), tsdb/engine/tsm1/engine.go
 * (keyFieldSeparator).
 */
#ifndef TSM_FORMAT_SERIES_KEY_H
#define TSM_FORMAT_SERIES_KEY_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"

enum { TSM_KEY_MAX = 65535 }; /* bytes in a series key, and in a TSM key */

#define TSM_FIELD_SEPARATOR TSM_STR("#!~#")

struct tsm_tag {
    struct tsm_str key, value; /* unescaped */
};

struct tsm_series {
    struct tsm_str measurement; /* unescaped */
    struct tsm_tag *tags;       /* ascending by key */
    size_t ntags;
};

/* Splits a TSM key at the first field separator, as InfluxDB does. False when there is none. */
bool tsm_key_split(struct tsm_str key, struct tsm_str *series, struct tsm_str *field);

/* Whether the key has this series, which tsm_key_split() gave for another key. p may be NULL. */
static inline bool tsm_key_is_of(struct tsm_str key, struct tsm_str series)
{
    struct tsm_str mark = TSM_FIELD_SEPARATOR;
    return series.p && key.n >= series.n + mark.n && memcmp(key.p, series.p, series.n) == 0 &&
           memcmp(key.p + series.n, mark.p, mark.n) == 0;
}

/* TSM_ECORRUPT: the key has no measurement, or a tag without a name or without '='. Nothing writes
 * such a key, so it was damaged. */
int tsm_series_check(struct tsm_str key, struct tsm_err *err);

/* Parses a series key into s, without tags that have an empty value. The tag array and unescaped
 * texts are in the arena; other texts point into key. Damaged tags are read as influxd reads them:
 * a name reaches to the next '=', over commas. Fails only without a measurement. */
int tsm_series_parse(struct tsm_str key, struct tsm_arena *a, struct tsm_series *s,
                     struct tsm_err *err);

/* The part of a series key before its tags, still with its escapes. */
struct tsm_str tsm_series_measurement(struct tsm_str key);

/* Appends the canonical series key; tags must be in order. */
void tsm_series_make(struct tsm_buf *out, const struct tsm_series *s);

/* The value of a tag, or an empty string (p NULL) when the series does not have it. */
struct tsm_str tsm_series_tag(const struct tsm_series *s, struct tsm_str key);

/* The characters that are escaped with '\' in each part of a line. */
#define TSM_MEASUREMENT_SPECIALS ", "
#define TSM_TAG_SPECIALS ",= "
#define TSM_FIELD_SPECIALS ",= \""
#define TSM_STRING_SPECIALS "\"\\"

/* s without escapes before the characters in specials. This is s itself when it has none, else a
 * copy in the arena. */
struct tsm_str tsm_unescape(struct tsm_str s, const char *specials, struct tsm_arena *a);

/* Append s with line protocol's escapes. */
void tsm_escape_measurement(struct tsm_buf *out, struct tsm_str s);
void tsm_escape_tag(struct tsm_buf *out, struct tsm_str s);
void tsm_escape_field(struct tsm_buf *out, struct tsm_str s); /* a field's name */
/* a string field's content, without the quotes */
void tsm_escape_string(struct tsm_buf *out, struct tsm_str s);

#endif
