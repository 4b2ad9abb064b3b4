/* backup/keep.c: decides which generations stay, as restic's --keep options do. */
#include "backup/keep.h"

#include "base/alloc.h"
#include "base/calendar.h"
#include "base/sort.h"
#include "base/banned.h"

#define LEAP (32 * TSM_DAY) /* longer than the period of any rule */

bool tsm_keep_is_set(const struct tsm_keep *keep)
{
    return keep->last || keep->daily || keep->weekly || keep->monthly;
}

const char *tsm_keep_format_time(struct tsm_arena *a, int64_t time)
{
    char text[TSM_TIME_TEXT_MAX] = "";
    tsm_format_rfc3339_seconds(text, time / TSM_SEC);
    return tsm_arena_printf(a, "%.13s%.2s%.3s", text, text + 14, text + 17);
}

bool tsm_keep_parse_time(const char *stamp, int64_t *time)
{
    char text[] = "YYYY-MM-DDThh:mm:ssZ";
    if (strlen(stamp) != strlen(text) - 2)
        return false;
    for (char *p = text; *p; p++)
        if (*p != ':')
            *p = *stamp++;
    return tsm_parse_time(tsm_str_of(text), time);
}

void tsm_history_add(struct tsm_history *h, struct tsm_generation g)
{
    TSM_GROW(h->items, h->n + 1, h->cap);
    size_t i = h->n++;
    for (; i && h->items[i - 1].time < g.time; i--)
        h->items[i] = h->items[i - 1];
    h->items[i] = g;
    if (g.serial > h->newest.serial)
        h->newest = g;
}

/* Runs within one second take the following seconds, so that their names sort in order. */
struct tsm_generation tsm_history_next(const struct tsm_history *h, int64_t now)
{
    struct tsm_generation g = {.time = now - now % TSM_SEC, .serial = h->newest.serial + 1};
    if (h->newest.time >= g.time && h->newest.time - g.time < TSM_MINUTE)
        g.time = h->newest.time + TSM_SEC;
    return g;
}

struct rule {
    const struct tsm_zone *zone;
    enum tsm_date_part unit;
    uint64_t count;
    bool only_complete;
};

/* Keeps the first generation of each period, in the order of h->items. A rule that finds too few
 * periods also keeps the generation that was made first.
 *
 * With by_date, dates after the present do not count. Either they or the clock are wrong, so such
 * a generation stays until the rule is satisfied by generations that were made after it. */
static void apply(struct tsm_history *h, struct rule r, bool by_date)
{
    const struct tsm_generation *later = NULL;
    struct tsm_generation *first = NULL;
    uint64_t left = r.count, periods = 0;
    for (size_t i = 0; i < h->n && left; i++) {
        struct tsm_generation *g = &h->items[i];
        if ((by_date && g->time > h->newest.time) || (r.only_complete && !g->complete))
            continue;
        if (!later || tsm_date_trunc(r.zone, r.unit, g->time) !=
                          tsm_date_trunc(r.zone, r.unit, later->time)) {
            /* A period that the clock may have jumped to takes no place while it lasts. */
            bool leap = by_date && ++periods == 2 && later && g->time < later->time - LEAP;
            g->kept = true;
            left -= !leap;
        }
        later = g;
        first = first && first->serial < g->serial ? first : g;
    }
    if (left && first)
        first->kept = true;
    for (size_t i = 0; i < h->n && by_date && first; i++)
        if (h->items[i].time > h->newest.time && (left || h->items[i].serial > first->serial))
            h->items[i].kept = true;
}

static void apply_all(struct tsm_history *h, const struct tsm_keep *keep, bool by_date)
{
    for (int complete = 0; complete < 2; complete++) {
        if (!by_date)
            apply(h, (struct rule){NULL, TSM_PART_SECOND, keep->last, complete}, false);
        apply(h, (struct rule){keep->zone, TSM_PART_DAY, keep->daily, complete}, by_date);
        apply(h, (struct rule){keep->zone, TSM_PART_WEEK, keep->weekly, complete}, by_date);
        apply(h, (struct rule){keep->zone, TSM_PART_MONTH, keep->monthly, complete}, by_date);
    }
}

static int compare_serials(const void *left, const void *right)
{
    const struct tsm_generation *a = left, *b = right;
    if (a->serial != b->serial)
        return a->serial < b->serial ? 1 : -1;
    return (a->time < b->time) - (a->time > b->time);
}

/* With a right clock both orders agree. That of dates protects old generations from misdated ones,
 * and that of serial numbers protects recent generations that are misdated. */
void tsm_history_choose(struct tsm_history *h, const struct tsm_keep *keep)
{
    for (size_t i = 0; i < h->n; i++)
        h->items[i].kept = h->items[i].serial == h->newest.serial;
    apply_all(h, keep, true);
    tsm_sort(h->items, h->n, sizeof *h->items, compare_serials);
    apply_all(h, keep, false);
}
