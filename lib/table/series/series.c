/* table/series/series.c: works on finished points, so it treats all formats of tables alike. */
#include "table/series/series.h"

#include <inttypes.h>

#include "format/line_fit.h"
#include "table/needs.h"
#include "base/banned.h"

/* ---- --file-tag ------------------------------------------------------------------------------ */

/* Makes the key of `p` with the file's tag. Returns why not, or NULL. */
static const char *make_key(struct tsm_csv *csv, const struct tsm_point *p, struct tsm_arena *arena,
                            struct tsm_buf *key)
{
    const struct tsm_str name = csv->opt->file_tag;
    struct tsm_series s;
    if (!tsm_csv_fits_key(csv->context.tag) || tsm_series_parse(p->raw_key, arena, &s, NULL))
        return TSM_LINE_MISFIT;
    if (tsm_series_tag(&s, name).n ||
        tsm_csv_known_get(csv->context.known, s.measurement, name) & ~(unsigned)TSM_CSV_KNOWN_TAG)
        return "a column or field has this name: choose another";
    tsm_buf_reset(key);
    tsm_buf_str(key, p->raw_key);
    tsm_buf_byte(key, ',');
    tsm_escape_tag(key, name);
    tsm_buf_byte(key, '=');
    tsm_escape_tag(key, csv->context.tag);
    return tsm_line_has_separator(tsm_buf_view(key)) ? TSM_LINE_SEPARATOR : NULL;
}

static int add_file_tag(struct tsm_csv *csv, struct tsm_points *points, struct tsm_err *err)
{
    struct tsm_map firsts = {0}; /* maps a key without the tag to its first point */
    struct tsm_buf key = {0};
    const char *fault = NULL;
    for (uint32_t i = 0; i < points->n && !fault; i++) {
        struct tsm_point *p = &points->points[i];
        uint32_t first = tsm_map_get(&firsts, p->raw_key, p->hash);
        if (first == TSM_MAP_NONE) {
            tsm_map_put(&firsts, p->raw_key, p->hash, first = i);
            if ((fault = make_key(csv, p, &points->arena, &key)))
                break;
            p->raw_key = tsm_arena_str(&points->arena, tsm_buf_view(&key));
            p->hash = tsm_hash(p->raw_key);
        }
        p->raw_key = points->points[first].raw_key;
        p->hash = points->points[first].hash;
        fault = tsm_line_fits(p, points->fields) ? NULL : TSM_LINE_MISFIT;
    }
    tsm_map_release(&firsts);
    tsm_buf_release(&key);
    return fault ? tsm_err_set(err, TSM_EUSAGE, "%s: --file-tag %.*s: %s", csv->context.name,
                               TSM_CSV_SHOWN(csv->opt->file_tag), fault)
                 : TSM_OK;
}

/* ---- rows of one series and time ------------------------------------------------------------- */

struct tsm_csv_run *tsm_csv_run_for(const struct tsm_csv_options *opt, struct tsm_csv_known *known,
                                    bool alone, size_t memory)
{
    const struct tsm_csv_needs *needs = opt->needs;
    if (opt->duplicates == TSM_CSV_KEEP_LAST || (needs && needs->defers))
        return NULL;
    return tsm_csv_run_new(opt->duplicates                   ? TSM_CSV_NUMBER
                           : needs && !needs->follows_series ? TSM_CSV_NUMBER_WITHIN
                                                             : TSM_CSV_REFUSE,
                           known->fetch ? known : NULL, alone, memory);
}

static bool has_name(const struct tsm_csv *csv, const struct tsm_points *points,
                     struct tsm_str name)
{
    struct tsm_arena arena = {0};
    struct tsm_series series;
    bool has = csv->table && tsm_csv_column(csv->table, name);
    for (size_t i = 0; i < points->nfields && !has; i++)
        has = tsm_str_eq(points->fields[i].name, name);
    for (size_t i = 0; i < points->n && !has; i++)
        has = tsm_series_parse(points->points[i].raw_key, &arena, &series, NULL) == TSM_OK &&
              tsm_series_tag(&series, name).n;
    tsm_arena_release(&arena);
    return has;
}

/* The tag that numbers rows has a name that the first rows of the file lack. */
static const char *name_number_tag(struct tsm_csv *csv, const struct tsm_points *points)
{
    const bool shown = csv->opt->duplicates || (csv->opt->needs && csv->opt->needs->shows_number);
    const char *name = shown ? "duplicate" : TSM_CSV_HIDDEN;
    while (shown && has_name(csv, points, tsm_str_of(name)))
        name = tsm_arena_printf(&csv->arena, "%s_", name);
    return name;
}

struct settling {
    struct tsm_csv *csv;
    struct tsm_csv_part *part;
    uint64_t line;
};

static int on_clash(void *settling, const struct tsm_csv_clash *clash, struct tsm_err *err)
{
    const struct settling *s = settling;
    struct tsm_csv *csv = s->csv;
    const struct tsm_point *p = clash->point;
    const bool refuses = !csv->checked || csv->opt->needs;
    struct tsm_buf text = {0};
    int rc = TSM_OK;
    tsm_csv_add_clash_cause(csv, s->part->points, clash, &text);
    if (!refuses)
        s->part->reject(s->part->ctx, p->line, p->text, tsm_buf_cstr(&text));
    if (!csv->clashes++) {
        tsm_csv_add_clash_choices(csv, s->part->points, clash, s->line, &text);
        tsm_buf_printf(&csv->first_clash, "%s:%" PRIu64 ": %s", csv->context.name,
                       s->line + p->line, tsm_buf_cstr(&text));
    }
    if (refuses) {
        rc = tsm_err_set(err, TSM_EUSAGE, "%s", tsm_buf_cstr(&csv->first_clash));
        tsm_buf_reset(&csv->first_clash);
    }
    tsm_buf_release(&text);
    return rc;
}

void tsm_csv_tell_clash(struct tsm_csv *csv)
{
    if (csv->first_clash.len && csv->context.tell)
        csv->context.tell(csv->context.ctx, TSM_CSV_REMEDY, tsm_buf_cstr(&csv->first_clash));
    tsm_buf_reset(&csv->first_clash);
}

int tsm_csv_settle_series(struct tsm_csv *csv, struct tsm_csv_part *part, uint64_t line,
                          struct tsm_err *err)
{
    struct tsm_csv_needs *needs = csv->opt->needs;
    struct tsm_points *points = part->points;
    int rc = csv->opt->file_tag.n ? add_file_tag(csv, points, err) : TSM_OK;
    if (rc != TSM_OK || !points->n)
        return rc;
    csv->number_tag = csv->number_tag ? csv->number_tag : name_number_tag(csv, points);
    const struct tsm_csv_origin origin = {.file = csv->context.name,
                                          .table = csv->drops_tags ? 1 : csv->tables,
                                          .pipe = csv->context.live && !needs,
                                          .narrow = csv->table &&
                                                    csv->table->name_column != TSM_CSV_NO_COLUMN,
                                          .number_tag = csv->number_tag,
                                          .needs = needs};
    if (needs)
        needs->origin = origin;
    if (csv->context.run)
        rc = tsm_csv_run_check(csv->context.run, &origin, points, line, on_clash,
                               &(struct settling){csv, part, line}, err);
    csv->checked = true;
    csv->context.known->written |= rc == TSM_OK && csv->context.stores;
    return rc;
}
