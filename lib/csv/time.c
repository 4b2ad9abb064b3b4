/* csv/time.c: takes a text apart into a day, a clock and a zone, and puts them together. */
#include "csv/time.h"

#include <string.h>
#include <time.h>

#include "base/num.h"
#include "base/time.h"
#include "csv/text.h"
#include "format/line.h"
#include "base/banned.h"

enum { LONGEST = 128, HOUR = 3600, DAY = 24 * HOUR, DAYS_FROM_1899 = 25569 };

struct cursor {
    const char *p, *end;
};

struct moment {
    int64_t days[3]; /* for each order */
    unsigned orders; /* that make it a day */
    bool plain;      /* the text allows one order only */
    bool dotted;
    bool clocked, has_offset, unknown_zone;
    int64_t seconds, nanos, offset;
};

const char *tsm_csv_order_name(unsigned order)
{
    return order == TSM_CSV_DMY ? "dmy" : order == TSM_CSV_MDY ? "mdy" : "ymd";
}

/* ---- pieces of text -------------------------------------------------------------------------- */

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static bool at_digit(const struct cursor *c)
{
    return c->p < c->end && is_digit(*c->p);
}

static bool take(struct cursor *c, char what)
{
    bool there = c->p < c->end && *c->p == what;
    c->p += there;
    return there;
}

/* Newer systems put a narrow no-break space before AM and PM. */
static bool take_spaces(struct cursor *c)
{
    const char *start = c->p;
    for (;;) {
        if (c->end - c->p >= 3 && memcmp(c->p, "\xe2\x80\xaf", 3) == 0)
            c->p += 3;
        else if (!take(c, ' '))
            return c->p > start;
    }
}

/* Returns how many there were. */
static int take_digits(struct cursor *c, int most, int *value)
{
    int n = 0;
    for (*value = 0; n < most && at_digit(c); n++)
        *value = *value * 10 + (*c->p++ - '0');
    return n;
}

static struct tsm_str take_word(struct cursor *c)
{
    const char *start = c->p;
    while (c->p < c->end && (*c->p | 0x20) >= 'a' && (*c->p | 0x20) <= 'z')
        c->p++;
    return tsm_str(start, (size_t)(c->p - start));
}

/* The digits after a point, exactly; those below a nanosecond are left out. */
static bool take_fraction(struct cursor *c, int64_t unit, int64_t *t)
{
    int64_t value = 0, scale = 1;
    const char *start = c->p;
    for (; at_digit(c); c->p++) {
        if (scale < unit && scale < INT64_C(1000000000000000)) {
            value = value * 10 + (*c->p - '0');
            scale *= 10;
        }
    }
    *t = unit % scale == 0 ? value * (unit / scale) : (int64_t)((__int128)value * unit / scale);
    return c->p > start;
}

/* From 1; 0: none. A name may be cut short after three letters. */
static int take_name(struct cursor *c, const char *const *names, int n)
{
    struct cursor after = *c;
    struct tsm_str word = take_word(&after);
    for (int i = 0; i < n && word.n >= 3; i++) {
        if (strncasecmp(word.p, names[i], word.n) == 0) {
            *c = after;
            take(c, '.');
            return i + 1;
        }
    }
    return 0;
}

static int take_month(struct cursor *c)
{
    static const char *const months[] = {"january",   "february", "march",    "april",
                                         "may",       "june",     "july",     "august",
                                         "september", "october",  "november", "december"};
    return take_name(c, months, 12);
}

static void take_weekday(struct cursor *c)
{
    static const char *const days[] = {"monday", "tuesday",  "wednesday", "thursday",
                                       "friday", "saturday", "sunday"};
    if (take_name(c, days, 7)) {
        take(c, ',');
        take_spaces(c);
    }
}

/* ---- dates ----------------------------------------------------------------------------------- */

/* Two digits are a year from 1969 to 2068, as for strptime(). */
static void try_order(struct moment *m, unsigned order, int year, int digits, int month, int day)
{
    if (digits == 2)
        year += year < 69 ? 2000 : 1900;
    if ((digits == 2 || digits == 4) && tsm_date_days(year, month, day, &m->days[order / 2]))
        m->orders |= order;
}

