/* table/series/history_scale.c: finds numbers that would be stored on another scale than earlier
 * ones, such as 1.039 after 950, or 1.2 kW after 950 W. It compares orders of magnitude. */
#include <math.h>

#include "base/time.h"
#include "table/columns/unit.h"
#include "table/series/history.h"
#include "base/banned.h"

enum {
    CELLS = 10000,    /* about this many values are compared, of the file and of the database */
    MEASUREMENTS = 8, /* the most measurements of one file whose rows are fetched */
    MANY = 10,        /* this many whole numbers show that a field has no fractions */
};

/* Adds the numbers of a point to the magnitudes of their fields in `set`. */
static void add_point(struct tsm_csv_known *set, struct tsm_str measurement,
                      const struct tsm_points *points, const struct tsm_point *p)
{
    for (size_t i = 0; i < p->nfields; i++) {
        const struct tsm_field *f = &points->fields[p->first_field + i];
        const double v = fabs(tsm_csv_number_of(f));
        if (v == 0)
            continue;
        struct tsm_csv_magnitude *m = &tsm_csv_known_name(set, measurement, f->name)->magnitude;
        const double exponent = log10(v);
        m->smallest = m->n ? fmin(m->smallest, exponent) : exponent;
        m->largest = m->n++ ? fmax(m->largest, exponent) : exponent;
        m->mean += (exponent - m->mean) / (double)m->n;
        m->fractions |= v != floor(v);
        m->three_decimals |= v != round(v * 100) / 100;
        m->ungrouped |= v < 1 || v >= 1000 || v != round(v * 1000) / 1000;
    }
}

/* Uses the stored rows nearest to the file: those of its period, else before it, else after it.
 * It looks further than a month only if that has too few rows. */
static void add_stored(const struct tsm_csv *csv, struct tsm_csv_known *set,
                       struct tsm_str measurement, struct tsm_csv_period times)
{
    const struct tsm_csv_period near = tsm_csv_widen(times, 31.0 * TSM_DAY, 31.0 * TSM_DAY);
    const struct tsm_csv_period ranges[] = {{true, near.first, times.last},
                                            {true, times.last, near.last},
                                            {true, TSM_TIME_MIN, times.last},
                                            {true, times.last, TSM_TIME_MAX}};
    struct tsm_points rows = {0};
    bool covered = false;
    for (size_t i = 0; i < 4 && !covered && rows.n < (i < 3 ? MANY : 1); i++) {
        const struct tsm_csv_request request = {measurement, ranges[i], i % 2 == 0,
                                                .limit = CELLS / csv->table->ncolumns + MANY};
        rows.n = 0;
        tsm_csv_known_rows(csv->context.known, &request, &rows);
        covered = rows.n && rows.points[0].time == times.last;
    }
    for (size_t i = 0; i < rows.n && (!covered || rows.points[i].time >= times.first); i++)
        add_point(set, measurement, &rows, &rows.points[i]);
    tsm_points_release(&rows);
}

/* Returns true if `a` times 10^shift is within 10^tolerance of `b`, and `a` itself is far off. */
static bool fits_shifted(const struct tsm_csv_magnitude *a, const struct tsm_csv_magnitude *b,
                         double shift, double tolerance)
{
    return fabs(a->largest + shift - b->largest) < tolerance &&
           (b->mean - a->mean) / shift > 1.0 / 3;
}

/* Returns true if the point in the numbers `small` seems to mark thousands, judging by `large`. */
static bool lacks_thousands(const struct tsm_csv *csv, const struct tsm_csv_magnitude *small,
                            const struct tsm_csv_magnitude *large)
{
    if (csv->table->shape.separator == ',') /* such files rarely have a decimal comma */
        return !large->fractions && fits_shifted(small, large, 3, 1);
    return fits_shifted(small, large, 3, 1.5) ||
           (small->three_decimals && !large->fractions && large->n >= MANY && large->largest >= 2);
}

/* Returns true if this file, or an earlier one like it, may have points that mark thousands. */
static bool doubts_mark(const struct tsm_csv *csv, const struct tsm_csv_kind *k)
{
    return !csv->opt->decimal && !csv->point_seen && !csv->table->maker &&
           tsm_type_is_number(k->type) && (k->either_point || csv->table->shape.separator != ',');
}

/* Returns true if the stored values are nearer to the file's as thousands, and unlike them as
 * fractions: they have fewer decimals, or are whole and all larger. */
