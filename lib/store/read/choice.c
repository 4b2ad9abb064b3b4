/* store/read/choice.c: choosing series by the indexes of the files, or among all of them. */
#include "store/read/choice.h"

#include "base/account.h"
#include "base/alloc.h"
#include "format/series_key.h"
#include "store/read/live.h"
#include "store/read/shard_keys.h"
#include "base/banned.h"

enum { ROUNDS = 1024 }; /* series between two questions whether the work may go on */

void tsm_choice_free(struct tsm_choice *c)
{
    if (!c)
        return;
    if (c->numbered) {
        tsm_free(c->shard.places);
        tsm_free(c->shard.first);
    }
    if (c->viewed)
        tsm_live_views_free(c->shard.views);
    tsm_free(c->own);
    tsm_free(c);
}

/* ---- by the indexes of the files ------------------------------------------------------------- */

static int add_ranges(const struct tsm_reader *r, const struct tsm_index_measurement *m,
                      const struct tsm_series_numbers *found, struct tsm_key_ranges *to,
                      struct tsm_err *err)
{
    size_t n = found->others ? m->nseries : found->n;
    int rc = tsm_account_fits_array(n, sizeof *to->items, err);
    if (rc != TSM_OK)
        return rc;
    TSM_GROW(to->items, to->n + n, to->cap);
    for (size_t i = 0; i < n && rc == TSM_OK; i++) {
        struct tsm_key_range x;
        uint32_t series = found->others ? (uint32_t)i : tsm_get_be32(found->p + 4 * i);
        if (!tsm_tag_index_keys(&r->series, m, series, &x.from, &x.to))
            return tsm_err_set(err, TSM_ECORRUPT, "%s: the index of series is damaged", r->path);
        rc = tsm_reader_check_keys(r, x.from, x.to, err);
        to->items[to->n++] = x;
        if (rc == TSM_OK && i % ROUNDS == 0)
            rc = tsm_account_step(err);
    }
    return rc;
}

/* The keys of the wanted series in one file. */
static int look_up(const struct tsm_reader *r, struct tsm_str name, const struct tsm_wanted *wanted,
                   struct tsm_key_ranges *to, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (int tagged = 0; tagged < 2 && rc == TSM_OK; tagged++) {
        struct tsm_index_measurement m;
        struct tsm_series_numbers found;
        if (!tsm_tag_index_find(&r->series, name, tagged, &m))
            return tsm_err_set(err, TSM_ECORRUPT, "%s: the index of series is damaged", r->path);
        if (m.nseries == 0)
            continue;
        rc = tsm_tag_lookup(r, &m, wanted, &found, err);
        if (rc == TSM_OK)
            rc = add_ranges(r, &m, &found, to, err);
        tsm_series_numbers_release(&found);
    }
    return rc;
}

/* The keys of the wanted series that only memory has. */
static int look_up_extras(const struct tsm_shard *s, const struct tsm_measurement *m,
                          const struct tsm_wanted *wanted, struct tsm_key_ranges *to,
                          struct tsm_err *err)
{
    struct tsm_series_numbers found;
    int rc = tsm_measurement_select(s, m, wanted, &found, err);
    size_t n = found.others ? m->nextras : found.n;
    for (size_t i = 0; i < n && rc == TSM_OK; i++) {
        const struct tsm_shard_series *x =
            &m->extras[found.others ? i : tsm_get_be32(found.p + 4 * i)];
        TSM_GROW(to->items, to->n + 1, to->cap);
        to->items[to->n++] = (struct tsm_key_range){x->first, x->first + x->nkeys};
    }
    tsm_series_numbers_release(&found);
    return rc;
}

/* The shard has one file: its numbers stay. */
static void take_ranges(struct tsm_choice *c, const struct tsm_key_ranges *ranges)
{
    const struct tsm_reader *r = c->shard.files[0];
    c->shard.nkeys = r->nkeys;
    c->own = tsm_realloc_array(NULL, ranges->n + 1, sizeof *c->own);
    for (size_t i = 0; i < ranges->n; i++) {
        struct tsm_key_range x = ranges->items[i];
        struct tsm_str series = {0}, field;
        tsm_reader_split(r, x.from, &series, &field);
        c->own[c->nseries++] = (struct tsm_shard_series){x.from, x.to - x.from, (uint32_t)series.n};
    }
}

