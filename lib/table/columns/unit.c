/* table/columns/unit.c: parses numbers with common units, and converts between unit prefixes. */
#include "table/columns/unit.h"

#include <math.h>
#include <stdio.h>

#include "table/columns/number.h"
#include "table/text.h"
#include "base/banned.h"

enum { LONGEST_UNIT = 16 };

static const char currencies[] = "$ € £ ¥ ₹ ₩ ₽ R$ US$ USD EUR GBP CHF";
static const char scalable[] = "W Wh Wp VA VAh var VAr varh V A Ah Ω Hz J Pa bar N Nm m g l L s B "
                               "bit B/s b/s bit/s bps W/m² W/m2 Wh/m² Wh/m2 g/m³ g/m3 g/l g/L Sv/h "
                               "S/cm m/s m/h lx";
static const char others[] =
    "% ‰ ° °C °F ºC ºF ℃ ℉ C F degC degF deg %RH %H RH ppm ppb dB dBm dBA "
    "rpm RPM bpm fps mph kph kmh kn kt kts in inHg in/hr mmHg psi ft mi lb "
    "lbs oz gal t m² m³ m3 m³/h m3/h l/h l/min L/min w/m² kwh lux cal kcal "
    "sec min h ct kr zł Kč req/s ops/s io/s mg/dL mmol/L";

static const struct {
    const char *text;
    struct tsm_csv_scale scale;
} prefixes[] = {
    {"", {0, 0}},    {"n", {-9, 0}},  {"u", {-6, 0}},  {"µ", {-6, 0}},
    {"μ", {-6, 0}},  {"m", {-3, 0}},  {"c", {-2, 0}},  {"h", {2, 0}},
    {"k", {3, 0}},   {"M", {6, 0}},   {"G", {9, 0}},   {"T", {12, 0}},
    {"Ki", {0, 10}}, {"Mi", {0, 20}}, {"Gi", {0, 30}}, {"Ti", {0, 40}},
};

static size_t span(struct tsm_str s, size_t from, const char *set, bool inside)
{
    while (from < s.n && (s.p[from] && strchr(set, s.p[from])) == inside)
        from++;
    return from;
}

bool tsm_csv_amount(struct tsm_str cell, struct tsm_csv_amount *out)
{
    if (cell.n == 0 || cell.n > sizeof out->number)
        return false;
    bool debit = cell.n > 2 && cell.p[0] == '(' && cell.p[cell.n - 1] == ')'; /* ($5) is -$5 */
    cell.n -= debit;
    size_t sign = debit || cell.p[0] == '-' || cell.p[0] == '+';
    size_t from = span(cell, sign, "0123456789.-", false), to = cell.n;
    out->unit = tsm_csv_trim(tsm_str(cell.p + sign, from - sign));
    out->joined = false;
    if (out->unit.n && !tsm_csv_is_among(out->unit, TSM_STR(currencies), ' '))
        return false;
    if (!out->unit.n) { /* the longest number: it may have blanks and an exponent */
        to = span(cell, from, "0123456789.,' eE+-\xc2\xa0\xe2\x80\xaf", true);
        while (to > from && (cell.p[to - 1] < '0' || cell.p[to - 1] > '9'))
            to--;
        out->unit = tsm_csv_trim(tsm_str(cell.p + to, cell.n - to));
        out->joined = to < cell.n && (cell.p[to] | 0x20) >= 'a' && (cell.p[to] | 0x20) <= 'z';
    }
    out->number[0] = (char)(debit ? '-' : cell.p[0]);
    if (debit && !tsm_csv_is_among(out->unit, TSM_STR(currencies), ' '))
        return false;
    memcpy(out->number + sign, cell.p + from, to - from);
    out->n = sign + to - from;
    return out->unit.n && out->unit.n <= LONGEST_UNIT && !span(out->unit, 0, ".,:/-+_", true) &&
           !memchr(out->unit.p, ':', out->unit.n) &&
           tsm_csv_number_form(tsm_str(out->number, out->n));
}