static bool fits_only_thousands(const struct tsm_csv_magnitude *file,
                                const struct tsm_csv_magnitude *stored)
{
    return stored->largest > file->largest + 1.5 &&
           (stored->fractions ? file->three_decimals
                              : file->fractions || stored->smallest > file->largest);
}

static int check_mark(struct tsm_csv *csv, const struct tsm_csv_kind *k,
                      const struct tsm_csv_magnitude *file, const struct tsm_csv_magnitude *stored,
                      struct tsm_err *err)
{
    const bool as_fraction = k->either_point && k->point_by == '.';
    const bool new_decimals = csv->table->shape.separator == ';' && file->three_decimals &&
                              stored->n > 1 && stored->fractions &&
                              stored->largest > file->largest + 1;
    /* Small whole numbers, such as 20 beside 15.300, blur the comparison of the means. */
    const bool had_thousands = stored->largest >= 3 && stored->largest > file->largest + 1 &&
                               (csv->table->shape.separator != ',' || !stored->fractions);
    const bool doubt = as_fraction && !stored->three_decimals &&
                       (new_decimals || had_thousands || lacks_thousands(csv, file, stored));
    if (doubt && fits_only_thousands(file, stored))
        return tsm_err_set(err, TSM_EUSAGE,
                           "'%.*s' would get numbers up to %g beside earlier ones up to %g, so the "
                           "point seems to mark thousands: give --decimal , or, if it marks a "
                           "fraction, --decimal .",
                           TSM_CSV_SHOWN(k->name), pow(10, file->largest),
                           pow(10, stored->largest));
    if (doubt || (!as_fraction && stored->three_decimals && !stored->ungrouped &&
                  lacks_thousands(csv, stored, file)))
        tsm_csv_tell(csv, TSM_CSV_LOSS, 0,
                     "'%.*s' gets numbers up to %g beside earlier ones up to %g: if the point in "
                     "%s again with --decimal ,",
                     TSM_CSV_SHOWN(k->name), pow(10, file->largest), pow(10, stored->largest),
                     doubt ? "this file marks thousands, load it"
                           : "those marked thousands, load their files");
    return TSM_OK;
}

static struct tsm_str unit_of(const struct tsm_csv_kind *k)
{
    return k->unit.n ? k->unit : k->header_unit;
}

/* A field such as "power (kW)" has that unit in all files. */
static bool names_unit(struct tsm_str name, struct tsm_str unit)
{
    for (size_t i = 0, end = unit.n; end <= name.n; i++, end++)
        if (tsm_str_eq(tsm_str(name.p + i, unit.n), unit) &&
            (!i || strchr(" _-/([", name.p[i - 1])) &&
            (end == name.n || !tsm_csv_is_letter(name.p[end])))
            return true;
    return false;
}

/* Programs choose the prefix of a cell by the size of its number, but rarely change a header. */
static int doubt_unit(struct tsm_csv *csv, const struct tsm_csv_kind *k, struct tsm_str unit,
                      double largest, struct tsm_err *err)
{
    struct tsm_buf options = {0};
    if (k->converts || tsm_str_eq(unit_of(k), k->header_unit)) {
        tsm_csv_add_item(&options, "units", csv->opt->units, k->name, unit);
        tsm_csv_tell(csv, TSM_CSV_LOSS, 0,
                     "'%.*s' is in %.*s and far from its stored values, which reach %g: "
                     "if those are in %.*s, load the file again with%s",
                     TSM_CSV_SHOWN(k->name), TSM_CSV_SHOWN(unit_of(k)), largest,
                     TSM_CSV_SHOWN(unit), tsm_buf_cstr(&options));
        tsm_buf_release(&options);
        return TSM_OK;
    }
    tsm_csv_add_item(&options, "units", csv->opt->units, k->name, unit_of(k));
    tsm_buf_printf(&options, " or, if they are in %.*s,", TSM_CSV_SHOWN(unit));
    tsm_csv_add_item(&options, "units", csv->opt->units, k->name, unit);
    int rc = tsm_err_set(err, TSM_EUSAGE,
                         "'%.*s' is in %.*s and far from its stored values, which reach %g: "
                         "if those are in that unit too, give%s",
                         TSM_CSV_SHOWN(k->name), TSM_CSV_SHOWN(unit_of(k)), largest,
                         tsm_buf_cstr(&options));
    tsm_buf_release(&options);
    return rc;
}

/* A program that chooses prefixes prints numbers from 1 to below 1000, or 1024 for bytes. */
static bool is_mantissa(const struct tsm_csv_magnitude *m, bool bytes)
{
    return m->largest >= 0 && m->largest < log10(bytes ? 1024 : 1000);
}

