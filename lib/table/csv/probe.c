/* table/csv/probe.c: reads rows beyond the sample, because the sample of a file that is sorted by
 * series may contain only the first series. To bound the cost, a large file is read in windows that
 * are spread over it. */
#include <errno.h>
#include <unistd.h>

#include "base/alloc.h"
#include "table/series/series.h"
#include "base/banned.h"

enum { WINDOW = 32 << 10, WINDOWS = 512, GLANCES = 16 };

struct probe {
    const struct tsm_csv_rest *file;
    const struct tsm_csv_table *t;
    char *window;
    int error;
};

/* The whole lines of window i of n. The last one ends with the file. The gaps are uneven, as even
 * ones could fall on different times in all series. */
static struct tsm_str read_window(struct probe *p, uint64_t i, uint64_t n)
{
    const uint64_t from = p->file->from - 1, size = p->file->size - from, step = size / n;
    uint64_t at = i * step + (step > WINDOW ? tsm_csv_mix(0, i) % (step - WINDOW) : 0);
    size_t want = step < WINDOW ? (size_t)step : WINDOW;
    ssize_t got = pread(p->file->fd, p->window, want,
                        (off_t)(from + (i + 1 < n ? at : size - want)));
    p->error = got < 0 ? errno : p->error;
    const char *first = got > 0 ? memchr(p->window, '\n', (size_t)got) : NULL;
    const char *last = first ? memrchr(p->window, '\n', (size_t)got) : NULL;
    return last ? tsm_str(first + 1, (size_t)(last - first)) : TSM_STR("");
}

static bool seems_ordered(struct probe *p, int64_t first, int64_t last)
{
    bool rises = last > first, falls = last < first;
    struct tsm_arena arena = {0};
    for (unsigned i = 0; i < GLANCES; i++) {
        struct tsm_csv_scan s;
        struct tsm_str text = read_window(p, i, GLANCES);
        const char *end = text.n ? memrchr(text.p, '\n', text.n - 1) : NULL;
        size_t skipped = end ? (size_t)(end + 1 - text.p) : 0;
        tsm_csv_scan_begin(&s, p->t, tsm_str(text.p + skipped, text.n - skipped), &arena);
        if (tsm_csv_scan_next(&s) == TSM_CSV_ROW) {
            rises |= s.time > last;
            falls |= s.time < last;
            last = s.time;
        }
        tsm_csv_scan_end(&s);
    }
    tsm_arena_release(&arena);
    return !rises || !falls;
}

/* Takes the rows of one time in `every`, and those of the time `first`. False: the table ends. */
static bool take_rows(const struct probe *p, struct tsm_str text, uint64_t every, int64_t first,
                      struct tsm_buf *rows)
{
    struct tsm_arena arena = {0};
    struct tsm_csv_scan s;
    enum tsm_csv_step step;
    tsm_csv_scan_begin(&s, p->t, text, &arena);
    while ((step = tsm_csv_scan_next(&s)) && step != TSM_CSV_HEADER) {
        if (step != TSM_CSV_ROW || (s.time != first && tsm_csv_mix(0, (uint64_t)s.time) % every))
            continue;
        tsm_buf_str(rows, s.record);
        tsm_buf_byte(rows, '\n');
    }
    tsm_csv_scan_end(&s);
    tsm_arena_release(&arena);
    return step != TSM_CSV_HEADER;
}

int tsm_csv_probe(const struct tsm_csv *csv, const struct tsm_csv_table *t, int64_t first,
                  int64_t last, struct tsm_buf *rows, struct tsm_err *err)
{
    struct probe p = {.file = &csv->context.rest, .t = t, .window = tsm_alloc(WINDOW)};
    const size_t most = rows->len + csv->sample.len;
    uint64_t n = (p.file->size - p.file->from) / WINDOW + 1;
    n = seems_ordered(&p, first, last) ? 0 : n < WINDOWS ? n : WINDOWS;
    const uint64_t every = 2 * n * WINDOW / (csv->sample.len + 1) + 1;
    for (uint64_t i = 0; i < n && rows->len < most && !p.error; i++)
        if (!take_rows(&p, read_window(&p, i, n), every, first, rows))
            break;
    tsm_free(p.window);
    return p.error ? tsm_err_sys(err, p.error, "read") : TSM_OK;
}
