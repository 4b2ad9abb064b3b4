/* store/read/choice.c: choosing series by the indexes, from a kept list, or among all keys. */
#include "store/read/choice.h"

#include "base/account.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "store/read/measurement_impl.h"
#include "store/read/shard_cache.h"
#include "base/banned.h"

enum { FEW = 32 }; /* a search in the indexes pays for less than one series in so many */

struct request {
    const struct tsm_shard *s;
    const struct tsm_measurement *m;
    const struct tsm_wanted *wanted;
    struct tsm_period period;
    struct tsm_err *err;
};

void tsm_choice_free(struct tsm_choice *c)
{
    if (!c)
        return;
    tsm_series_list_free(c->list);
    if (c->viewed)
        tsm_live_views_free(c->shard.views);
    tsm_free(c->own);
    tsm_free(c);
}

/* ---- a list for one query -------------------------------------------------------------------- */

static int search(const struct request *q, struct tsm_series_list **l)
{
    const struct tsm_measurement *m = q->m;
    struct tsm_series_search search = {m->escaped, q->wanted, .period = q->period};
    struct tsm_arrivals fresh = {0};
    int rc = tsm_series_list_search(q->s, search, NULL, l, q->err);
    if (rc != TSM_OK || !q->s->live)
        return rc;
    rc = tsm_memory_select(tsm_live_memory(q->s), m->escaped, m->tags, m->ntags, q->wanted, &fresh,
                           q->err);
    if (rc == TSM_OK)
        tsm_series_list_add(l, q->s, &fresh);
    tsm_free(fresh.items);
    return rc;
}

/* ---- kept lists ------------------------------------------------------------------------------ */

static size_t count_values(const struct request *q, struct tsm_str tag)
{
    const struct tsm_measurement *m = q->m, *stored = m->stored;
    if (tsm_names_find(m->tags, m->ntags, tag) == SIZE_MAX)
        return SIZE_MAX; /* so any of them has no series */
    size_t at = tsm_names_find(stored->tags, stored->ntags, tag),
           in_files = at == SIZE_MAX ? 1 : stored->derived->tags[at].most,
           in_memory = tsm_memory_values(tsm_live_memory(q->s), m->escaped, tag, NULL, NULL);
    return in_files > in_memory ? in_files : in_memory;
}

/* Estimates the part of all series that a search would find, or whose values it would test. */
static double part_of(const struct request *q, const struct tsm_wanted *w)
{
    switch (w->kind) {
    case TSM_WANT_EQUAL:
        return 1 / (double)count_values(q, w->tag);
    case TSM_WANT_MATCH:
        return w->words && !tsm_wanted_untagged(w)
                   ? (double)w->nwords / (double)count_values(q, w->tag)
                   : 1;
    case TSM_WANT_AND:
        return part_of(q, w->lhs) * part_of(q, w->rhs);
    case TSM_WANT_OR:
        return part_of(q, w->lhs) + part_of(q, w->rhs);
    default:
        return 1;
    }
}

/* For a part of the series, a list of all only pays if it is used again. */
static bool needs_list(const struct request *q)
{
    struct tsm_derived *d = q->m->stored->derived;
    bool tight = q->s->table && q->s->table->base->tight;
    return d && (tsm_wanted_untagged(q->wanted) ||
                 (!tight && part_of(q, q->wanted) * FEW >= 1 && atomic_exchange(&d->asked, true)));
}

static bool has_all_files(const struct request *q)
{
    for (size_t i = 0; i < q->s->nfiles; i++)
        if (!tsm_period_has(q->period,
                            (struct tsm_period){q->s->files[i]->tmin, q->s->files[i]->tmax}))
            return false;
    return true;
}

static bool covers(const struct tsm_series_list *l, struct tsm_period period)
{
    return l && tsm_period_has(l->covered, period);
}

/* The new list also covers what the old one did, so that two dashboards do not take turns. */
static int renew(const struct request *q, struct tsm_derived *d, struct tsm_series_list **kept)
{
    static const struct tsm_wanted all = {.kind = TSM_WANT_ALL};
    struct tsm_series_search search = {q->m->escaped, &all, .period = q->period};
    if (*kept)
        search.period = tsm_period_hull(q->period, (*kept)->covered);
    tsm_series_list_free(*kept);
    int rc = tsm_series_list_search(q->s, search, d->account, kept, q->err);
    if (rc != TSM_OK)
        return rc;
    (*kept)->postings = tsm_postings_new(d->account);
    if (kept == &d->bounded)
        tsm_series_list_find_periods(*kept, q->s);
    return TSM_OK;
}

/* *l stays NULL if a later reader has added series to the list. */
static int take_kept(const struct request *q, struct tsm_series_list **l)
{
    struct tsm_derived *d = q->m->stored->derived;
    pthread_mutex_lock(&d->mutex);
    struct tsm_series_list **kept = has_all_files(q) && !covers(d->bounded, q->period)
                                        ? &d->all
                                        : &d->bounded;
    int rc = covers(*kept, q->period) ? TSM_OK : renew(q, d, kept);
    if (rc == TSM_OK && tsm_series_list_update(kept, q->s, q->m->escaped))
        *l = tsm_series_list_share(*kept);
    pthread_mutex_unlock(&d->mutex);
    return rc;
}

