/* cluster/expiry.c: decides which expired shards go now, and which wait for a sweep. */
#include "cluster/expiry.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/group.h"
#include "meta/expiry.h"
#include "api/freshness.h"
#include "store/disk/expiry_clock.h"
#include "store/engine/retention.h"
#include "base/banned.h"

#define LOOK TSM_MINUTE /* between two looks while shards wait */

/* `now`, or the metadata group's time if that is earlier; 0: that group has not answered yet. */
static int64_t sure_time(struct tsm_data_node *n, int64_t now)
{
    return tsm_node_cluster_time(n, (struct tsm_clock_reading){now, now, now, false}).earliest;
}

/* A copy of the catalog serves requests while the first group is down, but it removes nothing. */
static int confirm(struct tsm_data_node *n, const struct tsm_database *db, const struct tsm_rp *rp,
                   int64_t now, struct tsm_err *err)
{
    const struct tsm_meta *m;
    int rc = tsm_freshness_refresh(n->service.freshness, err);
    if (rc != TSM_OK || (rc = tsm_engine_meta(n->engine, &m, err)) != TSM_OK)
        return rc;
    const struct tsm_database *found = tsm_meta_database(m, db->name);
    const struct tsm_rp *current = found ? tsm_meta_rp(found, rp->name) : NULL;
    if (!current || current->duration != rp->duration)
        rc = tsm_err_set(err, TSM_EQUERY, "its retention policy has changed");
    else if (sure_time(n, now) < now)
        rc = tsm_err_set(err, TSM_EBUSY, "the first group has not confirmed the time");
    tsm_meta_unref(m);
    return rc;
}

/* As DROP SHARD, by way of the log: all replicas drop it at the same place among the writes.
 * False: the policy cannot be confirmed, or has changed. */
static bool drop_shard(struct tsm_data_node *n, const struct tsm_database *db,
                       const struct tsm_rp *rp, const struct tsm_shard_group *g, uint64_t shard,
                       int64_t now)
{
    char text[64];
    struct tsm_err err = {0};
    snprintf(text, sizeof text, "DROP SHARD %" PRIu64, shard);
    struct tsm_change c = {.text = tsm_str_of(text),
                           .now = now,
                           .shard_db = db->name,
                           .shard_rp = rp->name,
                           .shard_start = g->start,
                           .expiry = true};
    bool confirmed = confirm(n, db, rp, now, &err) == TSM_OK;
    if (confirmed && tsm_node_change(n, &c, &err) == TSM_OK)
        tsm_node_say(n,
                     "shard %" PRIu64 " of database %.*s, policy %.*s has expired and was removed",
                     shard, (int)db->name.n, db->name.p, (int)rp->name.n, rp->name.p);
    else
        tsm_node_say(n, "shard %" PRIu64 " has expired, and could not be removed: %s", shard,
                     err.msg);
    return confirmed;
}

static int64_t expiry_time(struct tsm_data_node *n, struct tsm_expiring *e)
{
    char text[TSM_TIME_TEXT_MAX];
    int64_t ahead, now = tsm_expiry_now(n->fs, n->dir, true, &ahead);
    if (ahead && !e->clock_told)
        tsm_node_say(n,
                     "the clock is %.*s ahead of the time that has passed: shards expire by the "
                     "old time until it "
                     "has gone evenly for a day",
                     (int)tsm_format_duration_go(text, ahead), text);
    e->clock_told = ahead != 0;
    return now;
}

/* One look at all policies. */
struct look {
    struct tsm_data_node *node;
    struct tsm_continuous_list queries;
    int64_t now;
    bool removes; /* This node leads, and every policy so far was confirmed. */
    int64_t
        waited; /* The running time for which shards have been waiting, also before a restart. */
    int64_t attempted; /* The part of it in which this process has led. */
    uint64_t waiting;
    bool held; /* A policy keeps restored points. */
    struct tsm_err warning;
};

