/* table/time/zone.c: parses offsets, abbreviations and names of time zones, and caches the
 * results. */
#include "table/time/zone.h"

#include <pthread.h>
#include <stdlib.h>
#include <strings.h>

#include "base/alloc.h"
#include "base/map.h"
#include "base/num.h"
#include "base/time.h"
#include "sys/zone_file.h"
#include "table/text.h"
#include "base/banned.h"

enum { HOUR = 3600, FARTHEST = 14 * HOUR, LONGEST = 200, MOST_TEXTS = 4000 };

struct tsm_csv_zones {
    pthread_mutex_t lock;
    struct tsm_map texts; /* to places in meanings */
    struct tsm_csv_meaning *meanings;
    size_t n, cap;
    struct tsm_csv_zone *regions;
    size_t nregions, capregions;
    struct tsm_arena arena;
};

/* Above a table, some names of winter time also stand for a region with its summer time. */
static const struct abbreviation {
    const char *word;
    int minutes;
    const char *region;
} abbreviations[] = {
    {"z", 0, NULL},
    {"utc", 0, NULL},
    {"gmt", 0, NULL},
    {"ut", 0, NULL},
    {"wet", 0, "Europe/Lisbon"},
    {"west", 60, NULL},
    {"cet", 60, "Europe/Brussels"},
    {"cest", 120, NULL},
    {"mez", 60, NULL},
    {"mesz", 120, NULL},
    {"eet", 120, "Europe/Athens"},
    {"eest", 180, NULL},
    {"jst", 540, NULL},
    {"kst", 540, NULL},
    {"aest", 600, NULL},
    {"aedt", 660, NULL},
    {"nzst", 720, NULL},
    {"nzdt", 780, NULL},
    {"est", -300, NULL},
    {"edt", -240, NULL},
    {"mst", -420, NULL},
    {"mdt", -360, NULL},
    {"pst", -480, NULL},
    {"pdt", -420, NULL},
    {"akst", -540, NULL},
    {"akdt", -480, NULL},
    {"hst", -600, NULL},
    {"acst", 570, NULL},
    {"acdt", 630, NULL},
    {"awst", 480, NULL},
    {"sast", 120, NULL},
    {"hkt", 480, NULL},
    {"sgt", 480, NULL},
    {"wib", 420, NULL},
    {"brt", -180, NULL},
};

