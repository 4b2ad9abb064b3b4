/* csv/known.c: a map from measurement and name. The empty name says that it was asked for. */
#include "csv/known.h"

#include "base/alloc.h"
#include "base/banned.h"

enum { SINGLE_QUESTIONS = 8 }; /* after so many, one question is asked for all measurements */

static uint32_t find(struct tsm_csv_known *k, struct tsm_str measurement, struct tsm_str name)
{
    tsm_buf_reset(&k->key);
    tsm_buf_add(&k->key, &measurement.n, sizeof measurement.n);
    tsm_buf_str(&k->key, measurement);
    tsm_buf_str(&k->key, name);
    return tsm_map_get(&k->places, tsm_buf_view(&k->key), tsm_hash(tsm_buf_view(&k->key)));
}

void tsm_csv_known_add(struct tsm_csv_known *k, struct tsm_str measurement, struct tsm_str name,
                       unsigned bits)
{
    uint32_t at = find(k, measurement, name);
    if (at == TSM_MAP_NONE) {
        struct tsm_str key = tsm_arena_str(&k->keys, tsm_buf_view(&k->key));
        at = (uint32_t)k->n++;
        TSM_GROW(k->names, k->n, k->cap);
        k->names[at] = (struct tsm_csv_name){0};
        tsm_map_put(&k->places, key, tsm_hash(key), at);
    }
    k->names[at].bits |= bits;
}

unsigned tsm_csv_known_get(struct tsm_csv_known *k, struct tsm_str measurement, struct tsm_str name)
{
    if (k->ask && measurement.n && k->questions <= SINGLE_QUESTIONS &&
        find(k, measurement, TSM_STR("")) == TSM_MAP_NONE) {
        k->ask(k->ctx, k->questions++ < SINGLE_QUESTIONS ? measurement : TSM_STR(""), k);
        tsm_csv_known_add(k, measurement, TSM_STR(""), 0);
    }
    uint32_t at = find(k, measurement, name);
    return at == TSM_MAP_NONE ? 0 : k->names[at].bits;
}

struct tsm_str tsm_csv_known_unit(struct tsm_csv_known *k, struct tsm_str measurement,
                                  struct tsm_str name, struct tsm_str unit)
{
    tsm_csv_known_add(k, measurement, name, 0);
    struct tsm_csv_name *known = &k->names[find(k, measurement, name)];
    if (!known->unit.n)
        known->unit = tsm_arena_str(&k->keys, unit);
    return known->unit;
}

void tsm_csv_known_release(struct tsm_csv_known *k)
{
    tsm_map_release(&k->places);
    tsm_free(k->names);
    tsm_buf_release(&k->key);
    tsm_arena_release(&k->keys);
    *k = (struct tsm_csv_known){.ask = k->ask, .ctx = k->ctx};
}
