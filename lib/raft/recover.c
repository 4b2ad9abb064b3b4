/* raft/recover.c: a group of one, out of a member that is left over. */
#include "raft/recover.h"

#include "base/alloc.h"
#include "base/group_id.h"
#include "raft/message.h"
#include "raft/replica.h"
#include "base/banned.h"

/* The address of this member, of tsm_alloc(); NULL: it is none. */
static char *look_at_members(const struct raft_configuration *c, uint64_t self,
                             struct tsm_raft_recovery *out)
{
    char *address = NULL;
    for (unsigned i = 0; i < c->n; i++) {
        const struct raft_server *s = &c->servers[i];
        if (s->id == self) {
            address = tsm_strdup(s->address);
            out->voted = s->role == RAFT_VOTER;
        } else {
            tsm_buf_printf(&out->others, "%s ", s->address);
        }
    }
    return address;
}

/* The members as of the last entry. Returns the address of this one, as above. */
static char *read_members(struct tsm_raft_log *log, uint64_t self, struct tsm_raft_recovery *out)
{
    struct tsm_raft_log_state st;
    struct raft_configuration c;
    struct tsm_buf members = {0};
    char *address = NULL;
    tsm_raft_log_state(log, &st);
    tsm_raft_log_members(log, st.last, &members);
    if (members.len &&
        raft_configuration_decode(&(struct raft_buffer){members.data, members.len}, &c) == 0) {
        address = look_at_members(&c, self, out);
        raft_configuration_close(&c);
    }
    tsm_buf_release(&members);
    return address;
}

bool tsm_raft_has_peers(const struct tsm_fs *fs, const char *dir)
{
    struct tsm_buf bytes = {0};
    struct tsm_raft_checkpoint last;
    struct raft_configuration c;
    bool has = false;
    if (tsm_raft_checkpoint_load(fs, dir, TSM_RAFT_CHECKPOINT, &bytes, &last, NULL) == TSM_OK &&
        last.members.n) {
        struct raft_buffer members = {tsm_strndup(last.members.p, last.members.n), last.members.n};
        if (raft_configuration_decode(&members, &c) == 0) {
            has = c.n > 1;
            raft_configuration_close(&c);
        }
        tsm_free(members.base);
    }
    tsm_buf_release(&bytes);
    return has;
}

/* The group gets its new id first: an old member never meets one that believes to be alone. */
static int begin(const struct tsm_fs *fs, struct tsm_raft_log *log, const char *address,
                 struct tsm_raft_recovery *out, struct tsm_err *err)
{
    struct tsm_raft_member m = tsm_raft_log_member(log);
    struct tsm_raft_log_state st;
    tsm_raft_log_state(log, &st);
    uint64_t last_term = tsm_raft_log_term(log, st.last);
    m.cluster = tsm_group_new_id(m.cluster, tsm_raft_random(fs));
    m.term = (m.term > last_term ? m.term : last_term) + 1;
    m.vote = 0;
    struct tsm_raft_checkpoint alone = tsm_replica_first(m.id, address);
    struct tsm_raft_log_entry e = {.index = st.last + 1,
                                   .term = m.term,
                                   .type = TSM_RAFT_MEMBERS,
                                   .p = (const uint8_t *)alone.members.p,
                                   .len = alone.members.n};
    int rc = tsm_raft_log_set_member(log, &m, err);
    if (rc == TSM_OK)
        rc = tsm_raft_log_append(log, &e, 1, err);
    tsm_free((char *)alone.members.p);
    out->after = m.cluster;
    return rc;
}

int tsm_raft_recover(const struct tsm_fs *fs, struct tsm_raft_log *log, bool dry_run,
                     struct tsm_raft_recovery *out, struct tsm_err *err)
{
    struct tsm_raft_member self = tsm_raft_log_member(log);
    struct tsm_raft_log_state st;
    tsm_raft_log_state(log, &st);
    *out = (struct tsm_raft_recovery){
        .before = self.cluster, .after = self.cluster, .last = st.last};
    char *address = read_members(log, self.id, out);
    int rc = TSM_OK;
    if (!address)
        rc = tsm_err_set(err, TSM_EUSAGE,
                         "this is no member of a group: it was never let in, or was removed");
    else if (out->others.len && !dry_run)
        rc = begin(fs, log, address, out, err);
    tsm_free(address);
    return rc;
}

int tsm_raft_renew(const struct tsm_fs *fs, const char *dir, struct tsm_raft_log *old,
                   uint64_t last, struct tsm_err *err)
{
    struct tsm_raft_recovery found = {0};
    struct tsm_raft_member m = tsm_raft_log_member(old);
    char *address = m.id ? read_members(old, m.id, &found) : NULL;
    int rc = TSM_OK;
    if (address && !found.others.len) {
        m.cluster = tsm_group_new_id(m.cluster, tsm_raft_random(fs));
        m.term++;
        m.vote = 0;
        struct tsm_raft_checkpoint first = tsm_replica_first(m.id, address);
        first.index = last + 1;
        first.term = m.term;
        rc = tsm_raft_log_create(fs, dir, &m, &first, err);
        tsm_free((char *)first.members.p);
    }
    tsm_free(address);
    tsm_buf_release(&found.others);
    return rc;
}
