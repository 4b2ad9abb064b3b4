/* query/exec/idle_fields.c: a binary heap of fields, by the time of their next value. */
#include "query/exec/idle_fields.h"

#include "base/alloc.h"
#include "base/banned.h"

void tsm_idle_fields_add(struct tsm_idle_fields *s, struct tsm_series_field *f)
{
    if (f->cursor.pos == f->cursor.n)
        return;
    int64_t until = f->cursor.t[f->cursor.pos];
    TSM_GROW(s->heap, s->n + 1, s->cap);
    size_t i = s->n++;
    for (; i && s->heap[(i - 1) / 2].until > until; i = (i - 1) / 2)
        s->heap[i] = s->heap[(i - 1) / 2];
    s->heap[i] = (struct tsm_idle_field){until, f};
}

struct tsm_series_field *tsm_idle_fields_take(struct tsm_idle_fields *s)
{
    struct tsm_series_field *first = s->heap->field;
    struct tsm_idle_field last = s->heap[--s->n];
    size_t i = 0;
    for (size_t child = 1; child < s->n; i = child, child = 2 * i + 1) {
        child += child + 1 < s->n && s->heap[child + 1].until < s->heap[child].until;
        if (last.until <= s->heap[child].until)
            break;
        s->heap[i] = s->heap[child];
    }
    s->heap[i] = last;
    return first;
}
