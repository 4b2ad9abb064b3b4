/* raft/workarounds.c: each workaround has a test in tests/unit/test_raft_workarounds.c. */
#include "raft/workarounds.h"

#include "base/banned.h"

/* A refusal that comes late may be older than what the member has said since. libraft would go back
 * behind that, and never send it an entry again. */
static bool is_outdated(const struct raft *core, struct raft_message *m)
{
    struct raft_append_entries_result *a = &m->append_entries_result;
    raft_index match;
    if (m->type != RAFT_APPEND_ENTRIES_RESULT || a->rejected == 0 ||
        a->term != raft_current_term(core) || raft_match_index(core, m->server_id, &match) != 0)
        return false;
    if (a->last_log_index < match)
        a->last_log_index = match;
    return a->rejected <= match;
}

/* The layout of what a leader knows of a member. raft.h only declares it. */
struct raft_progress {
    unsigned short mode, unused_flags[3];
    raft_index next, match;
    raft_time unused_times[2];
    raft_index snapshot;
    raft_time snapshot_time;
};

/* libraft never lowers a match index. Doing so is safe: it can only delay a commit. */
void tsm_libraft_forget_progress(struct raft *core, raft_id id)
{
    enum { PROBING = 0 };
    for (unsigned i = 0; i < core->configuration.n; i++) {
        struct raft_progress *p = &core->leader_state.progress[i];
        if (core->configuration.servers[i].id != id)
            continue;
        p->mode = PROBING;
        p->match = p->snapshot = 0;
        p->next = raft_last_index(core) + 1;
    }
}

void tsm_libraft_set_sent(struct raft *core, raft_id id, raft_index index)
{
    enum { PIPELINING = 1 };
    for (unsigned i = 0; core->state == RAFT_LEADER && i < core->configuration.n; i++) {
        struct raft_progress *p = &core->leader_state.progress[i];
        if (core->configuration.servers[i].id == id && p->mode == PIPELINING && index >= p->match)
            p->next = index + 1;
    }
}

/* A leader does not hear of another one in its own term. libraft would not survive it. */
static bool is_impossible(const struct raft *core, const struct raft_message *m)
{
    uint64_t term = m->type == RAFT_APPEND_ENTRIES     ? m->append_entries.term
                    : m->type == RAFT_INSTALL_SNAPSHOT ? m->install_snapshot.term
                                                       : 0;
    return term == raft_current_term(core) && core->state == RAFT_LEADER;
}

bool tsm_libraft_admit(const struct raft *core, struct raft_message *m)
{
    return !is_impossible(core, m) && !is_outdated(core, m);
}

/* Who has not heard of the leader for the shortest time until an election votes for another one.
 * libraft goes on to refuse until it would stand for election itself, so the first candidate often
 * had to begin again, and the group had no leader for another second or two. */
static void forget_silent_leader(struct raft *core, raft_time now)
{
    if (core->state == RAFT_FOLLOWER && !core->snapshot.installing &&
        now - core->election_timer_start >= core->election_timeout)
        core->follower_state.current_leader.id = 0;
}

/* Who is asked for a vote has one, says the candidate's log, which is newer. libraft asks its own
 * log and refuses: when the second voter of a group comes, and the first one ends before it has
 * said so, nobody could lead that group any more. */
static int receive_vote_request(struct raft *core, struct raft_event *e, struct raft_update *u)
{
    struct raft_configuration *c = &core->configuration;
    unsigned self = 0;
    while (self < c->n && c->servers[self].id != core->id)
        self++;
    bool learns = self < c->n && c->servers[self].role != RAFT_VOTER;
    forget_silent_leader(core, e->time);
    if (learns)
        c->servers[self].role = RAFT_VOTER;
    int rv = raft_step(core, e, u);
    if (learns)
        c->servers[self].role = RAFT_STANDBY;
    return rv;
}

/* A refusal before an election has the candidate's own term. When ours is newer the candidate would
 * never hear of that, and could not win, though nobody else may have as many entries. */
static void tell_term(const struct raft *core, struct raft_message *m)
{
    struct raft_request_vote_result *v = &m->request_vote_result;
    if (m->type == RAFT_REQUEST_VOTE_RESULT && v->pre_vote && !v->vote_granted &&
        v->term < raft_current_term(core))
        v->term = raft_current_term(core);
}

int tsm_libraft_step(struct raft *core, struct raft_event *e, struct raft_update *u)
{
    bool asked = e->type == RAFT_RECEIVE && e->receive.message->type == RAFT_REQUEST_VOTE;
    int rv = asked ? receive_vote_request(core, e, u) : raft_step(core, e, u);
    /* It has not heard of its leader for long. libraft forgets the leader only when it stands for
     * election itself, and votes for nobody as long as it knows one: a learner never would. */
    if (e->type == RAFT_TIMEOUT && core->state == RAFT_FOLLOWER && !core->snapshot.installing)
        core->follower_state.current_leader.id = 0;
    for (unsigned i = 0; rv == 0 && u->flags & (RAFT_UPDATE_MESSAGES) && i < u->messages.n; i++)
        tell_term(core, &u->messages.batch[i]);
    return rv;
}
