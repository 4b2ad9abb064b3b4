/* table/reader.c: makes the tables of a file, and settles its pieces. */
#include <unistd.h>

#include "base/alloc.h"
#include "table/json/json.h"
#include "table/needs.h"
#include "table/series/files.h"
#include "table/series/history.h"
#include "table/series/series.h"
#include "base/banned.h"

/* ---- tables ---------------------------------------------------------------------------------- */

/* With the lock for writing. line: that of the header. */
static int begin_table(struct tsm_csv *csv, struct tsm_str text, size_t at, struct tsm_str rows,
                       uint64_t line, struct tsm_err *err)
{
    struct tsm_csv_table *t = tsm_csv_table_new(&csv->layout);
    int rc = tsm_csv_read_header(csv, t, text, at, rows, err);
    if (rc == TSM_OK)
        rc = tsm_csv_find_time(csv, t, rows, err);
    if (rc == TSM_OK) {
        tsm_csv_find_sums(csv, t, rows);
        rc = tsm_csv_assign_roles(csv, t, rows, err);
    }
    if (rc != TSM_OK) {
        tsm_csv_table_free(t);
        return tsm_err_wrap(err, rc, "%s:%llu", csv->context.name, (unsigned long long)line);
    }
    if (csv->table && !t->maker && csv->tables <= TSM_CSV_ODD_SHOWN)
        tsm_csv_tell(csv, TSM_CSV_REMARK, line, "this line is the header of the rows below it");
    tsm_csv_table_free(csv->table);
    csv->table = t;
    csv->tables++;
    return TSM_OK;
}

static void release_sample(struct tsm_csv *csv)
{
    tsm_buf_release(&csv->header);
    tsm_buf_release(&csv->sample);
    if (csv->context.rest.size)
        close(csv->context.rest.fd);
    csv->context.rest.size = 0;
}

static int begin_first_table(struct tsm_csv *csv, struct tsm_err *err)
{
    struct tsm_str sample = tsm_buf_view(&csv->sample);
    struct tsm_err cause;
    int rc = begin_table(csv, tsm_buf_view(&csv->header), csv->layout.header, sample,
                         csv->layout.skip + 1, err);
    if (rc == TSM_OK && (rc = tsm_csv_learn(csv, sample, csv->complete, &cause)) != TSM_OK)
        tsm_err_set(err, rc, "%s: %s", csv->context.name, cause.msg);
    if (rc == TSM_OK)
        tsm_csv_tell_decisions(csv);
    if (rc == TSM_OK)
        tsm_csv_remark_on_header(csv);
    release_sample(csv);
    return rc;
}

/* Takes annotations off the text, and the header if that is in this piece. */
static int take_header(struct tsm_csv *csv, struct tsm_csv_part *part, uint64_t line,
                       struct tsm_err *err)
{
    while (part->text.n) {
        uint32_t lines;
        struct tsm_str record = tsm_csv_take_record(&csv->layout.shape, &part->text, &lines);
        size_t at = csv->preface.len;
        part->lines += lines;
        record = tsm_csv_after_mark(record);
        if (record.n == 0)
            continue;
        tsm_buf_str(&csv->preface, record);
        tsm_buf_byte(&csv->preface, '\n');
        if (record.n > 1 && record.p[0] == '#' && record.p[1] >= 'a' && record.p[1] <= 'z')
            continue;
        int rc = begin_table(csv, tsm_buf_view(&csv->preface), at, part->text, line + part->lines,
                             err);
        tsm_buf_reset(&csv->preface);
        csv->awaits_header = rc != TSM_OK;
        return rc;
    }
    return TSM_OK;
}

/* ---- pieces ---------------------------------------------------------------------------------- */

void tsm_csv_parse(struct tsm_csv *csv, struct tsm_csv_part *part)
{
    pthread_rwlock_rdlock(&csv->lock);
    if (csv->json)
        tsm_jsonl_prepare(csv->json, part);
    else if (csv->table)
        tsm_csv_parse_rows(csv, part);
    pthread_rwlock_unlock(&csv->lock);
}

