/* csv/time_column.c: which column has the time of a row, and how it is written. */
#include "base/alloc.h"
#include "base/num.h"
#include "base/time.h"
#include "csv/table.h"
#include "base/banned.h"

enum { ROWS = 200 }; /* in which all columns are looked at */

struct candidate {
    size_t forms[TSM_CSV_TIME_FORMS];
    size_t filled, resembling, formatted;
    bool repeats; /* it has the cell of the row before somewhere */
    struct tsm_str last;
};

static int refuse(const struct tsm_csv_table *t, struct tsm_str time, struct tsm_err *err)
{
    struct tsm_buf names = {0};
    for (size_t i = 0; i < t->ncolumns && names.len < 600; i++)
        tsm_buf_printf(&names, "%s%.*s", i ? ", " : "", TSM_CSV_SHOWN(t->columns[i].name));
    int rc = tsm_err_set(
        err, TSM_EUSAGE,
        "csv: no column '%.*s' with the times of the rows; name it by --time (or --time now: "
        "when they arrive). The columns are: %s",
        TSM_CSV_SHOWN(time), tsm_buf_cstr(&names));
    tsm_buf_release(&names);
    return rc;
}

static size_t place_of(const struct tsm_csv_table *t, struct tsm_str name)
{
    const struct tsm_csv_column *c = tsm_csv_column(t, name);
    return c ? (size_t)(c - t->columns) : TSM_CSV_NO_COLUMN;
}

static int take_given(struct tsm_csv_table *t, struct tsm_str time, struct tsm_err *err)
{
    struct tsm_str list = time, date, clock;
    t->time = place_of(t, time);
    if (t->time != TSM_CSV_NO_COLUMN || tsm_str_eq(time, TSM_STR("now")))
        return TSM_OK;
    tsm_csv_take_name(&list, &t->arena, &date);
    t->time = place_of(t, date);
    if (t->time == TSM_CSV_NO_COLUMN)
        return refuse(t, date, err);
    if (!tsm_csv_take_name(&list, &t->arena, &clock))
        return TSM_OK;
    t->clock = place_of(t, clock);
    if (list.n || t->clock == t->time)
        return tsm_err_set(err, TSM_EUSAGE, "csv: --time takes one column, or a date and a clock");
    return t->clock == TSM_CSV_NO_COLUMN ? refuse(t, clock, err) : TSM_OK;
}

/* ---- choosing a column ----------------------------------------------------------------------- */

static void look_at_columns(const struct tsm_csv_table *t, struct tsm_str rows,
                            struct candidate *all)
{
    struct tsm_arena arena = {0};
    struct tsm_csv_scan s;
    tsm_csv_scan_begin(&s, t, rows, &arena);
    for (size_t n = 0; n < ROWS; n++) {
        enum tsm_csv_step step = tsm_csv_scan_next(&s);
        if (step == TSM_CSV_END || step == TSM_CSV_HEADER)
            break;
        for (size_t i = 0; step == TSM_CSV_ROW && i < t->ncolumns; i++) {
            struct candidate *c = &all[i];
            struct tsm_str cell = tsm_csv_trim(s.cells[i]);
            int64_t time, later;
            const char *cause;
            if (cell.n == 0)
                continue;
            c->filled++;
            c->forms[tsm_csv_time_form(cell, NULL)]++;
            c->resembling += tsm_csv_resembles_time(cell) ||
                             (cell.n == 8 && tsm_parse_int(cell, &time));
            c->formatted += t->times.format && tsm_csv_time(&t->times, cell, &time, &later, &cause);
            c->repeats |= tsm_str_eq(cell, c->last);
            c->last = cell;
        }
    }
    tsm_csv_scan_end(&s);
    tsm_arena_release(&arena);
}

static bool mostly(const struct candidate *c, size_t n)
{
    return n && 2 * n >= c->filled;
}

