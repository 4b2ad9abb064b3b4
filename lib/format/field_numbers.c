/* format/field_numbers.c: a map with copies of the names. */
#include "format/field_numbers.h"

#include "base/banned.h"

uint32_t tsm_field_number(struct tsm_field_numbers *f, struct tsm_str name)
{
    const uint64_t hash = tsm_hash(name);
    uint32_t number = tsm_map_get(&f->numbers, name, hash);
    if (number == TSM_MAP_NONE) {
        number = f->numbers.used;
        tsm_map_put(&f->numbers, tsm_arena_str(&f->names, name), hash, number);
    }
    return number;
}

void tsm_field_numbers_next_batch(struct tsm_field_numbers *f)
{
    memset(f->recent, 0, sizeof f->recent);
}

void tsm_field_numbers_release(struct tsm_field_numbers *f)
{
    tsm_map_release(&f->numbers);
    tsm_arena_release(&f->names);
    tsm_field_numbers_next_batch(f);
}
