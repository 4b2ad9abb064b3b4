/* table/csv/rows.c: rows into points. A point's raw key has its tag columns in order, so that rows
 * of the same series have the same key. */
#include "base/alloc.h"
#include "format/line_exact.h"
#include "format/line_fit.h"
#include "format/scan_bytes.h"
#include "table/columns/number.h"
#include "table/columns/unit.h"
#include "table/needs.h"
#include "table/table.h"
#include "base/banned.h"

struct parsing {
    const struct tsm_csv *csv;
    const struct tsm_csv_table *t;
    struct tsm_csv_part *part;
    struct tsm_csv_scan s;
    struct tsm_buf key;      /* scratch */
    struct tsm_str last_key; /* of the row before, in the arena; rows often come series by series */
    uint64_t last_hash;
    bool plain_names, plain; /* all of the table; those of the row: it fits a line for sure */
    struct float_column {
        const struct tsm_csv_kind *kind;
        size_t at;
        bool needed;
    } floats[64]; /* the fields of a table that suits read_floats() */
    size_t nfloats;
};

enum { SHORT = TSM_KEY_MAX / 4 }; /* a key and a name so long fit a line, also with escapes */

enum reading { VALUE, NO_VALUE, WRONG, UNDECIDED };

static bool fault(struct parsing *p, const char *what, struct tsm_str text)
{
    tsm_buf_puts(&p->s.cause, what);
    tsm_buf_str(&p->s.cause, text);
    return false;
}

/* Rejects a row for a cell that cannot be part of a series key. */
static bool bad_name(struct parsing *p, const char *what, struct tsm_str text, size_t column)
{
    fault(p, what, text);
    return tsm_csv_scan_blame(
        &p->s, column,
        p->t->columns[column].role == TSM_CSV_TAG
            ? "; to store it as a field, name it in --fields, not in --tags"
            : "; to store it as a field, name one measurement by --measurement");
}

/* ---- the key --------------------------------------------------------------------------------- */

/* The first c in s that has no backslash before it, or s.n. */
static size_t find_plain(struct tsm_str s, size_t from, char c)
{
    while (from < s.n && (s.p[from] != c || (from && s.p[from - 1] == '\\')))
        from++;
    return from;
}

/* "host=a,region=eu". influxd 1.8 escapes as in line protocol; 1.12 escapes nothing, so a comma
 * that no "name=" follows belongs to the value. */
static bool add_tags(struct parsing *p, struct tsm_str cell)
{
    while (cell.n) {
        size_t equals = find_plain(cell, 0, '='), end = find_plain(cell, equals, ',');
        for (size_t next; end < cell.n; end = next) {
            next = find_plain(cell, end + 1, ',');
            if (find_plain(tsm_str(cell.p, next), end, '=') < next)
                break;
        }
        if (equals == cell.n)
            return bad_name(p, "invalid tags: ", cell, p->t->tags_column);
        struct tsm_str name = tsm_str(cell.p, equals);
        struct tsm_str value = tsm_str(cell.p + equals + 1, end - equals - 1);
        if (!tsm_csv_fits_key(name))
            return bad_name(p, "invalid tags: ", cell, p->t->tags_column);
        if (value.n && !tsm_csv_fits_key(value))
            return bad_name(p, "invalid tag value: ", value, p->t->tags_column);
        if (value.n) {
            tsm_buf_byte(&p->key, ',');
            tsm_escape_tag(&p->key, tsm_unescape(name, TSM_TAG_SPECIALS, p->s.arena));
            tsm_buf_byte(&p->key, '=');
            tsm_escape_tag(&p->key, tsm_unescape(value, TSM_TAG_SPECIALS, p->s.arena));
        }
        end += end < cell.n;
        cell = tsm_str(cell.p + end, cell.n - end);
    }
    return true;
}

