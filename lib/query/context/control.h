/*
 * query/context/control.h: limits for a running query, and the way to end it from outside.
 *
 * Whoever runs a query makes one of these for it (tsm_query_options.control). The threads of the
 * executor look at it. The limits are those of influxd's [coordinator] settings, with its error
 * texts.
 */
#ifndef TSM_QUERY_CONTROL_H
#define TSM_QUERY_CONTROL_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/account.h"
#include "base/err.h"
#include "base/str.h"

enum tsm_query_end {
    TSM_END_NONE,
    TSM_END_KILLED,
    TSM_END_TIMEOUT,
    TSM_END_GONE,     /* the client */
    TSM_END_SHUTDOWN, /* the daemon stops */
};

struct tsm_query_control {
    atomic_int end; /* enum tsm_query_end; the query fails as soon as this is not 0 */
    /* the query manages other queries: it may run beyond max-concurrent-queries */
    bool operation;
    /* of a query for a cluster; the limit counts these apart, as that one may run here, too */
    bool part;
    int64_t deadline;            /* monotonic time in nanoseconds; 0: none */
    uint64_t max_points;         /* values that a SELECT may read; 0: all (max-select-point) */
    uint64_t max_series;         /* max-select-series */
    uint64_t max_buckets;        /* intervals of GROUP BY time(): max-select-buckets */
    atomic_ullong points;        /* read so far */
    atomic_ullong speculative;   /* values read by speculative passes: see tsm_count_points() */
    const atomic_ullong *writes; /* under way: while there are any, the query gives way; or NULL */
    void (*yield)(void *ctx, bool waits); /* for tsm_control_yield(); or NULL */
    void *yield_ctx;
    struct tsm_ticket *ticket; /* to wait for memory (admission.h); or NULL */
};

static inline struct tsm_ticket *tsm_control_ticket(const struct tsm_query_control *c)
{
    return c ? c->ticket : NULL;
}

/* A query calls this with true before it waits for another machine, so that another query can run
 * in its place. It calls it with false afterwards, which waits for a place. c may be NULL. */
static inline void tsm_control_yield(const struct tsm_query_control *c, bool waits)
{
    if (c && c->yield)
        c->yield(c->yield_ctx, waits);
}

/* The executor calls this after every few thousand values; n is how many it has read since the last
 * call. TSM_EQUERY: the query must end. The text is influxd's: "query interrupted", "query-timeout
 * limit exceeded", "query engine shutdown", or "max-select-point limit exceeed: (%d/%d)", which is
 * how influxd spells it. A query that holds too much memory ends here, too (base/account.h). c may
 * be NULL. Any thread. */
int tsm_control_check(struct tsm_query_control *c, uint64_t n, struct tsm_err *err);

/* Called before the query begins. From then on tsm_account_check() also tells that the query must
 * end, to everybody who works for this account. The parser and regular expressions need this, as
 * they do not get the control. c may be NULL. */
void tsm_control_ends(struct tsm_query_control *c, struct tsm_account *a);

/* Makes the query end soon. False: it was already ending, for another reason. Any thread. */
bool tsm_control_end(struct tsm_query_control *c, enum tsm_query_end how);

/* Whether the query must end. For long computations in memory that cannot return an error: they
 * stop, with any result, and their caller calls tsm_control_check(). */
bool tsm_control_ended(struct tsm_query_control *c);

/* For loops that may be long. *count is the caller's counter; it begins at 0. The query is checked
 * once in TSM_CONTROL_EVERY rounds, and at once when it holds too much memory. A round that does as
 * much work as n rounds may add n to *count. */
enum { TSM_CONTROL_EVERY = 4096 };
static inline int tsm_control_round(struct tsm_query_control *c, unsigned *count,
                                    struct tsm_err *err)
{
    if (++*count < TSM_CONTROL_EVERY && !tsm_account_alarmed())
        return TSM_OK;
    *count = 0;
    return tsm_control_check(c, 0, err);
}

/* TSM_EQUERY "max-select-series limit exceeded: (%d/%d)", "max-select-buckets limit exceeded:
 * (%d/%d)". */
int tsm_control_series(const struct tsm_query_control *c, uint64_t series, struct tsm_err *err);
int tsm_control_buckets(const struct tsm_query_control *c, uint64_t buckets, struct tsm_err *err);

#endif
