/* edit/chunk.h: the values of some series and times of one shard, before and after an edit. */
#ifndef TSM_EDIT_CHUNK_H
#define TSM_EDIT_CHUNK_H

#include "base/names.h"
#include "query/context/sink.h"

enum tsm_edit_side { TSM_BEFORE, TSM_AFTER };

struct tsm_edit_cell {
    int64_t time;
    union {
        uint64_t bits; /* the bits of a number or a boolean */
        const struct tsm_str *text;
    };
};

struct tsm_edit_run {
    struct tsm_edit_cell *cells; /* the values, sorted by time */
    size_t n, cap;               /* If cap is 0, the array is borrowed and must not be freed. */
    enum tsm_type type;
    uint8_t *marks; /* flags for each cell, in the chunk's arena; or NULL */
};

struct tsm_edit_column {
    struct tsm_edit_column *next;
    struct tsm_edit_column *target; /* the column that the values move to, or NULL */
    /* For field-to-tag, the column that each old value moves to. */
    struct tsm_edit_column **targets;
    struct tsm_str field;
    struct tsm_edit_run side[2];
};

struct tsm_edit_series {
    struct tsm_str key; /* the series key, escaped as in line protocol */
    struct tsm_series names;
    struct tsm_edit_column *first, *last;
    unsigned kind; /* the id that, with a field name, is the hash key of a column of this series */
    size_t stored; /* the number of this series' values found by the last read of the database */
};

/* A zeroed chunk is empty. A chunk copies all strings that are added to it. */
struct tsm_edit_chunk {
    struct tsm_arena arena;
    struct tsm_name_set keys, fields;
    struct tsm_edit_series **series;  /* the series, in the order of `keys` */
    struct tsm_edit_column **columns; /* the columns, in the order of `fields` */
    size_t capseries, capcolumns;
};

void tsm_edit_chunk_release(struct tsm_edit_chunk *c); /* The chunk can be reused. */

/* These two functions return NULL if the chunk lacks the series or column. */
struct tsm_edit_series *tsm_edit_series_find(const struct tsm_edit_chunk *c, struct tsm_str key);
struct tsm_edit_column *tsm_edit_column_find(const struct tsm_edit_chunk *c,
                                             const struct tsm_edit_series *s, struct tsm_str field);
/* These two functions find or add a series or column. An invalid series key gives NULL. */
struct tsm_edit_series *tsm_edit_series_add(struct tsm_edit_chunk *c, struct tsm_str key);
struct tsm_edit_column *tsm_edit_column_add(struct tsm_edit_chunk *c, struct tsm_edit_series *s,
                                            struct tsm_str field);

/* Makes room for `more` further values in r. A borrowed array of values is copied first. */
void tsm_edit_run_reserve(struct tsm_edit_run *r, size_t more);
void tsm_edit_run_add(struct tsm_edit_chunk *c, struct tsm_edit_run *r, int64_t time,
                      enum tsm_type type, union tsm_value v);

/* Returns the index of the first cell at or after `time`, or r->n. */
size_t tsm_edit_run_find(const struct tsm_edit_run *r, int64_t time);
/* Advances *at to the first cell at or after `time`. Returns true if the cell is at `time`. */
static inline bool tsm_edit_seek(const struct tsm_edit_run *r, size_t *at, int64_t time)
{
    while (*at < r->n && r->cells[*at].time < time)
        ++*at;
    return *at < r->n && r->cells[*at].time == time;
}

static inline union tsm_value tsm_edit_value(const struct tsm_edit_run *r, size_t i)
{
    if (r->type == TSM_STRING)
        return (union tsm_value){.s = *r->cells[i].text};
    return r->type == TSM_BOOLEAN ? (union tsm_value){.b = r->cells[i].bits}
                                  : (union tsm_value){.u = r->cells[i].bits};
}

static inline union tsm_value tsm_edit_row_value(const struct tsm_cells *c, size_t row)
{
    union tsm_value v;
    if (c->type == TSM_STRING)
        v.s = c->v.s[row];
    else if (c->type == TSM_BOOLEAN)
        v.b = c->v.b[row];
    else
        memcpy(&v.u, c->v.u + row, sizeof v.u);
    return v;
}

static inline bool tsm_edit_equals(const struct tsm_edit_run *r, size_t i, enum tsm_type type,
                                   union tsm_value v)
{
    if (r->type != type)
        return false;
    return type == TSM_STRING ? tsm_str_eq(*r->cells[i].text, v.s)
                              : r->cells[i].bits == (type == TSM_BOOLEAN ? v.b : v.u);
}

struct tsm_edit_lines {
    enum tsm_edit_side side;
    uint8_t mark;  /* Only cells with this flag are printed; 0 prints all. */
    unsigned jobs; /* the number of threads, at least 1 */
    /* Unless sign is NULL, only a few sample lines are printed, with sign as their prefix. */
    const char *sign;
};

/* Returns TSM_EQUERY if line protocol cannot express some value of the chunk. */
int tsm_edit_chunk_check(const struct tsm_edit_chunk *c, struct tsm_err *err);
int tsm_edit_chunk_print(const struct tsm_edit_chunk *c, struct tsm_edit_lines l,
                         struct tsm_buf *out, struct tsm_err *err);
/* Parses line protocol into c's old values (TSM_BEFORE). Returns TSM_ECORRUPT for a bad line. */
int tsm_edit_chunk_parse(struct tsm_edit_chunk *c, struct tsm_str lines, unsigned jobs,
                         struct tsm_err *err);

#endif
