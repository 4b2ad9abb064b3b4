/*
 * query/exec/series/idle_fields.h: queues the fields that a reader can skip until their next value.
 */
#ifndef TSM_QUERY_IDLE_FIELDS_H
#define TSM_QUERY_IDLE_FIELDS_H

#include "query/exec/series/series_field.h"

struct tsm_idle_field {
    int64_t until;
    struct tsm_series_field *field;
};

struct tsm_idle_fields { /* zero it before use, and free `heap` afterwards */
    struct tsm_idle_field *heap;
    size_t n, cap;
};

/* Queues the field reader f, after a seek, by the time of its next value, unless it has none. */
void tsm_idle_fields_add(struct tsm_idle_fields *s, struct tsm_series_field *f);
/* Removes and returns the field whose next value is earliest. The queue must not be empty. */
struct tsm_series_field *tsm_idle_fields_take(struct tsm_idle_fields *s);

static inline bool tsm_idle_fields_due(const struct tsm_idle_fields *s, int64_t t)
{
    return s->n && s->heap->until <= t;
}

#endif
