/* query/exec/series/prefetch.c: one task for each field of each unit with evicted files. */
#include "query/exec/series/prefetch.h"

#include "base/alloc.h"
#include "base/parallel.h"
#include "base/banned.h"

enum { AT_ONCE = 32 }; /* tasks */

void tsm_prefetch_add(struct tsm_prefetch *p, struct tsm_prefetch_span span)
{
    if (!span.unit->evicted || span.from == span.to)
        return;
    if (!p->spans)
        p->spans = tsm_calloc(p->plan->nunits, sizeof *p->spans);
    struct tsm_prefetch_span *s = &p->spans[span.unit - p->plan->units];
    if (!s->unit)
        *s = span;
    s->from = span.from < s->from ? span.from : s->from;
    s->to = span.to > s->to ? span.to : s->to;
    s->tmin = span.tmin < s->tmin ? span.tmin : s->tmin;
    s->tmax = span.tmax > s->tmax ? span.tmax : s->tmax;
}

static int fetch_task(void *ctx, size_t number, unsigned thread, void **slot, struct tsm_err *err)
{
    const struct tsm_prefetch *p = ctx;
    size_t nfields = p->plan->nfields, field = number % nfields;
    const struct tsm_prefetch_span *s = &p->spans[number / nfields];
    struct tsm_ahead a = {
        .shard = s->unit->shard,
        .tmin = s->tmin,
        .tmax = s->tmax,
        .next = {&s->unit->keys[s->from * nfields + field], s->to - s->from, nfields},
    };
    (void)thread, (void)slot;
    int code = tsm_control_check(p->plan->control, 0, err);
    return code ? code : p->fetch(p->ctx, s, field, &a, err);
}

int tsm_prefetch_run(struct tsm_prefetch *p, struct tsm_err *err)
{
    size_t n = 0, series = 0;
    for (size_t i = 0; p->spans && i < p->plan->nunits; i++) {
        series += p->spans[i].to - p->spans[i].from;
        if (p->spans[i].unit)
            p->spans[n++] = p->spans[i];
    }
    struct tsm_parallel all = {
        .jobs = AT_ONCE, .tasks = n * p->plan->nfields, .ctx = p, .work = fetch_task};
    /* A single series is left to its scan, which also reads ahead for the next waves. */
    int code = series > 1 ? tsm_parallel_run(&all, err) : TSM_OK;
    tsm_free(p->spans);
    p->spans = NULL;
    return code;
}
