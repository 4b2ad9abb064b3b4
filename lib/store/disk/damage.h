/*
 * store/disk/damage.h: decides what happens when the checksum of a file, a block or a log record is
 * wrong, or when a pool does not give the blocks of an evicted file. Either this is an error, or it
 * is reported and skipped.
 */
#ifndef TSM_STORE_DAMAGE_H
#define TSM_STORE_DAMAGE_H

#include <stdint.h>

#include "base/err.h"

/* For messages about a file that differs from the inventory. */
#define TSM_DAMAGE_CURE \
    "run \"tsm-inspect repair --from BACKUP DIR\", or give it up by --accept-loss"
/* The message about a shard that lacks files begins like this. */
#define TSM_INCOMPLETE "incomplete shard: "

struct tsm_damage {
    bool skip; /* --skip-corrupt: skip damage; else the first damage is the error */
    /* Called for everything that is skipped; by several threads at once in a scan. May be NULL. */
    void (*report)(void *ctx, const char *message);
    void *ctx;
    /* --skip-missing: go on without the blocks of evicted files that cannot be read (TSM_EAWAY) */
    bool skip_missing;
    /* Called when a shard is opened that lacks files of its inventory
     * (store/inventory/inventory.h). The work goes on without them, unless this returns an error.
     * May be NULL. */
    int (*incomplete)(void *ctx, const char *message, struct tsm_err *err);
};

/* TSM_OK when damage says to skip what err tells; it has then been reported. Else
 * err->code. err is not NULL. damage may be NULL: nothing is skipped. */
int tsm_damage_pass(const struct tsm_damage *damage, const struct tsm_err *err);

/* As `incomplete`, for a reader that needs all points and names: TSM_EQUERY. */
int tsm_damage_refuse(void *ctx, const char *message, struct tsm_err *err);

/* Remembers which places have been reported, as a query may read a damaged block several times.
 * Thread-safe. */
struct tsm_reported;

struct tsm_reported *tsm_reported_new(void);
/* As tsm_damage_pass(), but reports each (file, offset) only once. */
int tsm_reported_pass(struct tsm_reported *r, uint32_t file, uint64_t offset,
                      const struct tsm_damage *damage, const struct tsm_err *err);
/* Whether any damage has been passed to it, be it skipped or not. */
bool tsm_reported_any(struct tsm_reported *r);
void tsm_reported_free(struct tsm_reported *r); /* NULL is allowed */

#endif