static void take_back(struct tsm_csv_part *part)
{
    tsm_points_reset(part->points);
    tsm_buf_reset(&part->notes);
    part->forget(part->ctx);
}

static bool holds(const struct tsm_csv *csv, const struct tsm_csv_outcome *o)
{
    return csv->table && !csv->awaits_header && o->table == csv->tables && !o->undecided &&
           (!o->guessed || o->decisions == csv->decisions);
}

/* Only this thread changes the tables, so it reads them without the lock. */
static int parse_again(struct tsm_csv *csv, struct tsm_csv_part *part, uint64_t line,
                       struct tsm_err *err)
{
    int rc = TSM_OK;
    take_back(part);
    if (!csv->table || csv->awaits_header) {
        pthread_rwlock_wrlock(&csv->lock);
        rc = csv->table ? take_header(csv, part, line, err) : begin_first_table(csv, err);
        pthread_rwlock_unlock(&csv->lock);
    }
    if (rc == TSM_OK)
        tsm_csv_parse_rows(csv, part);
    if (rc != TSM_OK || !part->outcome.undecided)
        return rc;
    take_back(part);
    pthread_rwlock_wrlock(&csv->lock);
    rc = tsm_csv_learn(csv, part->text, false, NULL);
    pthread_rwlock_unlock(&csv->lock);
    tsm_csv_parse_rows(csv, part);
    if (part->outcome.undecided)
        return tsm_err_set(err, TSM_EIO, "%s: csv: no type was found for a column",
                           csv->context.name);
    return rc;
}

static void settle_points(struct tsm_csv *csv, struct tsm_csv_part *part, uint64_t line)
{
    const struct tsm_csv_note *notes = (const struct tsm_csv_note *)(void *)part->notes.data;
    for (size_t i = 0; i < part->points->n; i++) {
        struct tsm_point *p = &part->points->points[i];
        if (csv->table->counts_time)
            p->time += (int64_t)(csv->points + i);
        tsm_csv_settle_local_time(csv, p, notes[i].later, line + p->line);
        struct tsm_csv_seen before;
        enum tsm_csv_repeat is = tsm_csv_note_row(&csv->repeats, notes[i].series, p->time,
                                                  notes[i].fields, notes[i].values, &before);
        if (is != TSM_CSV_NEW)
            tsm_csv_handle_repeat(csv, part, i, is == TSM_CSV_REPEAT ? &before : NULL, line);
    }
}

static int settle(struct tsm_csv *csv, struct tsm_csv_part *part, uint64_t line,
                  struct tsm_err *err)
{
    if (csv->json)
        return tsm_jsonl_settle(csv->json, part, line, err);
    const struct tsm_csv_outcome *o = &part->outcome;
    int rc = holds(csv, o) ? TSM_OK : parse_again(csv, part, line, err);
    if (rc == TSM_OK && csv->repeats.counting) /* its number decides which row a point replaces */
        settle_points(csv, part, line);
    if (rc == TSM_OK)
        rc = tsm_csv_check_history(csv, part->points, err);
    if (rc != TSM_OK)
        return rc;
    if (!csv->repeats.counting)
        settle_points(csv, part, line);
    if (o->hasty && !o->hasty->told) {
        tsm_csv_tell(csv, TSM_CSV_HINT, 0,
                     "'%.*s' began with text, so its numbers are stored as strings; --null names "
                     "words for no value",
                     TSM_CSV_SHOWN(o->hasty->name));
        o->hasty->told = true;
    }
    csv->points += part->points->n;
    if (o->rounded_line && !csv->told_of_rounding)
        tsm_csv_tell(csv, TSM_CSV_LOSS, line + o->rounded_line,
                     "a whole number loses its last digits, as its field is stored as floats; "
                     "so may those of later rows");
    csv->told_of_rounding |= o->rounded_line > 0;
    csv->valueless += o->valueless;
    csv->dropped += o->dropped;
    tsm_csv_add_odd_lines(csv, o->odd, line);
    csv->awaits_header |= o->used < part->text.n;
    part->text = o->used ? tsm_str(part->text.p + o->used, part->text.n - o->used) : part->text;
    part->lines = o->lines;
    part->outcome = (struct tsm_csv_outcome){0};
    return TSM_OK;
}