static bool take_gap(struct cursor *c)
{
    bool mark = take(c, '-') || take(c, '/') || take(c, ',') || take(c, '.');
    return take_spaces(c) || mark;
}

/* "5 Mar 2024", "2024-Mar-05" or "Mar 5, 2024". first: the number before the month. */
static void take_named_date(struct cursor *c, int first, int digits, struct moment *m)
{
    int month = take_month(c), day = first, last;
    take_gap(c);
    if (!month || (!digits && (!take_digits(c, 2, &day) || !take_gap(c))))
        return;
    int n = take_digits(c, 4, &last);
    m->plain = true;
    if (digits == 4)
        try_order(m, TSM_CSV_YMD, first, 4, month, last);
    else
        try_order(m, TSM_CSV_DMY, last, n, month, day);
}

static void take_date(struct cursor *c, struct moment *m)
{
    int a, b, z;
    if (!at_digit(c))
        take_weekday(c);
    int na = take_digits(c, 8, &a);
    if (na == 8 && c->p < c->end && *c->p == 'T') {
        m->plain = true;
        try_order(m, TSM_CSV_YMD, a / 10000, 4, a / 100 % 100, a % 100);
        return;
    }
    if (c->p == c->end || na == 3 || na > 4)
        return;
    char mark = *c->p;
    if (na && !take_gap(c))
        return;
    if (!at_digit(c)) {
        take_named_date(c, a, na, m);
        return;
    }
    if ((mark != '-' && mark != '/' && mark != '.') || !take_digits(c, 2, &b) || !take(c, mark))
        return;
    take_spaces(c);
    int nz = take_digits(c, na == 4 ? 2 : 4, &z);
    m->plain = na == 4;
    m->dotted = mark == '.' && !m->plain;
    if (nz && nz <= 2)
        try_order(m, TSM_CSV_YMD, a, na, b, z);
    if (!m->plain) {
        try_order(m, TSM_CSV_DMY, z, nz, b, a);
        try_order(m, TSM_CSV_MDY, z, nz, a, b);
    }
}

/* False: the orders give no day, or different ones. */
static bool day_of(const struct moment *m, unsigned orders, int64_t *days)
{
    bool found = false;
    for (unsigned order = 1; order <= TSM_CSV_YMD; order *= 2) {
        if (!(orders & order))
            continue;
        if (found && *days != m->days[order / 2])
            return false;
        *days = m->days[order / 2];
        found = true;
    }
    return found;
}

/* ---- clocks and zones ------------------------------------------------------------------------ */

/* Only names that mean one offset. Others, as CST and IST, are left to the given zone. */
static bool take_zone_name(struct cursor *c, struct moment *m)
{
    static const struct {
        const char *name;
        int hours;
    } zones[] = {{"z", 0},     {"utc", 0},   {"gmt", 0},   {"ut", 0},    {"wet", 0},   {"west", 1},
                 {"cet", 1},   {"cest", 2},  {"mez", 1},   {"mesz", 2},  {"eet", 2},   {"eest", 3},
                 {"jst", 9},   {"kst", 9},   {"aest", 10}, {"aedt", 11}, {"nzst", 12}, {"nzdt", 13},
                 {"est", -5},  {"edt", -4},  {"mst", -7},  {"mdt", -6},  {"pst", -8},  {"pdt", -7},
                 {"akst", -9}, {"akdt", -8}, {"hst", -10}};
    struct tsm_str word = take_word(c);
    for (size_t i = 0; i < sizeof zones / sizeof *zones && !m->has_offset; i++) {
        m->has_offset = tsm_csv_is_word(word, zones[i].name);
        m->offset = m->has_offset ? (int64_t)zones[i].hours * HOUR : 0;
    }
    m->unknown_zone = word.n && !m->has_offset;
    return m->has_offset || word.n == 0 || (word.n >= 3 && word.n <= 5 && word.p[1] <= 'Z');
}

