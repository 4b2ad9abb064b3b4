/* tests/unit/test_calendar.c: months and date parts, also where clocks change or time ends. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <time.h>

#include "base/calendar.h"
#include "sys/zone_file.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

static int64_t at(const char *text)
{
    int64_t t;
    if (!tsm_parse_time(tsm_str_of(text), &t))
        fail_msg("%s", text);
    return t;
}

static struct tsm_zone *zone_of(const char *name)
{
    struct tsm_zone *zone;
    assert_int_equal(tsm_zone_load(&tsm_fs_posix, tsm_str_of(name), &zone), TSM_OK);
    return zone;
}

static int64_t part_of(const struct tsm_zone *zone, const char *name, int64_t t)
{
    int64_t value;
    enum tsm_date_part part = tsm_date_part_find(tsm_str_of(name));
    assert_true(part < TSM_DATE_PARTS);
    tsm_date_parts(zone, part, &t, 1, &value);
    return value;
}

static void parts_are_those_of_the_c_library(void **state)
{
    (void)state;
    for (time_t s = TSM_TIME_MIN / TSM_SEC; s < INT64_MAX / TSM_SEC; s += 3 * 86400 + 3671) {
        struct tm tm = {0};
        char week[8] = "";
        int64_t t = s * TSM_SEC + 123456789;
        assert_true(gmtime_r(&s, &tm) && strftime(week, sizeof week, "%V", &tm));
        assert_int_equal(part_of(NULL, "YEAR", t), tm.tm_year + 1900);
        assert_int_equal(part_of(NULL, "quarter", t), tm.tm_mon / 3 + 1);
        assert_int_equal(part_of(NULL, "month", t), tm.tm_mon + 1);
        assert_int_equal(part_of(NULL, "week", t), (week[0] - '0') * 10 + week[1] - '0');
        assert_int_equal(part_of(NULL, "day", t), tm.tm_mday);
        assert_int_equal(part_of(NULL, "hour", t), tm.tm_hour);
        assert_int_equal(part_of(NULL, "minute", t), tm.tm_min);
        assert_int_equal(part_of(NULL, "second", t), tm.tm_sec);
        assert_int_equal(part_of(NULL, "millisecond", t), tm.tm_sec * 1000 + 123);
        assert_int_equal(part_of(NULL, "microsecond", t), tm.tm_sec * 1000000 + 123456);
        assert_int_equal(part_of(NULL, "nanosecond", t), tm.tm_sec * TSM_SEC + 123456789);
        assert_int_equal(part_of(NULL, "dow", t), tm.tm_wday);
        assert_int_equal(part_of(NULL, "isodow", t), tm.tm_wday ? tm.tm_wday : 7);
        assert_int_equal(part_of(NULL, "doy", t), tm.tm_yday + 1);
        assert_int_equal(part_of(NULL, "epoch", t), s);
    }
    assert_int_equal(tsm_date_part_find(TSM_STR("yea")), TSM_DATE_PARTS);
}

static void a_batch_follows_the_clock_both_ways(void **state)
{
    (void)state;
    struct tsm_zone *zone = zone_of("Europe/Berlin");
    int64_t change = at("2024-03-31T01:00:00Z"), t[] = {change - 1, change, change - 1}, hours[3];
    tsm_date_parts(zone, TSM_PART_HOUR, t, 3, hours);
    assert_memory_equal(hours, ((int64_t[]){1, 3, 1}), sizeof hours);
    tsm_zone_free(zone);
}

static void units_begin_at_their_first_instant(void **state)
{
    static const struct {
        const char *zone;
        enum tsm_date_part unit;
        const char *t, *start;
    } cases[] = {
        {"Europe/Berlin", TSM_PART_YEAR, "2023-12-31T23:00:00Z", "2023-12-31T23:00:00Z"},
        {"Europe/Berlin", TSM_PART_QUARTER, "1969-12-31T12:00:00Z", "1969-10-01T00:00:00+01:00"},
        {"Europe/Berlin", TSM_PART_WEEK, "2024-03-31T12:00:00Z", "2024-03-25T00:00:00+01:00"},
        {"Asia/Kathmandu", TSM_PART_HOUR, "2024-01-01T00:00:00Z", "2024-01-01T05:00:00+05:45"},
        /* Midnight is skipped. */
        {"America/Asuncion", TSM_PART_MONTH, "2017-10-20T00:00:00Z", "2017-10-01T01:00:00-03:00"},
        {"America/Sao_Paulo", TSM_PART_DAY, "2018-11-04T12:00:00Z", "2018-11-04T01:00:00-02:00"},
        /* It comes twice. */
        {"America/Havana", TSM_PART_MONTH, "2020-11-01T00:30:00-05:00", "2020-11-01T04:00:00Z"},
        {"America/Havana", TSM_PART_HOUR, "2020-11-01T00:30:00-05:00", "2020-11-01T05:00:00Z"},
        /* The day before is skipped. */
        {"Pacific/Apia", TSM_PART_DAY, "2011-12-31T09:00:00+14:00", "2011-12-30T10:00:00Z"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct tsm_zone *zone = zone_of(cases[i].zone);
        if (tsm_date_trunc(zone, cases[i].unit, at(cases[i].t)) != at(cases[i].start))
            fail_msg("%s in %s", cases[i].t, cases[i].zone);
        tsm_zone_free(zone);
    }
}