/* The keys have been numbered. */
static void list_series(struct tsm_choice *c)
{
    struct tsm_str last = {0}, field; /* the series before */
    struct tsm_key_room room = {0};
    size_t cap = 0;
    for (size_t i = 0; i < c->shard.nkeys; i++) {
        if (tsm_key_is_of(tsm_shard_key_in(&c->shard, i, &room), last)) {
            c->own[c->nseries - 1].nkeys++;
            continue;
        }
        last = (struct tsm_str){0};
        tsm_shard_split(&c->shard, i, &last, &field);
        TSM_GROW(c->own, c->nseries + 1, cap);
        c->own[c->nseries++] = (struct tsm_shard_series){(uint32_t)i, 1, (uint32_t)last.n};
    }
    tsm_key_room_release(&room);
}

static int choose_by_index(struct tsm_choice *c, const struct tsm_measurement *m,
                           const struct tsm_wanted *wanted, struct tsm_err *err)
{
    struct tsm_shard *s = &c->shard;
    struct tsm_key_ranges *ranges = tsm_calloc(s->nfiles + 1, sizeof *ranges);
    struct tsm_buf escaped = {0};
    int rc = TSM_OK;
    tsm_escape_measurement(&escaped, m->name);
    for (size_t i = 0; i < s->nfiles && rc == TSM_OK; i++)
        rc = look_up(s->files[i], tsm_buf_view(&escaped), wanted, &ranges[i], err);
    if (rc == TSM_OK && m->nextras)
        rc = look_up_extras(s, m, wanted, &ranges[s->nfiles], err);
    if (rc == TSM_OK && s->nfiles == 1 && !s->live) {
        take_ranges(c, ranges);
    } else if (rc == TSM_OK) {
        c->numbered = true;
        rc = tsm_shard_unite_keys(s, ranges, err);
        if (rc == TSM_OK)
            list_series(c);
    }
    for (size_t i = 0; i <= s->nfiles; i++)
        tsm_free(ranges[i].items);
    tsm_free(ranges);
    tsm_buf_release(&escaped);
    s->unread = false;
    if (c->own)
        tsm_shard_series_sort(s, c->own, c->nseries);
    c->series = c->own;
    return rc;
}

/* ---- among all series ------------------------------------------------------------------------ */

/* c->shard numbers the keys of m. */
static int choose_among(struct tsm_choice *c, const struct tsm_measurement *m,
                        const struct tsm_wanted *wanted, struct tsm_err *err)
{
    struct tsm_series_numbers found;
    int rc = tsm_measurement_select(&c->shard, m, wanted, &found, err);
    if (rc == TSM_OK)
        rc = tsm_account_fits_array(found.n, sizeof *c->own, err);
    c->series = m->series;
    c->nseries = m->nseries;
    if (rc == TSM_OK && !found.others) {
        c->series = c->own = tsm_realloc_array(NULL, found.n + 1, sizeof *c->own);
        c->nseries = found.n;
        for (size_t i = 0; i < found.n; i++)
            c->own[i] = m->series[tsm_get_be32(found.p + 4 * i)];
    }
    tsm_series_numbers_release(&found);
    return rc;
}

int tsm_choose_series(const struct tsm_shard *s, const struct tsm_measurement *m,
                      const struct tsm_wanted *wanted, struct tsm_choice **out, struct tsm_err *err)
{
    struct tsm_choice *c = tsm_calloc(1, sizeof *c);
    c->shard = *s;
    /* Who keeps a shard open keeps the list of all its series, too. */
    bool list = !m->indexed ||
                (tsm_measurements_last(s->measurements) && tsm_wanted_untagged(wanted));
    int rc = list ? TSM_OK : choose_by_index(c, m, wanted, err);
    if (rc == TSM_ECORRUPT) { /* what is damaged, the keys will tell */
        tsm_choice_free(c);
        c = tsm_calloc(1, sizeof *c);
    }
    if (rc == TSM_ECORRUPT || list) {
        const struct tsm_measurement *all;
        rc = tsm_measurement_list(s, m->name, &c->shard, &all, err);
        if (rc == TSM_OK && all)
            rc = choose_among(c, all, wanted, err);
    }
    if (rc == TSM_OK && s->live && s->unread) {
        c->shard.views = tsm_live_views_new(c->shard.nkeys);
        c->viewed = true;
    }
    if (rc != TSM_OK) {
        tsm_choice_free(c);
        c = NULL;
    }
    *out = c;
    return rc;
}
