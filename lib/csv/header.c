/*
 * csv/header.c: the names of the columns, and what InfluxDB 2's annotations say about them.
 *
 * An annotation has a cell for each column. In answers of Flux the first column has only the
 * annotations' names. In files for `influx write` a space follows the name: "#datatype tag,double".
 */
#include "csv/table.h"
#include "base/banned.h"

static struct tsm_str *split_all(struct tsm_csv_table *t, struct tsm_str record, bool trim,
                                 size_t *n)
{
    size_t most = 1;
    for (size_t i = 0; i < record.n; i++)
        most += record.p[i] == t->shape.separator;
    struct tsm_str *cells = tsm_arena_alloc(&t->arena, most * sizeof *cells);
    *n = tsm_csv_split(record, t->shape.separator, trim, &t->arena, cells, most);
    return cells;
}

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
    struct tsm_str *names = split_all(t, record, false, &t->ncolumns);
    const struct tsm_str *trimmed = split_all(t, record, true, &t->ncolumns);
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

static struct tsm_str *names_of_option(struct tsm_csv_table *t, struct tsm_str list)
{
    struct tsm_str *names = tsm_arena_alloc(&t->arena, (list.n + 1) * sizeof *names);
    while (tsm_csv_take_name(&list, &t->arena, &names[t->ncolumns]))
        t->ncolumns++;
    return names;
}

/* Of two columns with one name the first is found; roles.c refuses to read the second. */
static void make_columns(struct tsm_csv_table *t, const struct tsm_str *names)
{
    t->columns = tsm_arena_calloc(&t->arena, t->ncolumns * sizeof *t->columns);
    for (size_t i = 0; i < t->ncolumns; i++) {
        struct tsm_csv_column *c = &t->columns[i];
        *c = (struct tsm_csv_column){.name = names[i], .unnamed = !names[i].n, .type = TSM_NONE};
        if (c->unnamed)
            c->name = tsm_str_of(tsm_arena_printf(&t->arena, "column%zu", i + 1));
        else
            t->nneeded = i + 1;
        if (tsm_map_get(&t->names, c->name, tsm_hash(c->name)) == TSM_MAP_NONE)
            tsm_map_put(&t->names, c->name, tsm_hash(c->name), (uint32_t)i);
    }
}

/* ---- annotations ----------------------------------------------------------------------------- */

static void take_datatype(struct tsm_csv_column *c, struct tsm_str word)
{
    static const struct {
        const char *word;
        enum tsm_csv_role role;
        enum tsm_type type;
    } types[] = {
        {"double", TSM_CSV_FREE, TSM_FLOAT},
        {"long", TSM_CSV_FREE, TSM_INTEGER},
        {"unsignedlong", TSM_CSV_FREE, TSM_UNSIGNED},
        {"boolean", TSM_CSV_FREE, TSM_BOOLEAN},
        {"string", TSM_CSV_FREE, TSM_STRING},
        {"field", TSM_CSV_FIELD, TSM_NONE},
        {"tag", TSM_CSV_TAG, TSM_NONE},
        {"ignored", TSM_CSV_IGNORED, TSM_NONE},
        {"ignore", TSM_CSV_IGNORED, TSM_NONE},
        {"datetime", TSM_CSV_TIME, TSM_NONE},
        {"time", TSM_CSV_TIME, TSM_NONE},
        {"measurement", TSM_CSV_MEASUREMENT, TSM_NONE},
    };
    const char *colon = word.n ? memchr(word.p, ':', word.n) : NULL; /* a format follows */
    word.n = colon ? (size_t)(colon - word.p) : word.n;
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        if (tsm_csv_is_word(word, types[i].word)) {
            c->annotated = types[i].role ? types[i].role : c->annotated;
            c->type = types[i].type;
        }
    }
}

static void take_annotation(struct tsm_csv *csv, struct tsm_csv_table *t, struct tsm_str line)
{
    size_t n;
    struct tsm_str *cells = split_all(t, line, false, &n);
    if (n == 0)
        return;
    const char *space = memchr(cells[0].p, ' ', cells[0].n);
    struct tsm_str name = tsm_str(cells[0].p, space ? (size_t)(space - cells[0].p) : cells[0].n);
    cells[0] = space ? tsm_str(space + 1, cells[0].n - name.n - 1) : TSM_STR("");
    if (tsm_csv_is_word(name, "#constant") || tsm_csv_is_word(name, "#concat"))
        tsm_csv_tell(csv, TSM_CSV_LOSS, 0, "the annotation %.*s is not followed",
                     TSM_CSV_SHOWN(name));
    for (size_t i = 0; i < n && n == t->ncolumns; i++) {
        struct tsm_csv_column *c = &t->columns[i];
        if (tsm_csv_is_word(name, "#datatype")) {
            take_datatype(c, cells[i]);
            t->maker = TSM_CSV_FLUX;
        } else if (tsm_csv_is_word(name, "#group") && tsm_csv_is_word(cells[i], "true")) {
            c->annotated = c->annotated ? c->annotated : TSM_CSV_TAG;
        } else if (tsm_csv_is_word(name, "#default")) {
            c->preset = cells[i];
            t->presets |= cells[i].n > 0;
        }
    }
}

/* ---- the whole ------------------------------------------------------------------------------- */

static bool has(const struct tsm_csv_table *t, const char *name)
{
    return tsm_csv_column(t, tsm_str_of(name)) != NULL;
}

int tsm_csv_read_header(struct tsm_csv *csv, struct tsm_csv_table *t, struct tsm_str text,
                        size_t at, struct tsm_err *err)
{
    struct tsm_csv_scan s = {.table = t, .arena = &t->arena};
    uint32_t lines;
    text = tsm_arena_str(&t->arena, text);
    t->text = tsm_str(text.p, text.n - (text.n && text.p[text.n - 1] == '\n'));
    struct tsm_str rest = tsm_str(text.p + at, text.n - at);
    struct tsm_str before = tsm_csv_after_mark(tsm_str(text.p, at));
    struct tsm_str record = t->header = tsm_csv_after_mark(
        tsm_csv_take_record(&t->shape, &rest, &lines));
    int rc = TSM_OK;
    t->trim = csv->opt->trim == 'y';
    if (!tsm_csv_scan_decode(&s, &record))
        rc = tsm_err_set(err, TSM_EUSAGE,
                         "csv: the header is not %s: name the encoding by "
                         "--encoding",
                         t->encoding ? t->encoding : "UTF-8");
    else
        make_columns(t, csv->opt->columns.n ? names_of_option(t, csv->opt->columns)
                                            : names_of_header(csv, t, record));
    if (rc == TSM_OK && t->ncolumns == 0)
        rc = tsm_err_set(err, TSM_EUSAGE, "csv: wrong quotes in the header line");
    while (rc == TSM_OK && before.n) {
        record = tsm_csv_take_record(&t->shape, &before, &lines);
        if (record.n && record.p[0] == '#' && tsm_csv_scan_decode(&s, &record))
            take_annotation(csv, t, record);
    }
    if (rc == TSM_OK && has(t, "_time") &&
        ((has(t, "_field") && has(t, "_value")) || (has(t, "result") && has(t, "table"))))
        t->maker = TSM_CSV_FLUX;
    tsm_csv_scan_end(&s);
    return rc;
}