/* 0: the column does not resemble a time. */
static int merit(const struct tsm_csv_table *t, size_t i, const struct candidate *c)
{
    const struct tsm_csv_column *column = &t->columns[i];
    int name = (int)tsm_csv_time_name(column->name);
    bool usual = tsm_str_eq(column->name, TSM_STR("time")) || column->annotated == TSM_CSV_TIME;
    bool numbers = mostly(c, c->forms[TSM_CSV_TIME_NUMBER]);
    if (t->maker == TSM_CSV_FLUX && tsm_str_eq(column->name, TSM_STR("_time")))
        return 200;
    if (usual && (!c->filled || c->formatted || c->forms[TSM_CSV_TIME_NUMBER] ||
                  c->forms[TSM_CSV_DATE] || c->forms[TSM_CSV_INSTANT]))
        return 100 + (column->annotated == TSM_CSV_TIME);
    if (mostly(c, c->formatted) && (name || !numbers))
        return 50 + name;
    if (mostly(c, c->forms[TSM_CSV_DATE] + c->forms[TSM_CSV_INSTANT]))
        return 20 + 2 * name + (c->forms[TSM_CSV_INSTANT] ? 3 : 0);
    if (numbers && mostly(c, c->resembling) &&
        (name || column->unnamed || tsm_csv_is_word(column->name, "t")))
        return name == TSM_CSV_NAMES_TIME ? 26 : 10 + name;
    if (name == TSM_CSV_NAMES_TIME && !mostly(c, c->forms[TSM_CSV_CLOCK]))
        return 2;
    return name == TSM_CSV_NAMES_TIME || mostly(c, c->forms[TSM_CSV_CLOCK]);
}

/* A column of clocks belongs to the dates if its name says so, or if rows need it to differ. */
static size_t find_clock(const struct tsm_csv_table *t, const struct candidate *all)
{
    const struct candidate *dates = &all[t->time];
    size_t found = TSM_CSV_NO_COLUMN;
    int best = dates->repeats ? -1 : 0;
    if (dates->forms[TSM_CSV_INSTANT] || dates->formatted ||
        tsm_str_eq(t->columns[t->time].name, TSM_STR("time")))
        return found;
    for (size_t i = 0; i < t->ncolumns; i++) {
        int name = (int)tsm_csv_time_name(t->columns[i].name);
        if (i != t->time && mostly(&all[i], all[i].forms[TSM_CSV_CLOCK]) && name > best) {
            found = i;
            best = name;
        }
    }
    return found;
}

static void choose(struct tsm_csv_table *t, struct tsm_str rows)
{
    struct candidate *all = tsm_calloc(t->ncolumns, sizeof *all);
    int best = 0;
    look_at_columns(t, rows, all);
    for (size_t i = 0; i < t->ncolumns; i++) {
        int m = merit(t, i, &all[i]);
        t->time = m > best ? i : t->time;
        best = m > best ? m : best;
    }
    if (best)
        t->clock = find_clock(t, all);
    tsm_free(all);
}

/* ---- how it is written ----------------------------------------------------------------------- */

struct writing {
    size_t rows, empty, forms[TSM_CSV_TIME_FORMS];
    size_t fit[3], ordered; /* dates for each order, and all that need one */
    unsigned differing; /* bit 1 << orders: a date fits these, and they make it different days */
    size_t digits;      /* of each number; SIZE_MAX: they differ, or it has a fraction */
    size_t compact;     /* numbers that are a date and a clock without marks */
    double least, most;
    struct tsm_buf example, ambiguous;
};

static const char *compact_format(size_t digits)
{
    return digits == 8    ? "%Y%m%d"
           : digits == 10 ? "%Y%m%d%H"
           : digits == 12 ? "%Y%m%d%H%M"
           : digits == 14 ? "%Y%m%d%H%M%S"
                          : NULL;
}

static bool is_compact(struct tsm_str s)
{
    static const int64_t least[] = {19, 0, 1, 1, 0, 0, 0}, most[] = {20, 99, 12, 31, 23, 59, 59};
    bool fits = compact_format(s.n) != NULL;
    for (size_t i = 0; fits && i < s.n / 2; i++) {
        int64_t two;
        fits = tsm_parse_int(tsm_str(s.p + 2 * i, 2), &two) && two >= least[i] && two <= most[i];
    }
    return fits;
}

