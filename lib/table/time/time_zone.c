/* table/time/time_zone.c: finds the zone that a file states for times without an offset. In order
 * of precedence, it uses the time column's name or the unit below it, a column of zones, and the
 * lines above the header. If a zone is unreadable or only mentioned, the user is asked for an
 * option. */
#include <math.h>
#include <stdlib.h>

#include "base/num.h"
#include "base/time.h"
#include "table/time/time_sample.h"
#include "base/banned.h"

#define TIME_WORDS "time times timestamp timestamps date dates datetime zeit zeiten zeitangaben"

enum { CELLS = 64 }; /* of a line above the header that are looked at */

enum weight { UNSAID, MENTIONED, STATED };

struct statement {
    enum weight weight;
    struct tsm_str text;
    struct tsm_csv_meaning meaning; /* without a name: it is not understood */
};

struct line {
    struct tsm_str cells[CELLS + 1]; /* those behind the last are empty */
    size_t n;
};

static void take_line(struct tsm_csv_time_sample *s, struct tsm_str *text, struct line *l)
{
    uint32_t lines;
    *l = (struct line){0};
    if (text->n == 0)
        return;
    struct tsm_str record = tsm_csv_take_record(&s->t->shape, text, &lines);
    l->n = tsm_csv_split(record, s->t->shape.separator, true, &s->arena, l->cells, CELLS);
    if (l->n == 0)
        *l = (struct line){.cells = {record}, .n = 1};
    l->n = l->n < CELLS ? l->n : CELLS;
}

static bool names_zone(struct tsm_str name)
{
    return tsm_csv_has_word(name,
                            "timezone tz tzid zeitzone tijdzone fuseau utcoffset gmtoffset") ||
           (tsm_csv_has_word(name, "time") && tsm_csv_has_word(name, "zone")) ||
           (tsm_csv_has_word(name, "utc gmt zone") && tsm_csv_has_word(name, "offset"));
}

/* ---- at the columns of the time -------------------------------------------------------------- */

/* "time_pst" ends in a zone, but "time_est" may be an estimate. */
static struct statement in_name(struct tsm_csv_time_sample *s, struct tsm_str name)
{
    struct tsm_csv_zones *zones = s->t->times.zones;
    struct statement found = {.weight = STATED, .text = name};
    int32_t offset;
    if (tsm_csv_zone_find(zones, name, &found.meaning) ||
        tsm_csv_has_word(name, "utc gmt")) /* with an offset that is not understood */
        return found;
    size_t end = name.n - (name.n && strchr(")]", name.p[name.n - 1])), from = end;
    while (from && !strchr(" _,([", name.p[from - 1]))
        from--;
    if (end - from < 3)
        return (struct statement){0};
    struct tsm_str word = tsm_str(name.p + from, end - from);
    if (tsm_csv_has_only(word, "eastern central mountain pacific", ""))
        tsm_csv_zone_read(zones,
                          tsm_str_of(tsm_arena_printf(&s->arena, "%.*s Time", TSM_CSV_SHOWN(word))),
                          &found.meaning);
    else if (tsm_csv_zone_abbreviation(word, &offset) || strchr("+-", word.p[0]))
        tsm_csv_zone_read(zones, word, &found.meaning);
    bool unknown = end < name.n && word.n <= 4 && word.p[word.n - 1] == 'T' &&
                   !tsm_csv_has_word(word, "lst text int");
    if (!found.meaning.first.name || tsm_csv_has_word(word, "est west wet"))
        found.weight = found.meaning.first.name || unknown ? MENTIONED : UNSAID;
    return found;
}

static struct statement at_columns(struct tsm_csv_time_sample *s)
{
    const struct tsm_csv_table *t = s->t;
    struct statement found = {0};
    struct line l;
    for (size_t i = t->nparts + 1; i-- > 0 && !found.weight;)
        found = in_name(s, t->columns[i ? t->parts[i - 1] : t->time].name);
    if (!t->header.n)
        return found;
    const char *end = t->header.p + t->header.n;
    for (struct tsm_str units = tsm_str(end, (size_t)(t->text.p + t->text.n - end)); units.n;) {
        take_line(s, &units, &l);
        for (size_t i = 0; i < l.n && !found.weight; i++)
            if (tsm_csv_is_time_part(t, i))
                found = in_name(s, l.cells[i]);
    }
    return found;
}

/* ---- in a column of its own ------------------------------------------------------------------ */

