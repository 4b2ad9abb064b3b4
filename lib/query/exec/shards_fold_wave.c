/* query/exec/shards_fold_wave.c: the members of a wave, and the memory that it holds. */
#include "query/exec/shards_fold.h"

#include "base/alloc.h"
#include "base/time.h"
#include "store/read/key_facts.h"
#include "base/banned.h"

enum { MOST_WINDOWS = 1 << 16 }; /* in a dense array */

void tsm_agg_add_member(struct tsm_agg_wave *w, struct tsm_agg_member m)
{
    m.base = w->nseries;
    TSM_GROW(w->members, w->nmembers + 1, w->capmembers);
    w->members[w->nmembers++] = m;
    w->nseries += m.n;
}

void tsm_agg_add_group(struct tsm_agg_wave *w, uint32_t group, uint32_t answer)
{
    const struct tsm_plan *p = w->a->r->plan;
    const struct tsm_plan_group *g = &p->groups[group];
    for (size_t i = 0; i < g->nsets; i++) {
        const struct tsm_plan_member *m = &p->members[g->first_set + i];
        const struct tsm_unit *u = &p->units[m->unit];
        const struct tsm_plan_set *s = &u->sets[m->set];
        struct tsm_agg_member member = {
            .unit = u, .from = s->from, .n = s->to - s->from, .group = group, .answer = answer};
        tsm_agg_add_member(w, member);
    }
}

/* A lower bound. It only has what does not depend on the number of values. For the rest, we try,
 * and use smaller waves if it does not fit. */
size_t tsm_agg_estimate(const struct tsm_agg *a, uint32_t group)
{
    const struct tsm_plan *p = a->r->plan;
    const struct tsm_plan_group *g = &p->groups[group];
    size_t n = 0;
    for (size_t i = 0; i < g->nsets; i++) {
        const struct tsm_plan_member *m = &p->members[g->first_set + i];
        const struct tsm_plan_set *s = &p->units[m->unit].sets[m->set];
        n += (s->to - s->from) * a->ncalls * (sizeof(struct tsm_partial) + 2 * sizeof(int64_t));
    }
    return n;
}

bool tsm_agg_range(const struct tsm_agg_wave *w, size_t call, int64_t *tmin, int64_t *tmax)
{
    const struct tsm_agg_call *c = &w->a->calls[call];
    *tmin = INT64_MAX;
    *tmax = INT64_MIN;
    for (size_t m = 0; m < w->nmembers; m++) {
        const struct tsm_agg_member *mb = &w->members[m];
        struct tsm_agg_span read = tsm_agg_span_of(w->a, c, mb->group);
        for (uint32_t s = 0; s < mb->n; s++) {
            uint32_t key =
                mb->unit->keys[(size_t)(mb->from + s) * w->a->r->plan->nfields + c->field];
            int64_t lo, hi;
            if (key == TSM_NO_KEY)
                continue;
            tsm_key_range(mb->unit->shard, key, &lo, &hi);
            lo = lo < read.min ? read.min : lo;
            hi = hi > read.max ? read.max : hi;
            if (lo > hi)
                continue;
            *tmin = lo < *tmin ? lo : *tmin;
            *tmax = hi > *tmax ? hi : *tmax;
        }
    }
    return *tmin <= *tmax;
}

/* From the first to the last interval in which a member's keys may have values for dense arrays.
 * Both times are starts of intervals. start > end: there is none. */
static struct tsm_window member_windows(const struct tsm_agg_wave *w, struct tsm_agg_member *m)
{
    struct tsm_agg_wave one = {.a = w->a, .members = m, .nmembers = 1};
    int64_t tmin = INT64_MAX, tmax = INT64_MIN, lo, hi;
    for (size_t c = 0; c < w->a->ncalls; c++) {
        if (!w->a->calls[c].dense || w->a->calls[c].method != TSM_AGG_FOLD ||
            !tsm_agg_range(&one, c, &lo, &hi))
            continue;
        tmin = lo < tmin ? lo : tmin;
        tmax = hi > tmax ? hi : tmax;
    }
    if (tmin > tmax)
        return (struct tsm_window){tmin, tmax};
    return (struct tsm_window){tsm_window_at(w->a->r->c, tmin).start,
                               tsm_window_at(w->a->r->c, tmax).start};
}