/* Of two phrases that begin alike, the longer is first. Windows calls whole regions "Standard". */
static const struct phrase {
    const char *text, *first, *second;
} phrases[] = {
    {"CET/CEST", "Europe/Brussels", NULL},
    {"MEZ/MESZ", "Europe/Berlin", NULL},
    {"EET/EEST", "Europe/Athens", NULL},
    {"WET/WEST", "Europe/Lisbon", NULL},
    {"GMT/BST", "Europe/London", NULL},
    {"EST/EDT", "America/New_York", NULL},
    {"CST/CDT", "America/Chicago", NULL},
    {"MST/MDT", "America/Denver", NULL},
    {"PST/PDT", "America/Los_Angeles", NULL},
    {"AEST/AEDT", "Australia/Sydney", NULL},
    {"NZST/NZDT", "Pacific/Auckland", NULL},
    {"ET", "America/New_York", NULL},
    {"EPT", "America/New_York", NULL},
    {"CT", "America/Chicago", NULL},
    {"MT", "America/Denver", NULL},
    {"PT", "America/Los_Angeles", NULL},
    {"MSK", "Europe/Moscow", NULL},
    {"CST", "-6", "Asia/Shanghai"},
    {"CDT", "America/Chicago", "America/Havana"},
    {"IST", "Asia/Kolkata", "Europe/Dublin"},
    {"BST", "Europe/London", "Asia/Dhaka"},
    {"AST", "-4", "Asia/Riyadh"},
    {"ADT", "America/Halifax", NULL},
    {"Universal Time", "0", NULL},
    {"Greenwich Mean", "0", NULL},
    {"GMT Standard Time", "Europe/London", "0"},
    {"GMT Daylight Time", "1", NULL},
    {"British Summer Time", "1", NULL},
    {"W. Europe Standard Time", "Europe/Berlin", "1"},
    {"W. Europe Daylight Time", "2", NULL},
    {"Central European Summer Time", "2", NULL},
    {"Central European Standard Time", "Europe/Brussels", "1"},
    {"Central European Time", "Europe/Brussels", "1"},
    {"Australian Eastern", "Australia/Sydney", "10"},
    {"AUS Eastern", "Australia/Sydney", "10"},
    {"Australian Central", "Australia/Adelaide", "9.5"},
    {"AUS Central", "9.5", NULL},
    {"SA Pacific", "-5", NULL},
    {"SA Eastern", "-3", NULL},
    {"Eastern Time", "America/New_York", NULL},
    {"Eastern Standard Time", "-5", "America/New_York"},
    {"Eastern Daylight Time", "-4", NULL},
    {"Central Time", "America/Chicago", NULL},
    {"Central Standard Time", "-6", "America/Chicago"},
    {"Central Daylight Time", "-5", NULL},
    {"Mountain Time", "America/Denver", NULL},
    {"Mountain Standard Time", "-7", "America/Denver"},
    {"Mountain Daylight Time", "-6", NULL},
    {"Pacific Time", "America/Los_Angeles", NULL},
    {"Pacific Standard Time", "-8", "America/Los_Angeles"},
    {"Pacific Daylight Time", "-7", NULL},
    {"Alaska Standard Time", "-9", "America/Anchorage"},
    {"Alaska Daylight Time", "-8", NULL},
    {"India Standard Time", "5.5", NULL},
    {"China Standard Time", "8", NULL},
    {"Japan Standard Time", "9", NULL},
};

static const char *const areas[] = {"Europe/",  "America/",  "Asia/",   "Australia/",  "Africa/",
                                    "Pacific/", "Atlantic/", "Indian/", "Antarctica/", "Arctic/",
                                    "Etc/",     "US/",       "Canada/"};

struct tsm_csv_zones *tsm_csv_zones_new(void)
{
    struct tsm_csv_zones *zones = tsm_calloc(1, sizeof *zones);
    pthread_mutex_init(&zones->lock, NULL);
    return zones;
}

void tsm_csv_zones_free(struct tsm_csv_zones *zones)
{
    if (!zones)
        return;
    for (size_t i = 0; i < zones->nregions; i++)
        tsm_zone_free((struct tsm_zone *)zones->regions[i].rules);
    tsm_free(zones->regions);
    tsm_free(zones->meanings);
    tsm_map_release(&zones->texts);
    tsm_arena_release(&zones->arena);
    pthread_mutex_destroy(&zones->lock);
    tsm_free(zones);
}

/* ---- one zone -------------------------------------------------------------------------------- */

static struct tsm_str after(struct tsm_str s, size_t n)
{
    return tsm_str(s.p + n, s.n - n);
}

/* The start of s that has only these characters, and letters if they are wanted. */
static struct tsm_str span(struct tsm_str s, bool letters, const char *others)
{
    size_t n = 0;
    while (n < s.n && s.p[n] && ((letters && tsm_csv_is_letter(s.p[n])) || strchr(others, s.p[n])))
        n++;
    return tsm_str(s.p, n);
}

static struct tsm_csv_zone fixed(struct tsm_csv_zones *zones, int32_t offset)
{
    char text[TSM_TIME_TEXT_MAX];
    struct tsm_str name = tsm_str(text, tsm_format_offset(text, offset));
    return (struct tsm_csv_zone){offset ? tsm_arena_str(&zones->arena, name).p : "UTC", NULL,
                                 offset};
}