static bool take_offset(struct cursor *c, struct moment *m)
{
    int sign = take(c, '+') ? 1 : take(c, '-') ? -1 : 0, hour, minute = 0, second = 0;
    if (!sign)
        return true;
    int n = take_digits(c, 2, &hour);
    if (!n || (n == 1 && !m->has_offset)) /* one digit only as in GMT+1 */
        return false;
    if ((take(c, ':') || at_digit(c)) && take_digits(c, 2, &minute) != 2)
        return false;
    if (take(c, ':') && take_digits(c, 2, &second) != 2)
        return false;
    m->offset = (int64_t)sign * (hour * HOUR + minute * 60 + second);
    m->has_offset = true;
    m->unknown_zone = false;
    return hour <= 24 && minute < 60 && second < 60;
}

/* 0: none; 1: AM; 2: PM. */
static int take_half(struct cursor *c)
{
    static const char *const halves[] = {"am", "pm", "a.m.", "p.m."};
    for (int i = 3; i >= 0; i--) {
        size_t n = strlen(halves[i]);
        if ((size_t)(c->end - c->p) >= n && tsm_csv_is_word(tsm_str(c->p, n), halves[i])) {
            c->p += n;
            return 1 + i % 2;
        }
    }
    return 0;
}

static bool apply_half(int half, int *hour)
{
    if (half == 1 && *hour > 12)
        return false;
    *hour = half ? *hour % 12 + (half - 1) * 12 : *hour;
    return true;
}

/* compact: it may lack its colons. */
static bool take_clock(struct cursor *c, bool compact, struct moment *m)
{
    int hour, minute, second = 0;
    if (!take_digits(c, 2, &hour))
        return false;
    bool colons = take(c, ':');
    if ((!colons && !compact) || take_digits(c, 2, &minute) != 2)
        return false;
    if (colons ? take(c, ':') : at_digit(c)) {
        if (take_digits(c, 2, &second) != 2 ||
            ((take(c, '.') || take(c, ',')) && !take_fraction(c, TSM_SEC, &m->nanos)))
            return false;
    }
    if (take(c, 'Z')) {
        m->has_offset = true;
    } else if (c->p < c->end) {
        take_spaces(c);
        if (!apply_half(take_half(c), &hour))
            return false;
        take_spaces(c);
        if (!take_zone_name(c, m) || !take_offset(c, m) ||
            (take_spaces(c) && !take_zone_name(c, m)))
            return false;
    }
    m->clocked = true;
    m->seconds = hour * HOUR + minute * 60 + second;
    return minute < 60 && second < 60 && (hour < 24 || (m->seconds == DAY && !m->nanos));
}

static bool take_apart(struct tsm_str s, struct moment *m)
{
    struct cursor c = {s.p, s.p + s.n};
    take_date(&c, m);
    if (!m->orders || c.p == c.end)
        return m->orders;
    bool letter = take(&c, 'T') || take(&c, 't');
    if (!letter && !take(&c, '_') && !take_gap(&c))
        return false;
    return take_clock(&c, letter, m) && c.p == c.end;
}

/* ---- formats --------------------------------------------------------------------------------- */

/* The first of %p, %Z and %f, or the end. strptime() passes over the first two without effect. */
static const char *own_conversion(const char *format, bool *offset)
{
    for (; *format; format++) {
        if (*format != '%' || !format[1])
            continue;
        if (strchr("pZf", format[1]))
            break;
        *offset |= format[1] == 'z' || format[1] == 's';
        format++;
    }
    return format;
}

