/* table/time/time_dates.c: decides the order of day, month and year, and the century of short
 * years. An order is taken if no other makes all dates valid, if the header states it, or if dots
 * and a year of four digits mean the day first. */
#include "base/time.h"
#include "table/time/time_sample.h"
#include "base/banned.h"

enum { DMY, MDY, YMD, ORDERS };

struct dates {
    size_t misses[ORDERS];
    int last_year[ORDERS]; /* of those with two digits */
    size_t n;              /* that need an order */
    bool differ;           /* some date is valid in two orders, and means different days */
    bool dotted;           /* all have dots and a year of four digits */
    struct tsm_str example;
};

static void note_date(struct dates *d, struct tsm_str text, const struct tsm_csv_moment *m)
{
    bool differ = false;
    for (int i = 0, other = -1; i < ORDERS; i++) {
        int year, month, day;
        if (!(m->orders >> i & 1) && !m->plain) {
            d->misses[i]++;
            continue;
        }
        tsm_date_of_days(m->days[m->plain ? m->orders / 2 : (unsigned)i], &year, &month, &day);
        if (m->short_year && year > d->last_year[i])
            d->last_year[i] = year;
        differ |= !m->plain && other >= 0 && m->days[i] != m->days[other];
        other = i;
    }
    d->example = !d->example.n || (differ && !d->differ) ? text : d->example;
    d->dotted = m->dotted && !m->short_year && (d->dotted || !d->n);
    d->n += !m->plain;
    d->differ |= differ;
}

/* A bit for each order with the fewest misses; a few typing errors do not count against one. */
static unsigned fitting(const struct dates *d)
{
    size_t least = d->n;
    unsigned orders = 0;
    for (int i = 0; i < ORDERS; i++)
        least = d->misses[i] < least ? d->misses[i] : least;
    for (int i = 0; i < ORDERS; i++)
        orders |= (unsigned)(d->misses[i] <= 20 * least && d->misses[i] < d->n) << i;
    return orders;
}

/* "Date (MM/DD/YYYY)", in the name or in the units below it. */
static unsigned stated_order(const struct tsm_csv_table *t)
{
    static const char *const patterns[] = {"d?m?y", "m?d?y", "y?m?d", "t?m?j"};
    struct tsm_buf text = {0};
    unsigned orders = 0;
    for (const char *p = t->header.p; t->header.n && p < t->text.p + t->text.n; p++) {
        uint8_t c = (uint8_t)(strchr("./-", *p) ? '?' : *p | 0x20);
        if (!text.len || text.data[text.len - 1] != c)
            tsm_buf_byte(&text, c);
    }
    for (int i = 0; i < 4; i++)
        orders |= (unsigned)(strstr(tsm_buf_cstr(&text), patterns[i]) != NULL) << i % ORDERS;
    tsm_buf_release(&text);
    return orders;
}

static bool is_one(unsigned orders)
{
    return orders && !(orders & (orders - 1));
}

static void ask_order(struct tsm_csv_time_sample *s, const struct dates *d, unsigned orders)
{
    static const char *const when[] = {"the day is first", "the month is first",
                                       "the year is first"};
    /* Only in the US is a date written without leading zeros and with slashes. */
    const int first = d->example.p[1] == '/' ? MDY : DMY;
    for (int k = 0; k < ORDERS; k++) {
        const int i = k == YMD ? k : k ^ first;
        if (orders >> i & 1)
            tsm_csv_offer_option(s, when[i], "date-order", tsm_csv_order_name(1u << i));
    }
    tsm_csv_question(&s->csv->questions, "the dates in '%.*s', as %.*s, %s what is first",
                     TSM_CSV_SHOWN(s->t->columns[s->t->time].name), TSM_CSV_SHOWN(d->example),
                     d->misses[DMY] && d->misses[MDY] ? "disagree on" : "do not tell");
}

/* If all orders give the same days, it stays open, and each later date must tell by itself. */
static void decide_order(struct tsm_csv_time_sample *s, const struct dates *d)
{
    const unsigned orders = fitting(d), stated = stated_order(s->t) & orders;
    unsigned *order = &s->t->times.order;
    if (is_one(stated) || is_one(orders)) {
        *order = is_one(stated) ? stated : orders;
    } else if (d->dotted && !d->misses[DMY]) {
        *order = TSM_CSV_DMY;
    } else if (d->differ || (d->misses[DMY] && d->misses[MDY])) {
        ask_order(s, d, orders);
        *order = orders & -orders;
    }
}

/* Two digits mean 1969 to 2068, as for strptime(). Few tables reach far into the future. */
static void check_century(struct tsm_csv_time_sample *s, const struct dates *d)
{
    const int this_year = tsm_csv_this_year(s), year = d->last_year[s->t->times.order / 2];
    if (year <= this_year + 10)
        return;
    tsm_csv_offer_option(s, tsm_arena_printf(&s->arena, "that is %d", year - 100), "first-year",
                         tsm_arena_printf(&s->arena, "%d", this_year - 98));
    tsm_csv_offer_option(s, tsm_arena_printf(&s->arena, "that is %d", year), "first-year", "1969");
    tsm_csv_question(&s->csv->questions, "a year in '%.*s' is written as %d",
                     TSM_CSV_SHOWN(s->t->columns[s->t->time].name), year % 100);
}

void tsm_csv_decide_dates(struct tsm_csv_time_sample *s, struct tsm_csv_texts times)
{
    const struct tsm_csv_time *how = &s->t->times;
    struct tsm_csv_moment m;
    struct dates d = {0};
    for (size_t i = 0; i < times.n; i++)
        if (tsm_csv_take_apart(how, times.text[i], &m) && (!m.plain || m.short_year))
            note_date(&d, times.text[i], &m);
    if (d.n && !how->order)
        decide_order(s, &d);
    if (!how->first_year)
        check_century(s, &d);
}
