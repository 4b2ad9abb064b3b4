/* table/columns/known.c: a map from measurement and name. The empty name stands for the
 * measurement. */
#include "table/columns/known.h"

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

struct tsm_csv_name *tsm_csv_known_name(struct tsm_csv_known *k, struct tsm_str measurement,
                                        struct tsm_str name)
{
    uint32_t at = find(k, measurement, name);
    if (at == TSM_MAP_NONE) {
        struct tsm_str key = tsm_arena_str(&k->keys, tsm_buf_view(&k->key));
        at = (uint32_t)k->n++;
        TSM_GROW(k->names, k->n, k->cap);
        k->names[at] = (struct tsm_csv_name){0};
        tsm_map_put(&k->places, key, tsm_hash(key), at);
    }
    return &k->names[at];
}

void tsm_csv_known_add(struct tsm_csv_known *k, struct tsm_str measurement, struct tsm_str name,
                       unsigned bits)
{
    tsm_csv_known_name(k, measurement, name)->bits |= bits;
    if (k->asking)
        tsm_csv_known_name(k, measurement, TSM_STR(""))->stored = true;
}

struct tsm_csv_period *tsm_csv_known_period(struct tsm_csv_known *k, struct tsm_str measurement)
{
    return &tsm_csv_known_name(k, measurement, TSM_STR(""))->period;
}

void tsm_csv_known_rows(struct tsm_csv_known *k, const struct tsm_csv_request *request,
                        struct tsm_points *rows)
{
    struct tsm_csv_name *m = tsm_csv_known_name(k, request->measurement, TSM_STR(""));
    m->stored |= request->flush;
    if (!k->fetch || k->unreadable || (!m->stored && (m->asked || k->questions > SINGLE_QUESTIONS)))
        return;
    k->unreadable = !k->fetch(k->ctx, request, rows);
    if (k->unreadable)
        rows->n = 0;
}

unsigned tsm_csv_known_get(struct tsm_csv_known *k, struct tsm_str measurement, struct tsm_str name)
{
    if (k->ask && measurement.n && k->questions <= SINGLE_QUESTIONS &&
        !tsm_csv_known_name(k, measurement, TSM_STR(""))->asked) {
        k->asking = true;
        k->ask(k->ctx, k->questions++ < SINGLE_QUESTIONS ? measurement : TSM_STR(""), k);
        k->asking = false;
        tsm_csv_known_name(k, measurement, TSM_STR(""))->asked = true;
    }
    uint32_t at = find(k, measurement, name);
    return at == TSM_MAP_NONE ? 0 : k->names[at].bits;
}

struct tsm_str tsm_csv_known_unit(struct tsm_csv_known *k, struct tsm_str measurement,
                                  struct tsm_str name, struct tsm_str unit)
{
    struct tsm_csv_name *known = tsm_csv_known_name(k, measurement, name);
    if (!known->unit.n)
        known->unit = tsm_arena_str(&k->keys, unit);
    return known->unit;
}

void tsm_csv_known_release(struct tsm_csv_known *k)
{
    tsm_map_release(&k->places);
    tsm_free(k->names);
    tsm_free(k->files);
    tsm_buf_release(&k->key);
    tsm_buf_release(&k->location);
    tsm_arena_release(&k->keys);
    *k = (struct tsm_csv_known){.ask = k->ask, .fetch = k->fetch, .ctx = k->ctx};
}
