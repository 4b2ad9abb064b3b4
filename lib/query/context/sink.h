/*
 * query/context/sink.h: takes the answer of a query, one batch of rows after the other. Result
 * writers implement it (result/writer.h). The executor, SHOW and statements that change something
 * call it.
 *
 * For every statement, in order, the calls are:
 *
 *   statement_begin (series_begin rows* series_end)* message* statement_end
 *
 * A series' head and its texts stay valid until series_end, rows only until the call returns. Every
 * call returns TSM_OK, or an error that stops the query. TSM_EPIPE: the reader has gone away.
 */
#ifndef TSM_QUERY_SINK_H
#define TSM_QUERY_SINK_H

#include "base/zone.h"
#include "codec/values.h"
#include "format/reason.h"
#include "format/series_key.h"

enum tsm_column_role {
    TSM_ROLE_OTHER, /* a computed value, a name in SHOW … */
    TSM_ROLE_TIME,
    TSM_ROLE_TAG,
    TSM_ROLE_FIELD,
    TSM_ROLE_JSON, /* strings that are JSON: a list of strings */
    TSM_ROLE_PART, /* integers of GROUP BY date_part(), which are stored as a tag */
};

struct tsm_column_head {
    struct tsm_str name;
    enum tsm_column_role role;
};

struct tsm_series_head {
    /* measurement, or a word such as "databases"; may be empty: then JSON has no name */
    struct tsm_str name;
    const struct tsm_tag *tags; /* GROUP BY tags, ascending by key */
    size_t ntags;
    const struct tsm_column_head *columns;
    size_t ncolumns;
    const struct tsm_zone *zone; /* times are shown in this zone; NULL: UTC */
    /* the statement may also have series of other names; set by tsm_query_run() */
    bool several;
    /* what the sink's printer made of this head, or empty; valid only during series_begin */
    struct tsm_str printed;
};

/* One column of a batch: values of one type. They are borrowed. */
struct tsm_cells {
    enum tsm_type type;
    union {
        const double *f;
        const int64_t *i; /* integer and time */
        const uint64_t *u;
        const uint8_t *b;
        const struct tsm_str *s;
        const void *p;
    } v;
    /* one byte per row (one in all when constant); not 0: the value is missing. NULL: no value is
     * missing */
    const uint8_t *nulls;
    bool constant; /* one value stands for all rows; never so in an answer */
    /* A hint for tags, or NULL: a number for each row. In one series of an answer, rows with the
     * same number have the same value. */
    const uint32_t *origins;
};

struct tsm_rows {
    size_t n;
    const struct tsm_cells *columns; /* as many as in the head */
};

/* Where a printer has put a head and n rows. The head begins at at[0], and row i at at[i + 1]. The
 * last row ends at at[n + 1]. */
struct tsm_printed {
    struct tsm_buf *text;
    size_t *at;
};

struct tsm_printed_series { /* a head and all its n > 0 rows */
    struct tsm_printed text;
    size_t n;
};

/* Makes a sink's text ahead of time, on another thread. All its heads have the same columns. */
struct tsm_printer {
    /* Appends to to.text, and fills to.at. again: the last call had the same series. False: it
     * stopped, as the text had more than `most` bytes. */
    bool (*print)(struct tsm_printer *p, const struct tsm_series_head *head, bool again,
                  const struct tsm_rows *rows, struct tsm_printed to, size_t most);
    void (*free)(struct tsm_printer *p);
};

/* Every callback but `rows` may be NULL, so call them through the functions below. */
struct tsm_sink {
    int (*statement_begin)(struct tsm_sink *s, unsigned id, struct tsm_err *err);
    int (*series_begin)(struct tsm_sink *s, const struct tsm_series_head *head,
                        struct tsm_err *err);
    int (*rows)(struct tsm_sink *s, const struct tsm_rows *rows, struct tsm_err *err);
    int (*series_end)(struct tsm_sink *s, struct tsm_err *err);
    /* error: influxd's text if the statement failed, else NULL. */
    int (*statement_end)(struct tsm_sink *s, const char *error, struct tsm_err *err);
    /* A message of influxd's beside the answer. */
    int (*message)(struct tsm_sink *s, struct tsm_warning note, struct tsm_err *err);
    /* Makes a printer. Any thread may call this, at any time. */
    struct tsm_printer *(*printer)(const struct tsm_sink *s);
    /* Instead of rows(): takes the first n that a printer has made. */
    int (*printed_rows)(struct tsm_sink *s, struct tsm_printed rows, size_t n, struct tsm_err *err);
    /* Takes n whole series at once, behind one that has ended. It may set *taken to false instead;
     * then they are given one by one. A sink with printers has this. */
    int (*printed_series)(struct tsm_sink *s, const struct tsm_printed_series *all, size_t n,
                          bool *taken, struct tsm_err *err);
};

static inline int tsm_sink_statement_begin(struct tsm_sink *s, unsigned id, struct tsm_err *err)
{
    return s->statement_begin ? s->statement_begin(s, id, err) : TSM_OK;
}

static inline int tsm_sink_series_begin(struct tsm_sink *s, const struct tsm_series_head *head,
                                        struct tsm_err *err)
{
    return s->series_begin ? s->series_begin(s, head, err) : TSM_OK;
}

static inline int tsm_sink_series_end(struct tsm_sink *s, struct tsm_err *err)
{
    return s->series_end ? s->series_end(s, err) : TSM_OK;
}

static inline int tsm_sink_statement_end(struct tsm_sink *s, const char *error, struct tsm_err *err)
{
    return s->statement_end ? s->statement_end(s, error, err) : TSM_OK;
}

static inline int tsm_sink_message(struct tsm_sink *s, struct tsm_warning note, struct tsm_err *err)
{
    return s->message ? s->message(s, note, err) : TSM_OK;
}

#define TSM_WARNING(reason, text) ((struct tsm_warning){"warning", text, reason})

/* A list of warnings has for each a byte with its reason, and its terminated text. This adds one,
 * unless the list has that text. */
static inline void tsm_warnings_add(struct tsm_buf *list, enum tsm_reason reason, const char *text)
{
    if (!list->len || !memmem(list->data, list->len, text, strlen(text) + 1))
        tsm_buf_printf(list, "%c%s%c", reason, text, 0);
}

/* Gives the warnings of a list to the sink, and empties the list. */
static inline int tsm_sink_warnings(struct tsm_sink *s, struct tsm_buf *list, struct tsm_err *err)
{
    int rc = TSM_OK;
    const char *all = (const char *)list->data;
    for (size_t at = 1; at < list->len && rc == TSM_OK; at += strlen(all + at) + 2)
        rc = tsm_sink_message(s, TSM_WARNING(list->data[at - 1], all + at), err);
    tsm_buf_reset(list);
    return rc;
}

/* A statement_end callback that returns the statement's error, if it has one, as TSM_EQUERY. */
static inline int tsm_sink_fail_on_error(struct tsm_sink *s, const char *error, struct tsm_err *err)
{
    (void)s;
    return error ? TSM_FAIL(err, TSM_EQUERY, tsm_reason_of_text(error), "%s", error) : TSM_OK;
}

#endif
