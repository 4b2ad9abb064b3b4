/* format/table.c: packing and checking the groups of a table. */
#include "format/table.h"

#include "base/alloc.h"
#include "base/banned.h"

/* ---- writing --------------------------------------------------------------------------------- */

static void put_le64(uint8_t *p, uint64_t v)
{
    v = htole64(v);
    memcpy(p, &v, sizeof v);
}

/* Makes the cells of a column as small as they get, and describes that. Returns their width. */
static unsigned pack_column(struct tsm_table_writer *t, size_t n, unsigned column,
                            uint8_t head[TSM_TABLE_COLUMN])
{
    int64_t base = INT64_MAX;
    for (size_t i = 0; i < n; i++)
        base = (int64_t)t->cells[i][column] < base ? (int64_t)t->cells[i][column] : base;
    unsigned power = 15, width = 0;
    uint64_t all = 0;
    for (size_t i = 0; i < n; i++) {
        uint64_t x = t->cells[i][column] -= (uint64_t)base;
        while (x && power && x % tsm_power10[power])
            power--;
        all |= x;
    }
    power = all ? power : 0;
    all = power ? 0 : all;
    for (size_t i = 0; power && i < n; i++)
        all |= t->cells[i][column] /= tsm_power10[power];
    for (; all; all >>= 8)
        width++;
    put_le64(head, (uint64_t)base);
    head[9] = (uint8_t)(power * 16 + width);
    return width;
}

static void end_group(struct tsm_table_writer *t, struct tsm_page_writer *to)
{
    size_t n = (t->rows - 1) % TSM_TABLE_GROUP + 1,
           size = TSM_TABLE_HEAD + (size_t)t->columns * TSM_TABLE_COLUMN, stride = 0;
    uint8_t *head = tsm_buf_room(&t->directory, size), at[TSM_TABLE_COLUMNS];
    t->directory.len += size;
    put_le64(head, (uint32_t)to->size);
    for (size_t c = 0; c < t->columns; c++) {
        uint8_t *column = head + TSM_TABLE_HEAD + c * TSM_TABLE_COLUMN;
        column[8] = at[c] = (uint8_t)stride;
        stride += pack_column(t, n, (unsigned)c, column);
    }
    head[4] = (uint8_t)stride;
    uint8_t rows[sizeof t->cells + 8];
    for (size_t i = 0; i < n; i++)
        for (size_t c = 0; c < t->columns; c++)
            put_le64(rows + i * stride + at[c], t->cells[i][c]);
    tsm_page_writer_add(to, rows, n * stride);
}

uint64_t *tsm_table_add(struct tsm_table_writer *t, struct tsm_page_writer *to)
{
    if (t->rows && t->rows % TSM_TABLE_GROUP == 0)
        end_group(t, to);
    t->rows++;
    return memset(tsm_table_last(t), 0, sizeof t->cells[0]);
}

uint32_t tsm_table_end(struct tsm_table_writer *t, struct tsm_page_writer *to)
{
    if (t->rows)
        end_group(t, to);
    uint32_t offset = (uint32_t)to->size;
    tsm_page_writer_add(to, t->directory.data, t->directory.len);
    tsm_buf_release(&t->directory);
    return offset;
}

/* ---- reading --------------------------------------------------------------------------------- */

bool tsm_table_open(struct tsm_table *t, const struct tsm_pages *p, uint32_t directory,
                    uint32_t rows, unsigned columns)
{
    size_t groups = ((size_t)rows + TSM_TABLE_GROUP - 1) / TSM_TABLE_GROUP,
           head = TSM_TABLE_HEAD + (size_t)columns * TSM_TABLE_COLUMN;
    if (directory > p->size || groups * head > p->size - directory)
        return false;
    *t = (struct tsm_table){p->data, p->data + directory, rows, head,
                            tsm_calloc(groups + 1, sizeof *t->seen)};
    return true;
}

void tsm_table_release(struct tsm_table *t)
{
    tsm_free((void *)t->seen);
    *t = (struct tsm_table){0};
}

bool tsm_table_check(const struct tsm_table *t, const struct tsm_pages *p, size_t group)
{
    const uint8_t *head = tsm_pages_view(p, (uint64_t)(t->directory - t->data) + group * t->head,
                                         t->head);
    if (!head)
        return false;
    size_t stride = 0, left = t->rows - group * TSM_TABLE_GROUP;
    for (const uint8_t *c = head + TSM_TABLE_HEAD; c < head + t->head; c += TSM_TABLE_COLUMN) {
        if (c[8] != stride || c[9] % 16 > 8)
            return false;
        stride += c[9] % 16;
    }
    return head[4] == stride &&
           tsm_pages_view(p, tsm_get_le32(head),
                          stride * (left < TSM_TABLE_GROUP ? left : TSM_TABLE_GROUP));
}
