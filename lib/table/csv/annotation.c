/*
 * table/csv/annotation.c: parses InfluxDB 2's annotations of columns.
 *
 * An annotation has a cell for each column. In answers of Flux the first column has only the
 * annotations' names. In files for `influx write` a space may follow the name:
 * "#datatype tag,double". There the header may have the types, too: "room|tag|default". #constant
 * and #concat add a column that no row has a cell for.
 */
#include <inttypes.h>
#include <stdckdint.h>

#include "base/time.h"
#include "table/columns/number.h"
#include "table/table.h"
#include "base/banned.h"

static const struct datatype {
    const char *word;
    enum tsm_csv_role role;
    enum tsm_type type;
} datatypes[] = {
    {"double", TSM_CSV_FREE, TSM_FLOAT},
    {"long", TSM_CSV_FREE, TSM_INTEGER},
    {"duration", TSM_CSV_FREE, TSM_INTEGER},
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

/* ---- types ----------------------------------------------------------------------------------- */

/* Of "type:format|default". */
static const struct datatype *find_datatype(struct tsm_str text)
{
    text = tsm_csv_take_until(&text, '|');
    text = tsm_csv_take_until(&text, ':');
    for (size_t i = 0; i < sizeof datatypes / sizeof *datatypes; i++)
        if (tsm_csv_is_word(text, datatypes[i].word))
            return &datatypes[i];
    return NULL;
}

/* Go writes a format as an example of a time. */
static const char *format_of_layout(struct tsm_str layout, struct tsm_arena *a)
{
    static const char *const parts[][2] = {
        {"January", "%B"}, {"Jan", "%b"},    {"Monday", "%A"}, {"Mon", "%a"},    {"MST", "%Z"},
        {"Z07:00", "%z"},  {"Z0700", "%z"},  {"Z07", "%z"},    {"-07:00", "%z"}, {"-0700", "%z"},
        {"-07", "%z"},     {"_2006", "_%Y"}, {"2006", "%Y"},   {"002", "%j"},    {"01", "%m"},
        {"02", "%d"},      {"_2", "%d"},     {"03", "%I"},     {"04", "%M"},     {"05", "%S"},
        {"06", "%y"},      {"15", "%H"},     {"1", "%m"},      {"2", "%d"},      {"3", "%I"},
        {"4", "%M"},       {"5", "%S"},      {"PM", "%p"},     {"pm", "%p"},     {"%", "%%"},
    };
    const size_t count = sizeof parts / sizeof *parts;
    struct tsm_buf out = {0};
    if (!layout.n || tsm_str_starts(layout, TSM_STR("RFC3339")) ||
        tsm_str_starts(layout, TSM_STR("2006-01-02T15:04:05")) || tsm_csv_is_word(layout, "number"))
        return NULL; /* these are recognised */
    for (const char *p = tsm_arena_str(a, layout).p; *p;) {
        size_t i = 0, fraction = *p == '.' || *p == ',' ? strspn(p + 1, "09") : 0;
        while (i < count && strncmp(p, parts[i][0], strlen(parts[i][0])) != 0)
            i++;
        if (fraction && fraction == strspn(p + 1, "0123456789")) {
            if (p[1 + fraction]) /* at the end any format takes a fraction, or none */
                tsm_buf_printf(&out, "%c%%f", *p);
            p += 1 + fraction;
        } else if (i < count) {
            tsm_buf_puts(&out, parts[i][1]);
            p += strlen(parts[i][0]);
        } else {
            tsm_buf_byte(&out, (uint8_t)*p++);
        }
    }
    const char *format = tsm_arena_str(a, tsm_buf_view(&out)).p;
    tsm_buf_release(&out);
    return format;
}

static void take_datatype(struct tsm_csv_table *t, struct tsm_csv_column *c, struct tsm_str text)
{
    const struct datatype *d = find_datatype(text);
    t->maker = TSM_CSV_FLUX;
    if (!d)
        return;
    struct tsm_str format = tsm_csv_take_until(&text, '|');
    bool duration = tsm_csv_is_word(tsm_csv_take_until(&format, ':'), "duration");
    if (tsm_str_starts(format, TSM_STR("strict"))) /* a fraction is never cut off here */
        format = tsm_str(format.p + 6, format.n - 6);
    c->annotated = d->role ? d->role : c->annotated;
    c->type = d->type;
    c->preset = c->preset.n ? c->preset : text;
    c->format = format;
    c->time_format = d->role == TSM_CSV_TIME ? format_of_layout(format, &t->arena) : NULL;
    c->spelling = duration                                  ? TSM_CSV_DURATION
                  : d->type == TSM_BOOLEAN                  ? TSM_CSV_TRUTH
                  : format.n && tsm_type_is_number(d->type) ? TSM_CSV_MARKED
                                                            : TSM_CSV_AS_USUAL;
    t->presets |= c->preset.n || c->spelling;
}

/* "Date|Time" is a name. */
bool tsm_csv_is_typed(struct tsm_str name)
{
    tsm_csv_take_until(&name, '|');
    return name.n && name.p[0] >= 'a' && find_datatype(name);
}

void tsm_csv_take_typed(struct tsm_csv_table *t, struct tsm_csv_column *c)
{
    struct tsm_str type = c->name;
    c->name = tsm_csv_take_until(&type, '|');
    take_datatype(t, c, type);
}

/* ---- lines ----------------------------------------------------------------------------------- */

/* The cells are a type, a name and a value. A measurement and a time need no name. */
static void add_column(struct tsm_csv_table *t, const struct tsm_str *cells, size_t n, bool joins)
{
    if (n < 2 || !find_datatype(cells[0]))
        return;
    struct tsm_csv_column *c = &t->columns[t->ncolumns++];
    struct tsm_str value = n > 2 ? cells[2] : TSM_STR("");
    *c = (struct tsm_csv_column){.name = cells[1]};
    take_datatype(t, c, cells[0]);
    if (c->annotated == TSM_CSV_MEASUREMENT || c->annotated == TSM_CSV_TIME) {
        value = value.n ? value : c->name;
        c->name = c->annotated == TSM_CSV_TIME ? TSM_STR("#dateTime") : TSM_STR("#measurement");
    }
    *(joins ? &c->template : &c->preset) = value;
    t->presets = true;
}

void tsm_csv_take_annotation(struct tsm_csv_table *t, struct tsm_str *cells, size_t n)
{
    struct tsm_str name = tsm_csv_take_until(&cells[0], ' ');
    size_t first = cells[0].n == 0;
    if (tsm_csv_is_word(name, "#constant") || tsm_csv_is_word(name, "#concat"))
        add_column(t, cells + first, n - first, tsm_csv_is_word(name, "#concat"));
    for (size_t i = 0; i < n && i < t->width && (n == t->width || (!first && n > 1)); i++) {
        struct tsm_csv_column *c = &t->columns[i];
        if (tsm_csv_is_word(name, "#datatype")) {
            take_datatype(t, c, cells[i]);
        } else if (tsm_csv_is_word(name, "#group") && tsm_csv_is_word(cells[i], "true")) {
            c->annotated = c->annotated ? c->annotated : TSM_CSV_TAG;
        } else if (tsm_csv_is_word(name, "#default") && cells[i].n) {
            c->preset = cells[i];
            t->presets = true;
        }
    }
}

bool tsm_csv_is_annotation(struct tsm_str record)
{
    static const char *const names[] = {"#datatype", "#group", "#default", "#constant", "#concat"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (record.n >= strlen(names[i]) &&
            tsm_csv_is_word(tsm_str(record.p, strlen(names[i])), names[i]))
            return true;
    return false;
}

/* ---- cells ----------------------------------------------------------------------------------- */

/* Fills in "${date} ${clock}". */
static bool join(struct tsm_csv_scan *s, struct tsm_str template)
{
    while (template.n) {
        if (!tsm_str_starts(template, TSM_STR("${"))) {
            tsm_buf_byte(&s->text, (uint8_t) template.p[0]);
            template = tsm_str(template.p + 1, template.n - 1);
            continue;
        }
        template = tsm_str(template.p + 2, template.n - 2);
        struct tsm_str name = tsm_csv_take_until(&template, '}');
        uint32_t at = tsm_map_get(&s->table->names, name, tsm_hash(name));
        if (at == TSM_MAP_NONE || s->text.len + s->cells[at].n > TSM_KEY_MAX) {
            tsm_buf_printf(&s->cause, "correct the annotation #concat: the column '%.*s' is %s",
                           TSM_CSV_SHOWN(name), at == TSM_MAP_NONE ? "missing" : "too long");
            return false;
        }
        tsm_buf_str(&s->text, s->cells[at]);
    }
    return true;
}

/* format: "yes,y:no,n". An empty list stands for all other words. */
static struct tsm_str respell_truth(struct tsm_str cell, struct tsm_str format)
{
    struct tsm_str no = format.n ? format : TSM_STR("1,y,Y,yes,Yes,YES:0,n,N,no,No,NO");
    struct tsm_str yes = tsm_csv_take_until(&no, ':');
    if (tsm_csv_is_among(cell, no, ','))
        return TSM_STR("false");
    if (tsm_csv_is_among(cell, yes, ',') || !yes.n)
        return TSM_STR("true");
    return no.n ? cell : TSM_STR("false");
}

/* The format has the decimal mark, and then the marks that mean nothing. A fraction of three digits
 * gets a fourth, so that it cannot be taken for thousands. */
static struct tsm_str respell_number(struct tsm_str cell, struct tsm_str format,
                                     struct tsm_arena *a)
{
    char *text = tsm_arena_bytes(a, cell.n + 1);
    size_t n = 0;
    for (size_t i = 0; i < cell.n; i++)
        if (!memchr(format.p + 1, cell.p[i], format.n - 1))
            text[n++] = (char)(cell.p[i] == format.p[0] ? '.' : cell.p[i]);
    if (tsm_csv_number_form(tsm_str(text, n)) == TSM_CSV_EITHER_POINT)
        text[n++] = '0';
    return tsm_str(text, n);
}

/* Unlike InfluxQL, Go has signs and fractions: -1m2.5s. */
static struct tsm_str respell_duration(struct tsm_str cell, struct tsm_arena *a)
{
    const char *p = tsm_arena_str(a, cell).p + (cell.p[0] == '-');
    const char *point = strchr(p, '.');
    size_t digits = point ? strspn(point + 1, "0123456789") : 0;
    const char *unit = point ? point + 1 + digits : "";
    int64_t d, part = 0;
    if (point) {
        p = tsm_arena_printf(a, "%.*s%s", (int)(point - p), p, unit);
        if (strpbrk(unit, "0123456789") || !tsm_parse_duration(tsm_str_of(point + 1), &part))
            return cell;
    }
    for (; digits; digits--)
        part /= 10;
    if (!tsm_parse_duration(tsm_str_of(p), &d) || ckd_add(&d, d, part))
        return cell;
    return tsm_str_of(tsm_arena_printf(a, "%" PRId64, cell.p[0] == '-' ? -d : d));
}

/* A cell that does not fit its type stays as it is, and its row is rejected later. */
static struct tsm_str respell(const struct tsm_csv_column *c, struct tsm_str cell,
                              struct tsm_arena *a)
{
    if (c->spelling == TSM_CSV_TRUTH)
        return respell_truth(cell, c->format);
    if (c->spelling == TSM_CSV_MARKED)
        return respell_number(cell, c->format, a);
    return respell_duration(cell, a);
}

bool tsm_csv_follow_annotations(struct tsm_csv_scan *s)
{
    const struct tsm_csv_table *t = s->table;
    for (size_t i = 0; i < t->ncolumns; i++)
        if (s->cells[i].n == 0 && t->columns[i].preset.n)
            s->cells[i] = t->columns[i].preset;
    for (size_t i = t->width; i < t->ncolumns; i++) {
        tsm_buf_reset(&s->text);
        if (!join(s, t->columns[i].template))
            return false;
        if (s->text.len)
            s->cells[i] = tsm_arena_str(s->arena, tsm_buf_view(&s->text));
    }
    for (size_t i = 0; i < t->ncolumns; i++) {
        const struct tsm_csv_column *c = &t->columns[i];
        if (c->spelling && s->cells[i].n && c->type != TSM_STRING && c->role != TSM_CSV_TAG)
            s->cells[i] = respell(c, s->cells[i], s->arena);
    }
    return true;
}
