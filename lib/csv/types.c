/*
 * csv/types.c: decides the type and the decimal mark of each field, from a tally of its cells.
 *
 * A column has numbers when at least half of its values are. The rest is rejected then, which is
 * better than a string field that no function can use. Words for "no value" count for neither side,
 * and in a column of text they are text.
 */
#include "base/alloc.h"
#include "csv/number.h"
#include "csv/table.h"
#include "format/line_exact.h"
#include "base/banned.h"

enum { ENOUGH = 100 }; /* plain words and nothing else: the column has text */

struct tsm_csv_tally {
    size_t forms[TSM_CSV_NUMBER_FORMS];
    size_t numbers, booleans, letters, texts, nulls, plain_words, empty_texts;
    size_t integers, unsigneds; /* with the suffix of line protocol */
    size_t fractions[2];        /* by the decimal point, and by the comma */
    size_t marked;              /* these, and 3.0 */
    size_t negative, above_integer, above_unsigned, lossy;
    size_t lists; /* numbers that may as well be something else: 100,200,300 or 10.100.200.100 */
    size_t units; /* texts that are a number and a little more */
    struct tsm_str example[TSM_CSV_NUMBER_FORMS], rounded, zeros;
    unsigned words;
    bool any_mark;
};

/* ---- counting -------------------------------------------------------------------------------- */

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* "21.5 °C", "$12", "(5)", "5-", "1,23,456" */
static bool is_number_and_more(struct tsm_str s)
{
    size_t from = 0, to;
    while (from < s.n && from < 4 && strchr("$(-+ \xc2\xa3\xe2\x82\xac", s.p[from]))
        from++;
    for (to = from; to < s.n && (is_digit(s.p[to]) || s.p[to] == '.' || s.p[to] == ',');)
        to++;
    for (size_t i = to; i < s.n; i++)
        if (is_digit(s.p[i]))
            return false;
    return to > from && s.n - to <= 5 && tsm_csv_number_form(tsm_str(s.p + from, to - from));
}

static void count_whole(struct tsm_csv_tally *n, struct tsm_str plain, double v)
{
    int64_t i;
    uint64_t u;
    size_t sign = plain.p[0] == '-' || plain.p[0] == '+';
    n->lossy += tsm_csv_loses_digits(plain, v);
    n->above_integer += !tsm_parse_int(plain, &i);
    n->above_unsigned += !tsm_parse_uint(tsm_str(plain.p + sign, plain.n - sign), &u);
}

static bool has_fraction(struct tsm_str plain)
{
    return memchr(plain.p, '.', plain.n) || memchr(plain.p, 'e', plain.n) ||
           memchr(plain.p, 'E', plain.n);
}

static bool count_number(struct tsm_csv_tally *n, struct tsm_str cell)
{
    struct tsm_csv_plain number;
    char suffix = cell.p[cell.n - 1];
    double v;
    struct tsm_str s = tsm_str(cell.p, cell.n - (suffix == 'i' || suffix == 'u'));
    enum tsm_csv_number_form form = tsm_csv_number_form(s);
    if (!form || !tsm_csv_plain(s, form == TSM_CSV_COMMA ? ',' : '.', &number))
        return false;
    struct tsm_str plain = tsm_str(number.text, number.n);
    bool marked = has_fraction(plain);
    if (!tsm_parse_float(plain, &v) || (s.n < cell.n && (marked || number.groups)))
        return false;
    n->numbers++;
    n->integers += suffix == 'i';
    n->unsigneds += suffix == 'u';
    n->negative += v < 0;
    n->marked += marked && form != TSM_CSV_EITHER_POINT;
    if (!n->forms[form]++)
        n->example[form] = cell;
    bool fraction = has_fraction(tsm_csv_whole_part(plain));
    n->fractions[0] += fraction;
    n->fractions[1] += form == TSM_CSV_EITHER_COMMA || (fraction && form != TSM_CSV_EITHER_POINT);
    if (!marked)
        count_whole(n, plain, v);
    else if (!n->rounded.n && plain.n > 16 && n->numbers <= ENOUGH && tsm_csv_is_rounded(plain, v))
        n->rounded = cell;
    if (!marked && plain.n >= 3 && plain.p[0] == '0' && v != 0)
        n->zeros = cell;
    bool full = plain.n == 3 * (size_t)number.groups + 3;
    n->lists += !marked && number.groups &&
                (form == TSM_CSV_COMMA || (full && form != TSM_CSV_EITHER_COMMA));
    return true;
}

