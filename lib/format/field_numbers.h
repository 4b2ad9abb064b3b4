/* format/field_numbers.h: numbers the names of fields from 0, in the order in which they come. */
#ifndef TSM_FORMAT_FIELD_NUMBERS_H
#define TSM_FORMAT_FIELD_NUMBERS_H

#include "base/arena.h"
#include "base/map.h"

/* A zeroed one is ready. */
struct tsm_field_numbers {
    struct tsm_map numbers;
    struct tsm_arena names;
    struct tsm_field_address {
        const char *p;
        uint32_t n, number;
    } recent[256];
};

uint32_t tsm_field_number(struct tsm_field_numbers *f, struct tsm_str name);

/* The same by the name's address, which the points of a batch mostly share. Call
 * tsm_field_numbers_next_batch() before the memory of any such name is reused. */
static inline uint32_t tsm_field_number_in_batch(struct tsm_field_numbers *f, struct tsm_str name)
{
    struct tsm_field_address *a =
        &f->recent[(uintptr_t)name.p * UINT64_C(0x9e3779b97f4a7c15) >> 56];
    if (a->p != name.p || a->n != name.n)
        *a = (struct tsm_field_address){name.p, (uint32_t)name.n, tsm_field_number(f, name)};
    return a->number;
}

void tsm_field_numbers_next_batch(struct tsm_field_numbers *f);
void tsm_field_numbers_release(struct tsm_field_numbers *f);

#endif