static void note_number(struct writing *w, struct tsm_str text)
{
    const char *comma = memchr(text.p, ',', text.n);
    double v = 0;
    tsm_parse_float(tsm_str(text.p, comma ? (size_t)(comma - text.p) : text.n), &v);
    bool first = w->forms[TSM_CSV_TIME_NUMBER] == 1;
    w->least = first || v < w->least ? v : w->least;
    w->most = first || v > w->most ? v : w->most;
    w->digits = first || w->digits == text.n ? text.n : SIZE_MAX;
    w->compact += is_compact(text);
}

static void note_time(struct writing *w, struct tsm_str text)
{
    struct tsm_csv_orders orders;
    enum tsm_csv_time_form form = tsm_csv_time_form(text, &orders);
    w->rows++;
    w->empty += text.n == 0;
    w->forms[form]++;
    if (!w->example.len)
        tsm_buf_str(&w->example, text);
    if (form == TSM_CSV_TIME_NUMBER)
        note_number(w, text);
    w->ordered += orders.fit != 0;
    for (unsigned i = 0; i < 3; i++)
        w->fit[i] += orders.fit >> i & 1;
    w->differing |= (unsigned)orders.differ << orders.fit;
    if (orders.differ && !w->ambiguous.len)
        tsm_buf_str(&w->ambiguous, text);
}

static void look_at_times(const struct tsm_csv_table *t, struct tsm_str rows, struct writing *w)
{
    struct tsm_arena arena = {0};
    struct tsm_csv_scan s;
    tsm_csv_scan_begin(&s, t, rows, &arena);
    for (enum tsm_csv_step step; (step = tsm_csv_scan_next(&s)) && step != TSM_CSV_HEADER;)
        if (s.cause.len == 0) /* its cells are sound */
            note_time(w, s.time_text);
    tsm_csv_scan_end(&s);
    tsm_arena_release(&arena);
}

/* An order is taken when it alone fits all dates; a few typing errors do not count against it. */
static int decide_order(struct tsm_csv_table *t, const struct writing *w, struct tsm_err *err)
{
    size_t best = 0, second = 0, misses[3];
    unsigned all = 0;
    if (t->times.order || !w->ordered)
        return TSM_OK;
    for (unsigned i = 0; i < 3; i++) {
        misses[i] = w->ordered - w->fit[i];
        all |= (unsigned)(misses[i] == 0) << i;
        best = misses[i] < misses[best] ? i : best;
    }
    second = misses[(best + 1) % 3] < misses[(best + 2) % 3] ? (best + 1) % 3 : (best + 2) % 3;
    if (misses[second] > 20 * misses[best]) {
        t->times.order = 1u << best;
        return TSM_OK;
    }
    if (all && !w->differing)
        return TSM_OK;
    struct tsm_str example = tsm_buf_view(w->ambiguous.len ? &w->ambiguous : &w->example);
    return tsm_err_set(err, TSM_EUSAGE,
                       "csv: the dates, as %.*s, %s whether the day or the month is first: say "
                       "it with --date-order dmy, mdy or ymd, or with --time-format",
                       TSM_CSV_SHOWN(example), all ? "do not tell" : "disagree on");
}

/* The unit in which all numbers are times from 1980 to 2100; 0: there is none. */
static int64_t unit_by_size(const struct writing *w)
{
    for (int64_t unit = TSM_SEC; unit > 0; unit /= 1000)
        if (w->least * (double)unit >= 3.2e17 && w->most * (double)unit <= 4.1e18)
            return unit;
    return 0;
}

static const char *unit_name(int64_t unit)
{
    return unit == TSM_SEC ? "s" : unit == TSM_MSEC ? "ms" : unit == TSM_USEC ? "us" : "ns";
}