/* Whether g has to wait for q. If g goes without a sweep, `loss` gets the warning for the log. */
static bool waits_for(struct look *l, const struct tsm_continuous_item *q, const struct tsm_rp *rp,
                      const struct tsm_shard_group *g, struct tsm_err *loss)
{
    struct tsm_err why = {0};
    const struct tsm_node_expiry *x = &l->node->expiry;
    struct tsm_sweep_verdict v = {0};
    const uint64_t identity = tsm_sweep_identity(q);
    pthread_mutex_lock(&l->node->mutex);
    for (size_t i = 0; i < x->nverdicts; i++)
        v = x->verdicts[i].identity == identity ? x->verdicts[i] : v;
    pthread_mutex_unlock(&l->node->mutex);
    if (l->node->continuous_interval <= 0)
        tsm_err_set(&v.obstacle, TSM_EQUERY, "continuous queries are off");
    bool waits = tsm_sweep_holds(q, &v, rp, g, l->now, l->waited, &why);
    if (!waits && why.code)
        *loss = why;
    if (waits && !l->warning.code && (v.obstacle.code || l->attempted >= LOOK))
        l->warning = why;
    return waits;
}

/* Queries and sweeps must know of the expiry before any point is gone. */
static bool announce(struct look *l, const struct tsm_database *db, const struct tsm_rp *rp,
                     const struct tsm_shard_group *g)
{
    struct tsm_err err = {0};
    bool swept = false;
    for (size_t i = 0; i < l->queries.n; i++)
        swept |= tsm_sweep_reads(&l->queries.items[i], rp);
    if (!swept || (confirm(l->node, db, rp, l->now, &err) == TSM_OK &&
                   tsm_sweeps_expire(&l->node->backend, &l->queries, rp, g->end, &err) == TSM_OK))
        return true;
    tsm_err_wrap(&err, TSM_EBUSY, "expired shards of database %.*s cannot be removed yet",
                 (int)db->name.n, db->name.p);
    l->warning = l->warning.code ? l->warning : err;
    return false;
}

/* Shards go in the order of their times, so one that waits holds back the later ones. */
static void expire_policy(struct look *l, const struct tsm_database *db, const struct tsm_rp *rp)
{
    bool waits = false;
    l->held |= tsm_rp_held_until(rp, INT64_MIN) >= l->now;
    for (size_t k = 0; k < rp->ngroups && rp->duration > 0; k++) {
        const struct tsm_shard_group *g = &rp->groups[k];
        struct tsm_err loss = {0};
        if (g->deleted_at || !tsm_group_has_expired(rp, g, l->now))
            continue;
        for (size_t i = 0; i < l->queries.n && !waits; i++)
            if (tsm_sweep_reads(&l->queries.items[i], rp))
                waits = waits_for(l, &l->queries.items[i], rp, g, &loss);
        waits = waits || (l->removes && !announce(l, db, rp, g));
        l->waiting += waits ? g->nshards : 0;
        for (size_t s = 0; s < g->nshards && l->removes && !waits; s++)
            l->removes = drop_shard(l->node, db, rp, g, g->shards[s], l->now);
        if (loss.code && l->removes && !waits)
            tsm_node_say(l->node, "warning: %s", loss.msg);
    }
}

/* Whether q is meant for all that is written to rp. */
static bool covers(const struct tsm_continuous_item *q, const struct tsm_rp *rp)
{
    return tsm_sweep_reads(q, rp) && (q->downsamples || q->by_shard);
}

/* Whether rp seems to get points in place of `source`. The catalog shows that by the shards: all of
 * rp's were made after the source's, or one begins where these have ended. */
static bool has_taken_over(const struct tsm_rp *rp, const struct tsm_rp *source)
{
    uint64_t id = 0;
    int64_t end = INT64_MIN;
    bool live = false, newer = true, later = false;
    for (size_t i = 0; i < source->ngroups; i++) {
        id = source->groups[i].id > id ? source->groups[i].id : id;
        end = source->groups[i].end > end ? source->groups[i].end : end;
    }
    for (size_t i = 0; i < rp->ngroups; i++) {
        const struct tsm_shard_group *g = &rp->groups[i];
        live |= !g->deleted_at;
        newer &= g->id > id;
        later |= !g->deleted_at && g->start >= end && g->id > id;
    }
    return live && (newer || later);
}

