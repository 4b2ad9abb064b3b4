/*
 * query/plan/tag_filter.h: the WHERE clauses of SHOW statements. They are answered as by influxd's
 * in-memory index (influxdb v1.6 tsdb/index.go). In a condition, _name stands for the measurement
 * and _tagKey for the keys of tags.
 */
#ifndef TSM_QUERY_TAG_FILTER_H
#define TSM_QUERY_TAG_FILTER_H

#include "format/series_key.h"
#include "influxql/ast.h"
#include "store/read/tag_lookup.h"

struct tsm_listed_series {
    struct tsm_str key;         /* as in the shard */
    const struct tsm_tag *tags; /* ascending by key, texts unescaped */
    uint32_t ntags;
};

struct tsm_listed_measurement {
    struct tsm_str name;
    const struct tsm_str *series; /* the keys of all series; only needed for conditions on tags */
    size_t nseries;
    const struct tsm_str *tag_keys; /* for tsm_filter_tag_keys() */
    size_t ntag_keys;
};

/* The functions below return 1 for yes, 0 for no, or an error (TSM_EQUERY with influxd's text). If
 * e is NULL, the answer is yes. */

/* Tells which names are fields of the measurement. A comparison with a field is true for every
 * series. */
struct tsm_filter_fields {
    bool (*is_field)(void *ctx, struct tsm_str name);
    void *ctx;
};

/* No name is, unless the condition marks it as one. */
extern const struct tsm_filter_fields tsm_filter_no_fields;

/* Whether some value of a tag, or the measurement's name, meets the condition. m NULL: only checks
 * the expression. */
int tsm_filter_measurement(const struct tsm_expr *e, const struct tsm_listed_measurement *m,
                           struct tsm_err *err);
/* The same in two steps, when several machines have series of the measurement. First each machine
 * adds a digit to marks for each comparison in e, which is not NULL. The largest digit of all
 * machines counts. Then tsm_filter_marked() decides. It removes the digits that it has read from
 * the beginning of *marks. */
int tsm_filter_mark(const struct tsm_expr *e, const struct tsm_listed_measurement *m,
                    struct tsm_buf *marks, struct tsm_err *err);
bool tsm_filter_marked(const struct tsm_expr *e, struct tsm_str *marks);
/* Whether a series meets the condition. *rows is set if the answer is yes, but depends on the
 * values in each row. */
int tsm_filter_series(const struct tsm_expr *e, struct tsm_str measurement,
                      const struct tsm_listed_series *s, const struct tsm_filter_fields *fields,
                      bool *rows, struct tsm_err *err);
/* What the index of series can tell of the condition: at least the series that meet it. The result
 * refers to e. */
const struct tsm_wanted *tsm_filter_wanted(const struct tsm_expr *e,
                                           const struct tsm_filter_fields *fields,
                                           struct tsm_arena *a);
/* Whether a tag's value meets the condition, in which "value" stands for it. e must be a result of
 * tsm_filter_only_values(). */
int tsm_filter_value(const struct tsm_expr *e, struct tsm_str value, struct tsm_err *err);
/* Whether tsm_filter_series() can set *rows for some series. */
bool tsm_filter_asks_rows(const struct tsm_expr *e, const struct tsm_filter_fields *fields);
/* Finds the tag keys that the comparisons with _tagKey in e choose. wanted has one byte for each of
 * m's tag keys, which is set for those. */
int tsm_filter_tag_keys(const struct tsm_expr *e, const struct tsm_listed_measurement *m,
                        uint8_t *wanted, struct tsm_err *err);

/* Each returns the part of a condition whose comparisons have this on their left: _name; a name
 * that is no system name; the name "value". When one side of an AND or OR is removed, the other
 * side remains. NULL: nothing remains. */
struct tsm_expr *tsm_filter_only_names(struct tsm_arena *a, const struct tsm_expr *e);
struct tsm_expr *tsm_filter_only_tags(struct tsm_arena *a, const struct tsm_expr *e);
struct tsm_expr *tsm_filter_only_values(struct tsm_arena *a, const struct tsm_expr *e);

/* TSM_EQUERY: e has operators that the index does not know. */
int tsm_filter_check_operators(const struct tsm_expr *e, struct tsm_err *err);

#endif
