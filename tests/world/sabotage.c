/* tests/world/sabotage.c: what the program does wrong when it is told to, to see that runs notice
 * it. Each function takes the place of one of the library. */
#include <string.h>

#include "base/alloc.h"
#include "base/time.h"
#include "cluster/data_node_impl.h"
#include "member.h"
#include "network.h"
#include "process.h"
#include "raft/pending.h"
#include "world.h"

/* ---- FORGETS_VOTES: a vote is not durable when it is given, and the member is killed often then
 * ---- */

static void be_killed(void *arg)
{
    struct member *m = sim_process_data(sim_process_here());
    (void)arg;
    sim_sleep(5 * TSM_MSEC); /* the vote is on its way */
    sim_network_hang_up(m->number);
    sim_process_kill(sim_process_here());
}

int __real_tsm_raft_log_set_member(struct tsm_raft_log *l, const struct tsm_raft_member *m,
                                   struct tsm_err *err);
int __wrap_tsm_raft_log_set_member(struct tsm_raft_log *l, const struct tsm_raft_member *m,
                                   struct tsm_err *err);
int __wrap_tsm_raft_log_set_member(struct tsm_raft_log *l, const struct tsm_raft_member *m,
                                   struct tsm_err *err)
{
    struct tsm_raft_member forgetful = *m;
    if (world_sabotage() != FORGETS_VOTES || !m->vote || m->vote == m->id)
        return __real_tsm_raft_log_set_member(l, m, err);
    forgetful.vote = 0;
    if (sim_below(2))
        sim_spawn(sim_process_here(), be_killed, NULL);
    return __real_tsm_raft_log_set_member(l, &forgetful, err);
}

/* ---- IGNORES_TERMS: takes any entry at the index of its own for its own ---- */

void __real_tsm_raft_pending_settle(struct tsm_raft_pending *p, uint64_t term,
                                    struct tsm_raft_queue *waiting);
void __wrap_tsm_raft_pending_settle(struct tsm_raft_pending *p, uint64_t term,
                                    struct tsm_raft_queue *waiting);
void __wrap_tsm_raft_pending_settle(struct tsm_raft_pending *p, uint64_t term,
                                    struct tsm_raft_queue *waiting)
{
    if (world_sabotage() != IGNORES_TERMS)
        __real_tsm_raft_pending_settle(p, term, waiting);
}

struct tsm_raft_proposal *__real_tsm_raft_pending_find(struct tsm_raft_pending *p,
                                                       const struct tsm_raft_log_entry *e);
struct tsm_raft_proposal *__wrap_tsm_raft_pending_find(struct tsm_raft_pending *p,
                                                       const struct tsm_raft_log_entry *e);
struct tsm_raft_proposal *__wrap_tsm_raft_pending_find(struct tsm_raft_pending *p,
                                                       const struct tsm_raft_log_entry *e)
{
    struct tsm_raft_log_entry any = *e;
    if (world_sabotage() == IGNORES_TERMS)
        any.term = p->term;
    return __real_tsm_raft_pending_find(p, &any);
}

/* ---- READS_AT_ONCE: does not ask the others whether it is up to date ---- */

int __real_tsm_raft_read_index(struct tsm_raft_node *n, uint64_t *index, struct tsm_err *err);
int __wrap_tsm_raft_read_index(struct tsm_raft_node *n, uint64_t *index, struct tsm_err *err);
int __wrap_tsm_raft_read_index(struct tsm_raft_node *n, uint64_t *index, struct tsm_err *err)
{
    *index = 0;
    return world_sabotage() == READS_AT_ONCE ? TSM_OK : __real_tsm_raft_read_index(n, index, err);
}

/* ---- APPLIES_TWICE: a write comes again after later ones; LOSES_WRITES: one of many ---- */

void __real_tsm_node_apply(struct tsm_data_node *n, const struct tsm_raft_committed *c);
void __wrap_tsm_node_apply(struct tsm_data_node *n, const struct tsm_raft_committed *c);
void __wrap_tsm_node_apply(struct tsm_data_node *n, const struct tsm_raft_committed *c)
{
    enum { KIND_AT = 1, SELDOM = 50 };
    struct member *m = sim_process_data(sim_process_here());
    bool batch = c->len > KIND_AT && c->p[KIND_AT] == TSM_ENTRY_BATCH;
    if (world_sabotage() == LOSES_WRITES && batch && !c->own && sim_below(SELDOM) == 0)
        return;
    struct tsm_buf copy = {0};
    if (world_sabotage() == APPLIES_TWICE && batch && sim_below(SELDOM) == 0)
        tsm_buf_add(&copy, c->p, c->len);
    __real_tsm_node_apply(n, c);
    if (m->late.len) {
        struct tsm_raft_committed again = {
            .index = c->index, .p = m->late.data, .len = m->late.len};
        __real_tsm_node_apply(n, &again);
        tsm_buf_release(&m->late);
    }
    if (copy.len)
        m->late = copy;
}

/* ---- BELIEVES_SIZES: data files of the same size count as equal ---- */

uint64_t __real_tsm_map_digest(const struct tsm_map_file *m);
uint64_t __wrap_tsm_map_digest(const struct tsm_map_file *m);
uint64_t __wrap_tsm_map_digest(const struct tsm_map_file *m)
{
    /* Tombstones begin with a zero. Without their digests a run would take minutes. */
    bool blind = world_sabotage() == BELIEVES_SIZES && sim_process_here() && m->size && *m->data;
    return blind ? m->size + 1 : __real_tsm_map_digest(m);
}

/* ---- FORGETS_SENDERS ---- */

const struct tsm_outcome *__real_tsm_senders_find(const struct tsm_senders *s,
                                                  const struct tsm_write_id *id);
const struct tsm_outcome *__wrap_tsm_senders_find(const struct tsm_senders *s,
                                                  const struct tsm_write_id *id);
const struct tsm_outcome *__wrap_tsm_senders_find(const struct tsm_senders *s,
                                                  const struct tsm_write_id *id)
{
    return world_sabotage() == FORGETS_SENDERS ? NULL : __real_tsm_senders_find(s, id);
}