/* "tz" may be a torque, and "zone" a part of town. A bare 4 may count hours or their quarters. */
static struct statement in_column(struct tsm_csv_time_sample *s, size_t column)
{
    struct tsm_str name = s->t->columns[column].name, cell = s->all[column].first;
    struct statement found = {.text = cell};
    double v = 0;
    bool named = names_zone(name);
    if (!cell.n || (!named && !tsm_csv_has_word(name, "zone offset")))
        return found;
    bool known = tsm_csv_zone_read(s->t->times.zones, cell, &found.meaning);
    bool number = tsm_parse_float(cell, &v) &&
                  !(known && cell.n == 5 && strchr("+-", cell.p[0]) && !tsm_csv_has_mark(cell));
    if (named ? number && tsm_csv_has_only(name, "tz", "")
              : !known || number || tsm_csv_has_word(cell, "west wet z ct mt pt et"))
        return found;
    found.weight = number && v > 0 && v < 15 && !tsm_csv_has_word(name, "offset") ? MENTIONED
                                                                                  : STATED;
    if (!named && !tsm_csv_has_only(name, "zone offset", ""))
        found.weight = tsm_csv_has_word(name, "time") ? MENTIONED : UNSAID;
    if (number && !known && fabs(v) <= 840) { /* minutes, to the east or to the west */
        found.weight = MENTIONED;
        tsm_csv_zone_read(s->t->times.zones, tsm_str_of(tsm_arena_printf(&s->arena, "%g", v / 60)),
                          &found.meaning);
    }
    return found;
}

/* The times of tsm-query -f sheet do not depend on its fields. */
static bool is_own_sheet(const struct tsm_csv_time_sample *s)
{
    return s->csv->layout.excel && tsm_str_eq(s->t->columns[0].name, TSM_STR("name"));
}

static struct statement in_columns(struct tsm_csv_time_sample *s)
{
    struct statement doubt = {0};
    int32_t offset;
    for (size_t i = 0; i < s->t->ncolumns; i++) {
        struct statement found = in_column(s, i);
        if (found.weight == STATED && found.meaning.first.name &&
            (!found.meaning.second.name || tsm_csv_zone_abbreviation(found.text, &offset))) {
            s->t->zone_column = i;
            return found;
        }
        if (found.meaning.second.name && tsm_csv_is_word(found.text, "cst"))
            tsm_csv_zone_read(s->t->times.zones, TSM_STR("CST/CDT"), &found.meaning);
        if (found.weight && !doubt.weight) {
            doubt = found;
            doubt.weight = MENTIONED;
        }
    }
    return doubt;
}

/* ---- above the header ------------------------------------------------------------------------ */

/* Splits "label: value" or "label -5". */
static struct tsm_str split_value(struct tsm_str *cell)
{
    for (size_t n = 1; n < cell->n; n++) {
        bool mark = strchr(":=", cell->p[n]) && !strchr("0123456789", cell->p[n - 1]);
        if (mark || (cell->p[n - 1] == ' ' && strchr("+-0123456789", cell->p[n]))) {
            struct tsm_str value = tsm_str(cell->p + n + mark, cell->n - n - mark);
            cell->n = n;
            return tsm_csv_trim(value);
        }
    }
    return TSM_STR("");
}

/* "Time zone: X" or "#timezone X", or a label with its value beside or below it. */
static struct statement by_label(struct tsm_csv_zones *zones, struct tsm_str cell,
                                 struct tsm_str beside, struct tsm_str below)
{
    enum { LONGEST_LABEL = 40 };
    struct statement found = {.text = cell};
    struct tsm_str label = cell, value = split_value(&label);
    if (!names_zone(cell))
        return found;
    bool labels = label.n <= LONGEST_LABEL && names_zone(label);
    bool inside = !(labels && (value.n || tsm_csv_has_word(label, "offset from hours"))) &&
                  tsm_csv_zone_find(zones, cell, &found.meaning);
    if (!inside) {
        found.text = value.n || names_zone(beside) ? value : beside;
        if (!tsm_csv_zone_read(zones, found.text, &found.meaning) && label.n == cell.n &&
            (tsm_csv_zone_read(zones, below, &found.meaning) || !found.text.n))
            found.text = below;
        if (!labels || !found.text.n)
            return (struct statement){0};
    }
    /* The zone of the place need not be that of the times. */
    found.weight = tsm_csv_has_word(label, "local") || !found.meaning.first.name ? MENTIONED
                                                                                 : STATED;
    return found;
}

