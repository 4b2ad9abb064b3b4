/* net/client/copier.h: reads the points of a server by SELECT, with their stored names and types.
 * It needs only READ. */
#ifndef TSM_NET_CLIENT_COPIER_H
#define TSM_NET_CLIENT_COPIER_H

#include "query/context/sink.h"
#include "store/disk/damage.h"

struct tsm_copier {
    void *ctx;
    /* Runs statements on the server. One that fails is an error. */
    int (*ask)(void *ctx, struct tsm_str text, struct tsm_sink *sink, struct tsm_err *err);
    bool ours; /* it answers with a stream of rows, and not in MessagePack */
    /* Gets whole lines of one measurement, with times in nanoseconds. */
    int (*write)(void *ctx, struct tsm_str lines, struct tsm_err *err);
    /* Sets the shard duration of the copy, so that its shards end where those of the server do:
     * a field may change its type there. The last call restores shard_duration. */
    int (*set_shard_duration)(void *ctx, int64_t duration, struct tsm_err *err);
    int64_t duration, shard_duration; /* of the copy's policy */
    /* report() gets what cannot be read exactly, and the copy goes on. NULL: TSM_EQUERY instead. */
    const struct tsm_damage *damage;
    uint64_t points; /* grows */
};

int tsm_copier_run(struct tsm_copier *c, struct tsm_str database, struct tsm_str rp,
                   struct tsm_err *err);

#endif
