/*
 * table/columns/types.c: decides the type and the decimal mark of each field, from a tally of its
 * cells.
 *
 * A column has numbers when at least half of its values are. The rest is rejected then, which is
 * better than a string field that no function can use. Words for "no value" count for neither side,
 * and in a column of text they are text.
 */
#include <math.h>

#include "base/alloc.h"
#include "format/line_exact.h"
#include "table/columns/number.h"
#include "table/columns/unit.h"
#include "table/table.h"
#include "table/text.h"
#include "base/banned.h"

enum {
    ENOUGH = 100, /* cells, for a hint */
    WORDS = 4,    /* different ones among numbers, which may all mean "no value" */
};

struct tsm_csv_tally {
    size_t forms[TSM_CSV_NUMBER_FORMS];
    size_t numbers, booleans, letters, texts, nulls, empty_texts;
    size_t integers, unsigneds; /* with the suffix of line protocol */
    size_t fractions[2];        /* by the decimal point, and by the comma */
    size_t marked;              /* these, and 3.0 */
    size_t negative, above_integer, above_unsigned, lossy;
    size_t lists; /* numbers that may as well be something else: 100,200,300 or 10.100.200.100 */
    size_t units; /* texts that are a number and a little more */
    struct tsm_str example[TSM_CSV_NUMBER_FORMS], rounded, zeros;
    unsigned words;
    bool any_mark;
    struct tsm_str text[WORDS];
    size_t ntexts;                       /* different ones, up to WORDS + 1 */
    size_t nonzero, hundreds, thousands; /* the last two have no mark: 950, 1200 */
    bool bare, zero_ended;               /* 20; 1.500 */
    double smallest, largest;            /* magnitudes other than 0, with 1.200 read as 1.2 */
    size_t comma_fractions;              /* 1,5 but not 1.234.567 */
    bool padded;                         /* 1,05 is no list */
    struct tsm_str sentinel;             /* -9999 */
    size_t debits;                       /* texts as (30) and 30- */
    struct tsm_str debit;
    struct {
        size_t n; /* texts that have the unit of the first, but for its prefix */
        struct tsm_str first, unit, scaled; /* the last: a cell with another prefix */
        bool measured;                      /* one of them is unlike a name, as 15min and 3A are */
    } amounts;
};

/* ---- counting -------------------------------------------------------------------------------- */