static const char *advice_on_numbers(const struct writing *w, const char *format,
                                     struct tsm_arena *a)
{
    if (format)
        return tsm_arena_printf(a, "--time-format %s", format);
    if (unit_by_size(w))
        return tsm_arena_printf(a, "--precision %s", unit_name(unit_by_size(w)));
    return w->least > 20000 && w->most < 80000 ? "--time-format " TSM_CSV_DAY_NUMBERS
                                               : "--precision or --time-format";
}

static int decide_unit(struct tsm_csv *csv, struct tsm_csv_table *t, const struct writing *w,
                       bool named, struct tsm_err *err)
{
    const size_t n = w->forms[TSM_CSV_TIME_NUMBER];
    const char *format = w->compact == n ? compact_format(w->digits) : NULL;
    const char *advice = advice_on_numbers(w, format, &t->arena);
    struct tsm_str name = t->columns[t->time].name, example = tsm_buf_view(&w->example);
    if (!t->times.unit && named && (csv->opt->nanoseconds || t->maker == TSM_CSV_FLUX))
        t->times.unit = 1;
    /* 2024030508 is also a number of seconds, in 2034. */
    bool past = w->digits == 10 && w->most * (double)TSM_SEC < (double)csv->context.now;
    if (!t->times.unit && format && !past) {
        t->times.format = format;
        return TSM_OK;
    }
    if (!t->times.unit && !format)
        t->times.unit = unit_by_size(w);
    if (!t->times.unit && !named)
        return tsm_err_set(err, TSM_EUSAGE,
                           "csv: the column '%.*s' has numbers as %.*s: say with %s which times "
                           "they are, or name another column by --time (now: there is none)",
                           TSM_CSV_SHOWN(name), TSM_CSV_SHOWN(example), advice);
    t->times.unit = t->times.unit ? t->times.unit : 1;
    if (w->least >= 0 && w->most * (double)t->times.unit < 365.0 * TSM_DAY)
        tsm_csv_tell(csv, TSM_CSV_HINT, 0,
                     "times as %.*s are in 1970; if they mean others, say so with %s",
                     TSM_CSV_SHOWN(example), advice);
    return TSM_OK;
}

/* named: the options or the usual name say that it is the column. */
static int decide_writing(struct tsm_csv *csv, struct tsm_csv_table *t, const struct writing *w,
                          bool named, struct tsm_err *err)
{
    struct tsm_str name = t->columns[t->time].name, example = tsm_buf_view(&w->example);
    size_t numbers = w->forms[TSM_CSV_TIME_NUMBER];
    size_t dates = w->forms[TSM_CSV_DATE] + w->forms[TSM_CSV_INSTANT];
    if (w->rows && w->empty == w->rows) {
        tsm_csv_tell(csv, TSM_CSV_LOSS, 0,
                     "the column '%.*s' is empty: rows without a time get that of their arrival",
                     TSM_CSV_SHOWN(name));
        t->arrivals = true;
    }
    if (t->times.format || w->empty == w->rows)
        return TSM_OK;
    if (!numbers && !dates && !named)
        return tsm_err_set(err, TSM_EUSAGE,
                           "csv: the column '%.*s' has times as '%.*s', which %s; or name "
                           "another column by --time (now: there is none)",
                           TSM_CSV_SHOWN(name), TSM_CSV_SHOWN(example),
                           w->forms[TSM_CSV_CLOCK] ? "have no date: name two columns, as --time "
                                                     "DATE,CLOCK"
                                                   : "are not recognised: give --time-format");
    if (!numbers && !dates)
        tsm_csv_tell(csv, TSM_CSV_HINT, 0, "times as '%.*s' are not recognised: give --time-format",
                     TSM_CSV_SHOWN(example));
    int rc = decide_order(t, w, err);
    return rc == TSM_OK && numbers > dates ? decide_unit(csv, t, w, named, err) : rc;
}

