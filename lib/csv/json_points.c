/* csv/json_points.c: turns JSON lines into points. A line is accepted or rejected as a whole. */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/sort.h"
#include "base/time.h"
#include "csv/history.h"
#include "csv/json.h"
#include "csv/number.h"
#include "csv/series.h"
#include "csv/time_sample.h"
#include "format/line_fit.h"
#include "base/banned.h"

#define YEAR_1980 (3652 * TSM_DAY)

/* What the options say about a key. */
struct rule {
    struct tsm_str name;
    enum tsm_csv_role role; /* TSM_CSV_FREE if only --types names the key */
    enum tsm_type type;
    bool used;
};

/* An entry of the undo log: a row that was noted in `seen`, or else the former bits of a name. */
struct undo {
    struct tsm_csv_repeats *seen;
    uint64_t series;
    int64_t time;
    struct tsm_str measurement, name;
    unsigned bits;
};

struct tsm_jsonl {
    struct tsm_csv *csv;
    struct rule *rules;
    size_t nrules, caprules;
    struct tsm_map rule_names;
    bool sampled;    /* true once the time was looked for in a sample */
    bool recent;     /* true once a time was after 1980 */
    int64_t arrival; /* the last time of arrival that a point got, or 0 */
    bool told_of_name, told_of_time, told_of_quotes;
    struct tsm_csv_scan scan; /* reads the times, once there is a table */
    struct undo *undo;        /* what the current line has recorded */
    size_t nundo, capundo;

    /* These describe the current object. */
    struct tsm_csv_part *part;
    uint64_t line; /* counted in the whole input */
    const struct tsm_jsonl_object *object;
    bool from_database; /* true for the shapes of tsm-query and Telegraf, whose strings are meant */
    struct tsm_series series;
    size_t captags;
    struct tsm_buf key;
    struct tsm_err cause;
};

#define REJECT(j, ...) tsm_err_set(&(j)->cause, TSM_EPARSE, __VA_ARGS__)

/* Returns true on the first call for a flag. */
static bool once(bool *told)
{
    const bool first = !*told;
    *told = true;
    return first;
}

/* ---- options ---- */

static struct rule *find_rule(const struct tsm_jsonl *j, struct tsm_str name)
{
    uint32_t at = j->nrules ? tsm_map_get(&j->rule_names, name, tsm_hash(name)) : TSM_MAP_NONE;
    return at == TSM_MAP_NONE ? NULL : &j->rules[at];
}

static void add_rules(struct tsm_jsonl *j, struct tsm_str list, enum tsm_csv_role role)
{
    for (struct tsm_str name; tsm_csv_take_name(&list, &j->csv->arena, &name);) {
        const enum tsm_type type = role == TSM_CSV_TAG ? TSM_NONE : tsm_csv_split_type(&name);
        struct rule *rule = find_rule(j, name);
        if (rule) {
            rule->type = type == TSM_NONE ? rule->type : type;
            continue;
        }
        tsm_map_put(&j->rule_names, name, tsm_hash(name), (uint32_t)j->nrules);
        TSM_GROW(j->rules, j->nrules + 1, j->caprules);
        j->rules[j->nrules++] = (struct rule){.name = name, .role = role, .type = type};
    }
}

/* Returns " --types NAME:TYPE", quoted for a shell. */
static const char *types_option(struct tsm_jsonl *j, struct tsm_str name, enum tsm_type type)
{
    struct tsm_buf list = {0};
    tsm_csv_add_name(&list, name);
    tsm_buf_printf(&list, ":%s", tsm_type_name(type));
    tsm_buf_reset(&j->key);
    tsm_csv_add_option(&j->key, "types", tsm_buf_view(&list));
    tsm_buf_release(&list);
    return tsm_buf_cstr(&j->key);
}

/* ---- the time ---- */

static bool wants_arrival(const struct tsm_jsonl *j)
{
    return tsm_str_eq(j->csv->opt->time, TSM_STR("now"));
}

