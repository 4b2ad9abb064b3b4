/* query/exec/series/idle_fields.h: fields of a series that rows can ignore until their next value. */
#ifndef TSM_QUERY_IDLE_FIELDS_H
#define TSM_QUERY_IDLE_FIELDS_H

#include "query/exec/series/series_field.h"

struct tsm_idle_field {
    int64_t until;
    struct tsm_series_field *field;
};

struct tsm_idle_fields { /* zero it at first, and free `heap` */
    struct tsm_idle_field *heap;
    size_t n, cap;
};

/* After a seek: sets f aside until the time at its cursor, or for good if it has no more values. */
void tsm_idle_fields_add(struct tsm_idle_fields *s, struct tsm_series_field *f);
/* Removes the field that is due first. There must be one. */
struct tsm_series_field *tsm_idle_fields_take(struct tsm_idle_fields *s);

static inline bool tsm_idle_fields_due(const struct tsm_idle_fields *s, int64_t t)
{
    return s->n && s->heap->until <= t;
}

#endif
