/* store/engine/churn.c: judges by a sample of the memtable's columns. */
#include "store/engine/churn.h"

#include "base/map.h"
#include "base/pack.h"
#include "base/time.h"
#include "store/engine/engine_impl.h"
#include "base/banned.h"

#define SILENCE (120 * TSM_SEC)
enum {
    SAMPLE = 64,
    RETURNS = 4,          /* So many remembered series in one memtable are no accident. */
    REMEMBERED = 1 << 19, /* bytes */
};

static const struct tsm_mem_series *find(struct tsm_engine *e, struct tsm_str key)
{
    return tsm_memtable_find(e->active, key, tsm_hash(key));
}

static bool have_returned(const struct tsm_churn *c, struct tsm_engine *e)
{
    struct tsm_unpacker u = {c->ended.data,
                             c->earlier ? c->ended.data + c->earlier : c->ended.data};
    size_t n = 0;
    for (struct tsm_str key; u.p != u.end && tsm_unpack_text(&u, &key);)
        n += find(e, key) != NULL;
    return n >= RETURNS;
}

/* Takes the series of columns at equal distances. Returns their number. */
static size_t take_sample(struct tsm_engine *e, uint64_t columns, struct tsm_str *keys)
{
    size_t taken = 0, at = 0, n;
    for (uint32_t shard = 0; shard < e->nshards; shard++, at -= n) {
        const struct tsm_made_column *made = tsm_memtable_made(e->active, shard, &n);
        for (; at < n; at += columns / SAMPLE + 1)
            if (taken < SAMPLE)
                keys[taken++] = tsm_mem_series_key(made[at].series);
    }
    return taken;
}

/* In the shard that the series was last written to. */
static int64_t newest_of(const struct tsm_mem_series *s)
{
    int64_t newest = INT64_MIN;
    for (uint32_t i = 0; s && i < s->slice.ncolumns; i++)
        newest = s->slice.columns[i].newest > newest ? s->slice.columns[i].newest : newest;
    return newest;
}

/* Adds some keys to c->ended if most series have ended. */
static void note_ended(struct tsm_churn *c, struct tsm_engine *e, uint64_t columns)
{
    struct tsm_str keys[SAMPLE];
    int64_t times[SAMPLE], newest = INT64_MIN;
    size_t n = take_sample(e, columns, keys), ended = 0;
    for (size_t i = 0; i < n; i++) {
        times[i] = newest_of(find(e, keys[i]));
        newest = times[i] > newest ? times[i] : newest;
    }
    for (size_t i = 0; i < n; i++)
        if ((uint64_t)newest - (uint64_t)times[i] >= SILENCE)
            keys[ended++] = keys[i];
    for (size_t i = 0; i < ended && ended > SAMPLE / 2; i += 2)
        tsm_pack_text(&c->ended, keys[i]);
}

bool tsm_churn_found(struct tsm_churn *c, struct tsm_engine *e)
{
    struct tsm_memtable_shape shape = tsm_memtable_shape(e->active);
    if (c->table != e->number) {
        c->table = e->number;
        c->values = 0;
        c->earlier = c->ended.len = c->ended.len > REMEMBERED ? 0 : c->ended.len;
    }
    if (!c->mistaken && shape.columns >= TSM_CHURN_COLUMNS &&
        shape.values > c->values + c->values / 16) {
        c->values = shape.values;
        c->ended.len = c->earlier;
        tsm_turn_take(&e->turn);
        c->mistaken = have_returned(c, e);
        if (!c->mistaken)
            note_ended(c, e, shape.columns);
        tsm_turn_give(&e->turn);
    }
    return c->ended.len > c->earlier;
}

void tsm_churn_release(struct tsm_churn *c)
{
    tsm_buf_release(&c->ended);
}