/* The search for a time is too slow to repeat on each line of an input that has none. */
static bool may_have_time(const struct tsm_jsonl *j)
{
    const struct tsm_csv_options *opt = j->csv->opt;
    bool may = opt->time.n || opt->times.format;
    for (size_t i = 0; i < j->object->n && !may; i++) {
        const struct tsm_jsonl_member *m = &j->object->members[i];
        may = tsm_csv_resembles_time(m->text) || tsm_csv_time_name(m->name) == TSM_CSV_NAMES_TIME;
    }
    return may && !wants_arrival(j);
}

/* Times of arrival always increase, so that no line replaces another. */
static int take_arrival(struct tsm_jsonl *j, int64_t *time)
{
    struct tsm_csv *csv = j->csv;
    const struct tsm_str key = csv->table ? csv->table->columns[csv->table->time].name
                                          : csv->opt->time;
    if (!wants_arrival(j)) {
        if (key.n)
            return REJECT(j, "no time in '%.*s': name another key by --time, or give --time now",
                          TSM_CSV_SHOWN(key));
        for (size_t i = 0; i < j->object->n; i++)
            if (tsm_csv_resembles_time(j->object->members[i].text))
                return REJECT(j, "if '%.*s' is the time, name it by --time; else give --time now",
                              TSM_CSV_SHOWN(j->object->members[i].name));
        if (!csv->context.live)
            return REJECT(j, "no key resembles a time: name one by --time, or give --time now");
        if (!j->arrival)
            tsm_csv_tell(csv, TSM_CSV_LOSS, j->line,
                         "no key resembles a time, so such lines get that of their arrival; name "
                         "a key by --time, or give --time now");
    }
    const int64_t now = tsm_now();
    *time = j->arrival = now > j->arrival ? now : j->arrival + 1;
    return TSM_OK;
}

static void fill_cell(struct tsm_jsonl *j, size_t column)
{
    const struct tsm_jsonl_member *m = tsm_jsonl_find(j->object,
                                                      j->csv->table->columns[column].name);
    j->scan.cells[column] = m ? m->text : TSM_STR("");
}

/* Returns true if `m` may hold the time as well as `chosen` does, and gives another one. */
static bool is_other_time(const struct tsm_jsonl_member *m, const struct tsm_jsonl_member *chosen,
                          int64_t time)
{
    enum { DIGITS = 10, DECADE = 3652 * 86400 };
    int64_t seconds;
    if (m->section != TSM_JSONL_TOP || m->depth > chosen->depth ||
        tsm_str_eq(m->text, chosen->text) || !tsm_csv_resembles_time(m->text))
        return false;
    if (tsm_str_eq(m->name, TSM_STR("time")))
        return true;
    if (tsm_csv_time_name(chosen->name) == TSM_CSV_NAMES_TIME ||
        tsm_csv_has_word(m->name, "monotonic"))
        return false;
    if (tsm_csv_time_form(m->text, NULL) != TSM_CSV_TIME_NUMBER)
        return true;
    /* A number counts if it is a nearby time in seconds, or in a unit of 3, 6 or 9 more digits. */
    const size_t digits = strspn(m->text.p, "0123456789");
    return digits >= DIGITS && (digits - DIGITS) % 3 == 0 &&
           tsm_parse_int(tsm_str(m->text.p, DIGITS), &seconds) && seconds != time / TSM_SEC &&
           imaxabs(seconds - time / TSM_SEC) < DECADE;
}

static int check_other_times(struct tsm_jsonl *j, int64_t time)
{
    const struct tsm_csv_table *t = j->csv->table;
    const struct tsm_jsonl_member *chosen = tsm_jsonl_find(j->object, t->columns[t->time].name);
    for (size_t i = 0; i < j->object->n; i++) {
        const struct tsm_jsonl_member *m = &j->object->members[i];
        if (!is_other_time(m, chosen, time))
            continue;
        const struct tsm_csv_column *c = tsm_csv_column(t, m->name);
        if (!c || c->role != TSM_CSV_TIME)
            return tsm_err_set(&j->cause, TSM_EUSAGE,
                               "both '%.*s' and '%.*s' may be the time: name one by --time",
                               TSM_CSV_SHOWN(chosen->name), TSM_CSV_SHOWN(m->name));
    }
    return TSM_OK;
}

