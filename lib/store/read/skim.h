/* store/read/skim.h: answers for a key without the merge of a scan, which costs more than a few
 * values do. */
#ifndef TSM_STORE_SKIM_H
#define TSM_STORE_SKIM_H

#include "store/read/key_blocks.h"
#include "store/read/scan.h"

struct tsm_column;

/* If one file or one column has all of the key, makes the calls to `skim` with which a scan of the
 * range would begin. The range shrinks to what is left for a scan, and may become empty. */
int tsm_skim_key(const struct tsm_skim *skim, const struct tsm_shard *s, size_t key,
                 struct tsm_span *range, struct tsm_err *err);

/* Offers the part of a column's tail that is in the range to skim->regular, if that can take it. */
int tsm_skim_tail(const struct tsm_skim *skim, const struct tsm_column *c, struct tsm_span range,
                  bool *taken, struct tsm_err *err);

#endif
