/* query/change/claim.h: what an edit keeps away from the measurements that it watches. */
#ifndef TSM_QUERY_CLAIM_H
#define TSM_QUERY_CLAIM_H

#include <stdint.h>

/* The numbers go into requests and log entries. */
enum tsm_edit_bars { TSM_BARS_NOTHING, TSM_BARS_EDITS, TSM_BARS_EDITS_AND_DELETES };
/* What a watch does with the seal of its edit (query/change/seal.h). */
enum tsm_seal_step { TSM_SEAL_NONE, TSM_SEAL_SET, TSM_SEAL_CHECK, TSM_SEAL_REMOVE };

struct tsm_edit_claim {
    uint64_t edit; /* the same for all runs of an edit and of its undo; 0: unknown */
    enum tsm_edit_bars bars;
    enum tsm_seal_step seal;
};

#endif