/* *later is as for tsm_csv_time(). */
static int read_time(struct tsm_jsonl *j, int64_t *time, int64_t *later)
{
    const struct tsm_csv_table *t = j->csv->table;
    struct tsm_csv_scan *s = &j->scan;
    if (!t || !tsm_jsonl_find(j->object, t->columns[t->time].name))
        return take_arrival(j, time);
    if (!s->table)
        tsm_csv_scan_begin(s, t, TSM_STR(""), NULL);
    fill_cell(j, t->time);
    for (size_t i = 0; i < t->nparts; i++)
        fill_cell(j, t->parts[i]);
    if (t->zone_column != TSM_CSV_NO_COLUMN)
        fill_cell(j, t->zone_column);
    tsm_buf_reset(&s->cause);
    if (!tsm_csv_scan_time(s))
        return REJECT(j, "%s", tsm_buf_cstr(&s->cause));
    if (j->recent && s->time < YEAR_1980 && !j->csv->opt->times.unit && !t->times.format &&
        tsm_csv_time_form(s->time_text, NULL) == TSM_CSV_TIME_NUMBER)
        return REJECT(j,
                      "the time %.*s seems to have another unit than earlier ones: load such "
                      "lines separately, with --precision",
                      TSM_CSV_SHOWN(s->time_text));
    j->recent |= s->time >= YEAR_1980;
    *time = s->time;
    *later = s->later;
    return j->csv->opt->time.n ? TSM_OK : check_other_times(j, *time);
}

/* ---- tags and fields ---- */

/* A stored field keeps its type. It may have several, in different shards. */
static enum tsm_type choose_type(enum tsm_type written, unsigned known)
{
    for (enum tsm_type t = TSM_FLOAT; t < TSM_TYPES && !(known >> written & 1); t++)
        if (known >> t & 1)
            return t;
    return written;
}

/* Sets the value of a field that has its name and type. `given`: an option has chosen the type. */
static int convert(struct tsm_jsonl *j, const struct tsm_jsonl_member *m, bool given,
                   struct tsm_field *f)
{
    const struct tsm_str text = tsm_csv_trim(m->text);
    if (f->type == TSM_STRING) {
        if (m->type != TSM_STRING && !given)
            return REJECT(j, "the field '%.*s' holds strings: to store %.*s as one, give%s",
                          TSM_CSV_SHOWN(f->name), TSM_CSV_SHOWN(text),
                          types_option(j, m->name, TSM_STRING));
        f->value.s = tsm_arena_str(&j->part->points->arena, m->text);
        return TSM_OK;
    }
    const struct tsm_str plain = f->type == TSM_FLOAT ? text : tsm_csv_whole_part(text);
    if (!plain.n || !tsm_csv_read_plain(plain, f))
        return REJECT(j,
                      "invalid %s in '%.*s': %.*s; --types sets the type of a new field, and "
                      "--null names words for no value",
                      tsm_type_name(f->type), TSM_CSV_SHOWN(f->name), TSM_CSV_SHOWN(text));
    if (f->type != TSM_FLOAT || given || !tsm_csv_loses_digits(text, f->value.f))
        return TSM_OK;
    union tsm_value v;
    const enum tsm_type exact = tsm_parse_int(text, &v.i)    ? TSM_INTEGER
                                : tsm_parse_uint(text, &v.u) ? TSM_UNSIGNED
                                                             : TSM_STRING;
    return REJECT(
        j, "a float would lose digits of %.*s: for a new field give%s, or else :float to round",
        TSM_CSV_SHOWN(text), types_option(j, m->name, exact));
}

/* The words of --null count in any field. The usual ones, such as N/A, are valid strings. */
static bool is_missing(const struct tsm_csv *csv, struct tsm_str text, enum tsm_type type)
{
    text = tsm_csv_trim(text);
    if (type == TSM_STRING)
        return csv->nnulls && tsm_csv_is_null(csv, text) && !tsm_csv_null_bit(csv, text);
    return !text.n || tsm_csv_is_null(csv, text);
}