/* Rejects a row for its whole key. It names the tag with a field separator, or the longest one. */
static bool bad_key(struct parsing *p, const char *what)
{
    size_t worst = TSM_CSV_NO_COLUMN, most = SHORT;
    for (size_t i = 0; i < p->t->ntags; i++) {
        struct tsm_str cell = p->s.cells[p->t->tags[i].column];
        size_t weight = cell.n && tsm_line_has_separator(cell) ? SIZE_MAX : cell.n;
        worst = weight > most ? p->t->tags[i].column : worst;
        most = weight > most ? weight : most;
    }
    return most > SHORT ? bad_name(p, what, TSM_STR(""), worst) : fault(p, what, TSM_STR(""));
}

static bool make_key(struct parsing *p)
{
    const struct tsm_csv_table *t = p->t;
    tsm_buf_reset(&p->key);
    p->plain = p->plain_names;
    if (t->measurement.n) {
        tsm_buf_str(&p->key, t->measurement_key);
    } else {
        struct tsm_str name = p->s.cells[t->measurement_column];
        if (name.n == 0)
            return bad_name(p, "missing measurement", name, t->measurement_column);
        if (!tsm_csv_fits_key(name))
            return bad_name(p, "invalid measurement: ", name, t->measurement_column);
        tsm_csv_add_measurement(&p->key, name);
    }
    for (size_t i = 0; i < t->ntags; i++) {
        struct tsm_str value = p->s.cells[t->tags[i].column];
        if (value.n == 0)
            continue;
        tsm_buf_str(&p->key, t->tags[i].prefix);
        const char *end = value.p + value.n;
        if (tsm_find_any(value.p, end, ',', '=', ' ', '\\', '\n') == end) {
            tsm_buf_str(&p->key, value);
            continue;
        }
        if (!tsm_csv_fits_key(value))
            return bad_name(p, "invalid tag value: ", value, t->tags[i].column);
        tsm_escape_tag(&p->key, value);
        p->plain = false;
    }
    if (t->tags_column != TSM_CSV_NO_COLUMN && !add_tags(p, p->s.cells[t->tags_column]))
        return false;
    if (p->key.len > TSM_KEY_MAX) {
        tsm_buf_printf(&p->s.cause, "max key length exceeded: %zu > %d", p->key.len, TSM_KEY_MAX);
        return bad_key(p, "");
    }
    if (!p->last_key.p || !tsm_str_eq(tsm_buf_view(&p->key), p->last_key)) {
        if (tsm_line_has_separator(tsm_buf_view(&p->key)))
            return bad_key(p, TSM_LINE_SEPARATOR);
        p->last_key = tsm_arena_str(p->s.arena, tsm_buf_view(&p->key));
        p->last_hash = tsm_hash(p->last_key);
    }
    return true;
}

/* ---- values ---------------------------------------------------------------------------------- */

/* The number before a suffix letter that may be there. */
static struct tsm_str strip(struct tsm_str s, char suffix)
{
    return tsm_str(s.p, s.n - (s.p[s.n - 1] == suffix));
}

bool tsm_csv_read_plain(struct tsm_str s, struct tsm_field *f)
{
    return f->type == TSM_FLOAT      ? tsm_parse_float(s, &f->value.f)
           : f->type == TSM_INTEGER  ? tsm_parse_int(strip(s, 'i'), &f->value.i)
           : f->type == TSM_UNSIGNED ? tsm_parse_uint(strip(s, 'u'), &f->value.u)
                                     : tsm_line_boolean(s, &f->value.b);
}

static enum reading check_digits(struct parsing *p, const struct tsm_csv_kind *k,
                                 struct tsm_str plain, const struct tsm_field *f)
{
    if (plain.n < 16 || f->type != TSM_FLOAT || k->given ||
        !tsm_csv_loses_digits(plain, f->value.f))
        return VALUE;
    if (k->known >> TSM_FLOAT & 1) { /* no other type could be stored */
        struct tsm_csv_outcome *o = &p->part->outcome;
        o->rounded_line = o->rounded_line ? o->rounded_line : p->s.line;
        return VALUE;
    }
    tsm_buf_puts(&p->s.cause, "a float would lose digits; give");
    tsm_csv_add_item(&p->s.cause, "types", p->csv->opt->types, k->name, TSM_STR("float"));
    fault(p, " to round, or integer: ", plain);
    return WRONG;
}

