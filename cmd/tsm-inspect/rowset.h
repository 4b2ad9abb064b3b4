/*
 * tsm-inspect/rowset.h: builds the rows of a list cell by cell. This is for lists that are not the
 * answer of a query.
 *
 * Give a cell for each column in turn, then call tsm_rowset_next(). Texts are copied.
 */
#ifndef TSM_CMD_INSPECT_ROWSET_H
#define TSM_CMD_INSPECT_ROWSET_H

#include "base/arena.h"
#include "query/context/sink.h"

enum { TSM_ROWSET_COLUMNS = 16 };

struct tsm_rowset {
    struct tsm_sink *sink;
    struct tsm_series_head head;
    struct tsm_column_head names[TSM_ROWSET_COLUMNS];
    struct tsm_cells cells[TSM_ROWSET_COLUMNS];
    void *data[TSM_ROWSET_COLUMNS]; /* what cells point to */
    size_t n;                       /* rows collected */
    size_t column;                  /* where the next cell goes */
    struct tsm_arena arena;
};

/* columns: names with the types of their cells: "key:s values:i bytes:f first:t" (string, integer,
 * float, time). several: more lists with the same columns may follow, under other names. */
int tsm_rowset_begin(struct tsm_rowset *r, struct tsm_sink *sink, struct tsm_str name, bool several,
                     const char *columns, struct tsm_err *err);
void tsm_rowset_text(struct tsm_rowset *r, struct tsm_str s);
void tsm_rowset_int(struct tsm_rowset *r, int64_t v); /* also for a time */
void tsm_rowset_float(struct tsm_rowset *r, double v);
int tsm_rowset_next(struct tsm_rowset *r, struct tsm_err *err);
/* Sends the last rows, ends the list and frees the memory. After an error call this, too, with the
 * error's code. */
int tsm_rowset_end(struct tsm_rowset *r, int code, struct tsm_err *err);

#endif
