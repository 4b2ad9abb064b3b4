/* table/csv/header.c: makes the columns of a table, from its header and the annotations above
 * it. */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/utf8.h"
#include "table/decoding.h"
#include "table/table.h"
#include "base/banned.h"

/* ---- names ----------------------------------------------------------------------------------- */

/* Blanks around a name are meant when an option or the measurement has them, too. */
static bool keeps_blanks(struct tsm_csv *csv, struct tsm_str name)
{
    const struct tsm_csv_options *opt = csv->opt;
    struct tsm_str measurement = opt->measurement.n ? opt->measurement : csv->context.stem;
    if (opt->trim)
        return opt->trim == 'n';
    return tsm_csv_is_listed(opt->tags, name) || tsm_csv_is_listed(opt->fields, name) ||
           tsm_csv_is_listed(opt->types, name) ||
           (!opt->measurement_column && tsm_csv_known_get(csv->context.known, measurement, name));
}

static bool is_of_a_database(const struct tsm_str *names, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (tsm_str_eq(names[i], TSM_STR("_time")) ||
            (tsm_str_eq(names[i], TSM_STR("time")) && tsm_str_eq(names[0], TSM_STR("name"))))
            return true;
    return false;
}

/* Where the header has blanks around most names, the rows have them around their text. */
static struct tsm_str *names_of_header(struct tsm_csv *csv, struct tsm_csv_table *t,
                                       struct tsm_str record)
{
    struct tsm_str *names = tsm_csv_split_all(&t->shape, record, false, &t->arena, &t->ncolumns);
    const struct tsm_str *trimmed = tsm_csv_split_all(&t->shape, record, true, &t->arena,
                                                      &t->ncolumns);
    if (!names || !trimmed)
        return NULL;
    bool exact = !csv->opt->trim && is_of_a_database(names, t->ncolumns);
    size_t padded = 0, kept = 0;
    for (size_t i = 0; i < t->ncolumns && !exact; i++) {
        if (names[i].n == trimmed[i].n)
            continue;
        bool keep = trimmed[i].n && keeps_blanks(csv, names[i]);
        kept += keep;
        padded += trimmed[i].n > 0;
        names[i] = keep ? names[i] : trimmed[i];
    }
    t->trim |= !csv->opt->trim && !kept && padded && 2 * padded >= t->ncolumns;
    t->empty_text = record.n && record.p[0] != '"';
    return names;
}

/* Where the header lacks a name, as the first row shows: one name may stand above a date and a
 * clock, and R has none above the names of its rows. */
static size_t find_gap(struct tsm_csv_table *t, const struct tsm_str *names, struct tsm_str rows,
                       struct tsm_str *name)
{
    uint32_t lines;
    size_t n, i = 0;
    while (i < t->ncolumns && tsm_csv_time_name(names[i]) != TSM_CSV_NAMES_TIME)
        i++;
    if (i == t->ncolumns || !rows.n)
        return TSM_CSV_NO_COLUMN;
    struct tsm_str row = tsm_csv_take_record(&t->shape, &rows, &lines);
    const struct tsm_str *cells = tsm_csv_split_all(&t->shape, row, true, &t->arena, &n);
    if (!cells || n != t->ncolumns + 1 || !cells[n - 1].n ||
        (i + 1 < t->ncolumns && tsm_csv_time_name(names[i + 1])))
        return TSM_CSV_NO_COLUMN;
    enum tsm_csv_time_form here = tsm_csv_time_form(cells[i]);
    enum tsm_csv_time_form next = tsm_csv_time_form(cells[i + 1]);
    if (here == TSM_CSV_DATE && next == TSM_CSV_CLOCK) {
        bool clock = tsm_csv_is_word(names[i], "time");
        *name = clock ? TSM_STR("Date") : TSM_STR("Time");
        return i + !clock;
    }
    const bool quoted = row.p[0] == '"',
               number = tsm_csv_time_form(cells[0]) == TSM_CSV_TIME_NUMBER;
    const bool named = i ? quoted && number : !here || (number && cells[0].n < 8);
    if (rows.n && !(quoted && tsm_str_eq(cells[0], TSM_STR("1")))) /* one row may be damaged */
        tsm_csv_split_all(&t->shape, tsm_csv_take_record(&t->shape, &rows, &lines), true, &t->arena,
                          &n);
    return here < TSM_CSV_DATE && next >= TSM_CSV_DATE && named && n == t->ncolumns + 1
               ? 0
               : TSM_CSV_NO_COLUMN;
}