/* False: the cell is no number for this field; the cause may have been said. */
static bool make_plain(struct parsing *p, const struct tsm_csv_kind *k, struct tsm_str cell,
                       struct tsm_csv_plain *number)
{
    if (k->point_by == ',' && tsm_csv_plain(cell, ',', number))
        return true;
    enum tsm_csv_number_form form = tsm_csv_number_form(cell);
    bool either = form == TSM_CSV_EITHER_POINT || form == TSM_CSV_EITHER_COMMA;
    char mark = '.';
    if (either)
        mark = (char)(form == TSM_CSV_EITHER_POINT ? k->point_by : k->comma_by);
    else if (form == TSM_CSV_COMMA && k->takes_commas)
        mark = ',';
    if (!mark)
        return fault(p,
                     p->csv->opt->decimal
                         ? "its column has both decimal marks, so this is ambiguous: "
                         : "say with --decimal whether this has a fraction or thousands: ",
                     cell);
    return tsm_csv_plain(cell, mark, number);
}

/* A number with the unit of its field, or with another prefix. */
static enum reading read_amount(struct parsing *p, const struct tsm_csv_kind *k,
                                const struct tsm_csv_amount *amount, struct tsm_field *f)
{
    struct tsm_csv_plain number;
    struct tsm_csv_scale scale;
    if (!tsm_csv_unit_scale(amount->unit, k->unit, &scale)) {
        fault(p, "the unit of the column is ", k->unit);
        fault(p, ", not ", amount->unit);
        return WRONG;
    }
    if (!make_plain(p, k, tsm_str(amount->number, amount->n), &number))
        return WRONG;
    struct tsm_str plain = tsm_str(number.text, number.n);
    if (scale.tens || scale.twos)
        return f->type == TSM_FLOAT && tsm_csv_scaled(plain, scale, &f->value.f) ? VALUE : WRONG;
    return tsm_csv_read_plain(f->type == TSM_FLOAT ? plain : tsm_csv_whole_part(plain), f)
               ? check_digits(p, k, plain, f)
               : WRONG;
}

/* Converts a number from the unit below the header. An integer must come out whole and exact. */
static enum reading read_converted(struct parsing *p, const struct tsm_csv_kind *k,
                                   struct tsm_str plain, struct tsm_field *f)
{
    struct tsm_csv_scale scale;
    if (tsm_csv_unit_scale(k->header_unit, k->unit, &scale) &&
        tsm_csv_scaled(plain, scale, &f->value.f)) {
        const double v = f->value.f;
        if (f->type == TSM_FLOAT)
            return VALUE;
        f->value.i = v < 0x1p53 && v > (f->type == TSM_INTEGER ? -0x1p53 : 0) ? (int64_t)v : 0;
        if ((double)f->value.i == v)
            return VALUE;
    }
    tsm_buf_printf(&p->s.cause, "invalid %s in %.*s: %.*s %.*s", tsm_type_name(f->type),
                   TSM_CSV_SHOWN(k->unit), TSM_CSV_SHOWN(plain), TSM_CSV_SHOWN(k->header_unit));
    return WRONG;
}

static enum reading read_unusual(struct parsing *p, const struct tsm_csv_kind *k,
                                 struct tsm_str cell, struct tsm_field *f)
{
    struct tsm_csv_plain number;
    struct tsm_csv_amount amount;
    char text[TSM_NUM_MAX];
    cell = tsm_csv_trim(cell);
    if (cell.n == 0 || (p->csv->nnulls && tsm_csv_is_null(p->csv, cell)))
        return NO_VALUE;
    if (p->csv->opt->accounting) {
        struct tsm_str debit = tsm_csv_debit(cell, text);
        cell = debit.n ? debit : cell;
    }
    if (f->type != TSM_BOOLEAN && make_plain(p, k, cell, &number)) {
        struct tsm_str plain = tsm_str(number.text, number.n);
        if (k->converts)
            return read_converted(p, k, plain, f);
        if (tsm_csv_read_plain(f->type == TSM_FLOAT ? plain : tsm_csv_whole_part(plain), f))
            return check_digits(p, k, plain, f);
    } else if (tsm_csv_is_null(p->csv, cell)) {
        return NO_VALUE;
    } else if ((f->type != TSM_FLOAT && !k->converts && tsm_csv_read_plain(cell, f)) ||
               (k->unit.n && !p->s.cause.len && tsm_csv_amount(cell, &amount) &&
                read_amount(p, k, &amount, f) == VALUE)) {
        return VALUE;
    }
    if (p->s.cause.len == 0) {
        tsm_buf_printf(&p->s.cause, "invalid %s: ", tsm_type_name(f->type));
        fault(p, "", cell);
    }
    return WRONG;
}

