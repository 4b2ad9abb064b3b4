/*
 * query/exec/shards/shards_fold.h: functions over shards. As many groups as fit into memory are
 * computed at a time; they are called a wave.
 *
 * All series of a wave are read in parallel. Each task reads some of the series, and keeps a state
 * for each call. If the answer cannot show the order in which series are joined, their points are
 * joined at once (dense). Otherwise they are joined in influxd's order: first the series of a
 * shard, then the shards, then the sources of the SELECT.
 */
#ifndef TSM_QUERY_WAVE_H
#define TSM_QUERY_WAVE_H

#include <stdatomic.h>

#include "query/exec/aggregate/aggregate.h"
#include "query/exec/interval_bounds.h"
#include "query/expr/merge.h"

struct tsm_agg_span { /* a range of time; empty if min > max */
    int64_t min, max;
};

struct tsm_agg_dense { /* an element for each interval */
    struct tsm_partial *p;
    uint8_t *present;
    uint32_t first, n; /* among the intervals of the wave */
};

struct tsm_agg_task {
    /* per call: the states of all series in the task, one after the other */
    struct tsm_agg_state *states;
    /* per series of the task and call: where the series' part of the state ends */
    size_t *ends;
    size_t *times; /* likewise: where its times begin, if the state omits some; or NULL */
    size_t first_member, nmembers; /* the members that have series in the task */
    struct tsm_agg_dense *dense;   /* per member of the task and call; or NULL */
    struct tsm_arena text;
};

struct tsm_agg_member { /* the series of a group in one unit */
    const struct tsm_unit *unit;
    uint32_t from, n; /* its series */
    uint32_t group;
    /* Number of the series in the answer. If top() or bottom() has tags, several groups have the
     * same one. */
    uint32_t answer;
    size_t base;                     /* number of its first series in the wave */
    uint32_t first_window, nwindows; /* of its dense arrays */
};

/* Points that have been joined from several series or shards, in the order of the answer. */
struct tsm_agg_level {
    int64_t *t; /* start of the interval */
    struct tsm_partial *p;
    struct tsm_agg_origin *o; /* NULL: not visible */
    size_t n, cap;
    struct tsm_arena wide; /* what sums refer to */
};
void tsm_agg_level_release(struct tsm_agg_level *l);

struct tsm_agg_wave {
    struct tsm_agg *a;
    struct tsm_agg_member *members;
    size_t nmembers, capmembers;
    size_t nseries;
    /* per call: the next call that reads the same values; UINT32_MAX: there is none */
    uint32_t *next;
    bool *leads; /* per call: whether it is the first one that reads these values */
    /* Per call: the call whose state has its values. That is the call itself, except that all
     * median() and percentile() of the same values use the state of the first one. */
    uint32_t *keepers;
    size_t per; /* series per task */
    struct tsm_agg_task *tasks;
    size_t ntasks;
    struct tsm_agg_chain { /* per call that leads: what it and the next calls have in common */
        bool batches;      /* some fold or keep values */
        bool folds;        /* all fold */
        bool counts;       /* the index and the headers of blocks are enough, without a filter */
        bool skims;        /* summaries may be used, without a filter */
    } * chains;
    int64_t base; /* start of the first interval, for dense arrays */
    size_t nwindows;
    struct tsm_interval_bounds
        borders;                  /* if there is this table, its slots stand for the intervals */
    struct tsm_agg_level *levels; /* per member and call: the points that tsm_agg_join() made */
    struct tsm_agg_family {
        size_t *members;
        size_t n;
    } * families; /* members whose series influxd merges together: those of one unit and answer */
    size_t nfamilies;
    size_t *family_members;
    atomic_size_t bytes; /* held for results */
    size_t most;         /* limit for them */
    atomic_bool overflow;
    /* The calls with their whole range, if the wave is cut out of shards; else NULL. Each series
     * then has one more value for an ordered call: its next one, which the merge needs. */
    const struct tsm_agg_call *uncut;
    struct tsm_rank *rank; /* gets the values of the only call, which are not kept; or NULL */
};

/* What a call carries from one slice of the same members to the next. */
struct tsm_agg_cut {
    struct tsm_merge_heap heap;
};

/* Sets a->reach, for which it reads a little of each group (shards_fold_reach.c). */
int tsm_agg_find_reach(struct tsm_agg *a, struct tsm_err *err);
/* For the hidden last() of fill(carry): whether the indexes show that a later member of the group
 * has a value for it that is newer than all of this key of m. */
bool tsm_agg_is_superseded(const struct tsm_agg_wave *w, const struct tsm_agg_member *m,
                           uint32_t key, const struct tsm_agg_call *c);
/* The times that a call reads in a group of the plan. */
static inline struct tsm_agg_span tsm_agg_span_of(const struct tsm_agg *a,
                                                  const struct tsm_agg_call *c, uint32_t group)
{
    struct tsm_agg_span s = {c->tmin, c->tmax};
    if (!a->reach)
        return s;
    int64_t reach = a->reach[group * a->r->plan->nfields + c->field];
    if (a->r->c->descending)
        s.min = reach > s.min ? reach : s.min;
    else
        s.max = reach < s.max ? reach : s.max;
    return s;
}