/* Whether dense arrays would only be in the way, as there is nothing to join. */
static bool are_all_alone(const struct tsm_agg_wave *w)
{
    for (size_t c = 0; c < w->a->ncalls; c++)
        if (w->a->calls[c].tight)
            return false;
    for (size_t i = 0; i < w->nmembers; i++)
        if (!tsm_agg_is_alone(w, &w->members[i]))
            return false;
    return true;
}

void tsm_agg_find_windows(struct tsm_agg_wave *w)
{
    const struct tsm_compiled *c = w->a->r->c;
    if (are_all_alone(w)) {
        w->nwindows = SIZE_MAX;
        return;
    }
    w->nwindows = c->interval ? 0 : 1;
    for (size_t i = 0; i < w->nmembers; i++)
        w->members[i].nwindows = (uint32_t)w->nwindows;
    if (c->interval == 0)
        return;
    struct tsm_window *all = tsm_realloc_array(NULL, w->nmembers + 1, sizeof *all);
    w->base = INT64_MAX;
    for (size_t i = 0; i < w->nmembers; i++) {
        all[i] = member_windows(w, &w->members[i]);
        w->base = all[i].start < w->base ? all[i].start : w->base;
    }
    for (size_t i = 0; i < w->nmembers; i++) {
        if (all[i].start > all[i].end)
            continue;
        __int128 first = ((__int128)all[i].start - w->base) / c->interval,
                 end = ((__int128)all[i].end - w->base) / c->interval + 2;
        /* the very first interval is cut short */
        if (end > MOST_WINDOWS || tsm_windows_vary(c) || w->base == TSM_TIME_MIN) {
            w->nwindows = SIZE_MAX;
            break;
        }
        w->members[i].first_window = (uint32_t)first;
        w->members[i].nwindows = (uint32_t)(end - first);
        w->nwindows = (size_t)end > w->nwindows ? (size_t)end : w->nwindows;
    }
    tsm_free(all);
}

bool tsm_agg_is_dense(const struct tsm_agg_wave *w, const struct tsm_agg_call *k)
{
    return k->method == TSM_AGG_FOLD && k->dense && w->nwindows <= MOST_WINDOWS &&
           (k->tight || w->nwindows <= 4 || w->nseries >= 4 * w->nmembers);
}

size_t tsm_agg_per_task(const struct tsm_agg_wave *w, size_t n)
{
    enum { MOST = 256, BYTES = 64 << 10, LEAST_TASKS = 16 };
    size_t per = n / (atomic_load(&w->bytes) / BYTES + LEAST_TASKS);
    return per < 1 ? 1 : per > MOST ? MOST : per;
}

void tsm_agg_level_release(struct tsm_agg_level *l)
{
    tsm_free(l->t);
    tsm_free(l->p);
    tsm_free(l->o);
    tsm_arena_release(&l->wide);
    *l = (struct tsm_agg_level){0};
}

void tsm_agg_wave_release(struct tsm_agg_wave *w)
{
    for (size_t i = 0; i < w->ntasks; i++) {
        struct tsm_agg_task *t = &w->tasks[i];
        for (size_t c = 0; t->states && c < w->a->ncalls; c++)
            tsm_agg_state_release(&t->states[c]);
        for (size_t d = 0; t->dense && d < t->nmembers * w->a->ncalls; d++) {
            tsm_free(t->dense[d].p);
            tsm_free(t->dense[d].present);
        }
        tsm_free(t->states);
        tsm_free(t->ends);
        tsm_free(t->dense);
        tsm_arena_release(&t->text);
    }
    for (size_t i = 0; w->levels && i < w->nmembers * w->a->ncalls; i++)
        tsm_agg_level_release(&w->levels[i]);
    tsm_free(w->next);
    tsm_free(w->leads);
    tsm_free(w->families);
    tsm_free(w->family_members);
    tsm_free(w->levels);
    tsm_free(w->tasks);
    tsm_free(w->members);
    *w = (struct tsm_agg_wave){.a = w->a, .most = w->most};
}

struct tsm_agg_part tsm_agg_part(const struct tsm_agg_wave *w, const struct tsm_agg_member *m,
                                 uint32_t i, size_t call)
{
    size_t number = m->base + i, n = w->a->ncalls;
    const struct tsm_agg_task *t = &w->tasks[number / w->per];
    size_t local = number % w->per;
    size_t to = t->ends[local * n + call], from = local ? t->ends[(local - 1) * n + call] : 0;
    const struct tsm_agg_state *l = &t->states[call];
    return (struct tsm_agg_part){l->t ? l->t + from : NULL, l->p ? l->p + from : NULL,
                                 l->v ? l->v + from : NULL, to - from};
}