static enum reading read_value(struct parsing *p, struct tsm_csv_kind *k, struct tsm_str cell,
                               struct tsm_field *f)
{
    if (cell.n == 0 && !(p->t->empty_text && tsm_csv_is_empty_text(cell)))
        return NO_VALUE;
    if (!k->decided) {
        cell = tsm_csv_trim(cell);
        if (cell.n && !tsm_csv_is_null(p->csv, cell))
            return UNDECIDED;
        p->part->outcome.guessed = true;
        p->part->outcome.dropped += cell.n && !k->given && !k->known && !p->csv->nnulls;
        return NO_VALUE;
    }
    f->name = k->name;
    f->type = k->type;
    if (k->type == TSM_STRING) {
        f->value.s = cell;
        if (k->hasty && !p->part->outcome.hasty && tsm_csv_number_form(cell))
            p->part->outcome.hasty = k;
        return VALUE;
    }
    if (k->unmarked && tsm_csv_has_mark(cell))
        return UNDECIDED;
    if (cell.n && (k->point_by == '.' || k->type != TSM_FLOAT) && !p->csv->nnulls && !k->converts &&
        tsm_csv_read_plain(cell, f))
        return check_digits(p, k, cell, f);
    return read_unusual(p, k, cell, f);
}

/* ---- rows ------------------------------------------------------------------------------------ */

uint32_t tsm_csv_hash_value(const struct tsm_field *f, uint64_t seed)
{
    uint64_t value = f->type == TSM_STRING    ? tsm_hash(f->value.s)
                     : f->type == TSM_BOOLEAN ? f->value.b
                                              : f->value.u;
    return (uint32_t)tsm_csv_mix(seed, value);
}

static uint32_t hash_value(const struct tsm_field *f, const struct tsm_csv_column *c)
{
    uint32_t hash = tsm_csv_hash_value(f, c->bit * UINT64_C(0xd6e8feb86659fd93));
    return f->type == TSM_STRING || c->label ? hash : hash & ~(uint32_t)TSM_CSV_LABEL_BITS;
}

static void note_leading(const struct parsing *p, uint32_t leading, struct tsm_csv_note *note)
{
    if (p->t->leading) { /* with the time mixed in, a collision does not recur in each row */
        const uint64_t time = p->s.time_text.n ? (uint64_t)p->s.time : 0;
        note->values = (note->values & TSM_CSV_LABEL_BITS) |
                       ((uint32_t)tsm_csv_mix(time, leading) & TSM_CSV_LEADING_BITS) |
                       ((uint32_t)tsm_csv_mix(time, note->values) &
                        ~(TSM_CSV_LEADING_BITS | TSM_CSV_LABEL_BITS));
    }
}

/* Decides once for a piece what read_value() would ask of each cell. */
static size_t plan_floats(struct parsing *p)
{
    const struct tsm_csv *csv = p->csv;
    struct tsm_csv_needs *needs = csv->opt->needs;
    const bool all = !needs || needs->all || csv->opt->file_tag.n;
    size_t n = 0;
    if (!p->plain_names || !p->t->ngroups || csv->nnulls)
        return 0;
    for (size_t i = 0; i < p->t->ncolumns; i++) {
        const struct tsm_csv_kind *k = p->t->group[0].kinds[i];
        if (!k)
            continue;
        if (!k->decided || k->type != TSM_FLOAT || k->point_by != '.' || k->converts ||
            !k->name.n || k->name.n > SHORT || n == sizeof p->floats / sizeof *p->floats)
            return 0;
        p->floats[n++] = (struct float_column){k, i, all || tsm_csv_uses(needs, k->name, 0)};
    }
    return n;
}