static const struct tsm_str *fill_gap(struct tsm_csv *csv, struct tsm_csv_table *t,
                                      const struct tsm_str *names, struct tsm_str rows)
{
    struct tsm_str name = TSM_STR("");
    size_t gap = csv->opt->columns.n || csv->opt->long_rows ? TSM_CSV_NO_COLUMN
                                                            : find_gap(t, names, rows, &name);
    if (gap == TSM_CSV_NO_COLUMN)
        return names;
    struct tsm_str *all = tsm_arena_alloc(&t->arena, ++t->ncolumns * sizeof *all);
    for (size_t i = 0; i < t->ncolumns; i++)
        all[i] = i == gap ? name : names[i - (i > gap)];
    t->gap = gap + 1;
    return all;
}

static struct tsm_str *names_of_option(struct tsm_csv_table *t, struct tsm_str list)
{
    struct tsm_str *names = tsm_arena_alloc(&t->arena, (list.n + 1) * sizeof *names);
    while (tsm_csv_take_name(&list, &t->arena, &names[t->ncolumns]))
        t->ncolumns++;
    return names;
}

static bool enter_name(struct tsm_csv_table *t, size_t i)
{
    struct tsm_str name = t->columns[i].name;
    bool fresh = tsm_map_get(&t->names, name, tsm_hash(name)) == TSM_MAP_NONE;
    if (fresh)
        tsm_map_put(&t->names, name, tsm_hash(name), (uint32_t)i);
    return fresh;
}

/* The second "power" becomes "power_2". But a second time may begin another table beside the first:
 * it keeps its name, and roles.c refuses to read it. */
static void rename_repeated(struct tsm_csv_table *t)
{
    size_t *repeats = tsm_arena_calloc(&t->arena, t->ncolumns * sizeof *repeats);
    for (size_t i = 0; i < t->ncolumns; i++) {
        struct tsm_csv_column *c = &t->columns[i];
        const struct tsm_str name = c->name;
        size_t first = tsm_map_get(&t->names, name, tsm_hash(name));
        if (first == i || (t->shape.width && first == t->shape.time) ||
            tsm_csv_time_name(name) == TSM_CSV_NAMES_TIME)
            continue;
        do
            c->name = tsm_str_of(
                tsm_arena_printf(&t->arena, "%.*s_%zu", (int)name.n, name.p, ++repeats[first] + 1));
        while (!enter_name(t, i));
    }
}

static void enter_names(struct tsm_csv *csv, struct tsm_csv_table *t)
{
    for (size_t i = 0; i < t->ncolumns; i++) {
        struct tsm_csv_column *c = &t->columns[i];
        c->unnamed = !c->name.n;
        if (c->unnamed)
            c->name = tsm_str_of(tsm_arena_printf(&t->arena, "column%zu", i + 1));
        enter_name(t, i);
    }
    if (!csv->opt->columns.n)
        rename_repeated(t);
}

/* An option that has the whole name shows that no type is meant. */
static bool has_type(const struct tsm_csv_options *opt, struct tsm_str name)
{
    return tsm_csv_is_typed(name) && !tsm_csv_is_listed(opt->tags, name) &&
           !tsm_csv_is_listed(opt->fields, name) && !tsm_csv_is_listed(opt->types, name) &&
           !tsm_csv_is_listed(opt->time, name) && !tsm_str_eq(opt->measurement, name);
}

static void make_columns(struct tsm_csv *csv, struct tsm_csv_table *t, const struct tsm_str *names,
                         struct tsm_str rows, size_t spare)
{
    const size_t n = t->width = t->ncolumns;
    for (size_t i = 0; i < n; i++)
        t->nneeded = names[i].n ? i + 1 : t->nneeded;
    tsm_csv_measure_rows(csv, t, rows);
    t->ncolumns = t->width;
    t->columns = tsm_arena_calloc(&t->arena, (t->width + spare) * sizeof *t->columns);
    for (size_t i = 0; i < t->width; i++) {
        struct tsm_csv_column *c = &t->columns[i];
        *c = (struct tsm_csv_column){.name = i < n ? names[i] : TSM_STR(""), .type = TSM_NONE};
        if (has_type(csv->opt, c->name))
            tsm_csv_take_typed(t, c);
    }
}

/* ---- annotations ----------------------------------------------------------------------------- */

/* Takes records off the text up to the next annotation. */
static bool next_annotation(const struct tsm_csv_table *t, struct tsm_str *text,
                            struct tsm_str *record)
{
    for (uint32_t lines; text->n;) {
        *record = tsm_csv_take_record(&t->shape, text, &lines);
        if (tsm_csv_is_annotation(*record))
            return true;
    }
    return false;
}

