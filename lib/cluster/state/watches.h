/*
 * cluster/state/watches.h: what others have changed since an edit began to read.
 *
 * Only the leader has watches, in memory and for one term. It shows them each entry before that
 * enters the log. It makes an entry of an edit void if the watch is missing, has had that number,
 * or has seen another entry for the same series and times. So the verdict is in the log, and
 * neither followers nor replays need a watch. One thread uses them.
 *
 * A watch with a claim makes the watches of other edits void, and maybe deletes.
 * Followers note the claims as they enter their log, so a claim outlasts its term.
 */
#ifndef TSM_CLUSTER_WATCHES_H
#define TSM_CLUSTER_WATCHES_H

#include <stdatomic.h>

#include "base/time.h"
#include "cluster/state/entry.h"
#include "query/change/claim.h"
#include "sys/fs.h"

enum { TSM_WATCHES_MOST = 32 };         /* then the one that was idle longest ends */
#define TSM_WATCH_IDLE (1800 * TSM_SEC) /* then a watch ends */

struct tsm_watches { /* zeroed: there are none */
    uint64_t term;
    struct tsm_series_watch *all[TSM_WATCHES_MOST];
    size_t n;
    atomic_bool skipped; /* by any thread: a snapshot has replaced entries, which may end claims */
};

/* An entry that ends the watch `ends` and those of claim.edit. If n is not 0 it begins the watch
 * `id`. It must be proposed only once, or a lost watch could begin again without its marks. */
uint8_t *tsm_watches_entry(uint64_t ends, uint64_t id, struct tsm_edit_claim claim,
                           struct tsm_str database, const struct tsm_str *measurements, size_t n,
                           size_t *len);
/* The next entry of the log, with its final time. Any bytes may be given. term is 0 on a
 * follower, which changes no entry. */
void tsm_watches_judge(struct tsm_watches *ws, uint64_t term, uint8_t *p, size_t len);
/* Sets or removes the seal that a committed watch entry names. Returns whether it sets one. */
bool tsm_watches_seal(const struct tsm_fs *fs, const char *dir, struct tsm_str body);
void tsm_watches_release(struct tsm_watches *ws);

#endif