static int add_field(struct tsm_jsonl *j, const struct tsm_jsonl_member *m, struct tsm_str name,
                     enum tsm_type given, unsigned known)
{
    struct tsm_points *out = j->part->points;
    struct tsm_field f = {.name = tsm_arena_str(&out->arena, name),
                          .type = given == TSM_NONE ? choose_type(m->type, known) : given};
    double number;
    if (is_missing(j->csv, m->text, f.type))
        return TSM_OK;
    if (m->section == TSM_JSONL_TOP && tsm_jsonl_get(j->object, TSM_JSONL_FIELDS, m->name))
        return REJECT(j, "two values are named '%.*s'", TSM_CSV_SHOWN(name));
    const bool new_string = !known && given == TSM_NONE && f.type == TSM_STRING;
    /* A sensor that starts with "N/A" must not make its field one of strings. */
    if (new_string && !j->from_database &&
        (!m->text.n || tsm_csv_null_bit(j->csv, m->text) & ~(unsigned)TSM_CSV_PLAIN_NULLS)) {
        if (m->text.n && !j->csv->dropped++)
            tsm_csv_tell(j->csv, TSM_CSV_LOSS, j->line,
                         "'%s' is taken for no value in a new field; to store it, give%s",
                         m->text.p, types_option(j, m->name, TSM_STRING));
        return TSM_OK;
    }
    if (new_string && tsm_parse_float(m->text, &number) && once(&j->told_of_quotes))
        tsm_csv_tell(j->csv, TSM_CSV_HINT, j->line,
                     "numbers in quotes are stored as strings; a new field converts them with%s",
                     types_option(j, m->name, TSM_FLOAT));
    int rc = convert(j, m, given != TSM_NONE, &f);
    TSM_GROW(out->fields, out->nfields + 1, out->capfields);
    out->fields[out->nfields++] = f;
    return rc;
}

static void add_tag(struct tsm_jsonl *j, struct tsm_str name, struct tsm_str value)
{
    TSM_GROW(j->series.tags, j->series.ntags + 1, j->captags);
    j->series.tags[j->series.ntags++] = (struct tsm_tag){name, value};
}

/* The options decide first, then the object's form, the stored names, and last the sample. */
static enum tsm_csv_role choose_role(const struct tsm_csv_options *opt, const struct rule *rule,
                                     enum tsm_jsonl_section section, unsigned known, bool promoted)
{
    if (section == TSM_JSONL_TAGS)
        return TSM_CSV_TAG;
    if (rule && rule->role)
        return rule->role;
    if (opt->fields.n)
        return TSM_CSV_IGNORED;
    if (rule || opt->tags.n || section == TSM_JSONL_FIELDS)
        return TSM_CSV_FIELD;
    return (known ? known == TSM_CSV_KNOWN_TAG : promoted) ? TSM_CSV_TAG : TSM_CSV_FIELD;
}

static int read_member(struct tsm_jsonl *j, const struct tsm_jsonl_member *m, bool timed)
{
    struct tsm_csv *csv = j->csv;
    const struct tsm_csv_column *c = csv->table ? tsm_csv_column(csv->table, m->name) : NULL;
    if (timed && c && c->role == TSM_CSV_TIME && tsm_jsonl_find(j->object, c->name) == m)
        return TSM_OK;
    const bool reserved = tsm_str_eq(m->name, TSM_STR("time"));
    const struct tsm_str name = reserved ? TSM_STR("time_") : m->name;
    const unsigned known = tsm_csv_known_get(csv->context.known, j->series.measurement, name);
    struct rule *rule = find_rule(j, m->name);
    enum tsm_csv_role role = choose_role(csv->opt, rule, m->section, known, c && c->promoted);
    if (rule)
        rule->used = true;
    if (role == TSM_CSV_IGNORED)
        return TSM_OK;
    if (!name.n)
        return REJECT(j, "a key is empty");
    if (reserved && tsm_jsonl_find(j->object, name))
        return REJECT(j, "two values are named 'time_'");
    if (reserved && once(&j->told_of_time))
        tsm_csv_tell(csv, TSM_CSV_HINT, j->line,
                     "no tag or field can be named 'time', so it is stored as 'time_'");
    /* A tag and a field may have the same name. */
    if (m->section != TSM_JSONL_TAGS && tsm_jsonl_get(j->object, TSM_JSONL_TAGS, m->name))
        role = TSM_CSV_FIELD;
    if (role == TSM_CSV_FIELD)
        return add_field(j, m, name, rule ? rule->type : TSM_NONE, known);
    add_tag(j, name, m->text);
    return TSM_OK;
}

