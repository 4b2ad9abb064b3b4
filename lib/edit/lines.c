/* edit/lines.c: parses a few batches ahead in parallel, and reuses their buffers. */
#include "edit/lines.h"

#include "base/alloc.h"
#include "base/parallel.h"
#include "base/banned.h"

enum { BATCH_BYTES = 128 << 10, AHEAD = 6, BATCHES = AHEAD + 2 };

struct parser {
    struct tsm_line_options opt;
    struct tsm_str *texts;
    struct tsm_points batches[BATCHES];
    tsm_edit_points_fn *take;
    void *ctx;
};

size_t tsm_edit_batch_length(struct tsm_str lines, size_t most)
{
    for (; most < lines.n; most *= 2) {
        size_t n = tsm_line_records(tsm_str(lines.p, most));
        if (n)
            return n;
    }
    return lines.n;
}

void tsm_edit_reject(void *first, uint32_t line, struct tsm_str text, const char *cause)
{
    (void)line, (void)text;
    if (((struct tsm_err *)first)->code == TSM_OK)
        tsm_err_set(first, TSM_EQUERY, "%s", cause);
}

static int parse_batch(void *parser, size_t task, unsigned thread, void **slot, struct tsm_err *err)
{
    struct parser *p = parser;
    struct tsm_points points = p->batches[task % BATCHES]; /* neighbours share a cache line */
    struct tsm_err bad = {0};
    (void)thread, (void)slot;
    tsm_points_reset(&points);
    if (!tsm_line_parse(p->texts[task], &p->opt, &points, tsm_edit_reject, &bad))
        tsm_err_set(&bad, TSM_ELIMIT, "these points need too much memory");
    p->batches[task % BATCHES] = points;
    return bad.code ? tsm_err_set(err, bad.code, "%s", bad.msg) : TSM_OK;
}

static int give_batch(void *parser, size_t task, void *slot, struct tsm_err *err)
{
    struct parser *p = parser;
    (void)slot;
    return p->take(p->ctx, &p->batches[task % BATCHES], err);
}

int tsm_edit_parse(struct tsm_str lines, int64_t now, unsigned jobs, tsm_edit_points_fn *take,
                   void *ctx, struct tsm_err *err)
{
    struct parser p = {.opt = {.unit = 1, .now = now}, .take = take, .ctx = ctx};
    struct tsm_parallel run = {jobs ? jobs : 1, 0, AHEAD, &p, parse_batch, give_batch, NULL};
    for (size_t cap = 0, n; lines.n; lines = tsm_str(lines.p + n, lines.n - n)) {
        n = tsm_edit_batch_length(lines, BATCH_BYTES);
        TSM_GROW(p.texts, run.tasks + 1, cap);
        p.texts[run.tasks++] = tsm_str(lines.p, n);
    }
    int rc = tsm_parallel_run(&run, err);
    for (size_t i = 0; i < BATCHES; i++)
        tsm_points_release(&p.batches[i]);
    tsm_free(p.texts);
    return rc;
}
