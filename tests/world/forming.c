/* tests/world/forming.c: a bootstrap in trouble. */
#include "forming.h"

#include "base/time.h"
#include "cluster/data_node_impl.h"
#include "network.h"
#include "process.h"
#include "world.h"

enum { STEP_MS = 10, TROUBLE_MS = 8000, FOUND_MS = 20000, UNMOUNTED_MS = 5000 };

struct forming {
    struct member *members;
    unsigned n;
    struct member *founder;
    uint64_t group;
};

static void look_at(struct forming *f, struct member *m)
{
    struct tsm_raft_status st = {0};
    if (m->process && !sim_process_lives(m->process))
        member_kill(m, true);
    if (m->process && m->code != TSM_OK)
        world_blame("member %u does not start: %s", m->number, m->err.msg);
    if (!m->process && m->back_at <= sim_now())
        member_start(m);
    if (m->node)
        tsm_raft_status(m->node->raft, &st);
    if (st.members && !f->founder) {
        f->founder = m;
        f->group = st.cluster;
    } else if (st.members && st.cluster != f->group) {
        world_blame("member %u is of a second group", m->number);
    }
}

static void step(struct forming *f)
{
    sim_sleep(STEP_MS * TSM_MSEC);
    for (unsigned i = 0; i < f->n; i++)
        look_at(f, &f->members[i]);
}

static void disturb(struct member *m)
{
    if (sim_below(2)) {
        power_disk_plan_cut(m->disk, 1 + (long)sim_below(30));
    } else {
        member_kill(m, sim_below(2));
        m->back_at = sim_now() + (int64_t)sim_below(TSM_SEC);
    }
}

static void calm(struct forming *f)
{
    sim_network_heal();
    for (struct member *m = f->members; m < f->members + f->n; m++) {
        if (!power_disk_is_off(m->disk))
            power_disk_plan_cut(m->disk, 0);
        m->back_at = 0;
    }
}

static void unmount_founder(struct forming *f)
{
    member_kill(f->founder, false);
    f->founder->unmounted = true;
    for (int ms = 0; ms < UNMOUNTED_MS; ms += STEP_MS)
        step(f);
    member_kill(f->founder, false);
    f->founder->unmounted = false;
}

void forming_run(struct member *members, unsigned n)
{
    struct forming f = {.members = members, .n = n};
    for (unsigned i = 0; i < n; i++) {
        members[i].bootstraps = true;
        members[i].back_at = sim_now() + (int64_t)sim_below(TSM_SEC);
    }
    sim_network_set_lossy((unsigned)sim_below(200));
    for (int ms = 0; ms < TROUBLE_MS && !f.founder; ms += STEP_MS) {
        if (sim_below(40) == 0)
            disturb(&members[sim_below(n)]);
        step(&f);
    }
    calm(&f);
    for (int ms = 0; ms < FOUND_MS && !f.founder; ms += STEP_MS)
        step(&f);
    if (!f.founder)
        world_blame("no group is founded");
    else if (sim_below(2))
        unmount_founder(&f);
    step(&f);
    world_count(FORMED, 1);
}
