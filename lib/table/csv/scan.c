/* table/csv/scan.c: goes through the rows of a table: their cells and their time. */
#include "base/alloc.h"
#include "base/time.h"
#include "base/utf8.h"
#include "table/columns/number.h"
#include "table/decoding.h"
#include "table/table.h"
#include "base/banned.h"

struct tsm_str tsm_csv_unguard(struct tsm_str text)
{
    size_t n = 0;
    while (n < text.n && text.p[n] == '\'')
        n++;
    bool guarded = n && n < text.n && text.p[n] && strchr("=+-@\t\r", text.p[n]);
    return guarded ? tsm_str(text.p + 1, text.n - 1) : text;
}

void tsm_csv_scan_begin(struct tsm_csv_scan *s, const struct tsm_csv_table *t, struct tsm_str text,
                        struct tsm_arena *a)
{
    *s = (struct tsm_csv_scan){.table = t, .rest = text, .arena = a};
    s->usual = t->width && t->width == t->ncolumns && !t->trim && !t->guarded && !t->presets &&
               t->shape.separator != TSM_CSV_BLANKS;
    s->sound = t->unchecked && text.n ? text.p + text.n : text.p;
    s->cells = tsm_alloc(t->ncolumns * sizeof *s->cells);
}

void tsm_csv_scan_end(struct tsm_csv_scan *s)
{
    tsm_free(s->cells);
    tsm_buf_release(&s->cause);
    tsm_buf_release(&s->text);
    tsm_buf_release(&s->key);
}

/* Whether the record that was just taken is UTF-8 without NUL. One check covers many rows, but not
 * all the rest, as most scans end early. */
static bool is_sound(struct tsm_csv_scan *s)
{
    enum { AHEAD = 16 << 10 };
    const struct tsm_str record = s->record;
    if (record.p + record.n <= s->sound)
        return true;
    const size_t n = (size_t)(s->rest.p - record.p) + (s->rest.n < AHEAD ? s->rest.n : AHEAD);
    s->sound = record.p + tsm_utf8_text_length(tsm_str(record.p, n));
    return record.p + record.n <= s->sound;
}

static bool fault(struct tsm_csv_scan *s, const char *what, struct tsm_str text)
{
    tsm_buf_puts(&s->cause, what);
    tsm_buf_str(&s->cause, text);
    return false;
}

bool tsm_csv_scan_blame(struct tsm_csv_scan *s, size_t column, const char *advice)
{
    tsm_buf_printf(&s->cause, " (column '%.*s')%s", TSM_CSV_SHOWN(s->table->columns[column].name),
                   advice);
    return false;
}

/* Returns true for a number that lands in or around 1970, which only --precision may ask for. */
static bool lacks_unit(const struct tsm_csv_scan *s)
{
    return s->time < 365 * TSM_DAY && s->time > -365 * TSM_DAY && !s->table->takes_1970 &&
           (s->time || !s->table->takes_zero) &&
           tsm_csv_time_form(s->time_text) == TSM_CSV_TIME_NUMBER;
}

bool tsm_csv_scan_time(struct tsm_csv_scan *s)
{
    const struct tsm_csv_table *t = s->table;
    const char *cause = "";
    if (t->time == TSM_CSV_NO_COLUMN)
        return true;
    struct tsm_str cell = s->cells[t->time];
    bool bare = cell.n && (signed char)cell.p[0] > ' ' && (signed char)cell.p[cell.n - 1] > ' ';
    s->time_text = bare ? cell : tsm_csv_trim(cell);
    if (t->nparts && s->time_text.n) {
        tsm_buf_reset(&s->text);
        tsm_buf_str(&s->text, s->time_text);
        for (size_t i = 0; i < t->nparts; i++) {
            struct tsm_str part = tsm_csv_trim(s->cells[t->parts[i]]);
            tsm_buf_byte(&s->text, ' ');
            tsm_buf_str(&s->text,
                        part.n || t->nparts == 1 ? part : TSM_STR("?")); /* no part moves up */
        }
        s->time_text = tsm_buf_view(&s->text);
    }
    if (!t->times_known)
        return tsm_csv_time_form(s->time_text) != TSM_CSV_NO_TIME;
    if (s->nlast_time && tsm_str_eq(s->time_text, tsm_str(s->last_time, s->nlast_time)))
        return true;
    s->nlast_time = 0;
    s->later = 0;
    if (t->arrivals && s->time_text.n == 0)
        return true;
    if (t->zone_column == TSM_CSV_NO_COLUMN
            ? tsm_csv_time(&t->times, s->time_text, &s->time, &s->later, &cause)
            : tsm_csv_time_in(&t->times, s->time_text, tsm_csv_trim(s->cells[t->zone_column]),
                              &s->time, &s->later, &cause)) {
        if (lacks_unit(s)) {
            fault(s, "this number would be a time in 1970: ", s->time_text);
            return tsm_csv_scan_blame(s, t->time, "; load such rows separately with --precision");
        }
        if (t->zone_column == TSM_CSV_NO_COLUMN && s->time_text.n <= sizeof s->last_time) {
            s->nlast_time = s->time_text.n;
            memcpy(s->last_time, s->time_text.p, s->nlast_time);
        }
        return true;
    }
    fault(s, cause, s->time_text);
    if (!s->time_text.n || strstr(cause, " --")) /* no option helps, or the cause names it */
        return tsm_csv_scan_blame(s, t->time, "");
    return tsm_csv_scan_blame(
        s, t->time,
        !t->times.format && tsm_csv_number_form(s->time_text)
            ? "; if it has another unit, load such rows separately with --precision"
            : "; if it has another form, load such rows separately with --time-format");
}