static bool load(struct tsm_csv_zones *zones, struct tsm_str name, struct tsm_csv_zone *zone)
{
    struct tsm_zone *rules;
    if (tsm_zone_load(&tsm_fs_posix, name, &rules) != TSM_OK)
        return false;
    *zone = (struct tsm_csv_zone){tsm_zone_name(rules).p, rules, 0};
    TSM_GROW(zones->regions, zones->nregions + 1, zones->capregions);
    zones->regions[zones->nregions++] = *zone;
    return true;
}

/* Zones differ from UTC by quarters of an hour. Minutes are not read: their sign is in dispute. */
static bool read_offset(struct tsm_str s, int32_t *offset)
{
    bool west = s.n && s.p[0] == '-';
    s = tsm_csv_trim(after(s, west || (s.n && s.p[0] == '+')));
    struct tsm_str digits = span(s, false, "0123456789"), rest = after(s, digits.n);
    uint64_t whole, minutes;
    double seconds;
    if (digits.n > 5 || !tsm_parse_uint(digits, &whole))
        return false;
    if (rest.n == 6 && memcmp(rest.p + 3, ":00", 3) == 0)
        rest.n = 3;
    if (rest.n == 3 && rest.p[0] == ':' && tsm_parse_uint(after(rest, 1), &minutes) && minutes < 60)
        seconds = (double)(whole * HOUR + minutes * 60);
    else if (digits.n == 4 && !rest.n && whole <= 1400 && whole % 100 < 60)
        seconds = (double)((whole - whole % 100) * 36 + whole % 100 * 60);
    else if (tsm_parse_float(s, &seconds))
        seconds *= whole < HOUR ? HOUR : 1;
    else
        return false;
    if (seconds > FARTHEST)
        return false;
    *offset = (int32_t)(west ? -seconds : seconds);
    return abs(*offset) == seconds && *offset % 900 == 0;
}

/* An offset or a region. One that is not installed leaves a doubt, so the user hears of it. */
static void resolve(struct tsm_csv_zones *zones, struct tsm_str name, struct tsm_csv_zone *zone,
                    struct tsm_csv_meaning *m)
{
    int32_t offset;
    if (read_offset(name, &offset)) {
        *zone = fixed(zones, offset);
    } else if (!load(zones, name, zone)) {
        m->second = fixed(zones, 0);
        *zone = (struct tsm_csv_zone){.name = tsm_arena_str(&zones->arena, name).p};
    }
}

static const struct abbreviation *abbreviation(struct tsm_str word)
{
    for (size_t i = 0; word.n && i < sizeof abbreviations / sizeof *abbreviations; i++)
        if (tsm_csv_is_word(word, abbreviations[i].word))
            return &abbreviations[i];
    return NULL;
}

bool tsm_csv_zone_abbreviation(struct tsm_str word, int32_t *offset)
{
    const struct abbreviation *a = abbreviation(word);
    *offset = a ? a->minutes * 60 : 0;
    return a != NULL;
}

/* ---- what a text begins with ----------------------------------------------------------------- */

static bool at_phrase(struct tsm_csv_zones *zones, struct tsm_str s, struct tsm_csv_meaning *m)
{
    for (const struct phrase *p = phrases; p < phrases + sizeof phrases / sizeof *p; p++) {
        const size_t n = s.n && ((*s.p ^ *p->text) & ~0x20) == 0 ? strlen(p->text) : SIZE_MAX;
        if (s.n < n || (n > 3 ? strncasecmp(s.p, p->text, n) : memcmp(s.p, p->text, n)) != 0 ||
            span(after(s, n), true, "0123456789").n)
            continue;
        *m = (struct tsm_csv_meaning){0};
        resolve(zones, tsm_str_of(p->first), &m->first, m);
        if (p->second)
            resolve(zones, tsm_str_of(p->second), &m->second, m);
        return true;
    }
    return false;
}