static void count(const struct tsm_csv *csv, struct tsm_csv_tally *n, struct tsm_str cell)
{
    bool truth;
    n->any_mark |= tsm_csv_has_mark(cell);
    n->empty_texts += csv->table->empty_text && tsm_csv_is_empty_text(cell);
    n->empty_texts += cell.n && tsm_csv_trim(cell).n == 0;
    cell = tsm_csv_trim(cell);
    if (cell.n == 0)
        return;
    if (tsm_csv_is_null(csv, cell)) {
        bool plain;
        n->nulls++;
        n->words |= tsm_csv_null_bit(csv, cell, &plain);
        n->plain_words += plain;
    } else if (tsm_line_boolean(cell, &truth)) {
        ++*(cell.n > 1 ? &n->booleans : &n->letters);
    } else if (!count_number(n, cell)) {
        n->units += n->texts++ < ENOUGH && is_number_and_more(cell);
        if (!n->example[TSM_CSV_NO_NUMBER].n)
            n->example[TSM_CSV_NO_NUMBER] = cell;
    }
}

/* ---- deciding -------------------------------------------------------------------------------- */

static bool knows(const struct tsm_csv_kind *k, enum tsm_type type)
{
    return k->known >> type & 1;
}

static bool knows_only(const struct tsm_csv_kind *k, enum tsm_type type)
{
    return (k->known & ~(unsigned)TSM_CSV_KNOWN_TAG) == 1u << type;
}

static bool knows_numbers(const struct tsm_csv_kind *k)
{
    return knows(k, TSM_FLOAT) || knows(k, TSM_INTEGER) || knows(k, TSM_UNSIGNED);
}

static size_t others(const struct tsm_csv_tally *n)
{
    return n->texts + n->booleans + n->letters;
}

static bool has_numbers(const struct tsm_csv *csv, const struct tsm_csv_kind *k)
{
    const struct tsm_csv_tally *n = k->tally;
    if (k->given)
        return tsm_type_is_number(k->type);
    if (!n->numbers || knows_only(k, TSM_STRING) || (knows(k, TSM_STRING) && others(n)))
        return false;
    return knows_numbers(k) ||
           (n->numbers >= others(n) && (n->lists < n->numbers || csv->opt->decimal == ','));
}

/* Where commas separate cells, "1,2" may well be a list. */
static bool refuses_commas(const struct tsm_csv *csv)
{
    return csv->opt->decimal == '.' || (!csv->opt->decimal && csv->table->shape.separator == ',');
}

static bool has_commas(const struct tsm_csv_tally *n)
{
    return n->forms[TSM_CSV_COMMA] && n->forms[TSM_CSV_COMMA] >= n->forms[TSM_CSV_POINT];
}

static void decide_marks(const struct tsm_csv *csv, struct tsm_csv_kind *k)
{
    const size_t *forms = k->tally->forms;
    bool points = forms[TSM_CSV_POINT] > 0;
    k->takes_commas = !refuses_commas(csv);
    k->unmarked = !k->decided && !points && !forms[TSM_CSV_COMMA] && !k->tally->any_mark;
    if (csv->opt->decimal == ',' || (k->takes_commas && has_commas(k->tally))) {
        bool commas = forms[TSM_CSV_COMMA] || forms[TSM_CSV_EITHER_COMMA];
        k->comma_by = ',';
        k->point_by = (char)(!points ? ',' : commas ? '\0' : '.');
    } else if (csv->opt->decimal == '.' || points) {
        k->takes_commas = false;
        k->point_by = '.';
        k->comma_by = forms[TSM_CSV_COMMA] && !csv->opt->decimal ? '\0' : '.';
    } else {
        bool english = csv->point_seen && !csv->comma_seen && csv->table->shape.separator != ';';
        k->point_by = csv->comma_seen ? '\0' : '.';
        k->takes_commas &= csv->comma_seen || !forms[TSM_CSV_EITHER_POINT];
        k->comma_by = (char)(english ? '.' : csv->comma_seen && !csv->point_seen ? ',' : '\0');
    }
}

