/* cluster/health/verdict.h: assesses a member's health. /health, the status, tsm-cluster wait, the
 * metrics and the web page all show this one result. */
#ifndef TSM_CLUSTER_VERDICT_H
#define TSM_CLUSTER_VERDICT_H

#include "raft/fitness.h"

enum {
    TSM_MEMBER_SILENT_MS = 3000, /* A member that sends no report for longer counts as down. */
    TSM_MEMBER_LOST_MS = 10000,  /* A member without a leader for longer refuses queries. */
};

/* What a member is healthy enough to do. Each grade includes the abilities of the lower ones. */
enum tsm_fitness {
    TSM_UNFIT,
    TSM_FIT_SERVES, /* The member can serve clients, so /health passes. */
    TSM_FIT_READY,  /* The group can rely on the member while another one restarts. */
    TSM_FIT_LEADS,  /* The member may be asked to become the leader, if it is a voter. */
};

struct tsm_verdict {
    enum tsm_fitness fitness;
    const char *trouble; /* the member's problem in a few words; NULL if healthy */
    char why[160];       /* the error message for clients if the member is TSM_UNFIT */
};

bool tsm_member_is_silent(const struct tsm_raft_group_member *m);
/* Assesses the health of m. `members` comes from tsm_raft_group(), and may lack a joining node. */
struct tsm_verdict tsm_member_verdict(const struct tsm_raft_group_member *m,
                                      const struct tsm_raft_group_member *members, size_t count);

#endif
