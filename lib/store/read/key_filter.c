/* store/read/key_filter.c: rebuilds a shard's key table without the hidden keys. */
#include "store/read/key_filter.h"

#include "base/alloc.h"
#include "base/banned.h"

static bool is_owned(const struct tsm_shard *s, const struct tsm_series *series)
{
    const struct tsm_share_rule rule = tsm_share_rule(&s->share, series->measurement);
    return !tsm_share_hides(&rule,
                            &(struct tsm_tag_list){.items = series->tags, .n = series->ntags});
}

int tsm_shard_filter_keys(struct tsm_shard *s, tsm_keep_fn *keep, void *ctx, struct tsm_err *err)
{
    struct tsm_place single, *places = tsm_calloc(1, sizeof *places);
    uint32_t *first = tsm_calloc(s->nkeys + 1, sizeof *first);
    struct tsm_arena texts = {0};
    size_t kept = 0, cap = 1, n;
    int stays = 1;
    for (size_t i = 0; i < s->nkeys && stays >= 0; i++) {
        struct tsm_str key, field;
        struct tsm_series series;
        tsm_arena_release(&texts);
        bool valid = tsm_shard_split(s, i, &key, &field) &&
                     tsm_series_parse(key, &texts, &series, NULL) == TSM_OK;
        stays = !valid ? 1 : is_owned(s, &series) ? keep(ctx, &series, field, err) : 0;
        if (stays <= 0)
            continue;
        const struct tsm_place *own = tsm_shard_places(s, i, &single, &n);
        TSM_GROW(places, first[kept] + n, cap);
        memcpy(places + first[kept], own, n * sizeof *own);
        first[kept + 1] = first[kept] + (uint32_t)n;
        kept++;
    }
    tsm_arena_release(&texts);
    tsm_free(s->places);
    tsm_free(s->first);
    s->places = places;
    s->first = first;
    s->nkeys = kept;
    return stays < 0 ? stays : TSM_OK;
}