static enum tsm_type type_of_numbers(const struct tsm_csv_kind *k)
{
    const struct tsm_csv_tally *n = k->tally;
    bool whole = !n->fractions[k->point_by == ','] &&
                 !(k->comma_by == ',' && n->forms[TSM_CSV_EITHER_COMMA]);
    bool unmarked = whole && !n->marked;
    if (n->integers + n->unsigneds && 2 * (n->integers + n->unsigneds) >= n->numbers)
        return n->integers >= n->unsigneds ? TSM_INTEGER : TSM_UNSIGNED;
    if (whole && !knows(k, TSM_FLOAT) && knows_numbers(k))
        return knows(k, TSM_INTEGER) ? TSM_INTEGER : TSM_UNSIGNED;
    if (!unmarked || !n->lossy || knows_only(k, TSM_FLOAT))
        return TSM_FLOAT;
    return !n->above_integer                    ? TSM_INTEGER
           : !n->above_unsigned && !n->negative ? TSM_UNSIGNED
                                                : TSM_STRING;
}

static enum tsm_type type_of_others(const struct tsm_csv_kind *k)
{
    const struct tsm_csv_tally *n = k->tally;
    bool boolean = knows(k, TSM_BOOLEAN) ? n->booleans + n->letters > n->texts + n->numbers
                                         : n->booleans && !n->texts && !n->numbers;
    return boolean && !knows_only(k, TSM_STRING) ? TSM_BOOLEAN : TSM_STRING;
}

static void hint(struct tsm_csv *csv, const struct tsm_csv_kind *k, struct tsm_str cell,
                 const char *what, const char *type)
{
    tsm_csv_tell(csv, TSM_CSV_HINT, 0, "'%.*s' has cells as '%.*s'%s --types '%.*s:%s'",
                 TSM_CSV_SHOWN(k->name), TSM_CSV_SHOWN(cell), what, TSM_CSV_SHOWN(k->name), type);
}

static struct tsm_str some_number(const struct tsm_csv_tally *n)
{
    size_t form = TSM_CSV_NUMBER_FORMS - 1;
    while (form && !n->example[form].n)
        form--;
    return n->example[form];
}

static void tell_of_points(struct tsm_csv *csv, const struct tsm_csv_kind *k)
{
    struct tsm_str cell = k->tally->example[TSM_CSV_EITHER_POINT];
    if (cell.n && k->point_by == '.' && !csv->point_seen && !csv->opt->decimal &&
        csv->table->shape.separator == ';')
        tsm_csv_tell(csv, TSM_CSV_HINT, 0,
                     "'%.*s' has cells as '%.*s', and the point is taken for a decimal mark; if it "
                     "marks thousands, give --decimal ,",
                     TSM_CSV_SHOWN(k->name), TSM_CSV_SHOWN(cell));
}

static void tell_doubts(struct tsm_csv *csv, const struct tsm_csv_kind *k)
{
    const struct tsm_csv_tally *n = k->tally;
    bool numbers = k->type == TSM_STRING && n->numbers && 4 * n->numbers >= others(n);
    if (numbers && knows(k, TSM_STRING))
        tsm_csv_tell(csv, TSM_CSV_HINT, 0, "'%.*s' is a string field, so its numbers are strings",
                     TSM_CSV_SHOWN(k->name));
    else if (numbers)
        hint(csv, k, some_number(n),
             n->forms[TSM_CSV_COMMA] && refuses_commas(csv)
                 ? ", and is stored as strings; for numbers give --decimal , and"
                 : ", and is stored as strings; for numbers give",
             "float");
    else if (k->type == TSM_STRING && n->units &&
             n->units >= (n->texts < ENOUGH ? n->texts : ENOUGH))
        hint(csv, k, n->example[TSM_CSV_NO_NUMBER],
             ", which are no plain numbers, and is stored as strings; if that is right, give",
             "string");
    else if (k->type != TSM_STRING && n->texts)
        hint(csv, k, n->example[TSM_CSV_NO_NUMBER],
             " among its numbers; name such words by --null, or store text by", "string");
    else if (k->type == TSM_FLOAT && n->rounded.n)
        hint(csv, k, n->rounded, ", which a float rounds; all digits are kept by", "string");
    else if (k->type != TSM_STRING && n->zeros.n)
        hint(csv, k, n->zeros, "; the zeros before them are kept by", "string");
    if (k->type == TSM_FLOAT)
        tell_of_points(csv, k);
}

