/*
 * query/exec/series/idle_fields.c: keeps fields in a binary heap, by the time of their next value.
 */
#include "query/exec/series/idle_fields.h"

#include "base/alloc.h"
#include "query/expr/heap.h"
#include "base/banned.h"

static bool is_earlier(const void *unused, const struct tsm_idle_field *a,
                       const struct tsm_idle_field *b)
{
    (void)unused;
    return a->until < b->until;
}

TSM_HEAP(idle_heap, struct tsm_idle_field, const void *, is_earlier)

void tsm_idle_fields_add(struct tsm_idle_fields *s, struct tsm_series_field *f)
{
    if (f->cursor.pos == f->cursor.n)
        return;
    int64_t until = f->cursor.t[f->cursor.pos];
    TSM_GROW(s->heap, s->n + 1, s->cap);
    s->heap[s->n] = (struct tsm_idle_field){until, f};
    idle_heap_up(NULL, s->heap, s->n++);
}

struct tsm_series_field *tsm_idle_fields_take(struct tsm_idle_fields *s)
{
    struct tsm_series_field *first = s->heap->field;
    s->heap[0] = s->heap[--s->n];
    idle_heap_down(NULL, s->heap, 0, s->n);
    return first;
}