/* Writers follow a new default policy, but a continuous query goes on reading the old one. */
static void check_default(struct look *l, const struct tsm_database *db)
{
    const struct tsm_rp *rp = tsm_meta_rp(db, db->default_rp), *source = NULL;
    for (size_t i = 0; rp && rp->duration && i < l->queries.n; i++) {
        const struct tsm_continuous_item *q = &l->queries.items[i];
        if (covers(q, rp) || (q->sweep && q->target == rp))
            return;
        for (size_t k = 0; k < db->nrps; k++) {
            if (!covers(q, &db->rps[k]))
                continue;
            if (!has_taken_over(rp, &db->rps[k]))
                return;
            source = source ? source : &db->rps[k];
        }
    }
    if (!source || l->warning.code)
        return;
    struct tsm_buf names[3] = {0};
    tsm_quote_ident(&names[0], db->name);
    tsm_quote_ident(&names[1], rp->name);
    tsm_quote_ident(&names[2], source->name);
    const char *on = tsm_buf_cstr(&names[0]), *from = tsm_buf_cstr(&names[1]),
               *to = tsm_buf_cstr(&names[2]);
    tsm_err_set(&l->warning, TSM_EQUERY,
                "points in the default policy %s will expire without being downsampled, as the "
                "continuous query reads %s. If writers should go there, run: ALTER RETENTION "
                "POLICY %s ON %s "
                "DEFAULT; SELECT * INTO %s.%s.:MEASUREMENT FROM %s.%s./.*/ GROUP BY *",
                from, to, to, on, on, to, on, from);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        tsm_buf_release(&names[i]);
}

static void expire_all(struct look *l, const struct tsm_meta *m)
{
    tsm_continuous_list_read(m, &l->queries);
    for (size_t i = 0; i < m->ndatabases; i++)
        for (size_t k = 0; k < m->databases[i].nrps; k++)
            expire_policy(l, &m->databases[i], &m->databases[i].rps[k]);
    for (size_t i = 0; i < m->ndatabases; i++)
        check_default(l, &m->databases[i]);
    tsm_continuous_list_release(&l->queries);
}

static void say(void *node, const char *message)
{
    tsm_node_say(node, "%s", message);
}

/* Followers look, too, so that a new leader knows how long shards have waited. */
void tsm_node_expire(struct tsm_data_node *n, struct tsm_expiring *e, int64_t now)
{
    const struct tsm_meta *m;
    bool swept = atomic_exchange(&n->expiry.recheck, false) && e->waits_since;
    if (n->retention_interval <= 0 || (now < e->next && !swept))
        return;
    /* The clock may jump at any time, and reading it may take long, as it is noted on the disk. */
    bool leads = tsm_node_leads(n), agreed = leads && tsm_node_clock_agrees(n, true);
    struct look l = {.node = n, .now = leads ? expiry_time(n, e) : tsm_now()};
    int64_t sure = sure_time(n, l.now);
    l.now = sure ? sure : l.now; /* else confirm() tells why shards stay */
    l.removes = agreed = agreed && tsm_node_clock_agrees(n, true);
    l.attempted = agreed && e->waits_since ? now - e->waits_since : 0;
    l.waited = tsm_expiry_add_wait(n->fs, n->dir, e->counted_at ? now - e->counted_at : 0);
    if (tsm_engine_meta(n->engine, &m, NULL) == TSM_OK)
        expire_all(&l, m);
    tsm_meta_unref(m);
    if (l.held && now >= e->next_notice) {
        tsm_retention_tell_held(n->fs, n->dir, say, n);
        e->next_notice = now + TSM_DAY;
    }
    if (!l.waiting && l.waited)
        tsm_expiry_add_wait(n->fs, n->dir, -l.waited);
    e->waits_since = !l.waiting || !agreed ? 0 : e->waits_since ? e->waits_since : now;
    e->counted_at = l.waiting ? now : 0;
    e->next = now + (l.waiting && n->retention_interval > LOOK ? LOOK : n->retention_interval);
    if (agreed && l.warning.code && now >= e->next_warning) {
        tsm_node_say(n, "warning: %s", l.warning.msg);
        e->next_warning = now + TSM_HOUR;
    }
    atomic_store(&n->expiry.time, agreed && l.waiting ? sure : 0);
    atomic_store(&n->expiry.waiting, agreed ? l.waiting : 0);
    pthread_mutex_lock(&n->mutex);
    n->expiry.warning = agreed ? l.warning : (struct tsm_err){0};
    pthread_mutex_unlock(&n->mutex);
}