static int check_marks(const struct tsm_csv_kind *k, struct tsm_err *err)
{
    const struct tsm_csv_tally *n = k->tally;
    struct tsm_str cell = !k->comma_by ? n->example[TSM_CSV_EITHER_COMMA] : TSM_STR("");
    cell = !cell.n && !k->point_by ? n->example[TSM_CSV_EITHER_POINT] : cell;
    if (!cell.n || !err || (n->forms[TSM_CSV_POINT] && n->forms[TSM_CSV_COMMA]))
        return TSM_OK;
    return tsm_err_set(err, TSM_EUSAGE,
                       "csv: %.*s in '%.*s' may have a fraction or thousands: say which mark is "
                       "before a fraction, by --decimal . or --decimal ,",
                       TSM_CSV_SHOWN(cell), TSM_CSV_SHOWN(k->name));
}

static int decide(struct tsm_csv *csv, struct tsm_csv_kind *k, bool complete, struct tsm_err *err)
{
    const struct tsm_csv_tally *n = k->tally;
    bool numbers = has_numbers(csv, k);
    if (k->decided) { /* but for its marks */
        if (n->any_mark) {
            decide_marks(csv, k);
            tell_of_points(csv, k);
        }
        return TSM_OK;
    }
    if (!n->numbers && !others(n)) {
        bool words = n->nulls && n->plain_words == n->nulls && (complete || n->nulls >= ENOUGH) &&
                     !(k->known & ~(unsigned)TSM_CSV_KNOWN_TAG);
        if (k->given || !(words || (knows_only(k, TSM_STRING) && n->nulls + n->empty_texts))) {
            csv->nulls_seen |= n->words;
            return TSM_OK;
        }
    }
    if (numbers)
        decide_marks(csv, k);
    if (numbers && !k->given && !k->takes_commas && 2 * n->forms[TSM_CSV_COMMA] > n->numbers)
        numbers = false;
    int rc = numbers ? check_marks(k, err) : TSM_OK;
    if (!k->given)
        k->type = numbers ? type_of_numbers(k) : type_of_others(k);
    if (!k->given && rc == TSM_OK)
        tell_doubts(csv, k);
    csv->nulls_seen |= k->type == TSM_STRING ? 0 : n->words;
    k->hasty = k->type == TSM_STRING && !k->known && !complete && !n->numbers && others(n) < 5;
    tsm_csv_known_add(csv->context.known, k->measurement, k->name, 1u << k->type);
    k->decided = true;
    csv->decisions++;
    return rc;
}

/* What one column shows about the decimal mark also counts for those that do not tell. */
static void note_marks(struct tsm_csv *csv, struct tsm_csv_kind *const *kinds, size_t n)
{
    for (size_t i = 0; i < n; i++)
        csv->point_seen |= has_numbers(csv, kinds[i]) && kinds[i]->tally->forms[TSM_CSV_POINT] &&
                           !has_commas(kinds[i]->tally);
    for (size_t i = 0; i < n && !refuses_commas(csv); i++)
        csv->comma_seen |= has_numbers(csv, kinds[i]) && has_commas(kinds[i]->tally);
}

/* ---- kinds ----------------------------------------------------------------------------------- */