/* ---- the series of a list -------------------------------------------------------------------- */

static size_t position_of(const struct tsm_series_list *l, size_t posted)
{
    return l->positions ? l->positions[posted] : posted;
}

struct posting {
    const struct tsm_choice *c;
    struct tsm_key_room *room; /* so a dense file need not keep every series */
};

static struct tsm_str posted_key(const void *posting, size_t i)
{
    const struct posting *p = posting;
    const struct tsm_shard_series *x = &p->c->list->series[position_of(p->c->list, i)];
    struct tsm_str key = tsm_shard_key_in(&p->c->shard, x->first, p->room);
    return tsm_str(key.p, x->key_len < key.n ? x->key_len : key.n);
}

/* *marks: for each series whether it may be wanted; stays NULL for all. */
static int mark_wanted(const struct tsm_choice *c, const struct request *q, bool **marks)
{
    struct tsm_key_room room = {0};
    struct posting keys = {c, &room};
    struct tsm_posted p = {c->list->postings, (uint32_t)c->nseries, posted_key, &keys,
                           q->m->tags,        q->m->ntags};
    struct tsm_series_numbers found;
    int rc = tsm_postings_select(&p, q->wanted, &found, q->err);
    if (rc == TSM_OK && !found.others) {
        *marks = tsm_calloc(c->nseries + 1, sizeof **marks);
        for (size_t i = 0; i < found.n; i++)
            (*marks)[position_of(c->list, tsm_get_be32(found.p + 4 * i))] = true;
    }
    tsm_key_room_release(&room);
    tsm_series_numbers_release(&found);
    return rc;
}

/* Counts the marked series that may have values in the period, and puts them into c->own if that is
 * there. */
static size_t sift(struct tsm_choice *c, const bool *marks, struct tsm_period period)
{
    const struct tsm_series_list *l = c->list;
    size_t n = 0;
    for (size_t i = 0; i < l->nseries; i++) {
        if (marks && !marks[i])
            continue;
        bool dead = l->periods && !tsm_periods_overlap(l->periods[i], period);
        if (!dead && c->own)
            c->own[n] = l->series[i];
        c->partial |= dead;
        n += !dead;
    }
    return n;
}

static int choose_in_list(struct tsm_choice *c, const struct request *q)
{
    const struct tsm_series_list *l = c->list;
    bool *marks = NULL;
    c->shard = tsm_series_list_shard(l, q->s);
    c->series = l->series;
    c->nseries = l->nseries;
    c->partial = !covers(l, TSM_ALWAYS);
    int rc = l->postings ? mark_wanted(c, q, &marks) : TSM_OK;
    c->nseries = sift(c, marks, q->period);
    bool copy = c->nseries < l->nseries || l->unsorted;
    if (rc == TSM_OK && copy)
        rc = tsm_account_fits_array(c->nseries, sizeof *c->own, q->err);
    if (rc == TSM_OK && copy) {
        c->series = c->own = tsm_realloc_array(NULL, c->nseries + 1, sizeof *c->own);
        sift(c, marks, q->period);
        if (l->unsorted)
            tsm_shard_series_sort(&c->shard, c->own, c->nseries);
    }
    tsm_free(marks);
    return rc;
}

static int choose_by_index(struct tsm_choice *c, const struct request *q)
{
    int rc = needs_list(q) ? take_kept(q, &c->list) : TSM_OK;
    if (rc == TSM_OK && !c->list)
        rc = search(q, &c->list);
    return rc == TSM_OK ? choose_in_list(c, q) : rc;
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
                      const struct tsm_wanted *wanted, struct tsm_choice **c, struct tsm_err *err)
{
    return tsm_choose_series_in(s, m, wanted, TSM_ALWAYS, c, err);
}

int tsm_choose_series_in(const struct tsm_shard *s, const struct tsm_measurement *m,
                         const struct tsm_wanted *wanted, struct tsm_period period,
                         struct tsm_choice **out, struct tsm_err *err)
{
    struct tsm_choice *c = tsm_calloc(1, sizeof *c);
    int rc = m->indexed ? choose_by_index(c, &(struct request){s, m, wanted, period, err}) : TSM_OK;
    if (rc == TSM_ECORRUPT) { /* what is damaged, the keys will tell */
        tsm_choice_free(c);
        c = tsm_calloc(1, sizeof *c);
    }
    if (rc == TSM_ECORRUPT || !m->indexed) {
        const struct tsm_measurement *all;
        rc = tsm_measurement_list(s, m->name, &c->shard, &all, err);
        if (rc == TSM_OK && all)
            rc = choose_among(c, all, wanted, err);
    }
    if (rc == TSM_OK && s->live && !c->shard.views) {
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
