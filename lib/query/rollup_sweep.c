/* query/rollup_sweep.c: schedules the sweeps of rollups, and walks through their slices. */
#include "query/rollup_sweep.h"

#include "base/alloc.h"
#include "query/rollup_records.h"
#include "base/banned.h"

#define TURN (TSM_SEC / 4)
#define RETRY (2 * TSM_SEC)
/* The pause between regular sweeps is a multiple of their cost, within these limits. */
#define PAUSE_LEAST TSM_HOUR
#define PAUSE_MOST (20 * TSM_HOUR)
enum { PAUSE_FACTOR = 1000, FIRST_WIDTH = 8 };

struct round {
    const struct tsm_continuous_options *opt;
    struct tsm_continuous_list list;
    const struct tsm_last_runs *runs;
    int64_t now, expiry;
    const struct tsm_continuous_item *q;
};

static int64_t within(int64_t least, int64_t value, int64_t most)
{
    return value < least ? least : value > most ? most : value;
}

static void tell(const struct round *r, enum tsm_continuous_event event, const char *text)
{
    r->opt->report(r->opt->ctx, &(struct tsm_continuous_report){.event = event,
                                                                .database = r->q->db->name,
                                                                .name = r->q->cq->name,
                                                                .error = text});
}

static void tell_rarely(const struct round *r, int64_t *quiet_until, const char *text)
{
    if (tsm_monotonic() < *quiet_until || r->opt->daemon->stop(r->opt->ctx))
        return;
    *quiet_until = tsm_monotonic() + TSM_MINUTE;
    tell(r, TSM_CONTINUOUS_POSTPONED, text);
}

static const struct tsm_meta *read_catalog(struct round *r)
{
    const struct tsm_backend *backend = r->opt->query->backend;
    const struct tsm_meta *m;
    if (backend->meta(backend->ctx, &m, NULL) == TSM_OK) /* Otherwise the node has failed. */
        tsm_continuous_list_read(m, &r->list);
    return m;
}

void tsm_sweeps_prepare(struct tsm_rollup_sweeps *all, const struct tsm_continuous_options *opt)
{
    struct round r = {.opt = opt};
    struct tsm_query_options query = *opt->query;
    struct tsm_buf text = {0};
    struct tsm_err err;
    const struct tsm_meta *m = read_catalog(&r);
    query.now = tsm_now();
    tsm_records_plan_policy(&r.list, &text);
    if (text.len &&
        tsm_query_run(&query, tsm_buf_view(&text), &(struct tsm_sink){0}, NULL, &err) != TSM_OK) {
        tsm_err_wrap(&err, TSM_EQUERY,
                     "cannot set up " TSM_RECORDS_DATABASE "." TSM_RECORDS_POLICY);
        for (r.q = r.list.items; r.q < r.list.items + r.list.n; r.q++)
            if (r.q->rollup)
                tell_rarely(&r, &all->quiet_until, err.msg);
    }
    tsm_buf_release(&text);
    tsm_continuous_list_release(&r.list);
    tsm_meta_unref(m);
}

/* ---- beginning and ending -------------------------------------------------------------------- */

/* The first start of a source's shard that ends after t; INT64_MAX if there is none. With s, only
 * the shards that wait for it count, and s->releasing is set to them. */
static int64_t find_shards(const struct round *r, int64_t t, struct tsm_rollup_sweep *s)
{
    int64_t start = INT64_MAX;
    struct tsm_expired_groups found = {INT64_MIN, 0};
    for (size_t i = 0; i < r->q->select->nsources; i++) {
        const struct tsm_rp *rp = tsm_continuous_policy(r->q, &r->q->select->sources[i]);
        for (size_t k = 0; k < rp->ngroups; k++) {
            const struct tsm_shard_group *g = &rp->groups[k];
            if (g->deleted_at || g->end <= t ||
                (s && (!rp->duration || g->end >= r->expiry - rp->duration)))
                continue;
            found.end = g->end > found.end ? g->end : found.end;
            found.id = g->id > found.id ? g->id : found.id;
            start = g->start < start && !tsm_sweep_has_released(s, g) ? g->start : start;
        }
    }
    if (s && start < INT64_MAX)
        s->releasing = found;
    return start;
}