static struct tsm_str take_prefix(struct tsm_str unit, struct tsm_csv_scale *scale)
{
    *scale = (struct tsm_csv_scale){0};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
        struct tsm_str prefix = tsm_str_of(prefixes[i].text);
        if (unit.n <= prefix.n || !tsm_str_starts(unit, prefix))
            continue;
        struct tsm_str base = tsm_str(unit.p + prefix.n, unit.n - prefix.n);
        if (tsm_csv_is_among(base, TSM_STR(scalable), ' ')) {
            *scale = prefixes[i].scale;
            return base;
        }
    }
    return unit;
}

struct tsm_str tsm_csv_base_unit(struct tsm_str unit)
{
    struct tsm_csv_scale scale;
    unit = take_prefix(unit, &scale);
    bool usual = tsm_csv_is_among(unit, TSM_STR(scalable), ' ') ||
                 tsm_csv_is_among(unit, TSM_STR(others), ' ') ||
                 tsm_csv_is_among(unit, TSM_STR(currencies), ' ');
    return usual ? unit : TSM_STR("");
}

bool tsm_csv_is_scalable(struct tsm_str unit)
{
    return unit.n && tsm_csv_is_among(tsm_csv_base_unit(unit), TSM_STR(scalable), ' ');
}

struct tsm_str tsm_csv_debit(struct tsm_str cell, char text[TSM_NUM_MAX])
{
    struct tsm_csv_amount a;
    if (cell.n < 2 || cell.n > TSM_NUM_MAX)
        return TSM_STR("");
    const char *last = cell.p + cell.n - 1;
    const bool enclosed = cell.p[0] == '(' && *last == ')';
    if (!enclosed && (*last != '-' || last[-1] < '0' || last[-1] > '9')) /* 30,- is a price */
        return TSM_STR("");
    struct tsm_str debit = tsm_str(text, cell.n - enclosed);
    text[0] = '-';
    memcpy(text + 1, cell.p + enclosed, debit.n - 1);
    bool sound = tsm_csv_number_form(debit) ||
                 (tsm_csv_amount(debit, &a) && tsm_csv_base_unit(a.unit).n);
    return sound ? debit : TSM_STR("");
}

bool tsm_csv_unit_scale(struct tsm_str from, struct tsm_str to, struct tsm_csv_scale *scale)
{
    struct tsm_csv_scale a = {0}, b = {0};
    if (tsm_str_eq(to, TSM_CSV_ONE) && from.n == 1 && span(from, 0, "kKMB", true)) {
        *scale = (struct tsm_csv_scale){.tens = from.p[0] == 'B' ? 9 : from.p[0] == 'M' ? 6 : 3};
        return true;
    }
    bool same = tsm_str_eq(from, to) || tsm_str_eq(take_prefix(from, &a), take_prefix(to, &b));
    *scale = (struct tsm_csv_scale){a.tens - b.tens, a.twos - b.twos};
    return same;
}

/* 1.001 * 1000 is not 1001 in floats, so the exponent of the text is changed. */
bool tsm_csv_scaled(struct tsm_str plain, struct tsm_csv_scale scale, double *v)
{
    char text[TSM_NUM_MAX + 16];
    int64_t exponent = 0;
    size_t n = span(plain, 0, "eE", false);
    if (n < plain.n && !tsm_parse_int(tsm_str(plain.p + n + 1, plain.n - n - 1), &exponent))
        return false;
    if (n > TSM_NUM_MAX || exponent < -9999 || exponent > 9999)
        return false;
    snprintf(text, sizeof text, "%.*se%d", (int)n, plain.p, (int)exponent + scale.tens);
    if (!tsm_parse_float(tsm_str_of(text), v))
        return false;
    *v = ldexp(*v, scale.twos);
    return isfinite(*v);
}