static int read_columns(struct tsm_csv *csv, struct tsm_csv_table *t, struct tsm_str before,
                        struct tsm_str rows, struct tsm_err *err)
{
    struct tsm_str record = t->header;
    size_t spare = 0, n;
    const struct tsm_str *names = csv->opt->columns.n ? names_of_option(t, csv->opt->columns)
                                                      : names_of_header(csv, t, record);
    for (struct tsm_str text = before; next_annotation(t, &text, &record);)
        spare++;
    if (!names || (t->shape.most && spare > t->shape.most))
        return tsm_csv_refuse_width(t->shape.most, err);
    if (t->ncolumns == 0)
        return tsm_err_set(err, TSM_EUSAGE,
                           "csv: wrong quotes in the header line: give the names by --columns, and "
                           "--skip the header");
    make_columns(csv, t, fill_gap(csv, t, names, rows), rows, spare);
    while (next_annotation(t, &before, &record)) {
        struct tsm_str *cells = tsm_csv_split_all(&t->shape, record, false, &t->arena, &n);
        if (cells && n)
            tsm_csv_take_annotation(t, cells, n);
    }
    enter_names(csv, t);
    return TSM_OK;
}

/* ---- the whole ------------------------------------------------------------------------------- */

static bool has(const struct tsm_csv_table *t, const char *name)
{
    return tsm_csv_column(t, tsm_str_of(name)) != NULL;
}

int tsm_csv_read_header(struct tsm_csv *csv, struct tsm_csv_table *t, struct tsm_str text,
                        size_t at, struct tsm_str rows, struct tsm_err *err)
{
    uint32_t lines;
    if (tsm_utf8_text_length(text) < text.n) /* a further header, beyond the sample */
        return tsm_err_set(err, TSM_EUSAGE, "csv: the header has " TSM_CSV_UNDECODED);
    text = tsm_arena_str(&t->arena, text);
    t->text = tsm_str(text.p, text.n - (text.n && text.p[text.n - 1] == '\n'));
    struct tsm_str rest = tsm_str(text.p + at, text.n - at);
    struct tsm_str before = tsm_csv_after_mark(tsm_str(text.p, at));
    t->header = tsm_csv_after_mark(tsm_csv_take_record(&t->shape, &rest, &lines));
    t->trim = csv->opt->trim == 'y';
    int rc = read_columns(csv, t, before, rows, err);
    if (rc == TSM_OK && has(t, "_time") &&
        ((has(t, "_field") && has(t, "_value")) || (has(t, "result") && has(t, "table"))))
        t->maker = TSM_CSV_FLUX;
    return rc;
}

static void remark_on_lines(struct tsm_csv *csv, const char *what, uint64_t first, uint64_t last)
{
    if (first == last)
        tsm_csv_tell(csv, TSM_CSV_REMARK, 0, "%s passed over: line %" PRIu64, what, first);
    else if (first < last)
        tsm_csv_tell(csv, TSM_CSV_REMARK, 0, "%s passed over: lines %" PRIu64 " to %" PRIu64, what,
                     first, last);
}

void tsm_csv_remark_on_header(struct tsm_csv *csv)
{
    const struct tsm_csv_layout *l = &csv->layout;
    const struct tsm_csv_table *t = csv->table;
    uint64_t below = l->skip + 2;
    for (size_t i = 0; i < t->header.n; i++)
        below += t->header.p[i] == '\n';
    if (!csv->opt->has_skip && !t->maker)
        remark_on_lines(csv, "the preamble is", 1, l->skip);
    if (l->units)
        remark_on_lines(csv, "the words below the header are", below, l->lines);
    if (t->gap)
        tsm_csv_tell(csv, TSM_CSV_REMARK, 0, "the header has no name for column %zu", t->gap);
}

struct tsm_csv_table *tsm_csv_table_new(const struct tsm_csv_layout *layout)
{
    struct tsm_csv_table *t = tsm_calloc(1, sizeof *t);
    t->shape = layout->shape;
    t->unchecked = layout->json;
    t->time = t->zone_column = t->measurement_column = TSM_CSV_NO_COLUMN;
    t->tags_column = t->name_column = t->value_column = TSM_CSV_NO_COLUMN;
    return t;
}

void tsm_csv_table_free(struct tsm_csv_table *t)
{
    if (!t)
        return;
    tsm_map_release(&t->names);
    tsm_map_release(&t->groups);
    tsm_free(t->group);
    tsm_arena_release(&t->arena);
    tsm_free(t);
}