static void adding_months_keeps_day_and_clock(void **state)
{
    static const struct {
        const char *t;
        int months;
        const char *sum;
    } cases[] = {
        {"2024-01-31T12:00:00.5+01:00", 1, "2024-02-29T12:00:00.5+01:00"},
        {"2024-02-29T12:00:00+01:00", -12, "2023-02-28T12:00:00+01:00"},
        {"1970-01-31T00:00:00+01:00", -2, "1969-11-30T00:00:00+01:00"},
        {"2024-03-15T12:00:00+01:00", 1, "2024-04-15T12:00:00+02:00"},
        {"2024-01-31T02:30:00+01:00", 2, "2024-03-31T03:30:00+02:00"}, /* skipped */
        {"2024-09-27T02:30:00+02:00", 1, "2024-10-27T02:30:00+01:00"}, /* twice */
        {"2024-10-27T02:30:00+02:00", 0, "2024-10-27T02:30:00+02:00"},
    };
    (void)state;
    struct tsm_zone *zone = zone_of("Europe/Berlin");
    for (size_t i = 0; i < COUNT(cases); i++)
        if (tsm_add_months(zone, at(cases[i].t), cases[i].months) != at(cases[i].sum))
            fail_msg("%s + %dmo", cases[i].t, cases[i].months);
    tsm_zone_free(zone);
}

static void check_intervals(const struct tsm_months *m)
{
    int64_t first = tsm_months_number(m, TSM_TIME_MIN), last = tsm_months_number(m, INT64_MAX - 1);
    assert_true(tsm_months_start(m, first) == TSM_TIME_MIN);
    assert_true(tsm_months_start(m, last + 1) == INT64_MAX);
    for (int64_t n = first + 1; n <= last; n++) {
        int64_t start = tsm_months_start(m, n);
        assert_int_equal(tsm_months_number(m, start - 1), n - 1);
        for (int64_t later = 0; later <= 2 * TSM_HOUR; later += 30 * TSM_MINUTE)
            assert_int_equal(tsm_months_number(m, start + later), n);
    }
}

/* St. John's put its clocks back from 00:01 on 1 November 2009 into October. */
static void intervals_cover_all_time_once(void **state)
{
    static const char *const zones[] = {"America/Asuncion", "America/Havana", "America/St_Johns",
                                        "Pacific/Kiritimati"};
    (void)state;
    check_intervals(&(struct tsm_months){.length = TSM_MONTHS_MAX});
    for (size_t i = 0; i < COUNT(zones); i++) {
        struct tsm_zone *zone = zone_of(zones[i]);
        check_intervals(&(struct tsm_months){1, 0, 0, zone});
        check_intervals(&(struct tsm_months){1, 0, -1, zone});
        check_intervals(&(struct tsm_months){3, -1, 14 * TSM_DAY + 150 * TSM_MINUTE, zone});
        tsm_zone_free(zone);
    }
    assert_int_equal(tsm_months_start(&(struct tsm_months){12, 3, 5 * TSM_DAY, NULL}, 54),
                     at("2024-04-06"));
}

static void results_stop_at_the_ends_of_time(void **state)
{
    (void)state;
    assert_true(tsm_add_months(NULL, TSM_TIME_MIN, -1) == TSM_TIME_MIN);
    assert_true(tsm_add_months(NULL, TSM_TIME_MAX, TSM_MONTHS_MAX) == INT64_MAX);
    assert_int_equal(tsm_add_months(NULL, TSM_TIME_MIN, 1), TSM_TIME_MIN + 30 * TSM_DAY);
    for (enum tsm_date_part unit = TSM_PART_YEAR; unit < TSM_PART_DOW; unit++)
        assert_true(tsm_date_trunc(NULL, unit, TSM_TIME_MIN) == TSM_TIME_MIN);
    assert_int_equal(tsm_date_trunc(NULL, TSM_PART_MONTH, INT64_MAX), at("2262-04-01"));
    assert_int_equal(part_of(NULL, "year", INT64_MIN), 1677);
    assert_int_equal(part_of(NULL, "year", INT64_MAX), 2262);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parts_are_those_of_the_c_library),
        cmocka_unit_test(a_batch_follows_the_clock_both_ways),
        cmocka_unit_test(units_begin_at_their_first_instant),
        cmocka_unit_test(adding_months_keeps_day_and_clock),
        cmocka_unit_test(intervals_cover_all_time_once),
        cmocka_unit_test(results_stop_at_the_ends_of_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
