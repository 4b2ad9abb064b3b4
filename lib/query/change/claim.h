/* query/change/claim.h: says which operations tsm-edit locks out of the measurements it edits. */
#ifndef TSM_QUERY_CLAIM_H
#define TSM_QUERY_CLAIM_H

#include <stdint.h>

/* The operations that a running edit locks out. The numbers of this enum and the next appear in
 * requests and raft log entries, so they must not change. */
enum tsm_edit_blocks { TSM_BLOCKS_NOTHING, TSM_BLOCKS_EDITS, TSM_BLOCKS_EDITS_AND_DELETES };
/* The action on an edit's canary: a marker file that deletes remove, so that the edit notices. */
enum tsm_canary_step { TSM_CANARY_NONE, TSM_CANARY_SET, TSM_CANARY_CHECK, TSM_CANARY_REMOVE };

struct tsm_edit_claim {
    uint64_t edit; /* the id shared by all runs of an edit and of its undo; 0 if unknown */
    enum tsm_edit_blocks blocks;
    enum tsm_canary_step canary;
};

#endif
