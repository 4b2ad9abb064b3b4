/* cluster/rejection.c: what a write remembers of its rejected points, before the log or after. */
#include "base/alloc.h"
#include "cluster/data_node_impl.h"
#include "base/banned.h"

uint32_t tsm_write_find_point(const struct tsm_points *all, uint32_t line)
{
    size_t from = 0, to = all->n;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        if (all->points[middle].line < line)
            from = middle + 1;
        else
            to = middle;
    }
    return (uint32_t)from + 1;
}

void tsm_write_reject(struct tsm_write *w, uint32_t line, struct tsm_str text, const char *cause)
{
    if (strcmp(cause, TSM_EXPIRED) == 0) {
        w->expired++;
    } else {
        w->rejected++;
        if (!w->cause)
            w->cause = tsm_strdup(cause);
    }
    if (w->id.sender) {
        struct tsm_str said = tsm_str_of(cause);
        if (w->nlist && tsm_str_eq(w->list[w->nlist - 1].cause, said))
            said = w->list[w->nlist - 1].cause;
        else
            said = tsm_arena_str(&w->causes, said);
        TSM_GROW(w->list, w->nlist + 1, w->caplist);
        w->list[w->nlist++] = (struct tsm_rejected){tsm_write_find_point(&w->owned, line), said};
    }
    if (w->reject)
        w->reject(w->reject_ctx, line, text, cause);
}
