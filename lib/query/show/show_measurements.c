/* query/show/show_measurements.c: SHOW MEASUREMENTS. */
#include "base/alloc.h"
#include "query/show/show_impl.h"
#include "query/plan/tag_filter.h"

#include "base/banned.h"

/* Another machine decides, when it has the marks of all that have a part of the measurement. */
static bool gives_marks(const struct tsm_shower *s)
{
    return s->q->opt->list_items && s->show->condition;
}

/* The series of a measurement are only listed when the condition may use their tags. */
static int list_one(struct tsm_shower *s, const struct tsm_expr *condition, struct tsm_str name,
                    struct tsm_show_rows *out)
{
    struct tsm_str_list series = {0};
    struct tsm_buf marks = {0};
    int rc = tsm_shower_is_source(s, name);
    if (rc <= 0)
        return rc;
    if (s->show->condition) {
        tsm_shard_index_cover(&s->index, name);
        rc = tsm_catalogue_series(s->index.cover, s->index.ncover, name, NULL, s->q->opt->control,
                                  &series, s->err);
    }
    struct tsm_listed_measurement m = {.name = name, .series = series.items, .nseries = series.n};
    if (rc >= 0 && gives_marks(s)) {
        rc = tsm_filter_mark(s->show->condition, &m, &marks, s->err);
        rc = rc < 0 ? rc : 1;
    } else if (rc >= 0) {
        rc = tsm_filter_measurement(condition, &m, s->err);
    }
    if (rc > 0)
        rc = tsm_show_rows_add(out, name, tsm_arena_str(&s->arena, tsm_buf_view(&marks)), s->err);
    tsm_buf_release(&marks);
    tsm_str_list_release(&series);
    return rc;
}

static int list_measurements(struct tsm_shower *s, struct tsm_show_rows *out)
{
    const struct tsm_expr *condition = tsm_shower_sources(s, s->show->condition);
    struct tsm_str_list names;
    int rc = tsm_shower_names(s, &names);
    if (rc == TSM_OK)
        rc = tsm_filter_measurement(condition, NULL, s->err);
    tsm_show_rows_series(out, TSM_STR("measurements"), s->show);
    for (size_t i = 0; i < names.n && rc >= 0 && !tsm_show_rows_full(out); i++)
        rc = list_one(s, condition, names.items[i], out);
    if (rc >= 0)
        rc = tsm_show_rows_end(out, s->err);
    tsm_str_list_release(&names);
    return rc;
}

int tsm_show_measurements(struct tsm_shower *s)
{
    bool any = false;
    if (tsm_expr_has_time(s->show->condition))
        return tsm_err_set(s->err, TSM_EQUERY,
                           "SHOW MEASUREMENTS doesn't support time in WHERE clause");
    const struct tsm_database *db = tsm_meta_database(s->q->meta, s->database);
    if (!s->q->loose && (!db || (s->rp.n && !tsm_meta_rp(db, s->rp))))
        return TSM_OK;
    int rc = tsm_shower_condition(s, NULL);
    if (rc == TSM_OK)
        rc = tsm_shower_any_shard(s, &any);
    if (rc != TSM_OK || !any)
        return rc;
    struct tsm_show_rows *out = tsm_show_rows_new(s->sink, "name", gives_marks(s) ? "marks" : NULL);
    rc = list_measurements(s, out);
    tsm_free(out);
    return rc;
}
