/*
 * query/rollup_sweep.h: when a daemon sweeps its rollups, and which expired shards they release.
 *
 * A sweep brings late points to the target. One runs when a node begins to lead, then at least
 * daily, and one more over each expired shard before it is removed. Sweeps can be repeated at any
 * time, so their progress is not stored.
 */
#ifndef TSM_QUERY_ROLLUP_SWEEP_H
#define TSM_QUERY_ROLLUP_SWEEP_H

#include "query/rollup_slice.h"

/* The shard groups that end by this time and have at most this id. */
struct tsm_expired_groups {
    int64_t end;
    uint64_t id;
};

struct tsm_rollup_sweep {
    uint64_t identity; /* of the rollup and the durations of its sources */
    struct tsm_expired_groups released;
    struct tsm_err obstacle; /* If its code is set: why expired shards are not released. */
    int64_t began, pause; /* The last regular sweep by the wall clock, and the time to the next. */
    int64_t retry_at, release_at, quiet_until; /* monotonic */
    int64_t stuck_since; /* monotonic: since when it cannot proceed; 0 if it can */
    /* The sweep that is under way: */
    bool running;
    struct tsm_rollup_walk walk;
    struct tsm_expired_groups releasing; /* Its id is 0 in a regular sweep. */
    int64_t start, cost;
    struct tsm_err failure, postponed; /* of the first slice that failed, and of the next one */
};

/* A zeroed struct is empty; tsm_free() of `items` releases it. */
struct tsm_rollup_sweeps {
    struct tsm_rollup_sweep *items;
    size_t n;
    int64_t quiet_until;
};

/* Creates or adapts the policy for records, if a rollup needs that. Failures are reported. */
void tsm_sweeps_prepare(struct tsm_rollup_sweeps *all, const struct tsm_continuous_options *opt);

/* Works on the due sweeps for a short time; failures are reported. Shards that had expired at
 * `expiry` (0: none) wait for one. `runs` is NULL in a group that runs no continuous queries, which
 * sweeps only for its expired shards. Returns whether a sweep has more to do at once. */
bool tsm_sweeps_run(struct tsm_rollup_sweeps *all, const struct tsm_continuous_options *opt,
                    const struct tsm_last_runs *runs, int64_t expiry);

/* The state of q; NULL if it is no rollup, or has none yet. */
struct tsm_rollup_sweep *tsm_sweeps_find(const struct tsm_rollup_sweeps *all,
                                         const struct tsm_continuous_item *q);

static inline bool tsm_sweep_has_released(const struct tsm_rollup_sweep *s,
                                          const struct tsm_shard_group *g)
{
    return s && g->id <= s->released.id && g->end <= s->released.end;
}

#endif