/* A zone in the header, or a column with the zone or with AM and PM, is not followed. */
static void tell_of_zones(struct tsm_csv *csv, const struct tsm_csv_table *t)
{
    static const char *const parts[] = {"am/pm",     "ampm",      "timezone",
                                        "time zone", "time_zone", "tz"};
    const char *name = tsm_arena_str(&csv->arena, t->columns[t->time].name).p;
    const char *zone = strcasestr(name, "UTC") ? strcasestr(name, "UTC") : strcasestr(name, "GMT");
    bool local = (zone && strpbrk(zone, "123456789")) || strcasestr(name, "local") ||
                 strstr(name, "CET") || strstr(name, "MEZ") || strstr(name, "ST)");
    if (local && !t->times.zone)
        tsm_csv_tell(csv, TSM_CSV_HINT, 0,
                     "times in '%.200s' are taken for UTC unless they have an offset; give "
                     "--time-zone",
                     name);
    for (size_t i = 0; i < t->ncolumns; i++)
        for (size_t k = 0; k < (t->times.zone ? 2 : sizeof parts / sizeof *parts); k++)
            if (tsm_csv_is_word(t->columns[i].name, parts[k]))
                tsm_csv_tell(csv, TSM_CSV_HINT, 0,
                             "the column '%.*s' does not change the times; %s",
                             TSM_CSV_SHOWN(t->columns[i].name),
                             k < 2 ? "join it to the clock" : "give --time-zone");
}

/* ---- the whole ------------------------------------------------------------------------------- */

/* A further table has the times of the one before, if it has its columns. */
static bool inherit(struct tsm_csv_table *t, const struct tsm_csv_table *before)
{
    if (!before || before->time == TSM_CSV_NO_COLUMN)
        return false;
    size_t time = place_of(t, before->columns[before->time].name), clock = TSM_CSV_NO_COLUMN;
    if (before->clock != TSM_CSV_NO_COLUMN)
        clock = place_of(t, before->columns[before->clock].name);
    if (time == TSM_CSV_NO_COLUMN ||
        (clock == TSM_CSV_NO_COLUMN) != (before->clock == TSM_CSV_NO_COLUMN))
        return false;
    t->time = time;
    t->clock = clock;
    t->times = before->times;
    return true;
}

static int find(struct tsm_csv *csv, struct tsm_csv_table *t, struct tsm_str rows,
                struct tsm_err *err)
{
    struct writing w = {0};
    int rc = csv->opt->time.n ? take_given(t, csv->opt->time, err) : TSM_OK;
    if (!csv->opt->time.n)
        choose(t, rows);
    if (!csv->opt->time.n && t->time == TSM_CSV_NO_COLUMN)
        tsm_csv_tell(csv, TSM_CSV_LOSS, 0,
                     "no column resembles a time, so the rows get that of their arrival; name a "
                     "column by --time, or say --time now");
    if (rc != TSM_OK || t->time == TSM_CSV_NO_COLUMN)
        return rc;
    const struct tsm_csv_column *c = &t->columns[t->time];
    look_at_times(t, rows, &w);
    if (w.forms[TSM_CSV_INSTANT] || t->times.format)
        tell_of_zones(csv, t);
    rc = decide_writing(csv, t, &w,
                        csv->opt->time.n || tsm_str_eq(c->name, TSM_STR("time")) ||
                            c->annotated == TSM_CSV_TIME,
                        err);
    tsm_buf_release(&w.example);
    tsm_buf_release(&w.ambiguous);
    return rc;
}

int tsm_csv_find_time(struct tsm_csv *csv, struct tsm_csv_table *t, struct tsm_str rows,
                      struct tsm_err *err)
{
    t->times = csv->opt->times;
    int rc = inherit(t, csv->table) ? TSM_OK : find(csv, t, rows, err);
    t->times.unit = t->times.unit ? t->times.unit : 1;
    t->times_known = true;
    if (t->time != TSM_CSV_NO_COLUMN)
        t->columns[t->time].role = TSM_CSV_TIME;
    if (t->clock != TSM_CSV_NO_COLUMN)
        t->columns[t->clock].role = TSM_CSV_TIME;
    return rc;
}
