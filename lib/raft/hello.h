/*
 * raft/hello.h: "who is there?", and the answer. Any node that has the key answers, also one
 * without a group or of another one. It is the body of a TSM_RAFT_HELLO (raft/message.h).
 */
#ifndef TSM_RAFT_HELLO_H
#define TSM_RAFT_HELLO_H

#include "raft/replica.h"

enum {
    TSM_HELLO_ANSWER = 1,
    TSM_HELLO_LEADS = 2,
    TSM_HELLO_HAS_DATA = 4, /* it had databases or users at its start */
    TSM_HELLO_TWIN = 8,     /* another running node has the id of who asked */
};

struct tsm_raft_hello {
    uint64_t flags;
    uint64_t run; /* random for each start of who asks; the answer repeats it */
    uint64_t tag; /* any number; the answer repeats it */
    struct tsm_hello_member {
        uint64_t id;
        bool heard; /* lately, at this address */
        struct tsm_str address;
    } members[TSM_RAFT_MEMBERS_MOST]; /* as who answers knows them */
    size_t n;
};

void tsm_raft_hello_encode(const struct tsm_raft_hello *h, struct tsm_buf *out);
/* Any bytes may be given; the addresses point into them. False: it is none. */
bool tsm_raft_hello_decode(struct tsm_str bytes, struct tsm_raft_hello *h);

#endif
