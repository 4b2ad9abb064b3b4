/* raft/workarounds.h: corrections to libraft 0.22.1. No other file writes into its state. */
#ifndef TSM_RAFT_WORKAROUNDS_H
#define TSM_RAFT_WORKAROUNDS_H

#include <raft.h>

/* Whether libraft may be given this received message. May correct the message. */
bool tsm_libraft_admit(const struct raft *core, struct raft_message *m);
/* The leader forgets what this member has acknowledged, and probes its log as after an election. */
void tsm_libraft_forget_progress(struct raft *core, raft_id id);
/* The leader has sent entries up to this index, which may be fewer than libraft asked for. */
void tsm_libraft_set_sent(struct raft *core, raft_id id, raft_index index);
/* As raft_step(), with the corrections to elections. */
int tsm_libraft_step(struct raft *core, struct raft_event *e, struct raft_update *u);

#endif