/* ---- points ---- */

static void log_undo(struct tsm_jsonl *j, struct undo entry)
{
    TSM_GROW(j->undo, j->nundo + 1, j->capundo);
    j->undo[j->nundo++] = entry;
}

/* A rejected line must not affect the types and duplicates of later ones. */
static void roll_back(struct tsm_jsonl *j)
{
    while (j->nundo) {
        const struct undo *u = &j->undo[--j->nundo];
        if (u->seen)
            tsm_csv_retract_row(u->seen, u->series, u->time);
        else
            tsm_csv_known_name(j->csv->context.known, u->measurement, u->name)->bits = u->bits;
    }
}

static void note_name(struct tsm_jsonl *j, struct tsm_str name, unsigned bit)
{
    const struct tsm_str measurement = j->series.measurement;
    struct tsm_csv_name *known = tsm_csv_known_name(j->csv->context.known, measurement, name);
    if (!(known->bits & bit))
        log_undo(j, (struct undo){.measurement = measurement, .name = name, .bits = known->bits});
    known->bits |= bit;
}

static int compare_tags(const void *a, const void *b)
{
    return tsm_str_cmp(((const struct tsm_tag *)a)->key, ((const struct tsm_tag *)b)->key);
}

static int make_key(struct tsm_jsonl *j, struct tsm_point *p)
{
    struct tsm_points *out = j->part->points;
    tsm_sort(j->series.tags, j->series.ntags, sizeof *j->series.tags, compare_tags);
    tsm_buf_reset(&j->key);
    if (!tsm_line_make_usual_key(&j->key, &j->series) && !tsm_line_make_key(&j->key, &j->series))
        return REJECT(j, TSM_LINE_MISFIT);
    p->raw_key = tsm_arena_str(&out->arena, tsm_buf_view(&j->key));
    p->hash = tsm_hash(p->raw_key);
    if (tsm_line_has_separator(p->raw_key))
        return REJECT(j, TSM_LINE_SEPARATOR);
    return tsm_line_fits(p, out->fields) ? TSM_OK : REJECT(j, TSM_LINE_MISFIT);
}

/* Does the work of --duplicates keep. */
static int number_duplicate(struct tsm_jsonl *j, struct tsm_point *p)
{
    struct tsm_arena *arena = &j->part->points->arena;
    struct tsm_csv_seen before;
    const char *tag = TSM_CSV_NUMBER_TAG;
    enum tsm_csv_repeat is = tsm_csv_note_row(&j->csv->repeats, p->hash, p->time, 1, 0, &before);
    log_undo(j, (struct undo){.seen = &j->csv->repeats, .series = p->hash, .time = p->time});
    if (is == TSM_CSV_UNCHECKED)
        return REJECT(j, "this line may replace one that is no longer in memory: give more "
                         "--memory, or sort the input by time");
    if (is == TSM_CSV_NEW)
        return TSM_OK;
    while (tsm_jsonl_find(j->object, tsm_str_of(tag)))
        tag = tsm_arena_printf(arena, "%s_", tag);
    add_tag(j, tsm_str_of(tag), tsm_str_of(tsm_arena_printf(arena, "%" PRIu32, before.values + 2)));
    return make_key(j, p);
}