int tsm_csv_settle(struct tsm_csv *csv, struct tsm_csv_part *part, uint64_t line,
                   struct tsm_err *err)
{
    int rc = settle(csv, part, line, err);
    if (rc == TSM_OK)
        rc = tsm_csv_settle_among_files(csv, part->points, line, err);
    if (rc == TSM_OK && csv->opt->needs && csv->opt->needs->trial &&
        (csv->repeated.n || csv->unchecked.n || csv->replacing.n || csv->uncompared))
        return tsm_err_set(err, TSM_EUSAGE, "rows may replace each other");
    return rc;
}

struct tsm_str tsm_csv_header(const struct tsm_csv *csv)
{
    return csv->table ? csv->table->text : TSM_STR("");
}

bool tsm_csv_may_resume(const struct tsm_csv *csv)
{
    if (csv->json && tsm_jsonl_may_need_reload(csv->json))
        return false;
    return csv->tables <= 1 && !csv->awaits_header && !csv->in_hour && !csv->repeats.counting;
}

bool tsm_csv_has_failed(const struct tsm_csv *csv)
{
    return csv->failed || tsm_csv_has_clashed(csv) || csv->doubt;
}

/* ---- opening and closing --------------------------------------------------------------------- */

static void read_lists(struct tsm_csv *csv)
{
    struct tsm_str list = csv->opt->nulls, name;
    csv->nulls = tsm_arena_alloc(&csv->arena, (list.n + 1) * sizeof *csv->nulls);
    while (tsm_csv_take_name(&list, &csv->arena, &name))
        csv->nulls[csv->nnulls++] = tsm_csv_trim(name);
    for (list = csv->opt->types; tsm_csv_take_name(&list, &csv->arena, &name);) {
        enum tsm_type type = tsm_csv_split_type(&name);
        if (tsm_map_get(&csv->types, name, tsm_hash(name)) == TSM_MAP_NONE)
            tsm_map_put(&csv->types, name, tsm_hash(name), (uint32_t)type);
    }
}

struct tsm_csv *tsm_csv_open(const struct tsm_csv_options *opt, const struct tsm_csv_layout *layout,
                             struct tsm_str header, struct tsm_str sample, bool complete,
                             const struct tsm_csv_context *context)
{
    struct tsm_csv *csv = tsm_calloc(1, sizeof *csv);
    csv->opt = opt;
    csv->layout = *layout;
    csv->context = *context;
    csv->complete = complete;
    if (opt->file_tag.n) /* the tag names the source, so no label is taken for another one */
        csv->checked = (struct tsm_csv_period){true, INT64_MIN, INT64_MAX};
    csv->repeats.memory = context->memory;
    csv->repeats.counting = opt->duplicates == TSM_CSV_KEEP_ALL;
    tsm_buf_str(&csv->header, header);
    tsm_buf_str(&csv->sample, sample);
    csv->zones = tsm_csv_zones_new();
    read_lists(csv);
    csv->json = layout->json ? tsm_jsonl_new(csv) : NULL;
    pthread_rwlock_init(&csv->lock, NULL);
    return csv;
}

void tsm_csv_close(struct tsm_csv *csv)
{
    if (!csv)
        return;
    if (csv->json) {
        tsm_jsonl_close(csv->json);
    } else if (csv->table) {
        tsm_csv_tell_losses(csv);
        tsm_csv_report_repeats(csv);
        tsm_csv_report_odd_lines(csv);
    }
    tsm_csv_end_among_files(csv);
    tsm_csv_table_free(csv->table);
    release_sample(csv);
    tsm_buf_release(&csv->preface);
    tsm_map_release(&csv->types);
    tsm_map_release(&csv->kind_places);
    tsm_map_release(&csv->field_bits);
    tsm_free(csv->kinds);
    tsm_csv_zones_free(csv->zones);
    tsm_csv_hour_release(&csv->hour);
    tsm_csv_repeats_release(&csv->repeats);
    tsm_arena_release(&csv->arena);
    pthread_rwlock_destroy(&csv->lock);
    tsm_free(csv);
}
