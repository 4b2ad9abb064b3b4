/* tests/world/slowness.c: the clock is simulated, so bounds on time hold on any real machine. */
#include "slowness.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/time.h"
#include "clients.h"
#include "cluster/data_node_impl.h"
#include "network.h"
#include "process.h"

enum { EPISODE_SECONDS = 15, HAND_OVER_SECONDS = 30 };
#define BASE INT64_C(1577836800000000000)

static int64_t between(int64_t least, int64_t most)
{
    return least + (int64_t)sim_below((uint64_t)(most - least));
}

void slowness_draw(struct member *m)
{
    struct sim_link *link = sim_network_link(m->number);
    switch (sim_below(m->map ? 5 : 4)) { /* only a cluster looks up names */
    case 0:
        m->sync_time = between(5, sim_below(3) ? 50 : 1000) * TSM_MSEC;
        break;
    case 1:
        link->byte_time = TSM_SEC / between(5000, 100000);
        break;
    case 2:
        link->delay = between(5, 400) * TSM_MSEC;
        break;
    case 3:
        link->forgot_at = sim_now();
        break;
    default:
        link->lookup = between(100, 6000) * TSM_MSEC;
    }
    world_count(SLOWED, 1);
}

/* ---- one group ------------------------------------------------------------------------------- */

struct group {
    struct member *members, *leader, *follower;
    unsigned n;
};

static struct tsm_raft_status status_of(const struct member *m)
{
    struct tsm_raft_status st = {0};
    if (m->node)
        tsm_raft_status(m->node->raft, &st);
    return st;
}

static void write_point(void *member)
{
    char text[60];
    snprintf(text, sizeof text, "fleet v=1i %" PRId64, BASE + sim_now());
    const struct request *r = member_ask(member, REQUEST_WRITE, text, false);
    if (r->code != TSM_OK)
        world_blame("a write fails beside a slow follower: %s", r->message);
}

/* Writes come much faster than its syncs. */
static void slow_follower(const struct group *g)
{
    enum { WRITES_A_SECOND = 200, SECONDS = 6 };
    g->follower->sync_time = between(15, 30) * TSM_MSEC;
    for (int second = 0; second < SECONDS; second++) {
        uint64_t committed = status_of(g->leader).committed;
        for (int i = 0; i < WRITES_A_SECOND; i++) {
            sim_spawn(NULL, write_point, g->leader);
            sim_sleep(TSM_SEC / WRITES_A_SECOND);
        }
        if (status_of(g->follower).committed < committed)
            world_blame("a follower with a slow disk is more than a second behind");
    }
}

static void slow_leader(const struct group *g)
{
    g->leader->sync_time = between(300, 900) * TSM_MSEC;
    for (int second = 0; second < HAND_OVER_SECONDS && status_of(g->leader).leads; second++)
        sim_sleep(TSM_SEC);
    if (status_of(g->leader).leads)
        world_blame("a leader with a slow disk does not hand over");
    g->leader->sync_time = 0; /* clients also ask this member */
    sim_sleep(5 * TSM_SEC);
}

static void expect_steady_service(const struct group *g)
{
    uint64_t term = status_of(g->leader).term;
    clients_expect_success();
    sim_sleep(HAND_OVER_SECONDS * TSM_SEC);
    if (status_of(g->leader).term != term)
        world_blame("equally slow members hold an election");
}

static void slow_disks(const struct group *g)
{
    int64_t sync_time = between(10, 100) * TSM_MSEC;
    for (unsigned i = 0; i < g->n; i++)
        g->members[i].sync_time = sync_time;
    expect_steady_service(g);
}

static void slow_links(const struct group *g)
{
    struct sim_link link = {.delay = between(5, 50) * TSM_MSEC,
                            .byte_time = TSM_SEC / between(50000, 500000)};
    for (unsigned i = 0; i < g->n; i++)
        *sim_network_link(g->members[i].number) = link;
    expect_steady_service(g);
}

/* ---- a cluster ------------------------------------------------------------------------------- */

static void cut_off(const struct member *proxy, bool cut)
{
    for (unsigned i = 1; i <= SIM_PLACES; i++)
        sim_network_cut(proxy->number, i, cut);
}

static void spool_point(struct member *proxy, int i, int bytes)
{
    struct tsm_buf text = {0};
    tsm_buf_puts(&text, "r,k=far s=\"");
    while (text.len < (size_t)bytes)
        tsm_buf_printf(&text, "%" PRIx64, sim_random());
    tsm_buf_printf(&text, "\" %" PRId64, BASE + i);
    const struct request *r = member_ask(proxy, REQUEST_WRITE, tsm_buf_cstr(&text), true);
    if (r->code != TSM_OK)
        world_blame("a write is not spooled: %s", r->message);
    tsm_buf_release(&text);
}

/* The link needs EPISODE_SECONDS for the spool, which is more than a silent server gets. */
static void spool_over_narrow_link(struct member *proxy, struct member *other)
{
    enum { POINTS = 600, BYTES = 500 };
    spool_point(proxy, 0, BYTES);
    sim_sleep(2 * TSM_SEC);
    cut_off(proxy, true);
    for (int i = 1; i < POINTS; i++)
        spool_point(proxy, i, BYTES);
    cut_off(proxy, false);
    *sim_network_link(proxy->number) = (struct sim_link){
        .delay = 25 * TSM_MSEC, .byte_time = EPISODE_SECONDS * TSM_SEC / POINTS / BYTES};
    for (int second = 0; second < 3 * EPISODE_SECONDS; second++) {
        const struct request *r = member_ask(other, REQUEST_READ, "SELECT count(s) FROM r", false);
        sim_sleep(TSM_SEC);
        if (r->n && r->values[0] == POINTS)
            return;
    }
    world_blame("a spool does not drain over a narrow link");
}

void slowness_play(struct member *machines, const struct world_options *opt)
{
    static void (*const episodes[SLOW_EPISODES])(const struct group *) = {
        slow_follower, slow_leader, slow_disks, slow_links};
    struct group g = {.members = machines, .n = opt->members * opt->groups};
    for (struct member *m = machines; m < machines + g.n; m++)
        *(status_of(m).leads ? &g.leader : &g.follower) = m;
    if (!g.leader || !g.follower)
        world_blame("there is no leader with a follower, though nothing has failed");
    else if (opt->groups > 1)
        spool_over_narrow_link(&machines[g.n], &machines[g.n + 1]);
    else
        episodes[opt->seed % SLOW_EPISODES](&g);
    world_count(SLOWED, 1);
}
