/* backup/keep.c: decides which generations stay, as restic's --keep options do. */
#include "backup/keep.h"

#include "base/alloc.h"
#include "base/calendar.h"
#include "base/banned.h"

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

/* A rule that finds too few periods also keeps the oldest generation. */
static void apply(struct tsm_history *h, const struct tsm_zone *zone, enum tsm_date_part unit,
                  uint64_t count, bool only_complete)
{
    struct tsm_generation *oldest = NULL;
    for (size_t i = 0; i < h->n && count; i++) {
        struct tsm_generation *g = &h->items[i];
        if (g->time > h->newest.time || (only_complete && !g->complete))
            continue;
        if (!oldest || g->time < tsm_date_trunc(zone, unit, oldest->time)) {
            g->kept = true;
            count--;
        }
        oldest = g;
    }
    if (count && oldest)
        oldest->kept = true;
}

void tsm_history_choose(struct tsm_history *h, const struct tsm_keep *keep)
{
    for (size_t i = 0; i < h->n; i++)
        h->items[i].kept = h->items[i].time >= h->newest.time;
    for (int only_complete = 0; only_complete < 2; only_complete++) {
        apply(h, NULL, TSM_PART_SECOND, keep->last, only_complete);
        apply(h, keep->zone, TSM_PART_DAY, keep->daily, only_complete);
        apply(h, keep->zone, TSM_PART_WEEK, keep->weekly, only_complete);
        apply(h, keep->zone, TSM_PART_MONTH, keep->monthly, only_complete);
    }
}
