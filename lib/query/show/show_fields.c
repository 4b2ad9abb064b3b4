/*
 * query/show/show_fields.c: SHOW FIELD KEYS. It looks at the shards of the sources' policies.
 */
#include "base/alloc.h"
#include "base/sort.h"
#include "base/names.h"
#include "query/context/downsampled.h"
#include "query/show/show_impl.h"

#include "base/banned.h"

static int compare_fields(const void *a, const void *b)
{
    const struct tsm_name *x = a, *y = b;
    int c = tsm_str_cmp(x->s, y->s);
    return c ? c : strcmp(tsm_type_name(x->kind), tsm_type_name(y->kind));
}

static bool has_summaries(const struct tsm_shower *s, const struct tsm_shard *shard)
{
    for (size_t i = s->named; i < s->nshards; i++)
        if (s->shards[i] == shard)
            return true;
    return false;
}

/* Every summary has a last value, in the type of its field. */
static void add_field(struct tsm_name_set *f, struct tsm_str name, enum tsm_type type, bool summary)
{
    if (!summary || tsm_summary_part_of(name, &name) == TSM_SUMMARY_LAST)
        tsm_name_set_add(f, name, type);
}

/* Collects the fields of a measurement. The kind of each name is the field's type. A shard that
 * lists all series may have a field with several types. */
static int gather(struct tsm_shower *s, struct tsm_str measurement, struct tsm_name_set *f)
{
    struct tsm_series_walk w = {0};
    unsigned rounds = 0;
    int rc = TSM_OK;
    tsm_shard_index_cover(&s->index, measurement);
    for (size_t i = 0; i < s->index.ncover && rc == TSM_OK; i++) {
        const struct tsm_measurement *m;
        const bool summary = has_summaries(s, s->index.cover[i]);
        rc = tsm_measurement_find(s->index.cover[i], measurement, &m, s->err);
        for (size_t k = 0; rc == TSM_OK && m && m->indexed && k < m->nfields; k++)
            add_field(f, m->fields[k].name, m->fields[k].type, summary);
        if (rc != TSM_OK || !m || m->indexed)
            continue;
        rc = tsm_series_walk_start(&w, s->index.cover[i], measurement, NULL, s->err);
        while (rc == TSM_OK && tsm_series_walk_next(&w)) {
            rc = tsm_control_round(s->q->opt->control, &rounds, s->err);
            f->next = 0;
            const struct tsm_shard_series *series = &w.choice->series[w.at - 1];
            for (size_t k = series->first; k < series->first + series->nkeys; k++) {
                add_field(f, tsm_shard_key_field(&w.choice->shard, k, w.series.n),
                          tsm_shard_key_type(&w.choice->shard, k), summary);
            }
        }
    }
    tsm_series_walk_release(&w);
    return rc;
}

static int list_measurement(struct tsm_shower *s, struct tsm_str name, struct tsm_show_rows *out)
{
    struct tsm_name_set f = {0};
    int rc = tsm_shower_is_source(s, name);
    if (rc <= 0)
        return rc;
    rc = gather(s, name, &f);
    tsm_sort(f.items, f.n, sizeof *f.items, compare_fields);
    tsm_show_rows_series(out, name, s->show);
    for (size_t i = 0; i < f.n && rc == TSM_OK; i++)
        rc = tsm_show_rows_add(out, f.items[i].s, tsm_str_of(tsm_type_name(f.items[i].kind)),
                               s->err);
    if (rc == TSM_OK)
        rc = tsm_show_rows_end(out, s->err);
    tsm_name_set_release(&f);
    return rc;
}

int tsm_show_field_keys(struct tsm_shower *s)
{
    struct tsm_str_list names = {0};
    int rc = tsm_shower_condition(s, NULL);
    if (rc == TSM_OK)
        rc = tsm_shower_source_shards(s);
    if (rc == TSM_OK) {
        tsm_shard_index_init(&s->index, s->shards, s->nshards, TSM_DIGESTS_BUDGET);
        rc = tsm_catalogue_names(&s->index, s->q->opt->control, &s->arena, &names, s->err);
    }
    struct tsm_show_rows *out = tsm_show_rows_new(s->sink, "fieldKey", "fieldType");
    for (size_t i = 0; i < names.n && rc == TSM_OK; i++)
        rc = list_measurement(s, names.items[i], out);
    tsm_free(out);
    tsm_str_list_release(&names);
    return rc;
}
