/* table/json/values.c: the rules for JSON values that need no state, so any thread may use them. */
#include <inttypes.h>

#include "base/sort.h"
#include "format/line_fit.h"
#include "table/columns/number.h"
#include "table/json/json.h"
#include "table/time/time_sample.h"
#include "base/banned.h"

bool tsm_jsonl_is_rival(const struct tsm_csv *csv, const struct tsm_jsonl_member *m,
                        const struct tsm_jsonl_member *chosen)
{
    const struct tsm_csv_column *c = tsm_csv_column(csv->table, m->name);
    if (csv->opt->time.n || m->section != TSM_JSONL_TOP || m->depth > chosen->depth ||
        (c && c->role == TSM_CSV_TIME))
        return false;
    return tsm_str_eq(m->name, TSM_STR("time")) ||
           (tsm_csv_time_name(chosen->name) != TSM_CSV_NAMES_TIME && !csv->table->intervals &&
            !tsm_csv_is_local_twin(m->name, chosen->name) &&
            !tsm_csv_is_local_twin(chosen->name, m->name) &&
            !tsm_csv_has_word(m->name, "monotonic"));
}

bool tsm_jsonl_is_other_time(struct tsm_str name, struct tsm_str text, struct tsm_str chosen,
                             int64_t time)
{
    enum { DIGITS = 10, DECADE = 3652 * 86400 };
    int64_t seconds;
    if (tsm_str_eq(text, chosen) || !tsm_csv_resembles_time(text) ||
        tsm_csv_is_version(name, text, false))
        return false;
    if (tsm_str_eq(name, TSM_STR("time")) || tsm_csv_time_form(text) != TSM_CSV_TIME_NUMBER)
        return true;
    /* A number counts if it is a nearby time in seconds, or in a unit of 3, 6 or 9 more digits. */
    const size_t digits = strspn(text.p, "0123456789");
    return digits >= DIGITS && (digits - DIGITS) % 3 == 0 &&
           tsm_parse_int(tsm_str(text.p, DIGITS), &seconds) && seconds != time / TSM_SEC &&
           imaxabs(seconds - time / TSM_SEC) < DECADE;
}

/* The words of --null count in any field. The usual ones, such as N/A, are valid strings. */
bool tsm_jsonl_is_missing(const struct tsm_csv *csv, struct tsm_str text, enum tsm_type type)
{
    text = tsm_csv_trim(text);
    if (type == TSM_STRING)
        return csv->nnulls && tsm_csv_is_null(csv, text) && !tsm_csv_null_bit(csv, text);
    return !text.n || tsm_csv_is_null(csv, text);
}

bool tsm_jsonl_is_code(const struct tsm_jsonl_member *m, double number)
{
    return (m->text.n > 1 && m->text.p[0] == '0' && tsm_csv_is_digit(m->text.p[1])) ||
           tsm_csv_loses_digits(m->text, number) ||
           tsm_csv_has_word(m->name, "id code name serial zip phone version firmware fw build");
}

bool tsm_jsonl_read_plain(struct tsm_str text, struct tsm_field *f)
{
    const struct tsm_str plain = f->type == TSM_FLOAT ? text : tsm_csv_whole_part(text);
    return plain.n && tsm_csv_read_plain(plain, f);
}

static int compare_tags(const void *a, const void *b)
{
    return tsm_str_cmp(((const struct tsm_tag *)a)->key, ((const struct tsm_tag *)b)->key);
}

const char *tsm_jsonl_make_key(struct tsm_series *series, struct tsm_point *p,
                               const struct tsm_field *fields, struct tsm_arena *arena,
                               struct tsm_buf *scratch)
{
    tsm_sort(series->tags, series->ntags, sizeof *series->tags, compare_tags);
    tsm_buf_reset(scratch);
    if (!tsm_line_make_usual_key(scratch, series) && !tsm_line_make_key(scratch, series))
        return TSM_LINE_MISFIT;
    p->raw_key = tsm_arena_str(arena, tsm_buf_view(scratch));
    p->hash = tsm_hash(p->raw_key);
    if (tsm_line_has_separator(p->raw_key))
        return TSM_LINE_SEPARATOR;
    return tsm_line_fits(p, fields) ? NULL : TSM_LINE_MISFIT;
}
