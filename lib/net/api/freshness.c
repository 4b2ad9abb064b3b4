/* net/api/freshness.c: the bounds. */
#include "net/api/freshness.h"

#include "base/wait.h"
#include "base/banned.h"

#define AGE_MOST (3 * TSM_SEC)
#define SILENCE (2 * TSM_SEC) /* a question without an answer for so long */
#define STEP (10 * TSM_MSEC)

void tsm_freshness_ask(struct tsm_freshness *f)
{
    atomic_store(&f->asked, tsm_monotonic());
    atomic_store(&f->asking, true);
}

void tsm_freshness_hear(struct tsm_freshness *f, enum tsm_reply what)
{
    if (what == TSM_REPLY_SAME)
        atomic_store(&f->confirmed, atomic_load(&f->asked));
    if (what == TSM_REPLY_SAME || what == TSM_REPLY_REFUSAL)
        atomic_store(&f->unusable, what == TSM_REPLY_REFUSAL);
    atomic_store(&f->silent, what == TSM_REPLY_NOTHING);
    atomic_store(&f->asking, false);
}

static bool is_overdue(const struct tsm_freshness *f)
{
    return atomic_load(&f->asking) && tsm_monotonic() - atomic_load(&f->asked) >= SILENCE;
}

bool tsm_freshness_holds(const struct tsm_freshness *f)
{
    int64_t confirmed = atomic_load(&f->confirmed);
    if (atomic_load(&f->original))
        return !atomic_load(&f->cut_off);
    return !atomic_load(&f->unusable) && ((confirmed && tsm_monotonic() - confirmed < AGE_MOST) ||
                                          atomic_load(&f->silent) || is_overdue(f));
}

bool tsm_freshness_wait(const struct tsm_freshness *f)
{
    int64_t end = atomic_load(&f->asked) + SILENCE;
    while (atomic_load(&f->asking) && tsm_monotonic() < end && !tsm_freshness_holds(f))
        (void)tsm_sleep(STEP, NULL);
    return tsm_freshness_holds(f);
}