static bool at_region(struct tsm_csv_zones *zones, struct tsm_str s, struct tsm_csv_meaning *m)
{
    struct tsm_str name = span(s, true, "/_+-0123456789");
    for (size_t i = 0; i < sizeof areas / sizeof *areas; i++) {
        if (!tsm_str_starts(name, tsm_str_of(areas[i])))
            continue;
        if (!*tsm_zone_advice(&tsm_fs_posix))
            return load(zones, name, &m->first);
        resolve(zones, name, &m->first, m);
        return true;
    }
    return false;
}

/* In "(UTC+01:00) Amsterdam" the offset is only that of the winter. */
static void take_place(struct tsm_csv_zones *zones, struct tsm_str s, struct tsm_csv_meaning *m)
{
    struct tsm_str city = span(s, true, "");
    bool found = !city.n || at_region(zones, s, m) || at_phrase(zones, s, m);
    for (size_t i = 0; !found && i < sizeof areas / sizeof *areas; i++) {
        const char *name = tsm_arena_printf(&zones->arena, "%s%.*s", areas[i], (int)city.n, city.p);
        found = load(zones, tsm_str_of(name), &m->first);
    }
}

/* "+01:00" or " - 5 h", behind UTC or a bracket. False: there is a number, but it is no offset. */
static bool take_offset(struct tsm_csv_zones *zones, struct tsm_str s, struct tsm_csv_meaning *m)
{
    int32_t offset = 0;
    if (span(s, false, "123456789").n)
        return false;
    s = tsm_csv_trim(s);
    bool minus = tsm_str_starts(s, TSM_STR("\xe2\x88\x92"));
    size_t sign = minus ? 3 : span(s, false, "+- ").n;
    struct tsm_str number = span(after(s, sign), false, "0123456789:.");
    number.n -= number.n && strchr(":.", number.p[number.n - 1]);
    if (sign && number.n && !read_offset(number, &offset))
        return false;
    m->first = fixed(zones, offset && (minus || s.p[0] == '-') ? -offset : offset);
    s = after(s, sign + number.n);
    if (tsm_str_starts(s, TSM_STR(") ")))
        take_place(zones, after(s, 2), m);
    return true;
}

static bool at_abbreviation(struct tsm_csv_zones *zones, struct tsm_str s, bool any_case,
                            struct tsm_csv_meaning *m)
{
    struct tsm_str word = span(s, true, "");
    const struct abbreviation *a = abbreviation(word);
    if (tsm_csv_is_word(word, "utc") || tsm_csv_is_word(word, "gmt"))
        return take_offset(zones, after(s, word.n), m);
    if (!a || (!any_case && (word.n < 2 || word.p[1] > 'Z')))
        return false;
    if (a->region)
        resolve(zones, tsm_str_of(a->region), &m->first, m);
    *(a->region ? &m->second : &m->first) = fixed(zones, a->minutes * 60);
    return true;
}

/* Windows writes the minutes west of UTC behind a name in any language: "(Romance Time)(-60)". */
static bool ends_in_bias(struct tsm_csv_zones *zones, struct tsm_str s, struct tsm_csv_meaning *m)
{
    const char *open = memrchr(s.p, '(', s.n), *last = s.p + s.n - 1;
    int64_t minutes;
    if (!open || open == s.p || open[-1] != ')' || *last != ')' ||
        !tsm_parse_int(tsm_str(open + 1, (size_t)(last - open - 1)), &minutes) || minutes % 15 ||
        minutes < -FARTHEST / 60 || minutes > FARTHEST / 60)
        return false;
    m->first = fixed(zones, (int32_t)minutes * -60);
    return true;
}

/* ---- whole texts ----------------------------------------------------------------------------- */