/* Lines of one time may complete each other, so each field is compared by itself. */
static int check_overwrite(struct tsm_jsonl *j, const struct tsm_point *p)
{
    struct tsm_csv *csv = j->csv;
    struct tsm_csv_repeats *seen = csv->context.samples ? csv->context.samples : &csv->repeats;
    struct tsm_csv_seen before;
    for (size_t i = 0; i < p->nfields; i++) {
        const struct tsm_field *f = &j->part->points->fields[p->first_field + i];
        const uint64_t column = tsm_csv_mix(p->hash, tsm_hash(f->name));
        const uint32_t value = tsm_csv_hash_value(f, column);
        enum tsm_csv_repeat is = tsm_csv_note_row(seen, column, p->time, 1, value, &before);
        if (is != TSM_CSV_REPEAT)
            log_undo(j, (struct undo){.seen = seen, .series = column, .time = p->time});
        if (is == TSM_CSV_UNCHECKED && !csv->unchecked.n++)
            tsm_csv_tell(csv, TSM_CSV_HINT, j->line,
                         "this line is out of order, and was compared with only a part of the "
                         "earlier ones; more --memory finds all duplicates");
        if (is != TSM_CSV_REPEAT || before.values == value)
            continue;
        tsm_csv_note_row(seen, column, p->time, 1, before.values,
                         &before); /* the first one stays */
        csv->failed = true;        /* A checkpoint must let all lines load again. */
        return REJECT(j,
                      "an earlier line has the same series and time, but another '%.*s': load "
                      "all lines into a new measurement, with --tags for the keys that name a "
                      "series, or --duplicates keep or --duplicates last",
                      TSM_CSV_SHOWN(f->name));
    }
    return TSM_OK;
}

/* Later lines and files get the same tags and types. */
static void add_point(struct tsm_jsonl *j, const struct tsm_point *p)
{
    struct tsm_points *out = j->part->points;
    for (size_t i = p->first_field; i < out->nfields; i++)
        note_name(j, out->fields[i].name, 1u << out->fields[i].type);
    for (size_t i = 0; i < j->series.ntags; i++)
        note_name(j, j->series.tags[i].key, TSM_CSV_KNOWN_TAG);
    TSM_GROW(out->points, out->n + 1, out->cap);
    out->points[out->n++] = *p;
}

static int read_members(struct tsm_jsonl *j, bool timed)
{
    const struct tsm_csv_options *opt = j->csv->opt;
    const struct tsm_jsonl_object *o = j->object;
    const struct tsm_jsonl_member *from;
    int rc = TSM_OK;
    j->series.ntags = 0;
    j->series.measurement = tsm_jsonl_measurement(j->csv, o, &from);
    j->from_database = tsm_jsonl_own_name(j->csv, o) != NULL;
    if (j->series.measurement.n > TSM_KEY_MAX)
        return REJECT(j, "the measurement is longer than %d bytes", TSM_KEY_MAX);
    if (!j->series.measurement.n && (from || opt->measurement_column))
        return REJECT(j, "missing measurement");
    if (!j->series.measurement.n)
        return tsm_err_set(
            &j->cause, TSM_EUSAGE,
            "this JSON needs one of the options --measurement and --measurement-column");
    if (from && !opt->measurement_column && o->n == o->names[TSM_JSONL_TOP].used &&
        once(&j->told_of_name))
        tsm_csv_tell(j->csv, TSM_CSV_HINT, j->line,
                     "the key 'name' is taken for the measurement, as in answers of tsm-query; if "
                     "it is none, give --measurement");
    for (size_t i = 0; i < o->n && rc == TSM_OK; i++)
        if (&o->members[i] != from)
            rc = read_member(j, &o->members[i], timed);
    return rc;
}

static int read_object(struct tsm_jsonl *j, struct tsm_str text)
{
    struct tsm_csv *csv = j->csv;
    const struct tsm_points *out = j->part->points;
    struct tsm_point p = {
        .first_field = (uint32_t)out->nfields, .line = j->part->lines, .text = text};
    const int64_t arrival = j->arrival;
    int64_t later = 0;
    int rc = read_time(j, &p.time, &later);
    const bool timed = j->arrival == arrival;
    if (rc != TSM_OK || (rc = read_members(j, timed)) != TSM_OK)
        return rc;
    p.nfields = (uint32_t)out->nfields - p.first_field;
    if (!p.nfields && !csv->valueless++)
        tsm_csv_tell(csv, TSM_CSV_LOSS, j->line, "lines without a field value are not stored");
    if (!p.nfields || (rc = make_key(j, &p)) != TSM_OK)
        return rc;
    tsm_csv_settle_local_time(csv, &p, later, j->line);
    if (timed && csv->opt->duplicates != TSM_CSV_KEEP_LAST)
        rc = csv->opt->duplicates ? number_duplicate(j, &p) : check_overwrite(j, &p);
    if (rc == TSM_OK)
        add_point(j, &p);
    return rc;
}

