/* ship/suspect.h: tells a daemon in which shards a tool has found damage. The daemon reads their
 * files itself, and restores them from its group. */
#ifndef TSM_SHIP_SUSPECT_H
#define TSM_SHIP_SUSPECT_H

#include "backup/manifest.h"
#include "client/target.h"

struct tsm_suspect {
    struct tsm_target *member; /* the node to notify; NULL for the daemon of `dir`, if one runs */
    /* If `member` is set, `call` is tsm_target_call(), and `name` is the member's name. The caller
     * supplies both, so that filter programs need not link libjwt. */
    typeof(tsm_target_call) *call;
    const char *name;
    const char *dir;
    const atomic_bool *stop;                     /* a flag that cancels requests, or NULL */
    void (*say)(void *ctx, const char *message); /* logs the outcome for each shard */
    void *ctx;
    bool unreachable; /* a request got no response, so no more are sent */
};

/* Asks the daemon to scrub and repair a shard. Returns true if the shard is intact afterwards. */
bool tsm_suspect_shard(struct tsm_suspect *s, uint64_t shard);
/* Asks the daemon to repair the shards that the backup manifest m marks as damaged. Returns true if
 * any of them is intact afterwards. */
bool tsm_suspect_manifest(struct tsm_suspect *s, const struct tsm_manifest *m);

#endif
