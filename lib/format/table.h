/*
 * format/table.h: a table of 64-bit numbers that is small, and read in any order.
 *
 * Rows come in groups of 64. In a group each column has a base, a power of ten and a width of 0 to
 * 8 bytes: a cell is base + power * its bytes. So a column that is the same in all rows takes no
 * room. The directory has a head for each group. The bytes are specified in docs/format/dense.md.
 */
#ifndef TSM_FORMAT_TABLE_H
#define TSM_FORMAT_TABLE_H

#include "base/bytes.h"
#include "base/power10.h"
#include "format/pages.h"

enum {
    TSM_TABLE_GROUP = 64,
    TSM_TABLE_COLUMNS = 8, /* at the most */
    TSM_TABLE_HEAD = 5,    /* bytes of a head, … */
    TSM_TABLE_COLUMN = 10, /* … and for each column */
};

/* ---- writing ---- */

/* A zeroed struct with `columns` set is empty. */
struct tsm_table_writer {
    unsigned columns;
    uint32_t rows;
    uint64_t cells[TSM_TABLE_GROUP][TSM_TABLE_COLUMNS]; /* of the last group */
    struct tsm_buf directory;
};

/* A new row of zeros. The caller may change it until the next one is added. */
uint64_t *tsm_table_add(struct tsm_table_writer *t, struct tsm_page_writer *to);
static inline uint64_t *tsm_table_last(struct tsm_table_writer *t)
{
    return t->cells[(t->rows - 1) % TSM_TABLE_GROUP];
}
/* Writes the last group and the directory, whose offset it returns. */
uint32_t tsm_table_end(struct tsm_table_writer *t, struct tsm_page_writer *to);

/* ---- reading ---- */

struct tsm_table {
    const uint8_t *data, *directory;
    size_t rows, head;     /* head: bytes of one */
    _Atomic uint8_t *seen; /* for each group: its user has checked it */
};

/* False: the directory is not within the pages. 8 bytes behind them must be readable. */
bool tsm_table_open(struct tsm_table *t, const struct tsm_pages *p, uint32_t directory,
                    uint32_t rows, unsigned columns);
void tsm_table_release(struct tsm_table *t);
/* Whether the rows of a group are there and match their checksums. Only then they may be read. */
bool tsm_table_check(const struct tsm_table *t, const struct tsm_pages *p, size_t group);

struct tsm_table_row {
    const uint8_t *columns, *cells;
};

static inline struct tsm_table_row tsm_table_row(const struct tsm_table *t, size_t row)
{
    row = row < t->rows ? row : 0; /* the number may come from a page that has failed */
    const uint8_t *head = t->directory + row / TSM_TABLE_GROUP * t->head;
    return (struct tsm_table_row){head + TSM_TABLE_HEAD,
                                  t->data + tsm_get_le32(head) + row % TSM_TABLE_GROUP * head[4]};
}

static inline uint64_t tsm_table_cell(struct tsm_table_row row, size_t column)
{
    static const uint64_t masks[16] = {0,          0xff,         0xffff,         0xffffff,
                                       0xffffffff, 0xffffffffff, 0xffffffffffff, 0xffffffffffffff,
                                       UINT64_MAX};
    const uint8_t *c = row.columns + column * TSM_TABLE_COLUMN;
    return tsm_get_le64(c) +
           (tsm_get_le64(row.cells + c[8]) & masks[c[9] % 16]) * tsm_power10[c[9] / 16];
}

#endif