/* ---- lines ---- */

static int read_line(struct tsm_jsonl *j, struct tsm_str text)
{
    struct tsm_points *out = j->part->points;
    const size_t npoints = out->n, nfields = out->nfields;
    struct tsm_jsonl_line line = {0};
    const bool recent = j->recent;
    j->nundo = 0;
    int rc = tsm_jsonl_parse(&line, text, j->csv->layout.most, &j->cause);
    for (size_t i = 0; i < line.n && rc == TSM_OK; i++) {
        j->object = &line.objects[i];
        if (i == 0 && !j->csv->table && may_have_time(j))
            rc = tsm_jsonl_detect(j->csv, text, &j->cause);
        if (rc == TSM_OK)
            rc = read_object(j, text);
    }
    if (rc != TSM_OK) {
        out->n = npoints;
        out->nfields = nfields;
        j->recent = recent;
        roll_back(j);
    }
    j->object = NULL;
    tsm_jsonl_line_release(&line);
    return rc;
}

int tsm_jsonl_settle(struct tsm_jsonl *j, struct tsm_csv_part *part, uint64_t line,
                     struct tsm_err *err)
{
    struct tsm_csv *csv = j->csv;
    j->part = part;
    if (part->text.n && once(&j->sampled)) {
        int rc = tsm_jsonl_detect(csv, csv->sample.len ? tsm_buf_view(&csv->sample) : part->text,
                                  err);
        if (rc != TSM_OK)
            return tsm_err_wrap(err, rc, "%s", csv->context.name);
        tsm_csv_tell_json_decisions(csv);
    }
    while (part->text.n) {
        const struct tsm_str text = tsm_jsonl_take_line(&part->text);
        j->line = line + ++part->lines;
        int rc = read_line(j, text);
        /* Once a pipe is running, one odd message must not end it. */
        if (rc == TSM_EUSAGE && !csv->points && !part->points->n)
            return tsm_err_set(err, rc, "%s:%" PRIu64 ": %s", csv->context.name, j->line,
                               j->cause.msg);
        if (rc == TSM_OK)
            continue;
        tsm_buf_reset(&j->key);
        tsm_line_error(&j->key, text, j->cause.msg);
        part->reject(part->ctx, part->lines, text, tsm_buf_cstr(&j->key));
    }
    int rc = csv->table && part->points->n
                 ? tsm_csv_check_overwrite(csv, part->points, tsm_csv_period_of(part->points), err)
                 : TSM_OK;
    csv->points += part->points->n;
    return rc == TSM_OK ? rc : tsm_err_wrap(err, rc, "%s", csv->context.name);
}

struct tsm_jsonl *tsm_jsonl_new(struct tsm_csv *csv)
{
    struct tsm_jsonl *j = tsm_calloc(1, sizeof *j);
    j->csv = csv;
    add_rules(j, csv->opt->tags, TSM_CSV_TAG);
    add_rules(j, csv->opt->fields, TSM_CSV_FIELD);
    add_rules(j, csv->opt->types, TSM_CSV_FREE);
    return j;
}

bool tsm_jsonl_may_need_reload(const struct tsm_jsonl *j)
{
    /* Without a table the lines have no times, so a second load would store them twice. */
    for (size_t i = 0; i < j->nrules && j->csv->table; i++)
        if (j->rules[i].role == TSM_CSV_FIELD && !j->rules[i].used)
            return true;
    return !j->csv->points;
}

void tsm_jsonl_close(struct tsm_jsonl *j)
{
    struct tsm_csv *csv = j->csv;
    for (size_t i = 0; i < j->nrules && (csv->points || csv->valueless); i++)
        if (!j->rules[i].used)
            tsm_csv_tell(csv, csv->points ? TSM_CSV_LOSS : TSM_CSV_FAILURE, 0,
                         "no line has a tag or field '%.*s'", TSM_CSV_SHOWN(j->rules[i].name));
    tsm_csv_scan_end(&j->scan);
    tsm_map_release(&j->rule_names);
    tsm_buf_release(&j->key);
    tsm_free(j->series.tags);
    tsm_free(j->undo);
    tsm_free(j->rules);
    tsm_free(j);
}
