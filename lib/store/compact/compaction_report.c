/* store/compact/compaction_report.c: how a compaction ended, as text. */
#include "store/compact/compaction_report.h"

#include <inttypes.h>
#include <string.h>

#include "base/num.h"
#include "base/banned.h"

enum { FIGURES = sizeof(struct tsm_compaction_figures) / sizeof(uint64_t) };

static const struct {
    const char *word;
    int code;
} results[] = {
    {"done", TSM_OK},       {"locked", TSM_ELOCKED},   {"outdated", TSM_ENOTFOUND},
    {"full", TSM_ENOSPC},   {"damaged", TSM_ECORRUPT}, {"forbidden", TSM_EPARSE},
    {"stopped", TSM_ESTOP}, {"failed", TSM_EIO},
};
enum { RESULTS = sizeof results / sizeof *results };

void tsm_compaction_figures_add(struct tsm_compaction_figures *to,
                                const struct tsm_compaction_figures *from)
{
    uint64_t sums[FIGURES], numbers[FIGURES];
    memcpy(sums, to, sizeof sums);
    memcpy(numbers, from, sizeof numbers);
    for (size_t i = 0; i < FIGURES; i++)
        sums[i] += numbers[i];
    memcpy(to, sums, sizeof sums);
}

void tsm_compaction_report(struct tsm_buf *out, int code, const char *message,
                           const struct tsm_compaction_figures *f)
{
    uint64_t numbers[FIGURES];
    size_t i = 0;
    while (i < RESULTS - 1 && results[i].code != code)
        i++;
    tsm_buf_puts(out, results[i].word);
    memcpy(numbers, f, sizeof numbers);
    for (i = 0; i < FIGURES; i++)
        tsm_buf_printf(out, " %" PRIu64, numbers[i]);
    tsm_buf_printf(out, "\n%s", message ? message : "");
}

/* The next word of the first line. */
static struct tsm_str take_word(struct tsm_str *line)
{
    const char *space = memchr(line->p, ' ', line->n);
    size_t n = space ? (size_t)(space - line->p) : line->n, step = space ? n + 1 : n;
    struct tsm_str word = tsm_str(line->p, n);
    *line = tsm_str(line->p + step, line->n - step);
    return word;
}

int tsm_compaction_report_read(struct tsm_str text, struct tsm_compaction_figures *f,
                               struct tsm_err *err)
{
    const char *end = text.n ? memchr(text.p, '\n', text.n) : NULL;
    uint64_t numbers[FIGURES], v;
    if (!end)
        return tsm_err_set(err, TSM_EIO, "the daemon gives no report of a compaction");
    struct tsm_str line = tsm_str(text.p, (size_t)(end - text.p)), word = take_word(&line);
    size_t i = 0;
    while (i < RESULTS && !tsm_str_eq(word, tsm_str_of(results[i].word)))
        i++;
    memcpy(numbers, f, sizeof numbers);
    for (size_t k = 0; k < FIGURES && line.n; k++)
        numbers[k] += tsm_parse_uint(take_word(&line), &v) ? v : 0;
    memcpy(f, numbers, sizeof numbers);
    if (i == RESULTS)
        return tsm_err_set(err, TSM_EIO, "the daemon gives no report of a compaction");
    if (results[i].code == TSM_OK)
        return TSM_OK;
    return tsm_err_set(err, results[i].code, "%.*s", (int)(text.p + text.n - end - 1), end + 1);
}
