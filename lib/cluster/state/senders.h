/*
 * cluster/state/senders.h: what senders of numbered writes and changes (format/write_id.h) have
 * sent, so that nothing is applied twice. It is part of the state of a group: all members have the
 * same at the same entry.
 *
 * A write that comes again has no effect, and gets the answer that it got the first time. So does
 * one that comes after its sender has given it up. A sender is forgotten when nothing has come from
 * him for a day.
 *
 * As bytes, in a snapshot, for each sender:
 *   8 bytes   sender, big-endian
 *   8 bytes   time of his last entry, big-endian
 *   uvarint   his first number that has not ended
 *   uvarint   how many numbers from there on have been applied, each:
 *               uvarint how many lie between it and the one before, or the first one
 *               uvarint points; uvarint those that were rejected << 2 | refused << 1 | expired
 *               uvarint length, cause; only when something was rejected or refused
 */
#ifndef TSM_CLUSTER_SENDERS_H
#define TSM_CLUSTER_SENDERS_H

#include "base/buf.h"
#include "base/err.h"
#include "format/write_id.h"

/* What became of a write or a change. */
struct tsm_outcome {
    uint64_t points;   /* that came */
    uint64_t rejected; /* of those */
    bool expired;      /* all rejected points were outside the retention policy */
    bool refused;      /* the change had no effect */
    struct tsm_str
        cause; /* of that; or of the first rejected point, if one has not expired: of it */
};

struct tsm_senders;
struct tsm_senders *tsm_senders_new(void);
void tsm_senders_free(struct tsm_senders *s); /* NULL is allowed */

/* NULL: this has not come before. The outcome stays in place until the next call of another
 * function. */
const struct tsm_outcome *tsm_senders_find(const struct tsm_senders *s,
                                           const struct tsm_write_id *o);
/* It has been applied, at the time of its entry. */
void tsm_senders_add(struct tsm_senders *s, const struct tsm_write_id *o, int64_t now,
                     const struct tsm_outcome *outcome);

void tsm_senders_encode(const struct tsm_senders *s, struct tsm_buf *out);
/* Replaces all that is there. Any bytes may be given: TSM_ECORRUPT, and nothing is known then. */
int tsm_senders_decode(struct tsm_senders *s, struct tsm_str bytes, struct tsm_err *err);

#endif