/* A quicker read_fields() for a row of short, plain floats; returns 0 for any other. It leaves out
 * the fields that tsm_csv_prune() would remove, but their values still tell whether rows clash. */
static size_t read_floats(struct parsing *p, struct tsm_csv_note *note)
{
    struct tsm_points *out = p->part->points;
    struct tsm_field *const first = &out->fields[out->nfields], *f = first;
    uint32_t values = 0, leading = 0;
    uint64_t bits = 0;
    for (const struct float_column *c = p->floats; c < p->floats + p->nfloats; c++) {
        const struct tsm_str cell = p->s.cells[c->at];
        if (cell.n == 0)
            continue;
        if (cell.n >= 16 || (c->kind->unmarked && tsm_csv_has_mark(cell)) ||
            !tsm_parse_float(cell, &f->value.f)) {
            p->nfloats = 0; /* Similar rows may follow, and would be read twice. */
            return 0;
        }
        f->name = c->kind->name;
        f->type = TSM_FLOAT;
        const struct tsm_csv_column *column = &p->t->columns[c->at];
        const uint32_t hash = p->t->guessed ? hash_value(f, column) : 0;
        bits |= column->bit;
        values += hash;
        leading += column->bit & p->t->leading ? hash : 0;
        f += c->needed;
    }
    if (f == first)
        return 0;
    note->fields = bits;
    note->values = values;
    note_leading(p, leading, note);
    return (size_t)(f - first);
}

/* Appends the fields behind those of the batch; *n is their number. */
static enum reading read_fields(struct parsing *p, struct tsm_csv_kind *const *kinds, size_t *n,
                                struct tsm_csv_note *note)
{
    struct tsm_points *out = p->part->points;
    uint32_t leading = 0;
    TSM_GROW(out->fields, out->nfields + p->t->ncolumns, out->capfields);
    if (p->nfloats && out->n && p->plain && p->key.len <= SHORT && (*n = read_floats(p, note)))
        return VALUE;
    for (size_t i = 0; i < p->t->ncolumns; i++) {
        if (!kinds[i])
            continue;
        enum reading r = read_value(p, kinds[i], p->s.cells[i], &out->fields[out->nfields + *n]);
        if (r == NO_VALUE)
            continue;
        if (r == WRONG) {
            tsm_csv_scan_blame(&p->s, i, "");
            tsm_csv_add_cell_advice(p->csv, kinds[i], tsm_csv_trim(p->s.cells[i]), &p->s.cause);
        }
        if (r != VALUE)
            return r;
        size_t length = p->key.len + TSM_FIELD_SEPARATOR.n + kinds[i]->name.n;
        if (length > TSM_KEY_MAX) {
            tsm_buf_printf(&p->s.cause, "max key length exceeded: %zu > %d", length, TSM_KEY_MAX);
            bad_key(p, "");
        } else if (kinds[i]->name.n == 0) {
            fault(p, "missing field key (column '_field')", TSM_STR(""));
        }
        if (p->s.cause.len)
            return WRONG;
        note->fields |= p->t->columns[i].bit;
        if (p->t->guessed) {
            uint32_t hash = hash_value(&out->fields[out->nfields + *n], &p->t->columns[i]);
            note->values += hash;
            leading += p->t->columns[i].bit & p->t->leading ? hash : 0;
        }
        ++*n;
    }
    note_leading(p, leading, note);
    return *n ? VALUE : NO_VALUE;
}

