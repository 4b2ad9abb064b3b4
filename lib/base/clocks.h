/* base/clocks.h: the time of a server that compares its clock with others. All in nanoseconds. */
#ifndef TSM_BASE_CLOCKS_H
#define TSM_BASE_CLOCKS_H

#include <stdatomic.h>
#include <stdint.h>

struct tsm_clock_reading {
    int64_t now;
    int64_t earliest, latest; /* what the time may be; both are `now` if that is confirmed */
    bool disputed;            /* the members of a group have no majority for any time */
};

/* Another machine's clock, less tsm_uptime(), lies in this range. No jump of ours changes that. */
struct tsm_clock_range {
    bool known;
    int64_t least, most;
};

/* Since the machine's start. It counts on while the machine sleeps. */
int64_t tsm_uptime(void);
/* Returns `now`, or a time just after *last, and keeps it there. A clock that was far ahead must
 * not decide for ever, so a last time that is more than a minute ahead does not count. */
int64_t tsm_clock_advance(atomic_llong *last, int64_t now);

#endif