/* Values also change by themselves, as when an appliance enters standby, so a fit is not enough.
 * Few units are commonly printed with "m". A rise is always doubted: a stored 2 may be 2 kW. */
static int check_unit(struct tsm_csv *csv, const struct tsm_csv_kind *k,
                      const struct tsm_csv_magnitude *file, const struct tsm_csv_magnitude *stored,
                      struct tsm_err *err)
{
    static const char *const prefixes[] = {"",  "k", "M",  "G",  "T",  "m",
                                           "µ", "n", "Ki", "Mi", "Gi", "Ti"};
    const struct tsm_str own = unit_of(k), base = tsm_csv_base_unit(own);
    const bool binary = own.n == base.n + 2 && own.p[1] == 'i', bytes = base.n && base.p[0] == 'B';
    const bool may_be_smaller = own.n > base.n || tsm_csv_is_among(base, TSM_STR("s V A"), ' ');
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
        struct tsm_csv_scale scale;
        struct tsm_str unit = tsm_str_of(
            tsm_arena_printf(&csv->arena, "%s%.*s", prefixes[i], TSM_CSV_SHOWN(base)));
        if (!tsm_csv_unit_scale(own, unit, &scale) || (binary ? scale.tens : scale.twos))
            continue;
        const double shift = scale.tens + scale.twos * log10(2);
        /* A row of units keeps its prefix whatever the size of the numbers is. */
        const bool plausible = !k->unit.n || shift < 0 || !stored->fractions ||
                               is_mantissa(file, bytes);
        if (plausible && (shift < 0 || may_be_smaller) && fabs(shift) >= 2 &&
            fits_shifted(file, stored, shift, fmin(2, fabs(shift) - 1)))
            return doubt_unit(csv, k, unit, pow(10, stored->largest), err);
    }
    return TSM_OK;
}

struct comparison {
    struct tsm_csv_known file, stored; /* these serve as maps from fields to magnitudes */
    struct tsm_csv_period times;
    size_t fetched; /* the number of measurements in `stored` */
};

static int check_field(struct tsm_csv *csv, struct comparison *c, const struct tsm_csv_kind *k,
                       struct tsm_err *err)
{
    struct tsm_csv_magnitude file =
        tsm_csv_known_name(&c->file, k->measurement, k->name)->magnitude;
    struct tsm_csv_name *run = tsm_csv_known_name(csv->context.known, k->measurement, k->name);
    struct tsm_csv_magnitude before = run->magnitude;
    if (!file.n)
        return TSM_OK;
    file.has_unit = unit_of(k).n > 0;
    run->magnitude = file;
    const bool mark = doubts_mark(csv, k) && (k->either_point || file.largest >= 1.5);
    /* A given unit wins, and a run converts to its first unit. */
    const bool unit = file.has_unit && (k->unit_found || !k->unit.n) && !before.has_unit &&
                      !names_unit(k->name, unit_of(k));
    if (!before.n && (mark || unit)) {
        struct tsm_csv_period *fetched = tsm_csv_known_period(&c->stored, k->measurement);
        if (!fetched->any && c->fetched++ < MEASUREMENTS) {
            *fetched = c->times;
            add_stored(csv, &c->stored, k->measurement, c->times);
        }
        before = tsm_csv_known_name(&c->stored, k->measurement, k->name)->magnitude;
    }
    int rc = before.n && mark ? check_mark(csv, k, &file, &before, err) : TSM_OK;
    return rc == TSM_OK && before.n && unit ? check_unit(csv, k, &file, &before, err) : rc;
}

int tsm_csv_check_scale(struct tsm_csv *csv, const struct tsm_points *points,
                        struct tsm_csv_period times, struct tsm_err *err)
{
    struct comparison c = {.times = times};
    bool needed = csv->context.samples != NULL; /* a later file of the run may have a doubt */
    int rc = TSM_OK;
    for (size_t i = 0; i < csv->nkinds; i++)
        needed |= csv->kinds[i]->unit_found || csv->kinds[i]->header_unit.n ||
                  doubts_mark(csv, csv->kinds[i]);
    for (size_t i = 0; needed && i < points->n; i += points->nfields / CELLS + 1) {
        const struct tsm_point *p = &points->points[i];
        add_point(&c.file, tsm_csv_measurement_of(p, &c.file.keys), points, p);
    }
    for (size_t i = 0; needed && rc == TSM_OK && i < csv->nkinds; i++)
        rc = check_field(csv, &c, csv->kinds[i], err);
    tsm_csv_known_release(&c.file);
    tsm_csv_known_release(&c.stored);
    return rc;
}