/* Whether a row may have n cells, although the header has another number. */
static bool may_differ(struct tsm_csv_scan *s, size_t n)
{
    const struct tsm_csv_table *t = s->table;
    bool ended = s->rest.p[-1] == '\n';
    s->odd = n > t->width ? TSM_CSV_LONG : ended ? TSM_CSV_SHORT : TSM_CSV_CUT;
    if (t->fills && n < t->width && (ended || n >= t->nlast) &&
        (t->times_known || tsm_csv_line_kind(s) >= TSM_CSV_UNTIMED)) {
        s->odd = TSM_CSV_ODD_KINDS;
        return true;
    }
    tsm_buf_printf(&s->cause, "%s columns than the header's %zu", n < t->width ? "fewer" : "more",
                   t->width);
    return false;
}

static bool read_row(struct tsm_csv_scan *s, struct tsm_str *text)
{
    const struct tsm_csv_table *t = s->table;
    size_t n = tsm_csv_split(*text, t->shape.separator, t->trim, s->arena, s->cells, t->width);
    if (n == 0)
        return fault(s, "wrong quotes: enclose the whole cell, and double each quote in it",
                     TSM_STR(""));
    if ((n < t->nneeded || n > t->width) && !may_differ(s, n))
        return false;
    for (; n < t->ncolumns; n++)
        s->cells[n] = tsm_str(text->p, 0);
    for (size_t i = 0; t->guarded && i < n; i++)
        s->cells[i] = tsm_csv_unguard(s->cells[i]);
    return (!t->presets || tsm_csv_follow_annotations(s)) && tsm_csv_scan_time(s);
}

static bool is_blank(struct tsm_str record, char separator)
{
    for (size_t i = 0; i < record.n; i++)
        if (record.p[i] != separator && (!record.p[i] || !strchr(" \t\r", record.p[i])))
            return false;
    return true;
}

/* A further header has the name of the time, and no date. A row of sums that has the same word is
 * told from it by its empty time. */
static bool is_header(struct tsm_csv_scan *s, struct tsm_str text)
{
    const struct tsm_csv_table *t = s->table;
    if (t->time == TSM_CSV_NO_COLUMN || !t->header.n)
        return false;
    struct tsm_str name = tsm_csv_trim(t->columns[t->time].name);
    if (!memmem(text.p, text.n, name.p, name.n))
        return false;
    struct tsm_arena arena = {0};
    size_t n;
    const struct tsm_str *cells = tsm_csv_split_all(&t->shape, text, true, &arena, &n);
    n = cells ? n : 0;
    bool named = false, other = n < 2 || (n == t->ncolumns && cells[t->time].n == 0);
    for (size_t i = 0; i < n; i++) {
        struct tsm_str cell = cells[i];
        named |= tsm_str_eq(tsm_csv_is_typed(cell) ? tsm_csv_take_until(&cell, '|') : cell, name);
        other |= tsm_csv_resembles_time(cells[i]);
    }
    tsm_arena_release(&arena);
    return named && !other;
}

