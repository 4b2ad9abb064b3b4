/*
 * result/json_row.h: rows as JSON arrays without spaces. Where the rows of many series alternate,
 * their times and tags repeat, so those texts are kept.
 */
#ifndef TSM_RESULT_JSON_ROW_H
#define TSM_RESULT_JSON_ROW_H

#include "result/cell_text.h"

struct tsm_json_tags;

/* A zeroed struct is ready. */
struct tsm_json_rows {
    const struct tsm_cells *columns; /* of the batch */
    size_t n, rows;
    size_t from, to; /* the columns whose texts are kept; from == to: none */
    uint64_t count;  /* rows of the series so far */
    uint64_t stamp;  /* of the texts that are valid */
    struct tsm_json_tags *tags;
    int64_t time; /* of the last row, */
    char time_text[TSM_NUM_MAX + 4];
    size_t time_len; /* unless this is 0 */
};

/* Call these before a series, and before each batch of its rows. */
void tsm_json_rows_series(struct tsm_json_rows *r);
void tsm_json_rows_batch(struct tsm_json_rows *r, const struct tsm_rows *rows, size_t ncolumns);
/* Appends a row of a batch that has columns. */
void tsm_json_row(struct tsm_json_rows *r, struct tsm_time_text *t, struct tsm_buf *out,
                  size_t row);
void tsm_json_rows_release(struct tsm_json_rows *r);

#endif