/* What is certain wins over a doubt before it: "CST (UTC+8)". */
static bool find(struct tsm_csv_zones *zones, struct tsm_str text, struct tsm_csv_meaning *m)
{
    if (text.n && ends_in_bias(zones, text, m))
        return true;
    for (size_t i = 0; i < text.n && i < LONGEST && (!m->first.name || m->second.name); i++) {
        struct tsm_str s = after(text, i);
        struct tsm_csv_meaning here = {0};
        if (i && tsm_csv_is_letter(s.p[-1]) && (s.p[-1] <= 'Z' || s.p[0] > 'Z'))
            continue;
        bool offset = (!i || strchr("([", s.p[-1])) && span(s, false, "+-").n == 1 &&
                      span(after(s, 1), false, "0123456789:").n >= 4;
        bool found = offset ? take_offset(zones, s, &here)
                            : at_region(zones, s, &here) ||
                                  (!m->first.name && at_phrase(zones, s, &here)) ||
                                  at_abbreviation(zones, s, false, &here);
        if (found && (!m->first.name || !here.second.name))
            *m = here;
    }
    return m->first.name != NULL;
}

static void read_zone(struct tsm_csv_zones *zones, struct tsm_str text, struct tsm_csv_meaning *m)
{
    int32_t offset;
    if (read_offset(text, &offset))
        m->first = fixed(zones, offset);
    else if (abbreviation(text))
        at_abbreviation(zones, text, true, m);
    else if (text.p[0] < 'A' || text.p[0] > 'Z' || tsm_str_eq(text, TSM_STR("Local")) ||
             !load(zones, text, &m->first)) /* "Local" and "localtime" would be this machine's */
        find(zones, text, m);
}

bool tsm_csv_zone_find(struct tsm_csv_zones *zones, struct tsm_str text, struct tsm_csv_meaning *m)
{
    *m = (struct tsm_csv_meaning){0};
    pthread_mutex_lock(&zones->lock);
    bool found = zones->nregions < MOST_TEXTS && find(zones, text, m);
    pthread_mutex_unlock(&zones->lock);
    return found;
}

bool tsm_csv_zone_read(struct tsm_csv_zones *zones, struct tsm_str text, struct tsm_csv_meaning *m)
{
    *m = (struct tsm_csv_meaning){0};
    text = tsm_csv_trim(text);
    if (text.n == 0 || text.n > LONGEST)
        return false;
    uint64_t hash = tsm_hash(text);
    pthread_mutex_lock(&zones->lock);
    uint32_t at = tsm_map_get(&zones->texts, text, hash);
    if (at != TSM_MAP_NONE) {
        *m = zones->meanings[at];
    } else if (zones->n < MOST_TEXTS) {
        read_zone(zones, text, m);
        TSM_GROW(zones->meanings, zones->n + 1, zones->cap);
        zones->meanings[zones->n] = *m;
        tsm_map_put(&zones->texts, tsm_arena_str(&zones->arena, text), hash, (uint32_t)zones->n++);
    }
    pthread_mutex_unlock(&zones->lock);
    return m->first.name != NULL;
}

int tsm_csv_zone_option(struct tsm_csv_zones *zones, const char *text, struct tsm_csv_zone *zone,
                        struct tsm_err *err)
{
    struct tsm_csv_meaning m;
    pthread_mutex_lock(&zones->lock);
    bool known = load(zones, tsm_str_of(text), zone);
    pthread_mutex_unlock(&zones->lock);
    if (known)
        return TSM_OK;
    const char *advice = tsm_zone_advice(&tsm_fs_posix);
    if (!tsm_csv_zone_read(zones, tsm_str_of(text), &m) || (m.second.name && *advice))
        return tsm_err_set(err, TSM_EUSAGE, "there is no time zone '%s'%s", text, advice);
    if (m.second.name && !strchr(text, ' '))
        return tsm_err_set(err, TSM_EUSAGE,
                           "'%s' has several meanings: give --time-zone %s or --time-zone %s", text,
                           m.first.name, m.second.name);
    *zone = m.first;
    return TSM_OK;
}
