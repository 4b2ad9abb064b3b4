/*
 * store/disk/expiry_clock.h: the time by which data expire.
 *
 * Expired data are removed for good. So the machine's clock alone must not decide: somebody may set
 * it ahead by mistake, or it may be wrong after a start. The kernel counts the time that really
 * passes. If the clock does not agree with that, data go on expiring by the old time, until the
 * machine has run for a day with the new time. A clock that is behind is believed at once, because
 * then nothing expires too early.
 *
 * DIR/clock stores what was known last. Losing it is harmless: the clock is then believed once.
 */
#ifndef TSM_STORE_EXPIRY_CLOCK_H
#define TSM_STORE_EXPIRY_CLOCK_H

#include "sys/fs.h"

enum { TSM_BOOT_MAX = 40 };

/* All times are in nanoseconds. A zeroed struct knows nothing. */
struct tsm_expiry_clock {
    char boot[TSM_BOOT_MAX]; /* identifies the present run of the machine */
    int64_t uptime;          /* how long the machine had run when the clock was read */
    int64_t wall;            /* what the clock said then */
    int64_t sure;            /* the time without the jumps of the clock */
    /* For how long the machine may have been off since the clock and `sure` last agreed. */
    int64_t off;
    int64_t even;   /* for how long the clock has gone without a jump */
    int64_t waited; /* for how long a daemon has run while expired shards waited for a sweep */
};

/* The time by which data expire, when the clock says `wall`. */
int64_t tsm_expiry_clock_at(struct tsm_expiry_clock *c, const char *boot, int64_t uptime,
                            int64_t wall);

/* The same with the clock of this machine and with DIR/clock. remember: writes DIR/clock for the
 * next time. If the disk has no room for that, the result is still valid, so that data can be
 * removed. *ahead: how far the clock is ahead of the result. */
int64_t tsm_expiry_now(const struct tsm_fs *fs, const char *dir, bool remember, int64_t *ahead);
/* Adds to `waited` in DIR/clock, and returns the sum. */
int64_t tsm_expiry_add_wait(const struct tsm_fs *fs, const char *dir, int64_t more);

/* A proxy keeps its servers' time in the same file, as that time less tsm_uptime(). It is recalled
 * until the machine restarts; then the result is 0. */
void tsm_clock_save(const struct tsm_fs *fs, const char *dir, int64_t offset);
int64_t tsm_clock_recall(const struct tsm_fs *fs, const char *dir);

#endif