/* "21.5 °C", "$12", "(5)", "5-", "1,23,456" */
static bool is_number_and_more(struct tsm_str s)
{
    size_t from = 0, to;
    while (from < s.n && from < 4 && strchr("$(-+ \xc2\xa3\xe2\x82\xac", s.p[from]))
        from++;
    for (to = from; to < s.n && (tsm_csv_is_digit(s.p[to]) || s.p[to] == '.' || s.p[to] == ',');)
        to++;
    for (size_t i = to; i < s.n; i++)
        if (tsm_csv_is_digit(s.p[i]))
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

/* What may speak against a reading of the column. */
static void count_signs(struct tsm_csv_tally *n, struct tsm_str cell, enum tsm_csv_number_form form,
                        double v)
{
    const char *comma = form == TSM_CSV_COMMA ? memchr(cell.p, ',', cell.n) : NULL;
    if (v != 0 && (!n->nonzero++ || fabs(v) < n->smallest))
        n->smallest = fabs(v);
    n->largest = fabs(v) > n->largest ? fabs(v) : n->largest;
    n->hundreds += form == TSM_CSV_UNMARKED && fabs(v) >= 100 && fabs(v) < 1000;
    n->thousands += form == TSM_CSV_UNMARKED && fabs(v) >= 1000;
    n->bare |= form == TSM_CSV_UNMARKED && v != 0;
    n->zero_ended |= form == TSM_CSV_EITHER_POINT && cell.p[cell.n - 1] == '0';
    n->comma_fractions += comma != NULL;
    n->padded |= comma && cell.p + cell.n - comma > 2 && comma[1] == '0';
    if (v == -999 || v == -9999 || v == -99999 || v == -999.9 || v == -9999.9)
        n->sentinel = cell;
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
    count_signs(n, cell, form, v);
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

static void count_amount(struct tsm_csv_tally *n, struct tsm_str cell)
{
    struct tsm_csv_amount a;
    struct tsm_csv_scale scale;
    if (n->texts > 2 * n->amounts.n + ENOUGH || !tsm_csv_amount(cell, &a))
        return;
    if (a.joined && tsm_csv_unit_scale(a.unit, TSM_CSV_ONE, &scale))
        a.unit = TSM_CSV_ONE;
    if (!n->amounts.n) {
        n->amounts.first = cell;
        n->amounts.unit = a.unit;
    }
    if (!tsm_csv_unit_scale(a.unit, n->amounts.unit, &scale))
        return;
    n->amounts.n++;
    n->amounts.scaled = scale.tens || scale.twos ? cell : n->amounts.scaled;
    n->amounts.measured |= !a.joined || tsm_csv_has_mark(cell) ||
                           (n->ntexts > WORDS && (a.unit.n > 1 || strchr("WV", a.unit.p[0])));
}

static void note_text(struct tsm_csv_tally *n, struct tsm_str cell)
{
    size_t i = 0;
    if (n->ntexts > WORDS)
        return;
    while (i < n->ntexts && !tsm_str_eq(n->text[i], cell))
        i++;
    if (i == n->ntexts && n->ntexts++ < WORDS)
        n->text[i] = cell;
}

static struct tsm_str without_unit(const struct tsm_csv_kind *k, struct tsm_str cell,
                                   struct tsm_arena *arena)
{
    struct tsm_csv_amount a;
    struct tsm_csv_scale scale;
    bool has = k->unit.n && tsm_csv_amount(cell, &a) && tsm_csv_unit_scale(a.unit, k->unit, &scale);
    return has ? tsm_arena_str(arena, tsm_str(a.number, a.n)) : cell;
}

/* Returns the cell as it is read. Parentheses also mark estimates and footnotes, so without a
 * currency they need the option. */
static struct tsm_str count_debit(const struct tsm_csv *csv, struct tsm_csv_tally *n,
                                  struct tsm_str cell, struct tsm_arena *arena)
{
    char text[TSM_NUM_MAX];
    struct tsm_csv_amount a;
    struct tsm_str debit = tsm_csv_debit(cell, text);
    if (!debit.n)
        return cell;
    if (csv->opt->accounting)
        return tsm_arena_str(arena, debit);
    if (!tsm_csv_amount(cell, &a) && !n->debits++)
        n->debit = cell;
    return cell;
}

static void count(const struct tsm_csv *csv, const struct tsm_csv_kind *k, struct tsm_str cell,
                  struct tsm_arena *arena)
{
    struct tsm_csv_tally *n = k->tally;
    bool truth;
    n->any_mark |= tsm_csv_has_mark(cell);
    n->empty_texts += csv->table->empty_text && tsm_csv_is_empty_text(cell);
    n->empty_texts += cell.n && tsm_csv_trim(cell).n == 0;
    cell = tsm_csv_trim(cell);
    if (cell.n == 0)
        return;
    if (tsm_csv_is_null(csv, cell)) {
        n->nulls++;
        n->words |= tsm_csv_null_bit(csv, cell);
        return;
    }
    cell = count_debit(csv, n, cell, arena);
    if (tsm_line_boolean(cell, &truth)) {
        ++*(cell.n > 1 ? &n->booleans : &n->letters);
        note_text(n, cell);
    } else if (!count_number(n, without_unit(k, cell, arena))) {
        note_text(n, cell);
        count_amount(n, cell);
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
    return knows_numbers(k) || (n->numbers >= others(n) &&
                                (n->lists < n->numbers || k->unit.n || csv->opt->decimal == ','));
}

/* Where commas separate cells, "1,2" may well be a list. */
static bool refuses_commas(const struct tsm_csv *csv)
{
    return csv->opt->decimal == '.' ||
           (!csv->opt->decimal && !csv->quoted_commas && csv->table->shape.separator == ',');
}

static bool has_commas(const struct tsm_csv_tally *n)
{
    return n->forms[TSM_CSV_COMMA] && n->forms[TSM_CSV_COMMA] >= n->forms[TSM_CSV_POINT];
}

static void decide_marks(const struct tsm_csv *csv, struct tsm_csv_kind *k)
{
    const size_t *forms = k->tally->forms;
    bool points = forms[TSM_CSV_POINT] > 0;
    k->either_point = forms[TSM_CSV_EITHER_POINT] > 0;
    k->either_comma = forms[TSM_CSV_EITHER_COMMA] > 0;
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

static void add_nulls(const struct tsm_csv *csv, struct tsm_buf *out, const struct tsm_str *words,
                      size_t n)
{
    struct tsm_buf list = {0};
    tsm_buf_str(&list, csv->opt->nulls);
    for (size_t i = 0; i < n && i < WORDS; i++)
        tsm_csv_add_name(&list, words[i]);
    tsm_csv_add_option(out, "null", tsm_buf_view(&list));
    tsm_buf_release(&list);
}

static void begin_message(struct tsm_buf *out, const struct tsm_csv_kind *k, struct tsm_str cell,
                          const char *what)
{
    tsm_buf_printf(out, "'%.*s' has cells as '%.*s'%s", TSM_CSV_SHOWN(k->name), TSM_CSV_SHOWN(cell),
                   what);
}

static void hint(struct tsm_csv *csv, const struct tsm_csv_kind *k, struct tsm_str cell,
                 const char *what, const char *type)
{
    struct tsm_buf text = {0};
    begin_message(&text, k, cell, what);
    if (type)
        tsm_csv_add_item(&text, "types", csv->opt->types, k->name, tsm_str_of(type));
    tsm_csv_tell(csv, TSM_CSV_HINT, 0, "%s", tsm_buf_cstr(&text));
    tsm_buf_release(&text);
}

static bool has_amounts(const struct tsm_csv_tally *n)
{
    return n->amounts.n && 10 * n->amounts.n >= 9 * others(n);
}

static bool has_debits(const struct tsm_csv_tally *n)
{
    return n->debits && 2 * (n->numbers + n->debits + n->amounts.n) > n->numbers + others(n);
}

/* Texts such as <0.5 and 12* are values, so the offer says what --null does to them. */
static void offer_nulls(const struct tsm_csv *csv, const struct tsm_csv_tally *n,
                        struct tsm_buf *out)
{
    bool digits = false;
    for (size_t i = 0; i < n->ntexts && i < WORDS; i++)
        for (size_t at = 0; at < n->text[i].n; at++)
            digits |= tsm_csv_is_digit(n->text[i].p[at]);
    tsm_buf_puts(out, digits ? " to discard these values, give" : " if they mean no value, give");
    add_nulls(csv, out, n->text, n->ntexts);
}

void tsm_csv_add_cell_advice(const struct tsm_csv *csv, const struct tsm_csv_kind *k,
                             struct tsm_str cell, struct tsm_buf *out)
{
    char text[TSM_NUM_MAX];
    struct tsm_csv_amount a;
    const bool numeric = tsm_type_is_number(k->type);
    const enum tsm_csv_number_form form = tsm_csv_number_form(cell);
    if (numeric && !csv->opt->accounting && tsm_csv_debit(cell, text).n) {
        tsm_buf_puts(out, "; if it is negative, give --negative accounting");
    } else if (numeric && form == TSM_CSV_COMMA && !k->takes_commas && !csv->opt->decimal) {
        tsm_buf_puts(out, "; if the file has decimal commas, give --decimal ,");
    } else if (numeric && !k->unit.n && tsm_csv_amount(cell, &a) && tsm_csv_base_unit(a.unit).n) {
        tsm_buf_puts(out, "; if the whole column has this unit, give");
        tsm_csv_add_item(out, "units", csv->opt->units, k->name, a.unit);
    } else if (!form) {
        tsm_buf_puts(out, "; to discard such cells, give");
        add_nulls(csv, out, &cell, 1);
    }
    tsm_buf_puts(out, "; for another type, load into a new measurement with");
    tsm_csv_add_item(out, "types", csv->opt->types, k->name,
                     tsm_str_of(numeric && form && k->type != TSM_FLOAT ? "float" : "string"));
}

/* Tells how the texts of a column become numbers, or no values. False: there is nothing to say. */
static bool tell_of_texts(struct tsm_csv *csv, const struct tsm_csv_kind *k)
{
    const struct tsm_csv_tally *n = k->tally;
    struct tsm_buf what = {0};
    if (has_debits(n) && !knows(k, TSM_STRING)) {
        hint(csv, k, n->debit, "; if they are negative, give --negative accounting", NULL);
        return true;
    }
    bool mostly = 2 * n->amounts.n > others(n) && tsm_csv_base_unit(n->amounts.unit).n;
    bool amounts = (has_amounts(n) || mostly) && !k->unit.n && !knows(k, TSM_STRING);
    if (!amounts && (k->given || k->type == TSM_STRING || !n->ntexts ||
                     !(n->texts || tsm_type_is_number(k->type))))
        return false;
    if (amounts) {
        tsm_buf_puts(&what,
                     k->type == TSM_STRING
                         ? ", which are stored as text; for numbers in a new measurement give"
                         : ", which are no plain numbers; for numbers give");
        tsm_csv_add_item(&what, "units", csv->opt->units, k->name, n->amounts.unit);
    } else {
        tsm_buf_puts(&what, " among its numbers;");
        offer_nulls(csv, n, &what);
    }
    tsm_buf_puts(&what, k->given ? "" : "; for text give");
    hint(csv, k, amounts ? n->amounts.first : n->text[0], tsm_buf_cstr(&what),
         k->given ? NULL : "string");
    tsm_buf_release(&what);
    return true;
}

static void tell_of_sentinel(struct tsm_csv *csv, const struct tsm_csv_kind *k)
{
    struct tsm_buf what = {0};
    tsm_buf_puts(&what, ", which are stored as numbers; if they mean no value, give");
    add_nulls(csv, &what, &k->tally->sentinel, 1);
    hint(csv, k, k->tally->sentinel, tsm_buf_cstr(&what), NULL);
    tsm_buf_release(&what);
    csv->told_of_sentinel = true;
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
    else if (k->type == TSM_FLOAT && n->rounded.n)
        hint(csv, k, n->rounded, ", which a float rounds; all digits are kept by", "string");
    else if (k->type != TSM_STRING && n->zeros.n)
        hint(csv, k, n->zeros, "; the zeros before them are kept by", "string");
    else if (k->type != TSM_STRING && n->sentinel.n && !csv->told_of_sentinel)
        tell_of_sentinel(csv, k);
}

/* 950 beside 1.200, and neither 1200 nor 1.2. Who writes the fraction 1.500 also writes 20.000.
 * Numbers that are all close together as fractions, such as 812.345 and 813, raise no doubt. */
static bool suggests_thousands(const struct tsm_csv *csv, const struct tsm_csv_tally *n)
{
    return n->forms[TSM_CSV_EITHER_POINT] && (n->hundreds || (n->bare && n->zero_ended)) &&
           n->largest > 2 * n->smallest && !n->thousands && !csv->point_seen && !csv->comma_seen &&
           !csv->opt->decimal &&
           (csv->table->shape.separator != ',' || n->forms[TSM_CSV_EITHER_POINT] >= ENOUGH / 5);
}

/* Says what the sample has against the usual reading of a column. True: it may also be text. */
static bool find_objection(const struct tsm_csv *csv, const struct tsm_csv_kind *k,
                           struct tsm_buf *out)
{
    const struct tsm_csv_tally *n = k->tally;
    const bool numbers = has_numbers(csv, k);
    if (numbers && suggests_thousands(csv, n)) {
        begin_message(out, k, n->example[TSM_CSV_EITHER_POINT],
                      " among whole numbers below 1000, so the point may mark thousands: say which "
                      "mark is before a fraction, by --decimal , or --decimal .");
    } else if (numbers && refuses_commas(csv) && !csv->opt->decimal && !n->forms[TSM_CSV_POINT] &&
               n->comma_fractions >= (n->forms[TSM_CSV_EITHER_COMMA] ? 1 : 3) && !n->texts) {
        begin_message(out, k, n->example[TSM_CSV_COMMA], ": for numbers give --decimal ,");
        return true;
    } else if (!numbers && has_debits(n) && (n->numbers || n->amounts.n || n->any_mark)) {
        begin_message(out, k, n->debit, ": if they are negative, give --negative accounting");
        return true;
    } else if (has_amounts(n) && n->amounts.scaled.n && n->amounts.measured && !k->unit.n &&
               !numbers && knows_numbers(k)) {
        begin_message(out, k, n->amounts.first, "");
        tsm_buf_printf(out, " and '%.*s': to convert them, name the unit of the stored numbers, as",
                       TSM_CSV_SHOWN(n->amounts.scaled));
        tsm_csv_add_item(out, "units", csv->opt->units, k->name, TSM_STR("UNIT"));
    } else if (!numbers && n->marked + n->forms[TSM_CSV_EITHER_POINT] >= 5 && n->ntexts &&
               n->ntexts <= 2) {
        begin_message(out, k, n->text[0], " among its numbers:");
        offer_nulls(csv, n, out);
        return true;
    }
    return false;
}

static int check_reading(const struct tsm_csv *csv, const struct tsm_csv_kind *k,
                         struct tsm_err *err)
{
    struct tsm_buf text = {0};
    if (err && k->unit.n && !k->unit_found && knows_only(k, TSM_STRING))
        return tsm_err_set(err, TSM_EUSAGE,
                           "csv: '%.*s' is a string field, so --units cannot apply: for numbers, "
                           "give a new --measurement; for text, take it out of --units",
                           TSM_CSV_SHOWN(k->name));
    if (!err || knows(k, TSM_STRING) || csv->table->maker)
        return TSM_OK;
    if (find_objection(csv, k, &text) && !k->given) {
        tsm_buf_puts(&text, " or for text");
        tsm_csv_add_item(&text, "types", csv->opt->types, k->name, TSM_STR("string"));
    }
    int rc = text.len ? tsm_err_set(err, TSM_EUSAGE, "csv: %s", tsm_buf_cstr(&text)) : TSM_OK;
    tsm_buf_release(&text);
    return rc;
}

static int check_marks(const struct tsm_csv *csv, const struct tsm_csv_kind *k, struct tsm_err *err)
{
    const struct tsm_csv_tally *n = k->tally;
    struct tsm_str cell = !k->comma_by ? n->example[TSM_CSV_EITHER_COMMA] : TSM_STR("");
    cell = !cell.n && !k->point_by ? n->example[TSM_CSV_EITHER_POINT] : cell;
    if (!cell.n || !err || (n->forms[TSM_CSV_POINT] && n->forms[TSM_CSV_COMMA]))
        return TSM_OK;
    bool comma = csv->table->shape.separator != ',' &&
                 (csv->comma_seen ? !csv->point_seen : !n->hundreds);
    return tsm_err_set(err, TSM_EUSAGE,
                       "csv: %.*s in '%.*s' may have a fraction or thousands: say which mark is "
                       "before a fraction, by --decimal %c or --decimal %c",
                       TSM_CSV_SHOWN(cell), TSM_CSV_SHOWN(k->name), comma ? ',' : '.',
                       comma ? '.' : ',');
}

static void tell_of_dropped(struct tsm_csv *csv, const struct tsm_csv_kind *k)
{
    struct tsm_buf option = {0};
    tsm_csv_add_item(&option, "types", csv->opt->types, k->name, TSM_STR("string"));
    tsm_csv_tell(csv, TSM_CSV_FAILURE, 0,
                 "'%.*s' turns out to have text, but its first words were taken for \"no value\"; "
                 "to store them, load the file again with%s",
                 TSM_CSV_SHOWN(k->name), tsm_buf_cstr(&option));
    tsm_buf_release(&option);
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
    if (!n->numbers && !others(n) && !(knows_only(k, TSM_STRING) && n->nulls + n->empty_texts)) {
        csv->nulls_seen |= n->words;
        k->dropped |= n->nulls >= ENOUGH && (n->words & TSM_CSV_PLAIN_NULLS);
        return TSM_OK;
    }
    int rc = check_reading(csv, k, err);
    if (rc != TSM_OK)
        return rc;
    if (numbers)
        decide_marks(csv, k);
    if (numbers && !k->given && !k->takes_commas && 2 * n->forms[TSM_CSV_COMMA] > n->numbers)
        numbers = false;
    rc = numbers ? check_marks(csv, k, err) : TSM_OK;
    if (!k->given)
        k->type = numbers ? type_of_numbers(k) : type_of_others(k);
    if (rc == TSM_OK && !tell_of_texts(csv, k) && !k->given)
        tell_doubts(csv, k);
    if (rc == TSM_OK && k->type == TSM_FLOAT && !k->given)
        tell_of_points(csv, k);
    if (k->dropped && k->type == TSM_STRING)
        tell_of_dropped(csv, k);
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
    for (size_t i = 0; i < n && !csv->point_seen && !csv->decisions && !csv->table->maker; i++) {
        const struct tsm_csv_tally *tally = kinds[i]->tally;
        csv->quoted_commas |= has_numbers(csv, kinds[i]) && tally->comma_fractions &&
                              (kinds[i]->unit.n || (tally->padded && tally->numbers > 1));
    }
    for (size_t i = 0; i < n && !refuses_commas(csv); i++)
        csv->comma_seen |= has_numbers(csv, kinds[i]) && has_commas(kinds[i]->tally);
}

/* ---- units ----------------------------------------------------------------------------------- */

/* The unit of numbers that an earlier load has stored is not known. */
static void tell_of_unit(struct tsm_csv *csv, const struct tsm_csv_kind *k)
{
    struct tsm_buf text = {0};
    begin_message(&text, k, k->tally->amounts.first, ": the numbers are stored without the unit");
    tsm_buf_printf(&text, ", in %.*s; %s", TSM_CSV_SHOWN(k->unit),
                   knows_numbers(k) || csv->context.known->unreadable
                       ? "if the field has another one so far, name that instead in"
                       : "to convert later files to it, give");
    tsm_csv_add_item(&text, "units", csv->opt->units, k->name, k->unit);
    tsm_csv_tell(csv, knows_numbers(k) ? TSM_CSV_LOSS : TSM_CSV_HINT, 0, "%s", tsm_buf_cstr(&text));
    tsm_buf_release(&text);
}

/* Takes the unit that all numbers of a column have; 0 needs none. A database writes no units. */
static bool decide_unit(struct tsm_csv *csv, struct tsm_csv_kind *k)
{
    const struct tsm_csv_tally *n = k->tally;
    bool wanted = k->given || knows_numbers(k);
    if (k->decided || k->unit.n || !has_amounts(n) || n->nonzero || n->amounts.scaled.n ||
        !tsm_csv_base_unit(n->amounts.unit).n)
        return false;
    if (!wanted && (!n->amounts.measured || knows(k, TSM_STRING) || csv->table->maker))
        return false;
    k->unit_found = true;
    struct tsm_csv_scale scale;
    struct tsm_str unit = n->amounts.unit;
    struct tsm_str first = tsm_csv_known_unit(csv->context.known, k->measurement, k->name, unit);
    k->unit = tsm_arena_str(&csv->arena, tsm_csv_unit_scale(unit, first, &scale) ? first : unit);
    tell_of_unit(csv, k);
    return true;
}

static struct tsm_str given_unit(struct tsm_csv *csv, struct tsm_str field)
{
    struct tsm_arena arena = {0};
    struct tsm_str found = {0};
    for (struct tsm_str list = csv->opt->units, name; tsm_csv_take_name(&list, &arena, &name);) {
        struct tsm_str unit = tsm_csv_split_unit(&name);
        if (tsm_str_eq(name, field))
            found = tsm_arena_str(&csv->arena, tsm_csv_trim(unit));
    }
    tsm_arena_release(&arena);
    return found;
}

/* Takes units such as kW or [kW] from the row below the header. kinds has one for each column. */
static void read_header_units(struct tsm_csv *csv, struct tsm_csv_kind *const *kinds)
{
    const struct tsm_csv_table *t = csv->table;
    struct tsm_str rest = tsm_str(t->header.p, (size_t)(t->text.p + t->text.n - t->header.p));
    struct tsm_csv_scale scale;
    uint32_t lines;
    size_t n = 0;
    tsm_csv_take_record(&t->shape, &rest, &lines);
    struct tsm_str row = tsm_csv_take_record(&t->shape, &rest, &lines);
    const struct tsm_str *cells = tsm_csv_split_all(&t->shape, row, true, &csv->table->arena, &n);
    for (size_t i = 0; cells && n == t->width && i < n; i++) {
        struct tsm_csv_kind *k = kinds[i];
        struct tsm_str unit = cells[i];
        if (unit.n > 2 && strchr("[(", unit.p[0]))
            unit = tsm_str(unit.p + 1, unit.n - 2);
        if (!k || k->decided || !unit.n || !tsm_csv_base_unit(unit).n)
            continue;
        k->header_unit = tsm_arena_str(&csv->arena, unit);
        struct tsm_str to = k->unit.n ? k->unit
                                      : tsm_csv_known_unit(csv->context.known, k->measurement,
                                                           k->name, unit);
        k->converts = tsm_csv_unit_scale(unit, to, &scale) && (scale.tens || scale.twos);
        k->unit_found |= k->converts && !k->unit.n;
        k->unit = k->converts ? tsm_arena_str(&csv->arena, to) : k->unit;
    }
}

static int check_given_units(struct tsm_csv *csv, struct tsm_err *err)
{
    for (struct tsm_str list = csv->opt->units, name;
         tsm_csv_take_name(&list, &csv->arena, &name);) {
        tsm_csv_split_unit(&name);
        if (!csv->table->maker && !tsm_csv_column(csv->table, name))
            return tsm_err_set(err, TSM_EUSAGE, "csv: no column '%.*s' for --units",
                               TSM_CSV_SHOWN(name));
    }
    return TSM_OK;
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
            .unit = given_unit(csv, name),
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
    if (csv->layout.units && csv->tables == 1)
        read_header_units(csv, kinds);
    TSM_GROW(t->group, t->ngroups + 1, t->capgroups);
    t->group[t->ngroups].kinds = kinds;
    tsm_map_put(&t->groups, tsm_arena_str(&t->arena, key), tsm_hash(key), (uint32_t)t->ngroups++);
    return kinds;
}

/* Returns the kinds that have got a tally, which is in the arena. The caller frees the array. */
static struct tsm_csv_kind **count_rows(struct tsm_csv *csv, struct tsm_str rows,
                                        struct tsm_arena *arena, size_t *n)
{
    struct tsm_csv_kind **open = NULL;
    size_t cap = 0;
    struct tsm_csv_scan s;
    *n = 0;
    tsm_csv_scan_begin(&s, csv->table, rows, arena);
    for (enum tsm_csv_step step; (step = tsm_csv_scan_next(&s)) && step != TSM_CSV_HEADER;) {
        struct tsm_csv_kind **kinds = step == TSM_CSV_ROW ? kinds_of_row(csv, &s) : NULL;
        for (size_t i = 0; kinds && i < csv->table->ncolumns; i++) {
            struct tsm_csv_kind *k = kinds[i];
            if (!k || (k->decided && !k->unmarked) ||
                (s.cells[i].n == 0 && !tsm_csv_is_empty_text(s.cells[i])))
                continue;
            if (!k->tally) {
                k->tally = tsm_arena_calloc(arena, sizeof *k->tally);
                /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
                TSM_GROW(open, *n + 1, cap);
                open[(*n)++] = k;
            }
            count(csv, k, s.cells[i], arena);
        }
    }
    tsm_csv_scan_end(&s);
    return open;
}

int tsm_csv_learn(struct tsm_csv *csv, struct tsm_str rows, bool complete, struct tsm_err *err)
{
    struct tsm_arena arena = {0};
    size_t n;
    bool units = false;
    int rc = err ? check_given_units(csv, err) : TSM_OK;
    struct tsm_csv_kind **open = count_rows(csv, rows, &arena, &n);
    for (size_t i = 0; i < n; i++)
        units |= decide_unit(csv, open[i]);
    if (units) { /* some texts are numbers now */
        for (size_t i = 0; i < n; i++)
            open[i]->tally = NULL;
        tsm_free(open);
        tsm_arena_release(&arena);
        open = count_rows(csv, rows, &arena, &n);
    }
    note_marks(csv, open, n);
    for (size_t i = 0; i < n; i++) {
        rc = rc == TSM_OK ? decide(csv, open[i], complete, err) : rc;
        open[i]->tally = NULL;
    }
    tsm_free(open);
    tsm_arena_release(&arena);
    return rc;
}