/* "All times are in CEST" states the zone. "Exported at 10:15 CEST" only mentions one. */
static struct statement in_prose(struct tsm_csv_zones *zones, struct tsm_str cell)
{
    struct statement found = {.text = cell};
    bool clock = false;
    if (!tsm_csv_zone_find(zones, cell, &found.meaning))
        return found;
    for (size_t i = 2; i + 1 < cell.n; i++)
        clock |= tsm_csv_time_form(tsm_str(cell.p + i - 2, 4)) == TSM_CSV_CLOCK &&
                 (i < 4 || !memchr(cell.p + i - 4, '+', 2)) &&
                 (i < 4 || !memchr(cell.p + i - 4, '-', 2));
    bool times = tsm_csv_has_word(cell, TIME_WORDS),
         state = tsm_csv_has_word(cell, "ct mt pt et west wet ut");
    if (times && !clock && !state && tsm_csv_has_word(cell, "in are is reference"))
        found.weight = STATED;
    else if (!tsm_csv_zone_is_utc(&found.meaning.first) &&
             (clock || (state ? tsm_csv_has_word(cell, "times")
                              : cell.p[0] > '9' || cell.p[0] == '#' || times)))
        found.weight = MENTIONED;
    return found;
}

/* A line about a station may have, without labels, hours that fit the longitude beside them. */
static struct statement by_place(struct tsm_csv_zones *zones, const struct line *l, size_t i)
{
    struct statement found = {.text = l->cells[i]};
    double hours, latitude, longitude;
    if (!found.text.n || !tsm_parse_float(found.text, &hours) || hours == 0 || l->n > 10)
        return found;
    for (size_t at = i >= 2 ? i - 2 : i + 1; at <= i + 1 && at + 1 < l->n; at += 3)
        if (tsm_csv_has_mark(l->cells[at]) && tsm_parse_float(l->cells[at], &latitude) &&
            tsm_csv_has_mark(l->cells[at + 1]) && tsm_parse_float(l->cells[at + 1], &longitude) &&
            latitude != floor(latitude) && fabs(latitude) <= 90 &&
            fabs(longitude / 15 - hours) <= 2 &&
            tsm_csv_zone_read(zones, found.text, &found.meaning))
            found.weight = MENTIONED;
    return found;
}

static struct statement above_header(struct tsm_csv_time_sample *s)
{
    const struct tsm_csv_table *t = s->t;
    struct tsm_str text = tsm_csv_after_mark(
        tsm_str(t->text.p, t->header.n ? (size_t)(t->header.p - t->text.p) : t->text.n));
    struct statement best = {0};
    struct line l, next;
    take_line(s, &text, &l);
    for (bool first = true; l.n && best.weight < STATED; l = next, first = false) {
        take_line(s, &text, &next);
        for (size_t i = 0; i < l.n; i++) {
            struct statement found = by_label(t->times.zones, l.cells[i], l.cells[i + 1],
                                              l.n > 1 && next.n >= l.n ? next.cells[i]
                                                                       : TSM_STR(""));
            found = found.weight ? found : in_prose(t->times.zones, l.cells[i]);
            found = found.weight || !first ? found : by_place(t->times.zones, &l, i);
            best = found.weight > best.weight ? found : best;
        }
    }
    return best;
}

/* ---- the whole ------------------------------------------------------------------------------- */

/* "CET" above times of a winter means the same with and without summer time. */
static bool meanings_agree(const struct tsm_csv_time_sample *s, struct tsm_csv_texts times,
                           const struct tsm_csv_meaning *m)
{
    struct tsm_csv_time one = s->t->times, other = one;
    int64_t a, b, later;
    const char *cause;
    one.zone = m->first;
    other.zone = m->second;
    for (size_t i = 0; i < times.n; i++)
        if (tsm_csv_time(&one, times.text[i], &a, &later, &cause) &&
            tsm_csv_time(&other, times.text[i], &b, &later, &cause) && a != b)
            return false;
    return s->csv->complete && (m->first.rules || m->second.rules);
}

static void offer_zone(struct tsm_csv_time_sample *s, const char *name)
{
    tsm_csv_offer_option(s,
                         strcmp(name, "Local") == 0
                             ? "the zone is that of this computer"
                             : tsm_arena_printf(&s->arena, "the zone is %s", name),
                         "time-zone", name);
}

