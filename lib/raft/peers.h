/*
 * raft/peers.h: connections between the members of a group, by TLS 1.3. Who does not belong to the
 * group (raft/identity.h) can neither read nor say anything.
 *
 * A connection goes one way: each member connects to those that it has something to tell. Messages
 * (raft/message.h) are lost when a connection ends or its queue is full, and never doubled. The
 * process ignores SIGPIPE.
 *
 * Bulk messages have a connection of their own, so the others overtake them.
 *
 * A name may lead to the wrong node. Such a connection is closed, and the name is resolved again.
 * While a member's name does not resolve, its last address is used.
 */
#ifndef TSM_RAFT_PEERS_H
#define TSM_RAFT_PEERS_H

#include <stdatomic.h>

#include "raft/identity.h"

struct tsm_raft_peers;

/* An answer to somebody who has asked; it is written from its beginning to its end. False: who
 * asked has gone. */
struct tsm_raft_answer;
bool tsm_raft_answer_write(struct tsm_raft_answer *a, const uint8_t *p, size_t n);

struct tsm_raft_ids {
    uint64_t group, member; /* 0: the node has none */
};

struct tsm_raft_peers_options {
    const char *address;           /* "HOST:PORT" to listen on; the host may be empty: all */
    struct tsm_identity *identity; /* the caller's, who keeps it until the end */
    size_t queue_bytes;            /* for each member; 0: 64 MiB */
    /* A message has come; its bytes are the receiver's. By any thread. */
    void (*received)(void *ctx, struct tsm_buf *message);
    /* Writes the answer to a question. False: there is none, and what was written is void. NULL:
     * there never is. By any thread. */
    bool (*asked)(void *ctx, struct tsm_str question, struct tsm_raft_answer *answer);
    /* These three give this node's ids, whether a member has an address, and whether a member was
     * heard lately. Any thread calls them. If all are NULL, no ids are checked. */
    struct tsm_raft_ids (*self)(void *ctx);
    bool (*is_at)(void *ctx, uint64_t member, const char *address);
    bool (*hears)(void *ctx, uint64_t member);
    /* A handshake was refused; once for each address and cause. By any thread. May be NULL. */
    void (*log)(void *ctx, const char *message);
    void *ctx;
    /* Set whenever a message that is slow to send or receive makes progress. May be NULL. */
    atomic_bool *crawls;
};

/* TSM_EUSAGE: an address that cannot be. TSM_EIO: nobody can listen there. */
int tsm_raft_peers_open(const struct tsm_raft_peers_options *opt, struct tsm_raft_peers **p,
                        struct tsm_err *err);
/* Queues a copy for the member at this address, and does not wait. The name is resolved at each
 * connect. */
void tsm_raft_peers_send(struct tsm_raft_peers *p, const char *address, struct tsm_str message);

/* Takes an answer as it comes; an error ends it. */
typedef int tsm_raft_take_fn(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err);
/* Asks a member, and waits for the answer. Other threads that ask the same member wait meanwhile.
 * TSM_ENOTFOUND: it has none. TSM_EIO: it is silent, or another node has its address. */
int tsm_raft_peers_ask(struct tsm_raft_peers *p, const char *address, struct tsm_str question,
                       tsm_raft_take_fn *take, void *ctx, struct tsm_err *err);
void tsm_raft_peers_close(struct tsm_raft_peers *p); /* NULL is allowed */

#endif
