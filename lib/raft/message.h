/*
 * raft/message.h: what members of a group say to each other.
 *
 *   4 bytes   length of all that follows
 *   8 bytes   XXH3-64 of all that follows it
 *   1 byte    version of this layout, 1
 *   1 byte    kind: enum raft_message_type
 *   1 byte    version of the kind, as libraft counts it
 *   5 bytes   zeros
 *   8 bytes   each: cluster, sender, receiver, term, length of the sender's address
 *   8 bytes   each: the numbers of that kind
 *   the sender's address, for answers
 *   the rest  entries, each: 8 bytes term, 4 bytes length, 1 byte type, 3 zeros, the content;
 *             or the body; or a checkpoint: 8 bytes length of its members, the members, the
 *             machine's bytes
 *
 * Integers are big-endian.
 */
#ifndef TSM_RAFT_MESSAGE_H
#define TSM_RAFT_MESSAGE_H

#include <raft.h>

#include "raft/segment.h"
#include "raft/state.h"

enum {
    TSM_RAFT_MESSAGE_HEAD = 12,         /* the length and the checksum */
    TSM_RAFT_MESSAGE_MOST = 1024 << 20, /* a checkpoint is one message */
};

/* Beside libraft's kinds: somebody wants to be let in, or has another address now. core.timeout_now
 * has index and term of the entry with the members that it knows; 0: it knows none. */
#define TSM_RAFT_JOIN ((enum raft_message_type)100)
/* Proposals for the leader of this term; has core.append_entries, without the indexes. */
#define TSM_RAFT_FORWARD ((enum raft_message_type)101)
/* How the sender is: the body is a tsm_raft_report. */
#define TSM_RAFT_REPORT ((enum raft_message_type)102)
/* Somebody wants the leader to change a member: core.timeout_now has its id as last_log_index, the
 * enum tsm_raft_role as last_log_term; the body is its address. */
#define TSM_RAFT_ASK ((enum raft_message_type)103)
/* Who is there? The body is a tsm_raft_hello. */
#define TSM_RAFT_HELLO ((enum raft_message_type)104)
/* A question for the receiver's term, and its answer (raft/node_read.c). Both have the number of
 * the poll in prev_log_index of core.append_entries. A leader answers with leader_commit, and with
 * the digest of its voters in prev_log_term. */
#define TSM_RAFT_POLL ((enum raft_message_type)105)
#define TSM_RAFT_POLLED ((enum raft_message_type)106)

struct tsm_raft_message {
    uint64_t cluster, from, to; /* 0: not known */
    struct tsm_str address;     /* of the sender */
    /* As libraft has it, but without server_address, entries, conf and data. */
    struct raft_message core;
    /* of RAFT_APPEND_ENTRIES and TSM_RAFT_FORWARD: n_entries; their index is not sent */
    const struct tsm_raft_log_entry *entries;
    struct tsm_str body; /* of TSM_RAFT_REPORT, TSM_RAFT_ASK and TSM_RAFT_HELLO */
    /* of RAFT_INSTALL_SNAPSHOT: members and bytes count */
    struct tsm_raft_checkpoint checkpoint;
};

/* Appends it to out. */
void tsm_raft_message_encode(const struct tsm_raft_message *m, struct tsm_buf *out);

/* Bytes of the whole message that begins with these TSM_RAFT_MESSAGE_HEAD bytes; 0: none does. */
size_t tsm_raft_message_size(const uint8_t *head);

/* The kind of a message that begins so; 0: there is none. Nothing of it has been checked. */
enum raft_message_type tsm_raft_message_kind(struct tsm_str message);
/* Reads up to the sender's address, and does not verify the checksum. False: it is no message. */
bool tsm_raft_message_peek(struct tsm_str message, struct tsm_raft_message *m);
/* Any bytes may be given: TSM_ECORRUPT. Entries are put into `entries`, which keeps its memory for
 * the next call; their content and the checkpoint stay in p. */
int tsm_raft_message_decode(const uint8_t *p, size_t len, struct tsm_raft_run *entries,
                            struct tsm_raft_message *m, struct tsm_err *err);

/* A pulse is a heartbeat that names no entry, so any log accepts it. It may overtake entries. */
bool tsm_raft_is_pulse(const struct raft_message *m);
/* Whether a message can be large, or must stay in order with those that can. */
bool tsm_raft_is_bulk(const struct raft_message *m);

struct tsm_raft_letter {
    struct tsm_raft_letter *next;
    struct tsm_buf message;
};

/* Adds to the decoded message m the entries of later ones that continue it, until it has about
 * `most` bytes. Those letters get the length 0, but their memory still holds the entries. */
void tsm_raft_message_gather(struct tsm_raft_message *m, struct tsm_raft_run *entries,
                             struct tsm_raft_letter *later, size_t most);

#endif