/* Adds a group of the plan. */
void tsm_agg_add_group(struct tsm_agg_wave *w, uint32_t group, uint32_t answer);
void tsm_agg_add_member(struct tsm_agg_wave *w, struct tsm_agg_member m); /* sets its base */
/* Finds the member that series `number` of the wave belongs to. */
size_t tsm_agg_member_of(const struct tsm_agg_wave *w, size_t number);
/* memory in bytes that the group needs at least */
size_t tsm_agg_estimate(const struct tsm_agg *a, uint32_t group);
/* Whether the member is the only series of its group, so that its points are those of the group. */
static inline bool tsm_agg_is_alone(const struct tsm_agg_wave *w, const struct tsm_agg_member *m)
{
    const struct tsm_plan *p = w->a->r->plan;
    return m->n == 1 && p->groups[m->group].nsets == 1 && !p->grouped;
}
/* For tsm_agg_load(): finds the intervals of the wave, and those of each member among them. Then it
 * is known which calls get dense arrays. For formulas it may give tsm_needs_rows(). */
int tsm_agg_find_windows(struct tsm_agg_wave *w, struct tsm_err *err);
/* Sets w->next, w->leads and w->keepers. */
void tsm_agg_chain_calls(struct tsm_agg_wave *w);
bool tsm_agg_is_dense(const struct tsm_agg_wave *w, const struct tsm_agg_call *k);
/* How many series one task reads. The windows have been found. */
size_t tsm_agg_series_per_task(const struct tsm_agg_wave *w);
/* Reads all series. If w->overflow is set after an error, the results did not fit into w->most. */
int tsm_agg_load(struct tsm_agg_wave *w, struct tsm_err *err);
/* In place of that: only fetches blocks of evicted files, for later waves (prefetch.h). */
int tsm_agg_prefetch(struct tsm_agg_wave *w, struct tsm_err *err);
/* If the loaded wave is cut into n parts: how many of them are worth a task. */
size_t tsm_agg_per_task(const struct tsm_agg_wave *w, size_t n);
/* Joins the points of the series in each shard. */
int tsm_agg_join(struct tsm_agg_wave *w, struct tsm_err *err);
void tsm_agg_wave_release(struct tsm_agg_wave *w);

/* Joins the members [from, to) of a wave for the reducer's call. The result has a point for each
 * interval, in the order of the answer. These members must be all those of one source;
 * tsm_agg_source_end() finds where it ends. The caller releases the result. */
struct tsm_agg_level tsm_agg_join_source(const struct tsm_agg_reducer *k, size_t from, size_t to);
size_t tsm_agg_source_end(const struct tsm_agg_reducer *k, size_t from);

/* Gives the states of all calls for one group to an operator (shards_states.c). The group's members
 * are [from, to). */
int tsm_agg_give_states(const struct tsm_agg_wave *w, size_t from, size_t to,
                        struct tsm_operator *next, struct tsm_err *err);
/* The same for one call, and a list from tsm_agg_list_values(). The list may be changed. */
int tsm_agg_give_values(const struct tsm_agg_reducer *k, uint32_t group, struct tsm_agg_state *s,
                        struct tsm_agg_origin *origins, struct tsm_operator *next,
                        struct tsm_err *err);

/* The part of a call's state that one series has. */
struct tsm_agg_part {
    const int64_t *t;
    const struct tsm_partial *p;
    const union tsm_num *v;
    size_t n;
};
struct tsm_agg_part tsm_agg_part(const struct tsm_agg_wave *w, const struct tsm_agg_member *m,
                                 uint32_t i, size_t call);
/* Finds a range that has all times of a call's values. It only looks at the index. False: there are
 * no values. */
bool tsm_agg_range(const struct tsm_agg_wave *w, size_t call, int64_t *tmin, int64_t *tmax);
/* The same at a glance, from the ranges of whole files. It may be much wider. */
struct tsm_agg_span tsm_agg_rough_range(const struct tsm_agg_wave *w, size_t call);
struct tsm_agg_slots { /* of the block that was looked at last; most series have the same times */
    bool known;
    struct tsm_agg_span times, slots;
};
/* For min() and max(): whether the summaries show that a key of m has nothing better than the
 * points in d. */
bool tsm_agg_is_outdone(const struct tsm_agg_wave *w, const struct tsm_agg_member *m, uint32_t key,
                        const struct tsm_agg_call *c, const struct tsm_agg_dense *d,
                        struct tsm_agg_slots *last);
/* Is called for each series that is read, after `done` others, and has the processor load the index
 * of later ones. */
void tsm_agg_warm(const struct tsm_agg_wave *w, const struct tsm_agg_member *m, size_t series,
                  size_t field, size_t done);

#endif