static bool begin_sweep(const struct round *r, struct tsm_rollup_sweep *s)
{
    const struct tsm_schedule *schedule = &r->q->schedule;
    struct tsm_rollup_walk walk = {
        .to = tsm_schedule_floor(schedule, r->now), .expiring_to = INT64_MIN, .width = FIRST_WIDTH};
    int64_t from = r->expiry && tsm_monotonic() >= s->release_at ? find_shards(r, INT64_MIN, s)
                                                                 : INT64_MAX;
    s->failure.code = TSM_OK;
    if (from < INT64_MAX) {
        int64_t end = tsm_schedule_ceiling(schedule, s->releasing.end);
        walk.from = tsm_schedule_floor(schedule, from);
        if (end > walk.to)
            tsm_err_set(&s->failure, TSM_EQUERY, "raw points expire before their interval ends");
        else if (!tsm_rollup_looks_back(r->q))
            walk.to = walk.expiring_to = end;
    } else if (r->runs && (r->now < s->began || r->now - s->began >= s->pause)) {
        int64_t kept = within(0, tsm_continuous_kept_from(r->q, r->now), r->now);
        from = find_shards(r, INT64_MIN, NULL);
        walk.from = tsm_schedule_ceiling(schedule, from < kept ? from : kept);
        s->releasing.id = 0;
        s->began = r->now;
    } else {
        return false;
    }
    s->walk = walk;
    s->start = walk.from;
    s->cost = 0;
    return s->running = true;
}

static void tell_result(const struct round *r, const struct tsm_rollup_sweep *s)
{
    const struct tsm_rollup_walk *w = &s->walk;
    struct tsm_arena a = {0};
    r->opt->report(r->opt->ctx, &(struct tsm_continuous_report){.event = TSM_CONTINUOUS_SWEPT,
                                                                .database = r->q->db->name,
                                                                .name = r->q->cq->name,
                                                                .start = w->kept_from,
                                                                .end = w->kept_to,
                                                                .written = (int64_t)w->stored,
                                                                .kept = w->kept});
    if (w->unrecorded.code)
        tell(r, TSM_CONTINUOUS_FAILED,
             tsm_arena_printf(&a, TSM_UNRECORDED ": %s", w->unrecorded.msg));
    if (s->failure.code)
        tell(r, TSM_CONTINUOUS_FAILED,
             tsm_arena_printf(&a, "a sweep has failed: %s", s->failure.msg));
    tsm_arena_release(&a);
}

static void end_walk(const struct round *r, struct tsm_rollup_sweep *s)
{
    /* Later values that need an expiring reading are up to date now. A second walk marks them. */
    if (s->releasing.id && !s->failure.code && s->walk.expiring_to == INT64_MIN) {
        s->walk.from = s->start;
        s->walk.expiring_to = tsm_schedule_ceiling(&r->q->schedule, s->releasing.end);
        return;
    }
    s->running = false;
    tell_result(r, s);
    if (!s->releasing.id) {
        s->pause = within(PAUSE_LEAST, within(0, s->cost, TSM_DAY) * PAUSE_FACTOR, PAUSE_MOST);
        return;
    }
    s->obstacle = s->failure;
    if (s->failure.code)
        s->release_at = tsm_monotonic() + within(TSM_MINUTE, 10 * s->cost, PAUSE_MOST);
    else
        s->released = s->releasing;
}

/* ---- walking --------------------------------------------------------------------------------- */

/* Returns false if the slice has to be repeated later. */
static bool take_slice(const struct round *r, struct tsm_rollup_sweep *s)
{
    struct tsm_rollup_walk *w = &s->walk;
    struct tsm_err err = {0};
    int64_t began = tsm_monotonic();
    /* A stray point of 1970 must not cost a walk through fifty empty years. */
    int64_t recent = within(0, tsm_continuous_kept_from(r->q, r->now), r->now) - TSM_RECORDS_MARGIN;
    if (w->from < recent)
        w->from = within(w->from,
                         tsm_schedule_floor(&r->q->schedule,
                                            within(w->from, find_shards(r, w->from, NULL), recent)),
                         w->to);
    int64_t from = w->from;
    int rc = from < w->to ? tsm_rollup_step(r->opt, &r->list, r->q, r->now, w, &err) : TSM_OK;
    s->cost += tsm_monotonic() - began;
    if (rc == TSM_OK || w->from > from) {
        if (rc != TSM_OK && s->failure.code == TSM_OK)
            tsm_err_set(&s->failure, rc, "%s", err.msg);
        s->postponed.code = TSM_OK;
        return true;
    }
    tsm_err_set(&s->postponed, rc, "a sweep will be repeated: %s", err.msg);
    tell_rarely(r, &s->quiet_until, s->postponed.msg);
    s->retry_at = tsm_monotonic() + within(RETRY, 4 * (tsm_monotonic() - began), TSM_MINUTE);
    return false;
}

