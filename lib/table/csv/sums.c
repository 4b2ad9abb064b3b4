/* table/csv/sums.c: detects a last row of totals that has a time, and so can be recognized only by
 * its numbers. The row is skipped only if it would also overwrite the first or the previous row. */
#include <math.h>

#include "table/columns/number.h"
#include "table/table.h"
#include "base/banned.h"

enum { TERMS = 5 }; /* fewer may add up by chance */

struct sum {
    double total, largest;
    size_t terms; /* that are not 0 */
};

static bool read_number(struct tsm_str cell, char mark, double *v)
{
    struct tsm_csv_plain plain;
    return tsm_csv_plain(tsm_csv_trim(cell), mark, &plain) &&
           tsm_parse_float(tsm_str(plain.text, plain.n), v);
}

/* Takes the last line that is not empty off the text. */
static struct tsm_str take_last_line(struct tsm_str *text)
{
    const size_t n = text->n;
    while (text->n && (text->p[text->n - 1] == '\n' || text->p[text->n - 1] == '\r'))
        text->n--;
    while (text->n && text->p[text->n - 1] != '\n')
        text->n--;
    return tsm_str(text->p + text->n, n - text->n);
}

/* Whether the first of the rows has the time and the labels of `last`. */
static bool replaces(const struct tsm_csv_scan *last, struct tsm_str rows)
{
    struct tsm_csv_scan s;
    tsm_csv_scan_begin(&s, last->table, rows, last->arena);
    bool same = tsm_csv_scan_next(&s) == TSM_CSV_ROW && s.time == last->time;
    for (size_t i = 0; same && i < s.table->ncolumns; i++) {
        struct tsm_str cell = tsm_csv_trim(last->cells[i]);
        same = tsm_str_eq(s.cells[i], last->cells[i]) || tsm_csv_number_form(cell) ||
               tsm_csv_time_form(cell, NULL) >= TSM_CSV_DATE;
    }
    tsm_csv_scan_end(&s);
    return same;
}

static void add_up(const struct tsm_csv_scan *last, struct tsm_str rows, char mark,
                   struct sum *sums)
{
    struct tsm_csv_scan s;
    double v;
    tsm_csv_scan_begin(&s, last->table, rows, last->arena);
    for (enum tsm_csv_step step; (step = tsm_csv_scan_next(&s)) && step != TSM_CSV_HEADER;) {
        for (size_t i = 0; step == TSM_CSV_ROW && i < s.table->ncolumns; i++) {
            if (!read_number(s.cells[i], mark, &v))
                continue;
            sums[i].total += v;
            sums[i].largest = fmax(sums[i].largest, fabs(v));
            sums[i].terms += v != 0;
        }
    }
    tsm_csv_scan_end(&s);
}

/* The terms may have been rounded after they were added. */
static bool has_sums(const struct tsm_csv_scan *last, struct tsm_str rows, char mark)
{
    const struct tsm_csv_table *t = last->table;
    struct sum *sums = tsm_arena_calloc(last->arena, t->ncolumns * sizeof *sums);
    bool proven = false;
    double v;
    add_up(last, rows, mark, sums);
    for (size_t i = 0; i < t->ncolumns; i++) {
        if (t->columns[i].role == TSM_CSV_TIME ||
            !tsm_csv_number_form(tsm_csv_trim(last->cells[i])))
            continue;
        if (!read_number(last->cells[i], mark, &v) || fabs(v - sums[i].total) > fabs(v) / 1000)
            return false;
        proven |= sums[i].terms >= TERMS && fabs(v) > 2 * sums[i].largest;
    }
    return proven;
}

void tsm_csv_find_sums(const struct tsm_csv *csv, struct tsm_csv_table *t, struct tsm_str rows)
{
    struct tsm_arena arena = {0};
    struct tsm_csv_scan last;
    if (!rows.n || csv->table || t->maker || csv->opt->duplicates || t->skips < TSM_CSV_NOTE)
        return;
    tsm_csv_scan_begin(&last, t, take_last_line(&rows), &arena);
    struct tsm_str above = rows;
    if (tsm_csv_scan_next(&last) == TSM_CSV_ROW && last.time_text.n &&
        (replaces(&last, rows) || replaces(&last, take_last_line(&above))) &&
        (has_sums(&last, rows, '.') || has_sums(&last, rows, ',')))
        t->sums = tsm_arena_str(&t->arena, last.record);
    tsm_csv_scan_end(&last);
    tsm_arena_release(&arena);
}