static struct tsm_csv_kind *kind_of(struct tsm_csv *csv, struct tsm_str measurement,
                                    struct tsm_str name, enum tsm_type type)
{
    struct tsm_buf key = {0};
    tsm_buf_byte(&key, (uint8_t)type);
    tsm_buf_add(&key, &measurement.n, sizeof measurement.n);
    tsm_buf_str(&key, measurement);
    tsm_buf_str(&key, name);
    uint64_t hash = tsm_hash(tsm_buf_view(&key));
    uint32_t at = tsm_map_get(&csv->kind_places, tsm_buf_view(&key), hash);
    if (at == TSM_MAP_NONE) {
        struct tsm_str kept = tsm_arena_str(&csv->arena, tsm_buf_view(&key));
        struct tsm_csv_kind *k = tsm_arena_alloc(&csv->arena, sizeof *k);
        *k = (struct tsm_csv_kind){
            .measurement = tsm_str(kept.p + kept.n - name.n - measurement.n, measurement.n),
            .name = tsm_str(kept.p + kept.n - name.n, name.n),
            .type = type,
            .given = type != TSM_NONE,
            .decided = type == TSM_STRING || type == TSM_BOOLEAN,
        };
        if (!k->given)
            k->known = tsm_csv_known_get(csv->context.known, measurement, name);
        at = (uint32_t)csv->nkinds++;
        /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
        TSM_GROW(csv->kinds, csv->nkinds, csv->capkinds);
        csv->kinds[at] = k;
        tsm_map_put(&csv->kind_places, kept, hash, at);
    }
    tsm_buf_release(&key);
    return csv->kinds[at];
}

static struct tsm_csv_kind **kinds_of_row(struct tsm_csv *csv, struct tsm_csv_scan *s)
{
    struct tsm_csv_table *t = csv->table;
    struct tsm_str key = tsm_csv_scan_group(s);
    uint32_t at = tsm_map_get(&t->groups, key, tsm_hash(key));
    if (at != TSM_MAP_NONE)
        return t->group[at].kinds;
    struct tsm_str measurement = t->measurement.n ? t->measurement
                                                  : s->cells[t->measurement_column];
    struct tsm_csv_kind **kinds = tsm_arena_calloc(&t->arena, t->ncolumns * sizeof(void *));
    for (size_t i = 0; i < t->ncolumns; i++) {
        const struct tsm_csv_column *c = &t->columns[i];
        struct tsm_str name = i == t->value_column ? s->cells[t->name_column] : c->name;
        uint32_t given = i == t->value_column ? tsm_map_get(&csv->types, name, tsm_hash(name))
                                              : TSM_MAP_NONE;
        if (c->role == TSM_CSV_FIELD)
            kinds[i] = kind_of(csv, measurement, name,
                               given == TSM_MAP_NONE ? c->type : (enum tsm_type)given);
    }
    TSM_GROW(t->group, t->ngroups + 1, t->capgroups);
    t->group[t->ngroups].kinds = kinds;
    tsm_map_put(&t->groups, tsm_arena_str(&t->arena, key), tsm_hash(key), (uint32_t)t->ngroups++);
    return kinds;
}

int tsm_csv_learn(struct tsm_csv *csv, struct tsm_str rows, bool complete, struct tsm_err *err)
{
    struct tsm_arena arena = {0};
    struct tsm_csv_kind **open = NULL;
    size_t n = 0, cap = 0;
    struct tsm_csv_scan s;
    int rc = TSM_OK;
    tsm_csv_scan_begin(&s, csv->table, rows, &arena);
    for (enum tsm_csv_step step; (step = tsm_csv_scan_next(&s)) && step != TSM_CSV_HEADER;) {
        struct tsm_csv_kind **kinds = step == TSM_CSV_ROW ? kinds_of_row(csv, &s) : NULL;
        for (size_t i = 0; kinds && i < csv->table->ncolumns; i++) {
            struct tsm_csv_kind *k = kinds[i];
            if (!k || (k->decided && !k->unmarked) ||
                (s.cells[i].n == 0 && !tsm_csv_is_empty_text(s.cells[i])))
                continue;
            if (!k->tally) {
                k->tally = tsm_arena_calloc(&arena, sizeof *k->tally);
                /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
                TSM_GROW(open, n + 1, cap);
                open[n++] = k;
            }
            count(csv, k->tally, s.cells[i]);
        }
    }
    note_marks(csv, open, n);
    for (size_t i = 0; i < n; i++) {
        rc = rc == TSM_OK ? decide(csv, open[i], complete, err) : rc;
        open[i]->tally = NULL;
    }
    tsm_free(open);
    tsm_csv_scan_end(&s);
    tsm_arena_release(&arena);
    return rc;
}