static void ask_zone(struct tsm_csv_time_sample *s, const struct statement *found)
{
    const struct tsm_csv_meaning *m = &found->meaning;
    offer_zone(s, m->first.name ? m->first.name : "Local");
    offer_zone(s, m->second.name ? m->second.name : "UTC");
    tsm_csv_question(&s->csv->questions, "the file has '%.*s', which %s",
                     TSM_CSV_SHOWN(found->text),
                     !m->first.name            ? "names no known zone"
                     : found->weight == STATED ? "may mean several zones"
                                               : "may be its zone");
}

/* A name such as "Local time" says that the zone need not be UTC. */
static struct statement as_local(const struct tsm_csv_table *t)
{
    struct tsm_str name = t->columns[t->nparts ? t->parts[t->nparts - 1] : t->time].name;
    name = tsm_csv_is_local(name) ? name : t->columns[t->time].name;
    return (struct statement){.weight = tsm_csv_is_local(name) ? MENTIONED : UNSAID, .text = name};
}

/* A time in the hour that clocks skip shows that the rows do not follow the zone's summer time. */
static void check_skipped_hour(struct tsm_csv_time_sample *s, struct tsm_csv_texts times)
{
    const struct tsm_csv_time *how = &s->t->times;
    int64_t time, later, from, to;
    const char *cause;
    for (size_t i = 0; i < times.n; i++) {
        if (tsm_csv_time(how, times.text[i], &time, &later, &cause) || later != TSM_CSV_SKIPPED)
            continue;
        const int32_t winter = tsm_zone_lookup(how->zone.rules, (time - TSM_DAY) / TSM_SEC, &from,
                                               &to);
        if (winter)
            offer_zone(s, tsm_arena_printf(&s->arena, "%c%02d:%02d", winter < 0 ? '-' : '+',
                                           abs(winter) / 3600, abs(winter) / 60 % 60));
        offer_zone(s, "UTC");
        tsm_csv_question(&s->csv->questions, "%.*s does not exist in %s, as clocks are put forward",
                         TSM_CSV_SHOWN(times.text[i]), how->zone.name);
        return;
    }
}

/* Whether some time needs a zone. *unclear: the first one names a zone that tells too little. */
static bool scan_times(const struct tsm_csv_time *how, struct tsm_csv_texts times, bool *clocks,
                       struct statement *unclear)
{
    struct tsm_csv_moment m;
    bool open = false;
    for (size_t i = 0; i < times.n && !*clocks; i++) {
        if (!tsm_csv_take_apart(how, times.text[i], &m) || m.has_offset)
            continue;
        if (m.zone.n) {
            bool clear = tsm_csv_zone_read(how->zones, m.zone, &unclear->meaning) &&
                         !unclear->meaning.second.name;
            if (clear || i)
                continue;
            unclear->weight = STATED;
            unclear->text = m.zone;
            struct tsm_csv_meaning region;
            if (tsm_csv_is_word(m.zone, "cst") &&
                tsm_csv_zone_read(how->zones, TSM_STR("CST/CDT"), &region))
                unclear->meaning.first = region.first;
        }
        open = true;
        *clocks = m.clocked;
    }
    return open;
}

static void find_zone(struct tsm_csv_time_sample *s, struct tsm_csv_texts times)
{
    struct tsm_csv_table *t = s->t;
    struct statement in_cell = {0};
    bool clocks = false;
    if (t->times.zone.name || t->zone_column != TSM_CSV_NO_COLUMN ||
        !scan_times(&t->times, times, &clocks, &in_cell))
        return;
    struct statement found = at_columns(s);
    if (found.weight < STATED && clocks && !is_own_sheet(s)) {
        struct statement other = in_columns(s);
        found = other.weight > found.weight ? other : found;
    }
    if (t->zone_column != TSM_CSV_NO_COLUMN)
        return;
    if (found.weight < STATED) {
        struct statement other = above_header(s);
        found = other.weight > found.weight ? other : found;
    }
    found = in_cell.weight > found.weight ? in_cell : found;
    found = found.weight ? found : as_local(t);
    const struct tsm_csv_meaning *m = &found.meaning;
    if (found.weight == STATED && m->first.name && (!m->second.name || meanings_agree(s, times, m)))
        t->times.zone = m->first;
    else if (found.weight && clocks)
        ask_zone(s, &found);
}

void tsm_csv_decide_zone(struct tsm_csv_time_sample *s, struct tsm_csv_texts times)
{
    find_zone(s, times);
    if (s->t->times.zone.rules && s->t->zone_column == TSM_CSV_NO_COLUMN)
        check_skipped_hour(s, times);
}
