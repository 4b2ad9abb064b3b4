/*
 * cluster/health/verdict.h: the one judgement of a member. /health, the status, tsm-cluster wait, the
 * metrics and the web page all show it.
 */
#ifndef TSM_CLUSTER_VERDICT_H
#define TSM_CLUSTER_VERDICT_H

#include "raft/node.h"

enum {
    TSM_MEMBER_SILENT_MS = 3000, /* a member without a report for longer does not count as there */
    TSM_MEMBER_LOST_MS = 10000,  /* a member without a leader for longer answers no query */
    TSM_MEMBER_SKEW_MS = 60000,  /* clocks that differ by more do not agree */
};

/* Each grade includes those before it. */
enum tsm_fitness {
    TSM_UNFIT,
    TSM_FIT_SERVES, /* clients may be sent to it: /health passes */
    TSM_FIT_READY,  /* the group can rely on it while another member restarts */
    TSM_FIT_LEADS,  /* it may be asked to take the lead, if it has a vote */
};

struct tsm_verdict {
    enum tsm_fitness fitness;
    const char *trouble; /* a few words for the status; NULL: it is healthy */
    char why[160];       /* for TSM_UNFIT: the cause, as the member would tell its clients */
};

bool tsm_member_is_silent(const struct tsm_raft_group_member *m);
/* members: the result of tsm_raft_group(). A node that is joining may not be among them. */
struct tsm_verdict tsm_member_verdict(const struct tsm_raft_group_member *m,
                                      const struct tsm_raft_group_member *members, size_t count);

#endif