/* Names the first column whose name line protocol may be unable to express. */
static void blame_header(struct parsing *p)
{
    for (size_t i = 0; i < p->t->ncolumns; i++) {
        const struct tsm_csv_column *c = &p->t->columns[i];
        if (c->role == TSM_CSV_FIELD && p->s.cells[i].n &&
            !tsm_line_is_plain(TSM_STR("m"), c->name)) {
            tsm_csv_scan_blame(&p->s, i, "; other names are given by");
            tsm_csv_add_renaming(p->csv, p->t, &p->s.cause);
            return;
        }
    }
}

static enum reading read_row(struct parsing *p)
{
    const struct tsm_csv_table *t = p->t;
    struct tsm_points *out = p->part->points;
    uint32_t group = t->ngroups ? 0 : TSM_MAP_NONE;
    size_t n = 0;
    if (!t->measurement.n || t->name_column != TSM_CSV_NO_COLUMN) {
        struct tsm_str key = tsm_csv_scan_group(&p->s);
        group = tsm_map_get(&t->groups, key, tsm_hash(key));
    }
    if (group == TSM_MAP_NONE)
        return UNDECIDED;
    if (!make_key(p))
        return WRONG;
    struct tsm_csv_note note = {.series = p->last_hash, .later = p->s.later};
    enum reading r = read_fields(p, t->group[group].kinds, &n, &note);
    if (r != VALUE)
        return r;
    const int64_t now = p->csv->context.live ? p->part->now : p->csv->context.now;
    const struct tsm_point point = {
        .raw_key = p->last_key,
        .hash = p->last_hash,
        .time = p->s.time_text.n ? p->s.time : now,
        .first_field = (uint32_t)out->nfields,
        .nfields = (uint32_t)n,
        .line = p->s.line,
        .text = p->s.record,
    };
    if (!(p->plain && p->key.len <= SHORT) && !tsm_line_fits(&point, out->fields)) {
        fault(p, TSM_LINE_MISFIT, TSM_STR(""));
        blame_header(p);
        return WRONG;
    }
    if (t->name_column != TSM_CSV_NO_COLUMN)
        note.series += 3 * tsm_hash(p->s.cells[t->name_column]);
    tsm_buf_add(&p->part->notes, &note, sizeof note);
    TSM_GROW(out->points, out->n + 1, out->cap);
    out->points[out->n++] = point;
    out->nfields += n;
    return VALUE;
}

static bool has_plain_names(const struct tsm_csv_table *t)
{
    bool plain = t->measurement.n && t->name_column == TSM_CSV_NO_COLUMN;
    for (size_t i = 0; i < t->ncolumns && plain; i++) {
        struct tsm_str name = t->columns[i].name;
        plain = name.n <= SHORT && tsm_line_is_plain(t->measurement_key, name);
    }
    return plain;
}

void tsm_csv_parse_rows(const struct tsm_csv *csv, struct tsm_csv_part *part)
{
    struct parsing p = {.csv = csv, .t = csv->table, .part = part};
    struct tsm_buf message = {0};
    part->outcome = (struct tsm_csv_outcome){.table = csv->tables, .decisions = csv->decisions};
    tsm_csv_scan_begin(&p.s, p.t, part->text, &part->points->arena);
    p.s.lines = part->lines;
    p.plain_names = has_plain_names(p.t);
    p.nfloats = plan_floats(&p);
    for (enum tsm_csv_step step; (step = tsm_csv_scan_next(&p.s)) && step != TSM_CSV_HEADER;) {
        enum reading r = step == TSM_CSV_ROW ? read_row(&p) : WRONG;
        part->outcome.valueless += r == NO_VALUE;
        if (r == UNDECIDED) {
            part->outcome.undecided = true;
            break;
        }
        if (r != WRONG)
            continue;
        tsm_buf_reset(&message);
        tsm_line_error(&message, p.s.record, tsm_buf_cstr(&p.s.cause));
        part->reject(part->ctx, p.s.line, p.s.record, tsm_buf_cstr(&message));
    }
    part->outcome.used = part->text.n - p.s.rest.n;
    part->outcome.lines = p.s.lines;
    memcpy(part->outcome.odd, p.s.odds, sizeof p.s.odds);
    tsm_buf_release(&message);
    tsm_buf_release(&p.key);
    tsm_csv_scan_end(&p.s);
}