static bool take_formatted(const char *format, struct tsm_str s, struct moment *m)
{
    char text[LONGEST + 1], part[LONGEST + 1];
    struct tm tm = {.tm_mday = 1, .tm_year = 70};
    bool offset = false;
    int half = 0;
    if (s.n > LONGEST || strlen(format) > LONGEST)
        return false;
    struct cursor c = {text, text + s.n};
    memcpy(text, s.p, s.n);
    text[s.n] = '\0';
    while (*format) {
        const char *own = own_conversion(format, &offset);
        memcpy(part, format, (size_t)(own - format));
        part[own - format] = '\0';
        c.p = strptime(c.p, part, &tm);
        if (!c.p)
            return false;
        if (!*own)
            break;
        if (own[1] == 'f'   ? !take_fraction(&c, TSM_SEC, &m->nanos)
            : own[1] == 'p' ? !(half = take_half(&c))
                            : !take_zone_name(&c, m) || !take_offset(&c, m))
            return false;
        format = own + 2;
    }
    if ((take(&c, '.') && !take_fraction(&c, TSM_SEC, &m->nanos)) || c.p != c.end ||
        !apply_half(half, &tm.tm_hour) || tm.tm_year < -1900 || tm.tm_year > 9999)
        return false;
    if (offset) { /* %s gives the local time of this machine, and its offset */
        m->has_offset = true;
        m->unknown_zone = false;
        m->offset = tm.tm_gmtoff;
    }
    m->plain = true;
    m->seconds = tm.tm_hour * HOUR + tm.tm_min * 60 + tm.tm_sec;
    try_order(m, TSM_CSV_YMD, tm.tm_year + 1900, 4, tm.tm_mon + 1, tm.tm_mday);
    return m->orders;
}

/* ---- numbers --------------------------------------------------------------------------------- */

static bool read_number(struct tsm_str s, int64_t unit, __int128 *t)
{
    int64_t whole, part = 0;
    if (tsm_parse_int(s, &whole)) {
        *t = (__int128)whole * unit;
        return true;
    }
    struct cursor c = {s.p + (s.p[0] == '-' || s.p[0] == '+'), s.p + s.n};
    while (at_digit(&c))
        c.p++;
    struct tsm_str digits = tsm_str(s.p, (size_t)(c.p - s.p));
    if ((!take(&c, '.') && !take(&c, ',')) || !take_fraction(&c, unit, &part) || c.p != c.end ||
        !tsm_parse_int(digits, &whole))
        return false;
    *t = (__int128)whole * unit + (s.p[0] == '-' ? -part : part);
    return true;
}

/* The fraction of a day is rounded to milliseconds: a spreadsheet has no more. */
static bool take_day_number(struct tsm_str s, struct moment *m)
{
    __int128 t;
    if (!read_number(s, TSM_DAY, &t) || t < 0 || t > (__int128)TSM_DAY * 1000000)
        return false;
    int64_t millis = (int64_t)((t + TSM_MSEC / 2) / TSM_MSEC);
    m->plain = true;
    m->orders = TSM_CSV_DMY;
    m->days[0] = -DAYS_FROM_1899;
    m->seconds = millis / 1000;
    m->nanos = millis % 1000 * TSM_MSEC;
    return true;
}

/* ---- the whole ------------------------------------------------------------------------------- */

static bool put_together(const struct tsm_csv_time *how, const struct moment *m, __int128 *t,
                         int64_t *later, const char **cause)
{
    unsigned order = how->order ? how->order : m->dotted ? TSM_CSV_DMY : TSM_CSV_ANY_ORDER;
    unsigned orders = m->plain ? m->orders : m->orders & order;
    int64_t days = 0;
    if (!day_of(m, orders, &days)) {
        if (orders)
            *cause = "say with --date-order whether the day or the month is first: ";
        return false;
    }
    if (m->unknown_zone && !how->zone) {
        *cause = "say with --time-zone which zone is meant: ";
        return false;
    }
    int64_t seconds = days * DAY + m->seconds - m->offset;
    if (!m->has_offset && how->zone) {
        int64_t local = seconds, start, end;
        seconds = tsm_zone_to_utc(how->zone, local);
        *later = seconds + tsm_zone_lookup(how->zone, seconds, &start, &end) != local
                     ? TSM_CSV_SKIPPED
                     : tsm_zone_twice(how->zone, &seconds) * TSM_SEC;
    }
    *t = (__int128)seconds * TSM_SEC + m->nanos;
    return true;
}

