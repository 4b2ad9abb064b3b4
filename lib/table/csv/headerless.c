/* table/csv/headerless.c: proposes names for the columns of the time in a file without a header. */
#include "base/num.h"
#include "base/time.h"
#include "table/table.h"
#include "base/banned.h"

enum { PARTS = 6, ROWS = 200 };
enum order { BOTH_DAYS, CALENDAR, DAY_AND_HOUR, DAY_AND_CLOCK, ORDERS };

struct part {
    const char *name;
    int64_t least, most;
};

static const struct part year = {"year", 1700, 2100};
static const struct part month = {"month", 1, 12};
static const struct part day_of_month = {"day", 1, 31};
static const struct part day_of_year = {"doy", 1, 366};
static const struct part spare_day = {NULL, 1, 366};
static const struct part hour = {"hour", 0, 24};
static const struct part minute = {"minute", 0, 59};
static const struct part hour_and_minute = {"hhmm", 0, 2400};

static const struct part *const orders[ORDERS][PARTS] = {
    [BOTH_DAYS] = {&year, &spare_day, &month, &day_of_month, &hour, &minute},
    [CALENDAR] = {&year, &month, &day_of_month, &hour, &minute},
    [DAY_AND_HOUR] = {&year, &day_of_year, &hour, &minute},
    [DAY_AND_CLOCK] = {&year, &day_of_year, &hour_and_minute},
};

static bool is_between(struct tsm_str cell, int64_t least, int64_t most)
{
    int64_t v;
    return tsm_parse_int(cell, &v) && v >= least && v <= most;
}

/* Whether the second cell is the day of the year that the third and fourth name. */
static bool has_both_days(const struct tsm_str *cells, size_t n)
{
    int64_t v[4], day, first;
    for (size_t i = 0; i < 4; i++)
        if (i >= n || !tsm_parse_int(cells[i], &v[i]) || v[i] < 1 ||
            v[i] > orders[BOTH_DAYS][i]->most)
            return false;
    return tsm_date_days((int)v[0], (int)v[2], (int)v[3], &day) &&
           tsm_date_days((int)v[0], 1, 1, &first) && v[1] == day - first + 1;
}

/* How many cells are a year, a month and so on, up to the first in which two rows differ. */
static size_t count_parts(const struct tsm_str *a, const struct tsm_str *b, size_t n,
                          enum order order)
{
    if (order == BOTH_DAYS && !(has_both_days(a, n) && has_both_days(b, n)))
        return 0;
    for (size_t i = 0; i < PARTS && orders[order][i] && i + 1 < n; i++) {
        const struct part *p = orders[order][i];
        if (!is_between(a[i], p->least, p->most) || !is_between(b[i], p->least, p->most))
            break;
        if (p->name && !tsm_str_eq(a[i], b[i]))
            return i + 1;
    }
    return 0;
}

void tsm_csv_suggest_time(const struct tsm_str *a, const struct tsm_str *b, size_t n, size_t date,
                          size_t number, const char **names)
{
    size_t at = date;
    for (enum order order = BOTH_DAYS; at >= n && order < ORDERS; order++) {
        size_t parts = count_parts(a, b, n, order);
        if (parts < (order > CALENDAR ? 3 : 2)) /* many values are as small as a day of the year */
            continue;
        for (size_t i = 0; i < parts; i++)
            names[i] = orders[order][i]->name;
        return;
    }
    for (size_t i = 0; i < n && at >= n; i++)
        at = i == number || is_between(a[i], 17000101, 21001231) ? i : at;
    if (at >= n) {
        names[0] = count_parts(a, b, n, CALENDAR) ? "year" : NULL;
        return;
    }
    bool day = at != number && tsm_csv_time_form(a[at]) != TSM_CSV_INSTANT;
    names[at] = day ? "date" : "timestamp";
    if (day && at + 2 < n &&
        (tsm_csv_time_form(a[at + 1]) == TSM_CSV_CLOCK ||
         (tsm_str_eq(a[at], b[at]) && a[at + 1].n == 4 && is_between(a[at + 1], 0, 2400))))
        names[at + 1] = "time";
}

/* Unlike a counter, a clock keeps its pace from 59 to 100. */
bool tsm_csv_suggest_clock(const struct tsm_csv_shape *shape, struct tsm_str rows,
                           const char **names)
{
    struct tsm_arena arena = {0};
    int64_t v, before = 0, step = 0;
    bool found = false;
    for (size_t i = 0; i < ROWS && rows.n && !found; i++) {
        struct tsm_str cells[2];
        uint32_t lines;
        struct tsm_str record = tsm_csv_take_record(shape, &rows, &lines);
        if (tsm_csv_split(record, shape->separator, true, &arena, cells, 2) <= 2 ||
            !is_between(cells[0], 1, day_of_year.most) || !tsm_parse_int(cells[1], &v) || v < 0 ||
            v > hour_and_minute.most || v % 100 > minute.most)
            break;
        const int64_t minutes = v / 100 * 60 + v % 100;
        found = i > 1 && minutes - before == step && minutes / 60 > before / 60;
        step = minutes - before;
        before = minutes;
    }
    tsm_arena_release(&arena);
    if (found) {
        names[0] = day_of_year.name;
        names[1] = hour_and_minute.name;
    }
    return found;
}