/* A run replaces stored values, so missed runs must be made while their raw points exist. A query
 * that is always a little behind is swept all the same. */
static bool is_catching_up(const struct round *r)
{
    const struct tsm_last_run *own =
        r->runs ? tsm_last_runs_find(r->runs, r->q->db->name, r->q->cq->name) : NULL;
    return r->runs &&
           (!own || own->unknown ||
            tsm_schedule_after(&r->q->schedule, own->progress.last) < r->now - TSM_HOUR / 2);
}

/* Returns whether the sweep has more to do at once. */
static bool take_turn(const struct round *r, struct tsm_rollup_sweep *s)
{
    int64_t began = tsm_monotonic();
    bool behind = !s->running && is_catching_up(r);
    s->stuck_since = !behind && !s->postponed.code ? 0 : s->stuck_since ? s->stuck_since : began;
    if (behind || began < s->retry_at || (!s->running && !begin_sweep(r, s)))
        return false;
    while (s->running && tsm_monotonic() - began < TURN) {
        if (s->walk.from >= s->walk.to)
            end_walk(r, s);
        else if (r->opt->daemon->stop(r->opt->ctx) || !take_slice(r, s))
            return false;
    }
    return true;
}

/* A longer duration lets points into released shards again. */
static uint64_t identity_of(const struct tsm_continuous_item *q)
{
    uint64_t identity = tsm_rollup_id(q);
    for (size_t i = 0; i < q->select->nsources; i++)
        identity = identity * 31 +
                   (uint64_t)tsm_continuous_policy(q, &q->select->sources[i])->duration;
    return identity;
}

struct tsm_rollup_sweep *tsm_sweeps_find(const struct tsm_rollup_sweeps *all,
                                         const struct tsm_continuous_item *q)
{
    uint64_t identity = q->rollup ? identity_of(q) : 0;
    for (size_t i = 0; q->rollup && i < all->n; i++)
        if (all->items[i].identity == identity)
            return &all->items[i];
    return NULL;
}

/* Makes `all` hold one state for each rollup of l. */
static void follow_catalog(struct tsm_rollup_sweeps *all, const struct tsm_continuous_list *l)
{
    struct tsm_rollup_sweep *items = NULL;
    size_t n = 0, cap = 0;
    for (size_t i = 0; i < l->n; i++) {
        if (!l->items[i].rollup)
            continue;
        const struct tsm_rollup_sweep *old = tsm_sweeps_find(all, &l->items[i]);
        TSM_GROW(items, n + 1, cap);
        items[n++] = old ? *old : (struct tsm_rollup_sweep){.identity = identity_of(&l->items[i])};
    }
    tsm_free(all->items);
    all->items = items;
    all->n = n;
}

bool tsm_sweeps_run(struct tsm_rollup_sweeps *all, const struct tsm_continuous_options *opt,
                    const struct tsm_last_runs *runs, int64_t expiry)
{
    struct round r = {.opt = opt, .runs = runs, .now = tsm_now(), .expiry = expiry};
    const struct tsm_meta *m = read_catalog(&r);
    bool busy = false;
    follow_catalog(all, &r.list);
    for (size_t i = 0; i < r.list.n; i++) {
        r.q = &r.list.items[i];
        struct tsm_rollup_sweep *s = tsm_sweeps_find(all, r.q), *reader;
        if (!s || !take_turn(&r, s))
            continue;
        busy = true;
        for (size_t k = 0; !s->running && s->walk.stored && k < r.list.n; k++)
            if (tsm_continuous_feeds(r.q, &r.list.items[k]) &&
                (reader = tsm_sweeps_find(all, &r.list.items[k])))
                reader->began = 0; /* Its source has changed, so it is due. */
    }
    tsm_continuous_list_release(&r.list);
    tsm_meta_unref(m);
    return busy;
}