bool tsm_csv_time(const struct tsm_csv_time *how, struct tsm_str s, int64_t *t, int64_t *later,
                  const char **cause)
{
    __int128 wide;
    *later = 0;
    *cause = s.n ? "bad timestamp: " : "the row has no time";
    if (s.n == 0)
        return false;
    /* The commonest dates have a faster parser. */
    if (!how->format && s.n >= 19 && s.p[4] == '-' && (!how->zone || s.p[10] == 'T') &&
        tsm_parse_time(s, t) && *t >= TSM_TIME_MIN && *t <= TSM_TIME_MAX)
        return true;
    if (how->format || !read_number(s, how->unit, &wide)) {
        struct moment m = {0};
        bool read = !how->format ? take_apart(s, &m)
                    : strcmp(how->format, TSM_CSV_DAY_NUMBERS) == 0
                        ? take_day_number(s, &m)
                        : take_formatted(how->format, s, &m);
        if (!read || !put_together(how, &m, &wide, later, cause))
            return false;
    }
    *cause = "time outside range: ";
    if (wide < TSM_TIME_MIN || wide + (*later > 0 ? *later : 0) > TSM_TIME_MAX)
        return false;
    *t = (int64_t)wide;
    return true;
}

enum tsm_csv_time_form tsm_csv_time_form(struct tsm_str s, struct tsm_csv_orders *orders)
{
    struct moment m = {0}, clock = {0};
    __int128 number;
    int64_t days = 0;
    if (orders)
        *orders = (struct tsm_csv_orders){0};
    s = tsm_csv_trim(s);
    if (s.n == 0 || s.n > LONGEST)
        return TSM_CSV_NO_TIME;
    if (read_number(s, 1, &number))
        return TSM_CSV_TIME_NUMBER;
    if (take_apart(s, &m) && (!m.dotted || m.orders & TSM_CSV_DMY)) {
        if (orders && !m.plain && !m.dotted)
            *orders = (struct tsm_csv_orders){m.orders, !day_of(&m, m.orders, &days)};
        return m.clocked ? TSM_CSV_INSTANT : TSM_CSV_DATE;
    }
    struct cursor c = {s.p, s.p + s.n};
    return take_clock(&c, false, &clock) && c.p == c.end ? TSM_CSV_CLOCK : TSM_CSV_NO_TIME;
}

bool tsm_csv_resembles_time(struct tsm_str s)
{
    enum tsm_csv_time_form form = tsm_csv_time_form(s, NULL);
    struct cursor c = {s.p, s.p + s.n};
    int digits;
    take_spaces(&c);
    return form >= TSM_CSV_DATE ||
           (form == TSM_CSV_TIME_NUMBER && take_digits(&c, 9, &digits) == 9);
}

enum tsm_csv_time_name tsm_csv_time_name(struct tsm_str name)
{
    static const char *const words[] = {"time",    "timestamp", "date", "datetime",    "ts",
                                        "epoch",   "unixtime",  "zeit", "zeitstempel", "zeitpunkt",
                                        "uhrzeit", "datum",     "tijd", "fecha",       "hora",
                                        "heure",   "horodate",  "dt",   "datestamp"};
    static const char *const fillers[] = {"stamp", "utc", "gmt", "local", "unix", "iso", "and"};
    static const char *const hints[] = {"at",    "when", "day",     "hour",    "start",  "created",
                                        "begin", "utc",  "changed", "updated", "seconds"};
    struct cursor c = {name.p, name.p + name.n};
    bool named = false, hinted = false, other = false;
    if (name.n > LONGEST)
        return TSM_CSV_OTHER_NAME;
    while (c.p < c.end && *c.p != '(' && *c.p != '[') {
        struct tsm_str word = take_word(&c);
        bool known = word.n == 0;
        c.p += known;
        for (size_t i = 0; i < sizeof words / sizeof *words && !known; i++)
            named |= known = tsm_csv_is_word(word, words[i]);
        for (size_t i = 0; i < sizeof fillers / sizeof *fillers; i++)
            known |= tsm_csv_is_word(word, fillers[i]);
        for (size_t i = 0; i < sizeof hints / sizeof *hints; i++)
            hinted |= tsm_csv_is_word(word, hints[i]);
        for (size_t i = 1; i + 4 <= word.n; i++) /* eventTime, but not runtime */
            hinted |= memcmp(word.p + i, "Time", 4) == 0 || memcmp(word.p + i, "Date", 4) == 0;
        other |= !known;
    }
    return named && !other   ? TSM_CSV_NAMES_TIME
           : named || hinted ? TSM_CSV_MENTIONS_TIME
                             : TSM_CSV_OTHER_NAME;
}