/* Counts a record that is no row. */
static bool passes_over(struct tsm_csv_scan *s)
{
    enum tsm_csv_odd kind = tsm_csv_line_kind(s);
    bool passes = kind <= s->table->skips;
    kind = kind == TSM_CSV_ODD_KINDS ? s->odd : kind;
    if (kind != TSM_CSV_ODD_KINDS) {
        struct tsm_csv_odd_lines *odd = &s->odds[kind];
        if (passes && odd->passed < TSM_CSV_ODD_SHOWN)
            odd->lines[odd->passed] = s->line;
        ++*(passes ? &odd->passed : &odd->rejected);
        odd->first = odd->first || passes ? odd->first : s->line;
    }
    return passes;
}

__attribute__((noinline)) static enum tsm_csv_step next_of_any_kind(struct tsm_csv_scan *s)
{
    const struct tsm_csv_table *t = s->table;
    while (s->rest.n) {
        uint32_t lines;
        const struct tsm_str before = s->rest;
        struct tsm_str text = s->record = tsm_csv_take_record(&t->shape, &s->rest, &lines);
        s->line = s->lines + 1;
        s->lines += lines;
        tsm_buf_reset(&s->cause);
        if (text.n == 0)
            continue;
        s->odd = TSM_CSV_ODD_KINDS;
        const bool sound = is_sound(s);
        if (sound && read_row(s, &text))
            return TSM_CSV_ROW;
        text = tsm_csv_after_mark(text);
        if (is_blank(text, t->shape.separator) ||
            (t->maker != TSM_CSV_FLUX && tsm_str_eq(tsm_csv_after_mark(s->record), t->header)))
            continue;
        if (!tsm_csv_is_annotation(text) && !is_header(s, text)) {
            if (!sound)
                tsm_buf_puts(&s->cause, TSM_CSV_UNDECODED);
            else if (passes_over(s))
                continue;
            return TSM_CSV_BAD;
        }
        s->rest = before;
        s->lines -= lines;
        return TSM_CSV_HEADER;
    }
    return TSM_CSV_END;
}

/* Compares words, as a call of memcmp() would take longer. */
static inline bool repeats_time(const struct tsm_csv_scan *s, struct tsm_str cell)
{
    uint64_t differs = 0, a, b;
    if (cell.n != s->nlast_time || cell.n < sizeof a)
        return false;
    for (size_t at = 0; at < cell.n; at += sizeof a) {
        const size_t from = at + sizeof a <= cell.n ? at : cell.n - sizeof a;
        memcpy(&a, cell.p + from, sizeof a);
        memcpy(&b, s->last_time + from, sizeof b);
        differs |= a ^ b;
    }
    return !differs;
}

/* Whatever is unusual about a row is found by reading it again. */
enum tsm_csv_step tsm_csv_scan_next(struct tsm_csv_scan *s)
{
    const struct tsm_csv_table *t = s->table;
    const char *const start = s->rest.p, *const end = s->rest.n ? start + s->rest.n : start;
    const char *next = s->usual
                           ? tsm_csv_split_usual(t->shape.separator, start, end, s->cells, t->width)
                           : NULL;
    if (!next || next > s->sound)
        return next_of_any_kind(s);
    const char *stop = next - 1;
    while (stop > start && stop[-1] == '\r')
        stop--;
    s->cause.len = 0;
    if (t->time != TSM_CSV_NO_COLUMN && !t->nparts && repeats_time(s, s->cells[t->time]))
        s->time_text = s->cells[t->time];
    else if (!tsm_csv_scan_time(s))
        return next_of_any_kind(s);
    if (stop == start)
        return next_of_any_kind(s);
    s->record = tsm_str(start, (size_t)(stop - start));
    s->rest = tsm_str(next, (size_t)(end - next));
    s->line = ++s->lines;
    s->odd = TSM_CSV_ODD_KINDS;
    return TSM_CSV_ROW;
}

struct tsm_str tsm_csv_scan_group(struct tsm_csv_scan *s)
{
    const struct tsm_csv_table *t = s->table;
    struct tsm_str measurement = t->measurement_column == TSM_CSV_NO_COLUMN
                                     ? TSM_STR("")
                                     : s->cells[t->measurement_column];
    if (t->name_column == TSM_CSV_NO_COLUMN)
        return measurement;
    tsm_buf_reset(&s->key);
    tsm_buf_add(&s->key, &measurement.n, sizeof measurement.n);
    tsm_buf_str(&s->key, measurement);
    tsm_buf_str(&s->key, s->cells[t->name_column]);
    return tsm_buf_view(&s->key);
}
