/*
 * raft/recover.h: makes a group of one out of a member whose group has lost its majority for good.
 *
 * The new group has another id, so it hears nothing of the old members, and lets none of them in.
 * All entries of this member's log count, also those that the old group had not agreed on.
 */
#ifndef TSM_RAFT_RECOVER_H
#define TSM_RAFT_RECOVER_H

#include "raft/log.h"

struct tsm_raft_recovery {
    uint64_t before, after; /* ids of the groups; the same: this member was alone already */
    uint64_t last;          /* the last entry that this member has */
    bool voted;             /* false: this member was only learning */
    struct tsm_buf others;  /* addresses of the members that are left behind, a space after each */
};

/* No node has the log open. Can be repeated when it was interrupted. With dry_run nothing is
 * written. TSM_EUSAGE: this is no member of a group. */
int tsm_raft_recover(const struct tsm_fs *fs, struct tsm_raft_log *log, bool dry_run,
                     struct tsm_raft_recovery *out, struct tsm_err *err);

/* Whether the last checkpoint in dir has several members. Reads nothing else. */
bool tsm_raft_has_peers(const struct tsm_fs *fs, const char *dir);

/* A damaged log was set aside: makes a new one in dir, for the same data and the same member. Its
 * indexes are higher than `last`. When the group had other members, or the old log does not tell,
 * nothing is made: the next start begins a new group. */
int tsm_raft_renew(const struct tsm_fs *fs, const char *dir, struct tsm_raft_log *old,
                   uint64_t last, struct tsm_err *err);

#endif
